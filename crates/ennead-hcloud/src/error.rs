//! Errors of the cloud's API, with one variant for each case that callers handle differently.

use std::fmt;
use std::time::Duration;

use thiserror::Error;

/// Minimum pause before a retry, unless the cloud specifies one.
const PAUSE_LEAST: Duration = Duration::from_millis(100);

/// A request, as described in errors.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Call {
    /// For example `POST`.
    pub method: &'static str,
    /// For example `/servers/12`; without the query.
    pub path: String,
    /// The cloud's `X-Correlation-Id`, for its support.
    pub correlation: Option<String>,
    /// Number of attempts.
    pub tries: u32,
}

impl Call {
    /// Returns the end of an error message: the correlation ID, and the number of attempts if there
    /// were several.
    fn trace(&self) -> String {
        let correlation = self.correlation.as_ref().map_or_default(|id| format!(", {id}"));
        let tries =
            if self.tries > 1 { format!(", after {} tries", self.tries) } else { String::new() };
        correlation + &tries
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.method, self.path)
    }
}

/// Whether the client sends the same request again after an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Retry {
    /// The request can succeed if it is repeated after this time.
    After(Duration),
    /// The client must not repeat the request by itself.
    Never,
}

/// Why a request or a change failed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CloudError {
    /// The token is missing, wrong or revoked.
    #[error("{at}: the API token is not accepted: {message} (unauthorized{})", at.trace())]
    Unauthorized {
        /// The request.
        at: Box<Call>,
        /// The cloud's message.
        message: String,
    },
    /// The token may only read.
    #[error("{at}: the API token is read-only: {message} (token_readonly{})", at.trace())]
    Readonly {
        /// The request.
        at: Box<Call>,
        /// The cloud's message.
        message: String,
    },
    /// The object does not exist.
    #[error("{at}: {message} (not_found{})", at.trace())]
    NotFound {
        /// The request.
        at: Box<Call>,
        /// The cloud's message.
        message: String,
    },
    /// The name or fingerprint is taken.
    #[error("{at}: {message} (uniqueness_error{})", at.trace())]
    Uniqueness {
        /// The request.
        at: Box<Call>,
        /// The cloud's message.
        message: String,
    },
    /// The object is locked by an action.
    #[error("{at}: {message} (locked{})", at.trace())]
    Locked {
        /// The request.
        at: Box<Call>,
        /// The cloud's message.
        message: String,
    },
    /// The object changed during the request.
    #[error("{at}: {message} (conflict{})", at.trace())]
    Conflict {
        /// The request.
        at: Box<Call>,
        /// The cloud's message.
        message: String,
    },
    /// The project's requests for this hour are used up.
    #[error("{at}: too many requests (rate_limit_exceeded{})", at.trace())]
    RateLimited {
        /// The request.
        at: Box<Call>,
        /// Minimum time until the next request.
        retry_after: Duration,
    },
    /// The server type is out of stock, or placement is impossible. Another type or location may
    /// work, or a later attempt.
    #[error("{at}: {message} (resource_unavailable{})", at.trace())]
    ResourceUnavailable {
        /// The request.
        at: Box<Call>,
        /// The cloud's message.
        message: String,
    },
    /// The account's limit is reached.
    #[error("{at}: {message}: limit of {} (resource_limit_exceeded{})", join(limits), at.trace())]
    LimitExceeded {
        /// The request.
        at: Box<Call>,
        limits: Vec<String>,
        /// The cloud's message.
        message: String,
    },
    /// The request is invalid.
    #[error("{at}: {message}: {} (invalid_input{})", join(fields), at.trace())]
    InvalidInput {
        /// The request.
        at: Box<Call>,
        /// `field: what is wrong with it`.
        fields: Vec<String>,
        /// The cloud's message.
        message: String,
    },
    /// The object is protected against this change.
    #[error("{at}: {message} (protected{})", at.trace())]
    Protected {
        /// The request.
        at: Box<Call>,
        /// The cloud's message.
        message: String,
    },
    /// A change was accepted, but failed later.
    #[error("{command} on {object} failed: {message} ({code}, action {action})")]
    ActionFailed {
        /// The action's ID.
        action: u64,
        /// For example `create_server`.
        command: String,
        /// For example `server 12`.
        object: String,
        /// The cloud's code.
        code: String,
        /// The cloud's message.
        message: String,
    },
    /// Something did not happen in time.
    #[error("{what} timed out after {seconds} s; last seen: {last_seen}")]
    Deadline {
        /// What was waited for, for example `start_server on server 12`.
        what: String,
        /// The timeout in seconds.
        seconds: u64,
        /// The last observed state.
        last_seen: String,
    },
    /// There was no response.
    #[error("{at}: {endpoint} cannot be reached: {why}{}", at.trace())]
    Unreachable {
        /// The request.
        at: Box<Call>,
        /// The API's address.
        endpoint: String,
        /// The cause, on one line.
        why: String,
        /// Whether the request may have arrived.
        sent: bool,
    },
    /// The response does not match the API's documentation, or a request could not be encoded.
    #[error("{at}: unexpected response: {why}{}", at.trace())]
    Decode {
        /// The request.
        at: Box<Call>,
        /// What is wrong with the response.
        why: String,
    },
    /// Any other error response.
    #[error("{at}: {message} ({code}, status {status}{})", at.trace())]
    Api {
        /// The request.
        at: Box<Call>,
        /// HTTP status.
        status: u16,
        /// The cloud's code.
        code: String,
        /// The cloud's message.
        message: String,
    },
    /// The name is taken by an object without our labels.
    #[error("{kind} {name} exists and belongs to somebody else: it lacks the labels {owner}")]
    Foreign {
        /// For example `server`.
        kind: &'static str,
        name: String,
        /// The labels that mark our objects.
        owner: String,
    },
    /// Our object differs from the wanted one, and cannot be changed in place.
    #[error("{kind} {name} has {what} {found} instead of {wanted}")]
    Differs {
        /// For example `network`.
        kind: &'static str,
        name: String,
        /// For example `range`.
        what: &'static str,
        /// The actual value.
        found: String,
        wanted: String,
    },
    /// The endpoint or token is invalid.
    #[error("cannot use the endpoint {endpoint}: {why}")]
    Setup {
        /// The API's address.
        endpoint: String,
        /// What is wrong.
        why: String,
    },
}

