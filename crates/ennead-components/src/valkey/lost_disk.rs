//! Gives a primary its data back, if it has lost its disk while no failover was possible.
//!
//! Otherwise it would start empty, and its replicas would copy that. Promoting one of them instead
//! would contradict what the Sentinels have agreed on.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_host::Command;
use ennead_host::clock::wait_until;

use super::apply::PAUSE;
use super::instance::{Local, client, failure};
use super::{Cache, NAME};
use crate::component::ComponentError;

/// Below the 90 s that systemd allows for a start.
const COPY_TIMEOUT: Duration = Duration::from_secs(80);

impl Local<'_> {
    /// Call this before an instance starts. Does nothing if the cache has run on this node before,
    /// or has no keys elsewhere.
    pub(super) async fn keep_surviving_data(&self, cache: &Cache) -> Result<(), ComponentError> {
        let log = format!("{}/appendonlydir", cache.data_directory());
        if self.host.facts(log.as_str().into()).await?.is_some() {
            return Ok(());
        }
        let others = self.inspect_except(cache, self.nodes.own).await;
        let Some(best) = others.iter().filter(|it| it.has_keys).max_by_key(|it| it.offset) else {
            return Ok(());
        };

        if self.primary(cache).await? == self.nodes.own {
            self.copy_from(cache, best.address).await
        } else {
            self.wait_for_primary(cache).await
        }
    }

    /// Without a primary, the Sentinels could promote this replica while it is empty.
    async fn wait_for_primary(&self, cache: &Cache) -> Result<(), ComponentError> {
        let runs = || async {
            let primary = self.primary(cache).await.map_err(|error| error.to_string())?;
            let info = self.inspect(cache, primary).await.map_err(|error| error.to_string())?;
            if info.is_primary { Ok(()) } else { Err(format!("{primary} is a replica")) }
        };
        let late = |why| failure(format!("{} has no primary to copy: {why}", cache.group()));
        wait_until(COPY_TIMEOUT, PAUSE, runs).await.map_err(late)
    }

    async fn copy_from(&self, cache: &Cache, survivor: Ipv4Addr) -> Result<(), ComponentError> {
        let (directory, ask) = (cache.data_directory(), || client(survivor, cache.port));
        let copy = format!("{directory}/recovered.rdb");

        // A replica without its primary refuses to send its data, so it becomes one meanwhile.
        // Writes that it took then would be lost.
        let pause = (COPY_TIMEOUT * 3 / 2).as_millis().to_string();
        self.run(ask().args(["CLIENT", "PAUSE", &pause, "WRITE"])).await?;
        self.run(ask().args(["REPLICAOF", "NO", "ONE"])).await?;
        let copying = ask().args(["--rdb", &copy]).user(NAME.to_string());
        let copied = self.run_within(COPY_TIMEOUT, copying).await;
        self.demote(cache, survivor, self.nodes.own).await?;
        copied?;

        // Under this name, Valkey takes the file as the beginning of its log.
        let rename = Command::new("mv").args([copy, format!("{directory}/appendonly.aof")]);
        self.host.run_ok(&rename.user(NAME.to_string())).await?;
        Ok(())
    }
}
