//! `ennead ssh`: opens a shell on a node, or runs a command there.

use std::process::ExitCode;

use ennead_platform::Global;
use ennead_platform::session::Session;

use crate::cli::SshArgs;
use crate::error::CommandError;

/// Connects with the platform's key, checks the node's host key, and returns the command's exit
/// status.
pub(crate) async fn run(global: &Global, args: &SshArgs) -> Result<ExitCode, CommandError> {
    let session = Session::open(global).await?;
    session.note_access(&format!("ssh {}", args.node)).await;
    session.shell(&args.node, &args.command).await.map(ExitCode::from)
}
