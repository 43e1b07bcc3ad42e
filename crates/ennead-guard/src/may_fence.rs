//! Decides whether the guard may fence a dead node, and lists everything that forbids it.
//!
//! All refusals are returned, not just the first. If the guard may not fence, it does nothing: a
//! replica takes over when Patroni's lease expires, as it would without a guard.

use std::collections::BTreeSet;
use std::fmt;

use ennead_model::NodeName;

use crate::intent::Intent;
use crate::timing::Timing;
use crate::words::{Holder, Term};

/// The result of one read of etcd: Patroni's keys and the guards' own. One linearizable transaction
/// reads them all, so they are consistent and come from the majority.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ClusterSnapshot {
    /// When the read was requested, by this guard's clock. The data may be that old.
    pub asked_ms: u64,
    /// Who holds the leader key; `None` if nobody does.
    pub leader: Option<Holder>,
    /// The `sync` key: who may be promoted without losing a commit.
    pub sync: SyncKey,
    /// Members that stream from the primary according to their own key in etcd: Patroni's state is
    /// `streaming`, or it is `running` and the replication state is `streaming`.
    pub streaming: BTreeSet<NodeName>,
    /// Whether Patroni's cluster is paused.
    pub paused: bool,
    /// Whether maintenance of the platform or of a watched node is declared.
    pub maintenance: bool,
    /// Number of fences in the last ten minutes. Each has a key with a lease of ten minutes, so no
    /// clocks are compared.
    pub recent_fences: u32,
    /// The record of an unfinished fence.
    pub intent: Option<Intent>,
    /// Whether the primary's disk [stalls](crate::disk_stall), or it is cut off from its site and
    /// has not handed over. Then its probes count as unanswered.
    pub is_stalled: bool,
}

/// Patroni's `sync` key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct SyncKey {
    pub standbys: BTreeSet<NodeName>,
    /// How many *other* standbys a candidate must compare itself with in quorum mode; 0 otherwise.
    /// Source: Patroni, replication modes, "quorum commit mode".
    pub quorum: u32,
}

/// A period of leadership among the guards.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Leadership {
    /// Number of the period.
    pub term: Term,
    /// When it began, by this guard's clock.
    pub since_ms: u64,
    /// When it ends: the time at which the last answered renewal was *sent*, plus the lease's
    /// length.
    pub until_ms: u64,
}

/// Everything that is checked before a node is fenced.
#[derive(Debug)]
pub struct Checks<'a> {
    pub now_ms: u64,
    pub timing: &'a Timing,
    /// The guard's own node.
    pub own: &'a NodeName,
    /// The guard's leadership, if it leads.
    pub leadership: Option<Leadership>,
    /// The last read of etcd.
    pub seen: Option<&'a ClusterSnapshot>,
    /// When this guard first saw the current holder hold the leader key.
    pub holder_since_ms: Option<u64>,
    /// Nodes that answer this guard.
    pub reached: &'a BTreeSet<NodeName>,
    /// Whether a witness of the death shares the node's private network.
    pub has_near_witness: bool,
    /// Whether the cloud has just shown the server as off. Then the alarm cannot be false.
    pub is_off: bool,
}

/// A reason not to fence.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Refusal {
    /// This guard does not lead, or its leadership ends too soon.
    NotLeading,
    /// The state of the cluster is unknown or too old.
    StateUnknown,
    /// Nobody holds the leader key, or a different node does.
    NotTheHolder {
        /// The holder, if any.
        holder: Option<NodeName>,
    },
    /// The guard would switch off its own node.
    OwnNode,
    /// Patroni is paused.
    Paused,
    /// Maintenance is declared.
    Maintenance,
    /// Fewer synchronous replicas are ready than a promotion needs.
    NoReplica {
        /// How many are.
        ready: u32,
        /// How many are needed.
        needed: u32,
    },
    /// The limit of fences is reached.
    TooManyFences {
        /// Number of fences in the last ten minutes.
        fences: u32,
    },
    /// The node is silent only in tunnels, which a flood of its public link could cause.
    NoNearWitness,
    /// The node has not been primary for long enough.
    PrimaryTooNew {
        /// How long it has been primary.
        for_ms: u64,
    },
    /// The fence of a different node is not finished.
    Unfinished { node: NodeName },
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotLeading => {
                write!(f, "this guard does not lead, or its leadership ends too soon")
            }
            Self::StateUnknown => write!(f, "it has no usable answer from etcd"),
            Self::NotTheHolder { holder: Some(holder) } => {
                write!(f, "the leader key is held by {holder}")
            }
            Self::NotTheHolder { holder: None } => write!(f, "nobody holds the leader key"),
            Self::OwnNode => write!(f, "the guard runs on this node"),
            Self::Paused => write!(f, "Patroni is paused: resume it with patronictl resume"),
            Self::Maintenance => {
                write!(f, "maintenance is declared: end it to arm the guard again")
            }
            Self::NoReplica { ready, needed } => write!(
                f,
                "{ready} synchronous replicas are ready, but a promotion without data loss needs {needed}"
            ),
            Self::TooManyFences { fences } => {
                write!(f, "the guards fenced {fences} times in the last ten minutes: find out why")
            }
            Self::NoNearWitness => {
                write!(f, "no guard in its own site finds it silent, and it is not off")
            }
            Self::PrimaryTooNew { for_ms } => {
                write!(f, "it has been primary for only {for_ms} ms")
            }
            Self::Unfinished { node } => write!(f, "the fence of {node} is not finished"),
        }
    }
}

