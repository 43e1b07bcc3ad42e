//! A machine on which commands run and files are read and written.

use async_trait::async_trait;
use camino::{Utf8Path, Utf8PathBuf};
use thiserror::Error;

use crate::causes::gist;
use crate::command::{Command, Output};

/// Why something failed on a machine.
#[derive(Debug, Error)]
pub enum HostError {
    /// The program could not be started.
    #[error("{host}: cannot start `{command}`")]
    Start {
        /// The machine.
        host: String,
        /// The command, as [`Command::brief`] shows it.
        command: String,
        /// The cause.
        source: std::io::Error,
    },
    /// The program did not end in time and was killed.
    #[error("{host}: `{command}` did not end within {seconds} s")]
    Deadline {
        /// The machine.
        host: String,
        /// The command, as [`Command::brief`] shows it.
        command: String,
        /// The timeout in seconds.
        seconds: u64,
    },
    /// The program ended with a status other than 0.
    #[error("{host}: `{command}` ended with status {status}: {}", gist(.stderr))]
    Status {
        /// The machine.
        host: String,
        /// The command, as [`Command::brief`] shows it.
        command: String,
        status: i32,
        /// Last 4 KiB of its standard error.
        stderr: String,
    },
    /// A file or directory could not be read or changed.
    #[error("{host}: cannot {verb} {path}")]
    File {
        /// The machine.
        host: String,
        /// The failed operation, for example `write`.
        verb: &'static str,
        /// The file's path.
        path: Utf8PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// The machine has no such user or group.
    #[error("{host}: there is no {kind} {name:?}")]
    Account {
        /// The machine.
        host: String,
        /// `user` or `group`.
        kind: &'static str,
        name: String,
    },
    /// The machine cannot be reached.
    #[error("{host}: cannot be reached: {why}")]
    Unreachable {
        /// The machine.
        host: String,
        /// The error of SSH, on one line.
        why: String,
    },
    /// The machine presents an SSH host key other than the one that was made for it.
    #[error("{host}: its SSH host key is not the one that was made for it")]
    HostKey {
        /// The machine.
        host: String,
    },
}

/// A file to write atomically.
#[derive(Debug, Clone)]
pub struct FileWrite {
    /// Absolute path; the parent must exist.
    pub path: Utf8PathBuf,
    /// Whole content.
    pub content: Vec<u8>,
    /// Owner's name.
    pub owner: String,
    /// Group's name.
    pub group: String,
    /// Permission bits.
    pub mode: u32,
}

/// The metadata of a path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FileFacts {
    pub is_directory: bool,
    /// Owner's name, or ID if there is no name.
    pub owner: String,
    /// Group's name, or ID if there is no name.
    pub group: String,
    /// Permission bits (the lowest twelve).
    pub mode: u32,
    /// Size in bytes.
    pub len: u64,
    /// When its content last changed, in seconds since 1970.
    pub modified_s: i64,
}

/// A machine. All methods can be called concurrently.
#[async_trait]
pub trait Host: Send + Sync {
    /// Returns the name used in errors and logs.
    fn name(&self) -> &str;

    /// Returns whether this process runs on it.
    fn is_local(&self) -> bool {
        false
    }

    /// Runs a program and waits until it ends. Any exit status is `Ok`.
    async fn run(&self, command: &Command) -> Result<Output, HostError>;

    /// Reads a file; `None` if it does not exist.
    async fn read(&self, path: &Utf8Path) -> Result<Option<Vec<u8>>, HostError>;

    /// Replaces a file atomically: after a crash, the file has either its old or its new content,
    /// never a part of it.
    async fn write(&self, file: &FileWrite) -> Result<(), HostError>;

    /// Creates a directory and its missing parents, then sets the owner and mode of the directory
    /// itself.
    async fn make_directory(
        &self,
        path: &Utf8Path,
        owner: &str,
        group: &str,
        mode: u32,
    ) -> Result<(), HostError>;

    /// Returns the metadata of a path; `None` if it does not exist. Links are followed.
    async fn facts(&self, path: &Utf8Path) -> Result<Option<FileFacts>, HostError>;

    /// Removes a file, link or empty directory. Returns whether it existed.
    async fn remove(&self, path: &Utf8Path) -> Result<bool, HostError>;

    /// Runs a program. Any status other than 0 is an error.
    async fn run_ok(&self, command: &Command) -> Result<Output, HostError> {
        let output = self.run(command).await?;
        if output.success() {
            return Ok(output);
        }
        Err(HostError::Status {
            host: self.name().to_owned(),
            command: command.brief(),
            status: output.status,
            stderr: output.stderr_tail(),
        })
    }
}
