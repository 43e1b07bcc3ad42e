//! Access to machines with the system's OpenSSH client.
//!
//! For each machine, one `ssh` process, the master, holds the connection. Each command is a session
//! on it, opened through a control socket without another process. The master ends after
//! [`PERSIST_SECONDS`] without a command, so the next run of this program can often reuse the
//! connection: connecting to nine machines takes tenths of a second on two CPUs, while nine
//! commands over open connections take hundredths of a second.
//!
//! The operator's own SSH settings are ignored (`-F none`), and no key is written to disk: `ssh`
//! reads the private key and the host key from files in memory, which disappear with this process.

mod connect;
mod host;
mod quote;
mod timing;

pub use connect::{Identity, PERSIST_SECONDS, SshTarget, close, control_directory, open_shell};
pub use host::{Conversation, Forward, SshHost};
pub use openssh::{ChildStderr, ChildStdin, ChildStdout};
