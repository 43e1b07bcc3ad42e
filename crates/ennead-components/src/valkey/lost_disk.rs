//! Gives a primary its data back, if it has lost its disk while no failover was possible.
//!
//! Otherwise it would start empty, and its replicas would copy that. Promoting one of them instead
//! would contradict what the Sentinels have agreed on.

use std::time::Duration;

use ennead_host::Command;

use super::instance::{Local, client};
use super::{Cache, NAME};
use crate::component::ComponentError;

/// Below the 90 s that systemd allows for a start.
const COPY_TIMEOUT: Duration = Duration::from_secs(80);

impl Local<'_> {
    /// Call this before the cache's primary starts on this node. Does nothing if the cache has run
    /// here before, or has no keys elsewhere.
    pub(super) async fn recover_data(&self, cache: &Cache) -> Result<(), ComponentError> {
        let (own, directory) = (self.nodes.own, cache.data_directory());
        if self.host.facts(format!("{directory}/appendonlydir").as_str().into()).await?.is_some() {
            return Ok(());
        }
        let others = self.inspect_except(cache, own).await;
        let Some(best) = others.iter().filter(|it| it.has_keys).max_by_key(|it| it.offset) else {
            return Ok(());
        };

        // A replica without its primary refuses to send its data.
        let survivor = || client(best.address, cache.port);
        self.run(survivor().args(["REPLICAOF", "NO", "ONE"])).await?;
        let copy = format!("{directory}/recovered.rdb");
        let copying = survivor().args(["--rdb", &copy]).user(NAME.to_string());
        let copied = self.run_within(COPY_TIMEOUT, copying).await;
        self.run(survivor().args(["REPLICAOF", &own.to_string(), &cache.port.to_string()])).await?;
        copied?;

        // Under this name, Valkey takes the file as the beginning of its log.
        let rename = Command::new("mv").args([copy, format!("{directory}/appendonly.aof")]);
        self.host.run_ok(&rename.user(NAME.to_string())).await?;
        Ok(())
    }
}
