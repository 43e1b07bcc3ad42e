//! Errors of cloud steps, with advice for the operator.

use ennead_hcloud::CloudError;
use ennead_model::ResolveError;
use thiserror::Error;

/// Why a cloud step failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CloudStepError {
    /// The cloud refused, failed or did not answer.
    #[error("cannot {action}")]
    Cloud {
        /// [`ennead_model::CloudAction::summary`].
        action: String,
        /// The cause.
        source: CloudError,
    },
    /// A reference in the request cannot be resolved.
    #[error("cannot {action}")]
    Resolve {
        /// [`ennead_model::CloudAction::summary`].
        action: String,
        /// The cause.
        source: ResolveError,
    },
    /// An object that the step needs does not exist.
    #[error("cannot {action}: there is no {kind} {name}")]
    Missing {
        /// [`ennead_model::CloudAction::summary`].
        action: String,
        /// For example `network`.
        kind: &'static str,
        name: String,
    },
}

impl CloudStepError {
    /// Returns what the operator can do next; empty if the message is enough.
    pub fn hint(&self) -> &'static str {
        match self {
            Self::Cloud { source, .. } => cloud_hint(source),
            Self::Resolve { .. } => "",
            Self::Missing { .. } => {
                "run the same command again: the new plan creates what is missing"
            }
        }
    }
}

/// Returns what the operator can do next about an error of the cloud; empty if the message is
/// enough.
pub fn cloud_hint(error: &CloudError) -> &'static str {
    match error {
        CloudError::Unauthorized { .. } => "use a token of the project that the servers are in",
        CloudError::Readonly { .. } => "create a token with permission to read and write",
        CloudError::Api { code, .. } if code == "forbidden" => {
            "the token may be read-only: create one with permission to read and write"
        }
        CloudError::LimitExceeded { .. } => {
            "ask for a higher limit in the Hetzner Console, then run the same command again; \
             `ennead check --live` says which limits the platform needs"
        }
        CloudError::ResourceUnavailable { .. } => {
            "choose another server type or location in the spec, or try again later"
        }
        CloudError::Foreign { .. } => {
            "choose another name in the spec, or use another Hetzner project"
        }
        CloudError::Protected { .. } => "disable the protection in the Hetzner Console",
        CloudError::Unreachable { .. } => {
            "check that the endpoint answers, then run the same command again"
        }
        CloudError::RateLimited { .. }
        | CloudError::Locked { .. }
        | CloudError::Conflict { .. }
        | CloudError::Deadline { .. }
        | CloudError::ActionFailed { .. } => "run the same command again: it continues from here",
        CloudError::Api { status: 500.., .. } => {
            "Hetzner has a problem: see its status page, then run the same command again"
        }
        _ => "",
    }
}
