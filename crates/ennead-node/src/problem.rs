//! Errors on a node, each as one line with a hint.

use std::error::Error;
use std::io::ErrorKind;

use ennead_components::ComponentError;
use ennead_host::{HostError, one_line};
use ennead_model::Outcome;

/// A failed action: an error on one line that names the path or command, and a hint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Problem {
    pub(crate) error: String,
    pub(crate) hint: String,
}

impl Problem {
    pub(crate) fn new(error: impl Into<String>) -> Self {
        Self { error: one_line(&error.into()), hint: String::new() }
    }

    pub(crate) fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = one_line(&hint.into());
        self
    }

    pub(crate) fn into_outcome(self) -> Outcome {
        Outcome::Failed { error: self.error, hint: self.hint }
    }
}

/// Returns an error with all its causes, on one line.
pub(crate) fn chain(error: &dyn Error) -> String {
    one_line(&ennead_host::with_causes(error))
}

impl From<HostError> for Problem {
    fn from(error: HostError) -> Self {
        let hint = match &error {
            HostError::File { source, path, .. } => file_hint(source.kind(), path.as_str()),
            HostError::Account { kind, .. } => {
                format!("declare the {kind} before what it owns, or install its package")
            }
            HostError::Deadline { .. } => {
                "check the node's load, disks and network, then run the same command again"
                    .to_owned()
            }
            _ => String::new(),
        };
        Self { error: chain(&error), hint }
    }
}

fn file_hint(kind: ErrorKind, path: &str) -> String {
    match kind {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            format!(
                "free space on the node (`df -h {path}` shows how much is left), then run the same command again"
            )
        }
        ErrorKind::ReadOnlyFilesystem => {
            "the file system is mounted read-only: look for disk errors in `dmesg`".to_owned()
        }
        ErrorKind::NotFound => "declare its parent directory before it".to_owned(),
        _ => String::new(),
    }
}

impl From<ComponentError> for Problem {
    fn from(error: ComponentError) -> Self {
        match error {
            ComponentError::Host(error) => error.into(),
            ComponentError::Advice { hint, .. } => Self::new(chain(&error)).hint(hint),
            other => Self::new(chain(&other)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_disk_is_one_line_with_path_and_hint() {
        let error = HostError::File {
            host: "n1".to_owned(),
            verb: "write",
            path: "/etc/x".into(),
            source: ErrorKind::StorageFull.into(),
        };
        let problem = Problem::from(error);
        assert_eq!(problem.error, "n1: cannot write /etc/x: no storage space");
        assert!(problem.hint.contains("df -h /etc/x"), "{}", problem.hint);
    }
}
