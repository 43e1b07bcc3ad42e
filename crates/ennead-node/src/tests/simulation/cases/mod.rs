//! What the platform must do in the simulation.

mod half_dead;
mod matrix;
mod slow_cloud;
mod stories;

use std::time::Duration;

use ennead_guard::status::{Faults, STATUS_PATH};
use jiff::Timestamp;

use super::Simulation;
use super::layout::{Layout, NodeId};

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

impl Simulation {
    async fn of_preset(name: &str) -> Self {
        Self::start(Layout::of_preset(name), 1).await
    }

    fn node(&self, name: &str) -> NodeId {
        self.layout().named(name)
    }

    /// Returns the node that has the floating IP of a node's site.
    fn holder_beside(&self, node: NodeId) -> NodeId {
        let site = self.layout().nodes[node].site;
        let address = self.layout().addresses.iter().position(|it| it.site == site).unwrap();
        self.state().cloud.holders[address].unwrap()
    }

    /// Returns how long after `since` the last visit has failed.
    fn outage_after(&self, since: Duration) -> Duration {
        let last = self.state().visitors.failures.last().copied();
        last.unwrap_or_default().saturating_sub(since)
    }

    /// Runs until no visit has failed and nothing has moved for `calm`, but at most for `limit`.
    async fn run_until_calm(&mut self, calm: Duration, limit: Duration) {
        let begun = self.now();
        loop {
            self.run_for(seconds(1)).await;
            let state = self.state();
            let last = state.visitors.failures.last().max(state.moves.last());
            let last = last.map_or(begun, |last| begun.max(*last));
            if state.now >= last + calm || state.now >= begun + limit {
                return;
            }
        }
    }

    /// Returns the faults in a node's status file.
    fn faults_seen_by(&self, node: NodeId) -> Faults {
        let state = self.state();
        let file = &state.nodes[node].memory.files[STATUS_PATH];
        Faults::in_file(file.as_bytes(), Timestamp::UNIX_EPOCH + state.now)
    }

    fn has_noted(&self, text: &str) -> bool {
        self.state().has_noted(text)
    }

    fn now(&self) -> Duration {
        self.state().now
    }
}
