//! Exchanges [heartbeats](ennead_guard::heartbeat) with the other guards, and tests this node's
//! disks for them.

use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ennead_guard::heartbeat::EVERY_MS;
use ennead_host::clock::pause_for;
use ennead_host::files;
use tokio::net::UdpSocket;
use tokio::time::timeout;

use super::tasks::Tasks;

/// A guard is quiet for this long after its start: after a boot, tunnels come up one by one, which
/// looks like a bad network.
const START: Duration = Duration::from_secs(20);
/// The system's disk, and the database's, which may be a volume.
const DISKS: [&str; 2] = ["/var/lib", "/var/lib/postgresql"];
const WRITE_EVERY: Duration = Duration::from_secs(5);
/// A disk stalls if it needs longer for one block.
const WRITE_MAX: Duration = Duration::from_secs(20);

/// Sends heartbeats from the port of the echoes. Returns only if the configuration has no guards'
/// addresses.
pub(super) async fn send(tasks: &Tasks, socket: &UdpSocket) {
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
                let _ = socket.send_to(&bytes, (*address, config.echo_port)).await;
            }
            pause_for(Duration::from_millis(EVERY_MS)).await;
        }
    };
    tokio::join!(sending, test_disks(&stalls));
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

async fn test_disks(stalls: &AtomicBool) {
    loop {
        let mut write = tokio::task::spawn_blocking(|| {
            for directory in DISKS {
                // An error is an answer too. If PostgreSQL gets one, it stops, and Patroni reacts.
                let _ = files::test_write(directory.into());
            }
        });
        if timeout(WRITE_MAX, &mut write).await.is_err() {
            stalls.store(true, Ordering::Relaxed);
            let _ = write.await;
            stalls.store(false, Ordering::Relaxed);
        }
        pause_for(WRITE_EVERY).await;
    }
}
