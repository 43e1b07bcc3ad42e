//! The faults in the [status file](ennead_guard::status).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ennead_guard::status::{Fault, Faults, STATUS_PATH};
use ennead_host::Command;
use ennead_model::NodeName;

use crate::world::World;

/// How long a fault is reported after its end, in milliseconds.
const RECENT_MS: u64 = 300_000;

/// When each fault was last seen. A fence may end one before Prometheus has heard of it.
#[derive(Debug, Default)]
pub(super) struct Recent(BTreeMap<(NodeName, Fault), u64>);

impl Recent {
    /// Takes the nodes that have each fault now, and returns all recent faults.
    pub(super) fn update(
        &mut self,
        world: &Arc<dyn World>,
        now_ms: u64,
        networks: BTreeSet<NodeName>,
        disks: BTreeSet<NodeName>,
    ) -> Vec<(NodeName, Fault)> {
        for (nodes, fault) in [(networks, Fault::Network), (disks, Fault::Disk)] {
            for node in nodes {
                if self.0.insert((node.clone(), fault), now_ms).is_none() {
                    tracing::warn!("{node} {fault}");
                    tokio::spawn(collect_metrics(Arc::clone(world)));
                }
            }
        }
        self.0.retain(|_, at_ms| now_ms.saturating_sub(*at_ms) < RECENT_MS);
        self.0.keys().cloned().collect()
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
