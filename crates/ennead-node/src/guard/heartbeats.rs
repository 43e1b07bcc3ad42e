//! Exchanges [heartbeats](ennead_guard::heartbeat) with the other guards, and tests this node's
//! disks for them.

use std::net::{SocketAddr, SocketAddrV4};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ennead_guard::heartbeat::EVERY_MS;
use ennead_host::clock::pause_for;
use tokio::time::timeout;

use super::echo::Port;
use super::tasks::Tasks;
use crate::world::World;

/// A guard is quiet for this long after its start: after a boot, tunnels come up one by one, which
/// looks like a bad network.
const START: Duration = Duration::from_secs(20);
const WRITE_EVERY: Duration = Duration::from_secs(5);
/// A disk stalls if it needs longer for one block.
const WRITE_MAX: Duration = Duration::from_secs(20);

/// Sends heartbeats from the port of the echoes. Returns only if the configuration has no guards'
/// addresses.
pub(super) async fn send(tasks: &Tasks, port: &dyn Port) {
    let config = &tasks.config;
    if config.addresses.is_empty() {
        return;
    }

    let stalls = AtomicBool::new(false);
    let sending = async {
        pause_for(START).await;
        loop {
            let heartbeat = tasks.heartbeats().beat(tasks.now_ms(), stalls.load(Ordering::Relaxed));
            let bytes = serde_json::to_vec(&heartbeat).unwrap_or_default();
            for (_, address) in config.addresses.iter().filter(|(node, _)| **node != config.node) {
                // The receiver counts a failure as a loss.
                let _ = port.send(&bytes, SocketAddrV4::new(*address, config.echo_port)).await;
            }
            pause_for(Duration::from_millis(EVERY_MS)).await;
        }
    };
    tokio::join!(sending, test_disks(&*tasks.world, &stalls));
}

/// Takes a datagram, if it is a heartbeat from a guard's own address and port.
pub(super) fn receive(tasks: &Tasks, from: SocketAddr, bytes: &[u8]) {
    let config = &tasks.config;
    if from.port() == config.echo_port
        && let Some((node, _)) = config.addresses.iter().find(|(_, it)| from.ip() == **it)
        && let Ok(heartbeat) = serde_json::from_slice(bytes)
    {
        tasks.heartbeats().received(tasks.now_ms(), node.clone(), heartbeat);
    }
}

async fn test_disks(world: &dyn World, stalls: &AtomicBool) {
    loop {
        let mut write = world.test_disks();
        if timeout(WRITE_MAX, &mut write).await.is_err() {
            stalls.store(true, Ordering::Relaxed);
            write.await;
            stalls.store(false, Ordering::Relaxed);
        }
        pause_for(WRITE_EVERY).await;
    }
}