/// Returns everything that forbids fencing `target`; empty if it is allowed.
pub fn refusals(target: &NodeName, checks: &Checks<'_>) -> Vec<Refusal> {
    let Checks { now_ms, timing, .. } = checks;
    let mut reasons = Vec::new();

    if !leads(checks.leadership, *now_ms, timing) {
        reasons.push(Refusal::NotLeading);
    }
    if target == checks.own {
        reasons.push(Refusal::OwnNode);
    }

    let seen = match checks.seen {
        Some(seen) if now_ms.saturating_sub(seen.asked_ms) <= timing.cluster_max_age_ms => seen,
        _ => {
            reasons.push(Refusal::StateUnknown);
            return reasons;
        }
    };

    let holder = seen.leader.as_ref().map(|holder| &holder.member);
    if holder != Some(target) {
        reasons.push(Refusal::NotTheHolder { holder: holder.cloned() });
    }
    reasons.extend(to_spare_the_primary(target, seen, checks.reached));

    if !checks.has_near_witness && !seen.is_stalled && !checks.is_off {
        reasons.push(Refusal::NoNearWitness);
    }
    if seen.recent_fences >= timing.acts_max && !checks.is_off {
        reasons.push(Refusal::TooManyFences { fences: seen.recent_fences });
    }

    let for_ms = checks.holder_since_ms.map_or(0, |since| now_ms.saturating_sub(since));
    if for_ms < timing.primary_settle_ms {
        reasons.push(Refusal::PrimaryTooNew { for_ms });
    }

    if let Some(intent) = &seen.intent
        && intent.node != *target
    {
        reasons.push(Refusal::Unfinished { node: intent.node.clone() });
    }

    reasons
}

/// Returns what forbids switching the primary's server off, for whichever reason that is wanted.
/// `reached` are the nodes that answer this guard.
pub fn to_spare_the_primary(
    primary: &NodeName,
    seen: &ClusterSnapshot,
    reached: &BTreeSet<NodeName>,
) -> Vec<Refusal> {
    let mut reasons = Vec::new();
    if seen.paused {
        reasons.push(Refusal::Paused);
    }
    if seen.maintenance {
        reasons.push(Refusal::Maintenance);
    }

    let ready = ready_replicas(primary, seen, reached);
    let needed = seen.sync.quorum.saturating_add(1);
    if ready < needed {
        reasons.push(Refusal::NoReplica { ready, needed });
    }
    reasons
}

/// Returns whether this leadership lasts long enough to fence a node at `now_ms`.
pub fn leads(leadership: Option<Leadership>, now_ms: u64, timing: &Timing) -> bool {
    let Some(leadership) = leadership else { return false };
    now_ms.saturating_add(timing.lease_margin_ms) < leadership.until_ms
}

/// Counts the synchronous standbys that stream and answer this guard.
fn ready_replicas(target: &NodeName, seen: &ClusterSnapshot, reached: &BTreeSet<NodeName>) -> u32 {
    let ready = seen.sync.standbys.iter().filter(|replica| {
        *replica != target && seen.streaming.contains(*replica) && reached.contains(*replica)
    });
    u32::try_from(ready.count()).unwrap_or(u32::MAX)
}

/// Tracks how long the current holder has held the leader key, according to this guard's own reads.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Tenure {
    held: Option<(Holder, u64)>,
}

impl Tenure {
    /// Applies a snapshot. A new lease starts a new tenure, because the member restarted.
    pub fn update(&mut self, seen: &ClusterSnapshot) {
        let Some(holder) = &seen.leader else {
            self.held = None;
            return;
        };

        let is_unchanged = self.held.as_ref().is_some_and(|(previous, _)| previous == holder);
        if !is_unchanged {
            self.held = Some((holder.clone(), seen.asked_ms));
        }
    }

    /// Returns when this guard first saw the last known holder hold the key.
    pub fn since_ms(&self) -> Option<u64> {
        self.held.as_ref().map(|(_, since)| *since)
    }
}

#[cfg(test)]
mod tests;
