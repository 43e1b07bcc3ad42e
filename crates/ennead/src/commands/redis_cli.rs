//! `ennead redis-cli`: opens Valkey's console on a cache's primary.

use std::process::ExitCode;

use ennead_components::valkey::{self, Cache};
use ennead_platform::Global;
use ennead_platform::session::Session;

use crate::cli::RedisCliArgs;
use crate::error::CommandError;

/// Runs `valkey-cli` as the administrator, and returns its exit status.
pub(crate) async fn run(global: &Global, args: &RedisCliArgs) -> Result<ExitCode, CommandError> {
    let session = Session::open(global).await?;
    let cache = choose(&valkey::caches(&session.spec().fleet), args.cache.as_deref())?;
    let command = valkey::console(&cache, &args.arguments).into_argv();

    session.observe_cloud_or_remember().await?;
    let nodes = session.running(valkey::NAME).await?;
    let Some(node) = nodes.first() else {
        return Err(CommandError::usage("no running server has valkey").hint("see `ennead status`"));
    };
    session.shell(&node.name, &command).await.map(ExitCode::from)
}

/// Returns the cache with this name, or else the only one.
fn choose(caches: &[Cache], name: Option<&str>) -> Result<Cache, CommandError> {
    let message = match (caches, name) {
        ([], _) => {
            let error = CommandError::usage("no application has a cache");
            return Err(error.hint("set `cache = true` for one, then run `ennead deploy`"));
        }
        ([only], None) => return Ok(only.clone()),
        (_, None) => "the platform has several caches".to_owned(),
        (_, Some(name)) => match caches.iter().find(|cache| cache.name == name) {
            Some(cache) => return Ok(cache.clone()),
            None => format!("there is no cache {name}"),
        },
    };

    let names: Vec<&str> = caches.iter().map(|cache| cache.name.as_str()).collect();
    Err(CommandError::usage(message).hint(format!("name one with --cache: {}", names.join(", "))))
}
