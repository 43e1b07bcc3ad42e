//! The only access to machines and to the clock.
//!
//! Programs and files on any machine are accessed through [`Host`], the time through [`clock`], and
//! this process's own files and environment through [`files`] and [`environment`]. Lints forbid
//! other access. This keeps `check` and `plan` pure, and lets tests simulate the outside world.

pub mod agent;
mod causes;
pub mod clock;
pub mod command;
mod disk;
pub mod dns;
pub mod environment;
pub mod fake;
pub mod files;
pub mod host;
pub mod input;
pub mod lines;
mod load;
pub mod local;
mod pinned;
mod private;
pub mod procfs;
pub mod redaction;
mod run;
pub mod ssh;
pub mod store;
mod streams;
pub mod terminal;
pub mod tls;

pub use agent::Agent;
pub use causes::{gist, one_line, with_causes};
pub use command::{Command, Output};
pub use fake::FakeHost;
pub use host::{FileFacts, FileWrite, Host, HostError};
pub use local::LocalHost;
pub use private::PrivateDirectory;
pub use run::Run;
pub use ssh::{Identity, SshHost, SshTarget};