fn join(words: &[String]) -> String {
    if words.is_empty() { "(not named)".to_owned() } else { words.join("; ") }
}

impl CloudError {
    /// Returns whether a retry can succeed, and after which pause.
    pub fn retry(&self) -> Retry {
        match self {
            Self::Conflict { .. } | Self::Locked { .. } | Self::Unreachable { .. } => {
                Retry::After(PAUSE_LEAST)
            }
            Self::RateLimited { retry_after, .. } => Retry::After(*retry_after),
            Self::Api { status: 502..=504, .. } => Retry::After(PAUSE_LEAST),
            _ => Retry::Never,
        }
    }

    /// Returns whether the request may have been carried out despite the error.
    pub fn may_have_happened(&self) -> bool {
        match self {
            Self::Unreachable { sent, .. } => *sent,
            Self::Api { status, .. } => *status >= 500,
            Self::Decode { .. } => true,
            _ => false,
        }
    }

    /// Returns whether the whole API is currently unavailable to this client.
    pub fn is_outage(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::RateLimited { .. } => true,
            Self::Api { status, .. } => *status >= 500,
            _ => false,
        }
    }

    /// Returns whether the object does not exist.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Self::NotFound { .. })
    }

    /// Returns the failed request, if there is one.
    pub fn call(&self) -> Option<&Call> {
        match self {
            Self::Unauthorized { at, .. }
            | Self::Readonly { at, .. }
            | Self::NotFound { at, .. }
            | Self::Uniqueness { at, .. }
            | Self::Locked { at, .. }
            | Self::Conflict { at, .. }
            | Self::RateLimited { at, .. }
            | Self::ResourceUnavailable { at, .. }
            | Self::LimitExceeded { at, .. }
            | Self::InvalidInput { at, .. }
            | Self::Protected { at, .. }
            | Self::Unreachable { at, .. }
            | Self::Decode { at, .. }
            | Self::Api { at, .. } => Some(at),
            Self::ActionFailed { .. }
            | Self::Deadline { .. }
            | Self::Foreign { .. }
            | Self::Differs { .. }
            | Self::Setup { .. } => None,
        }
    }
}
