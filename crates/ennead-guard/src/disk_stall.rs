//! Decides whether the primary counts as dead because its disk stalls.
//!
//! That takes two independent signs. A lock, a missing replica or an idle database stops the WAL,
//! but not the node's own test write. Heavy load or a checkpoint may delay that write, but then the
//! WAL moves.

use std::collections::BTreeSet;

use ennead_model::NodeName;

use crate::may_fence::ClusterSnapshot;

/// How long the replicas must have received no WAL, in milliseconds.
const STILL_MS: u64 = 30_000;
/// How long only the primary's disk must stall. If all do, their tests notice it seconds apart.
const ALONE_MS: u64 = 7_000;

/// Follows the WAL of the replicas.
#[derive(Debug, Default)]
pub struct Wal {
    /// The last position in bytes, and when it was first seen.
    last: Option<(u64, u64)>,
    alone_since_ms: Option<u64>,
}

impl Wal {
    /// Takes the highest position that a replica reports, and the nodes whose test write hangs.
    /// Returns whether the primary is stalled, while the replicas that could take over are not.
    pub fn is_primary_stalled(
        &mut self,
        now_ms: u64,
        position: Option<u64>,
        seen: &ClusterSnapshot,
        stalled: &BTreeSet<NodeName>,
    ) -> bool {
        if position != self.last.map(|(last, _)| last) {
            self.last = position.map(|position| (position, now_ms));
        }
        let is_alone = seen.leader.as_ref().is_some_and(|it| stalled.contains(&it.member))
            && seen.sync.standbys.is_disjoint(stalled);
        self.alone_since_ms = is_alone.then(|| self.alone_since_ms.unwrap_or(now_ms));

        self.last.is_some_and(|(_, since_ms)| now_ms.saturating_sub(since_ms) >= STILL_MS)
            && self
                .alone_since_ms
                .is_some_and(|since_ms| now_ms.saturating_sub(since_ms) >= ALONE_MS)
    }
}
