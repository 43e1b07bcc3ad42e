//! The error type of commands: an exit code, a message, and hints.

use std::fmt;

use ennead_host::one_line;
pub use ennead_host::with_causes as chain;

use crate::exit_code::Exit;

/// Why a command failed.
#[derive(Debug, serde::Serialize, serde::Deserialize)]
pub struct CommandError {
    /// The exit code.
    pub exit: Exit,
    /// The error with its causes, on one line.
    pub message: String,
    /// What to do next, one line each.
    pub hints: Vec<String>,
}

impl CommandError {
    /// Creates an error with an exit code.
    pub fn new(exit: Exit, message: impl fmt::Display) -> Self {
        Self { exit, message: one_line(&message.to_string()), hints: Vec::new() }
    }

    pub fn usage(message: impl fmt::Display) -> Self {
        Self::new(Exit::Usage, message)
    }

    pub fn blocked(message: impl fmt::Display) -> Self {
        Self::new(Exit::Blocked, message)
    }

    pub fn failed(message: impl fmt::Display) -> Self {
        Self::new(Exit::ApplyFailed, message)
    }

    /// Creates an error with an exit code from another error and its causes.
    pub fn from_error(exit: Exit, error: &(dyn std::error::Error + 'static)) -> Self {
        Self::new(exit, chain(error))
    }

    /// Adds a hint about what to do next, unless it is empty.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        let hint = hint.into();
        if !hint.is_empty() {
            self.hints.push(hint);
        }
        self
    }
}

/// Converts errors of other crates.
pub trait OrExit<T> {
    /// Converts an error to a [`CommandError`] with this exit code.
    fn or_exit(self, exit: Exit) -> Result<T, CommandError>;
}

impl<T, E: std::error::Error + 'static> OrExit<T> for Result<T, E> {
    fn or_exit(self, exit: Exit) -> Result<T, CommandError> {
        self.map_err(|error| CommandError::from_error(exit, &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("outer")]
    struct Outer(#[source] std::io::Error);

    #[test]
    fn errors_are_one_line_with_their_causes() {
        let error = Outer(std::io::Error::other("first\nsecond"));
        let error = CommandError::from_error(Exit::Usage, &error).hint("").hint("try again");
        assert_eq!(error.message, "outer: first | second");
        assert_eq!(error.hints, ["try again"]);
    }
}
