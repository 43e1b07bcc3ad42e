//! Exchanges [heartbeats](ennead_guard::heartbeat) with other nodes, and tests this node's disks
//! for them. This is a part of each guard, and runs alone on the other nodes.

use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ennead_guard::config::HeartbeatConfig;
use ennead_guard::heartbeat::{EVERY_MS, Heartbeat, Heartbeats, MTU_PROBE};
use ennead_host::clock::{Stopwatch, pause_for};
use ennead_model::NodeName;
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::cache;
use super::echo::Port;
use crate::world::World;

/// A node is quiet for this long after its start: after a boot, tunnels come up one by one, which
/// looks like a bad network.
const START: Duration = Duration::from_secs(20);
const WRITE_EVERY: Duration = Duration::from_secs(5);
/// A disk stalls if it needs longer for one block.
const WRITE_MAX: Duration = Duration::from_secs(20);
/// Enough for more than 100 nodes. A node must not keep the others busy with larger ones.
const HEARTBEAT_BYTES_MAX: usize = 8 << 10;
/// Pause after an error of the socket.
const RETRY: Duration = Duration::from_secs(1);

/// This node's view of all nodes' networks and disks.
#[derive(Debug)]
pub(crate) struct Monitor {
    pub(super) world: Arc<dyn World>,
    pub(super) config: HeartbeatConfig,
    clock: Stopwatch,
    heartbeats: Mutex<Heartbeats>,
    disk_stalls: AtomicBool,
}

impl Monitor {
    pub(super) fn new(world: Arc<dyn World>, config: HeartbeatConfig) -> Self {
        let guards = config.guards.keys().cloned().collect();
        let heartbeats = Mutex::new(Heartbeats::new(config.node.clone(), guards));
        Self { world, config, clock: Stopwatch::start(), heartbeats, disk_stalls: false.into() }
    }

    pub(super) fn heartbeats(&self) -> MutexGuard<'_, Heartbeats> {
        self.heartbeats.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the time of this process's monotonic clock in milliseconds.
    pub(super) fn now_ms(&self) -> u64 {
        u64::try_from(self.clock.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Also answers echoes, and moves caches off a bad network. Never returns.
    pub(super) async fn run(self: Arc<Self>, port: Box<dyn Port>) {
        tokio::join!(self.serve(&*port), self.send(&*port), self.test_disks(), cache::watch(&self));
    }

    fn peers(&self) -> impl Iterator<Item = (&NodeName, &Ipv4Addr)> {
        let HeartbeatConfig { node, guards, others, .. } = &self.config;
        guards.iter().chain(others).filter(move |(peer, _)| *peer != node)
    }

    async fn serve(&self, port: &dyn Port) {
        let receive = |from, bytes: &[u8]| self.receive(from, bytes);
        while let Err(error) = port.serve(&receive).await {
            tracing::warn!(%error, "cannot read echo requests and heartbeats; trying again");
            pause_for(RETRY).await;
        }
    }

    /// Takes a datagram, if it comes from a node's own address and port.
    fn receive(&self, from: SocketAddr, bytes: &[u8]) {
        let sender = self.peers().find(|(_, address)| from.ip() == **address);
        let Some((node, _)) = sender.filter(|_| from.port() == self.config.address.port()) else {
            return;
        };

        if bytes == MTU_PROBE {
            self.heartbeats().received_probe(node);
        } else if bytes.len() <= HEARTBEAT_BYTES_MAX
            && let Some(heartbeat) = Heartbeat::from_bytes(bytes)
        {
            self.heartbeats().received(self.now_ms(), node.clone(), heartbeat);
        }
    }

    async fn send(&self, port: &dyn Port) {
        pause_for(START).await;
        let mut ticks = interval(Duration::from_millis(EVERY_MS));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        loop {
            ticks.tick().await;
            let disk_stalls = self.disk_stalls.load(Ordering::Relaxed);
            let due = self.heartbeats().beat(self.now_ms(), disk_stalls);
            let Some(heartbeat) = due else { continue };

            let bytes = heartbeat.to_bytes();
            for (_, address) in self.peers() {
                let to = SocketAddrV4::new(*address, self.config.address.port());
                // The receiver counts a failure as a loss.
                let _ = port.send(&bytes, to).await;
                if heartbeat.is_probe_due() {
                    // Likewise.
                    let _ = port.send(&MTU_PROBE, to).await;
                }
            }
        }
    }

    async fn test_disks(&self) {
        loop {
            let mut write = self.world.test_disks();
            match timeout(WRITE_MAX, &mut write).await {
                Ok(Some(disk)) => {
                    let room = &mut self.heartbeats().room;
                    *room = room.after(disk.free, disk.reserve());
                }
                Ok(None) => {}
                Err(_) => {
                    self.disk_stalls.store(true, Ordering::Relaxed);
                    write.await;
                    self.disk_stalls.store(false, Ordering::Relaxed);
                }
            }
            pause_for(WRITE_EVERY).await;
        }
    }
}
