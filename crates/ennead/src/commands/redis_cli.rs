//! `ennead redis-cli`: opens Valkey's console on the first running node with Valkey.

use std::process::ExitCode;

use ennead_components::valkey;

use crate::cli::{Global, RedisCliArgs};
use crate::error::CommandError;
use crate::session::Session;

/// Runs `valkey-cli` as the administrator, and returns its exit status.
pub(crate) async fn run(global: &Global, args: &RedisCliArgs) -> Result<ExitCode, CommandError> {
    let command = valkey::console(&args.arguments).into_argv();
    let session = Session::open(global).await?;
    session.observe_cloud_or_remember().await?;
    let nodes = session.running(valkey::NAME).await?;
    let Some(node) = nodes.first() else {
        return Err(CommandError::usage("no running server has valkey").hint("see `ennead status`"));
    };
    session.shell(&node.name, &command).await.map(ExitCode::from)
}
