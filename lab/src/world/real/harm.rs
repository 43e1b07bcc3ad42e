//! Faults of servers and of the network.

use std::collections::{BTreeMap, BTreeSet};

use async_trait::async_trait;
use ennead_host::files;

use super::{Inner, RealWorld};
use crate::commands::program;
use crate::world::cause::Cause;
use crate::world::place::ids;
use crate::world::record::{ServerRecord, find_server};
use crate::world::{Harm, Harmful, WorldError, freezer, own_disk, throttle};

/// Name of the lock for changing faults.
const HARM: &str = "harm";

#[async_trait]
impl Harmful for RealWorld {
    async fn set_harm(&self, all: &[Harm]) -> Result<(), WorldError> {
        let _lock = self.inner.lock(HARM.to_owned()).await;
        let lab = format!("lab {}", self.place().lab);
        self.inner.set_harm(all).await.map_err(|why| why.about(lab, "apply faults"))
    }
}

impl Inner {
    async fn set_harm(&self, all: &[Harm]) -> Result<(), Cause> {
        self.check_possible(all)?;

        let before = self.wires.harm();
        self.wires.set_harm(all);
        let result = self.change_harm(&before, all).await;
        if result.is_err() {
            // All or nothing: if one fault fails, the previous ones stay active.
            self.wires.set_harm(&before);
            self.change_harm(all, &before).await?;
        }
        result
    }

    async fn change_harm(&self, before: &[Harm], after: &[Harm]) -> Result<(), Cause> {
        self.rewire().await?;

        // Stalls end first and begin last, because other faults write to the disk. Ending one takes
        // no lock: its holder may be waiting for the disk.
        let (was_stalled, is_stalled) = (stalled(before), stalled(after));
        for server in was_stalled.difference(&is_stalled) {
            own_disk::end_stalls(&self.place.server(*server).dir)?;
        }

        let (was, is) = (frozen(before), frozen(after));
        for server in was.symmetric_difference(&is) {
            let _lock = self.lock_server(*server).await;
            if self.running(*server)?.is_some() {
                let group = self.place.names().server_cgroup(*server);
                freezer::set(&group, is.contains(server))?;
            }
        }

        let (was, is) = (full(before), full(after));
        for server in was.symmetric_difference(&is) {
            let _lock = self.lock_server(*server).await;
            let place = self.place.server(*server);
            match find_server(&self.place, *server)? {
                Some(record) if self.running(*server)?.is_none() || !record.own_disk => {}
                Some(_) if is.contains(server) => own_disk::fill(&place).await?,
                Some(_) => own_disk::empty(&place)?,
                None => {}
            }
        }

        let (was, is) = (slow(before), slow(after));
        for server in was.keys().chain(is.keys()).collect::<BTreeSet<_>>() {
            let _lock = self.lock_server(*server).await;
            if was.get(server) != is.get(server) {
                self.throttle(*server, is.get(server).copied())?;
            }
        }

        for server in is_stalled.difference(&was_stalled) {
            let _lock = self.lock_server(*server).await;
            if self.running(*server)?.is_some() {
                own_disk::stall(&self.place.server(*server)).await?;
            }
        }
        Ok(())
    }

    /// Reverts the faults of an earlier daemon, because faults are not stored. Also unmounts the
    /// disks of stopped servers.
    pub(super) async fn heal(&self) -> Result<(), Cause> {
        own_disk::end_stalls(&self.place.servers())?;
        for server in ids(&self.place.servers())? {
            let group = self.place.names().server_cgroup(server);
            if freezer::is_frozen(&group)? {
                freezer::set(&group, false)?;
            }

            let place = self.place.server(server);
            if self.running(server)?.is_none() {
                // The disk is still mounted if copying it from or to a stopped server was
                // interrupted. Servers that stopped while no daemon was running are cleaned up when
                // they are adopted.
                if !files::exists(&place.run())? {
                    own_disk::unmount(&place).await?;
                }
                continue;
            }

            if throttle::is_set(&group)? {
                self.throttle(server, None)?;
            }
            own_disk::empty(&place)?;
        }
        Ok(())
    }

    /// Limits the speed of a running server's disk as the active faults require. Called at each
    /// start.
    pub(super) fn slow_down(&self, server: u64) -> Result<(), Cause> {
        let limits = slow(&self.wires.harm());
        if let Some(bytes) = limits.get(&server) {
            return self.throttle(server, Some(*bytes));
        }

        // The disk's device may still have the limit of an earlier fault. Where this fails, the
        // kernel has no such limits.
        let _ = self.throttle(server, None);
        Ok(())
    }

    /// Fills a server's disk before it boots, if an active fault requires it.
    pub(super) async fn fill_up(&self, record: &ServerRecord) -> Result<(), Cause> {
        if record.own_disk && full(&self.wires.harm()).contains(&record.seed.id) {
            own_disk::fill(&self.place.server(record.seed.id)).await?;
        }
        Ok(())
    }

    pub(super) fn throttle(&self, server: u64, bytes_per_second: Option<u64>) -> Result<(), Cause> {
        let Some(record) = find_server(&self.place, server)? else { return Ok(()) };
        if self.running(server)?.is_none() {
            return Ok(());
        }

        let group = self.place.names().server_cgroup(server);
        let upper = record.disk(&self.place).upper();
        throttle::set(&group, &upper, bytes_per_second)?;
        if record.own_disk {
            throttle::set_for_root_group(&throttle::whole_disk(&upper)?, bytes_per_second)?;
        }
        Ok(())
    }

    /// Fails if a fault would fill or stall a disk that its server shares with others. Called
    /// before anything is changed.
    fn check_possible(&self, all: &[Harm]) -> Result<(), Cause> {
        let (full, stalled) = (full(all), stalled(all));
        if let Some(server) = full.intersection(&stalled).next() {
            return Err(Cause(format!("the disk of server {server} cannot be full and stalled")));
        }

        for &server in full.union(&stalled) {
            if find_server(&self.place, server)?.is_some_and(|record| !record.own_disk) {
                return Err(Cause(format!(
                    "server {server} has no disk of its own, so the fault would hit all others; \
                     servers that are created after `{} up --own-disks` have one",
                    program()
                )));
            }
        }
        Ok(())
    }
}

fn frozen(all: &[Harm]) -> BTreeSet<u64> {
    servers(all, |harm| match harm {
        Harm::Freeze { servers } => Some(servers),
        _ => None,
    })
}

fn full(all: &[Harm]) -> BTreeSet<u64> {
    servers(all, |harm| match harm {
        Harm::FullDisk { servers } => Some(servers),
        _ => None,
    })
}

fn stalled(all: &[Harm]) -> BTreeSet<u64> {
    servers(all, |harm| match harm {
        Harm::StalledDisk { servers } => Some(servers),
        _ => None,
    })
}

fn servers(all: &[Harm], affected: impl Fn(&Harm) -> Option<&Vec<u64>>) -> BTreeSet<u64> {
    all.iter().filter_map(affected).flatten().copied().collect()
}

/// Returns the lowest speed limit for each server.
fn slow(all: &[Harm]) -> BTreeMap<u64, u64> {
    let mut slowest: BTreeMap<u64, u64> = BTreeMap::new();
    for harm in all {
        let Harm::SlowDisk { servers, bytes_per_second } = harm else { continue };
        for server in servers {
            let limit = slowest.entry(*server).or_insert(*bytes_per_second);
            *limit = (*limit).min(*bytes_per_second);
        }
    }
    slowest
}
