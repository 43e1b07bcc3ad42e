//! The reason for a failed effect, before the affected object is added.

use std::error::Error;

use super::WorldError;

/// One line: the command or path, and what happened.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Cause(pub(crate) String);

impl Cause {
    /// Creates a reason from an error and its causes.
    pub(crate) fn of(error: &dyn Error) -> Self {
        Self(ennead_host::with_causes(error))
    }

    /// Adds the object and the operation.
    pub(crate) fn about(self, object: impl Into<String>, verb: &str) -> WorldError {
        WorldError { object: object.into(), verb: verb.to_owned(), why: self.0 }
    }
}

impl From<ennead_host::HostError> for Cause {
    fn from(error: ennead_host::HostError) -> Self {
        Self::of(&error)
    }
}

impl From<ennead_host::clock::DeadlineError> for Cause {
    fn from(error: ennead_host::clock::DeadlineError) -> Self {
        Self::of(&error)
    }
}
