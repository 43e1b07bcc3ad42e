//! The faults in the [status file](ennead_guard::status).

use std::collections::BTreeMap;
use std::sync::Arc;

use ennead_guard::heartbeat::Room;
use ennead_guard::status::{Fault, Faults, STATUS_PATH};
use ennead_host::Command;
use ennead_model::NodeName;

use super::heartbeats::Monitor;
use crate::world::World;

/// How long a fault is reported after its end, in milliseconds.
const RECENT_MS: u64 = 300_000;

/// When each fault was last seen. A fence may end one before Prometheus has heard of it.
#[derive(Debug, Default)]
pub(super) struct Recent {
    half_dead: BTreeMap<(NodeName, Fault), u64>,
    small_mtu: BTreeMap<[NodeName; 2], u64>,
}

impl Recent {
    /// Returns the current and the recent faults, and logs the new ones.
    pub(super) fn faults(&mut self, monitor: &Monitor) -> Faults {
        let (now_ms, heartbeats) = (monitor.now_ms(), monitor.heartbeats());
        let (bad_network, unreliable) = (heartbeats.bad_networks(), heartbeats.unreliable());
        let mut is_new = false;

        let networks = &bad_network & &unreliable;
        let disks = heartbeats.stalled_disks(now_ms);
        for (nodes, fault) in [(networks, Fault::Network), (disks, Fault::Disk)] {
            for node in nodes {
                if self.half_dead.insert((node.clone(), fault), now_ms).is_none() {
                    tracing::warn!("{node} {fault}");
                    is_new = true;
                }
            }
        }
        for ends in heartbeats.small_mtu(now_ms) {
            if self.small_mtu.insert(ends.clone(), now_ms).is_none() {
                let [one, other] = ends;
                tracing::warn!("only small packets get through between {one} and {other}");
                is_new = true;
            }
        }
        if is_new {
            tokio::spawn(collect_metrics(Arc::clone(&monitor.world)));
        }

        self.half_dead.retain(|_, at_ms| now_ms < *at_ms + RECENT_MS);
        self.small_mtu.retain(|_, at_ms| now_ms < *at_ms + RECENT_MS);
        let half_dead = self.half_dead.keys().cloned().collect();
        let small_mtu = self.small_mtu.keys().cloned().collect();
        let full_disk = heartbeats.with_room(now_ms, Room::Full);
        Faults { bad_network, unreliable, full_disk, half_dead, small_mtu }
    }
}

/// Otherwise, the alert would wait up to two minutes for the timer.
async fn collect_metrics(world: Arc<dyn World>) {
    let start = Command::new("systemctl").args(["start", "--no-block", "ennead-metrics.service"]);
    // A platform without monitoring lacks the unit.
    let _ = world.run(&start).await;
}

/// Returns the faults of all nodes, as this node sees them.
pub(crate) fn faults(world: &dyn World) -> Faults {
    let text = world.read(STATUS_PATH.into()).unwrap_or_default();
    Faults::in_file(text.as_bytes(), world.now())
}
