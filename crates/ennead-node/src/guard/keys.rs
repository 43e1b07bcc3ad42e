//! Names of keys in etcd: Patroni's keys, and the guards' own below `/ennead/guard/SCOPE/`.

use ennead_guard::IntentId;
use ennead_model::NodeName;

use super::switchover_request::Reason;

/// The names of all keys of one scope.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct KeyNames {
    patroni: String,
    guard: String,
}

impl KeyNames {
    /// Creates the names for one of Patroni's scopes.
    pub(crate) fn new(scope: &str) -> Self {
        Self { patroni: format!("/service/{scope}/"), guard: format!("/ennead/guard/{scope}/") }
    }

    /// Patroni's leader key: the member's name, attached to the member's lease.
    pub(crate) fn patroni_leader(&self) -> String {
        format!("{}leader", self.patroni)
    }

    /// The request for a switchover, for Patroni.
    pub(crate) fn failover(&self) -> String {
        format!("{}failover", self.patroni)
    }

    /// The primary that was asked to hand over, with the revisions of its keys. It has a lease.
    /// Applications can fill a disk, so that must not use up the move for a bad network.
    pub(super) fn switched(&self, reason: Reason) -> String {
        match reason {
            Reason::BadNetwork => format!("{}switched", self.guard),
            Reason::FullDisk => format!("{}switched-for-disk", self.guard),
        }
    }

    /// Patroni's sync key.
    pub(crate) fn sync(&self) -> String {
        format!("{}sync", self.patroni)
    }

    /// Prefix of the keys of Patroni's members.
    pub(crate) fn members(&self) -> String {
        format!("{}members/", self.patroni)
    }

    /// Patroni's settings for the whole cluster.
    pub(crate) fn config(&self) -> String {
        format!("{}config", self.patroni)
    }

    /// The guards' election key, attached to the leading guard's lease.
    pub(crate) fn guard_election(&self) -> String {
        format!("{}leader", self.guard)
    }

    /// Prefix of the votes.
    pub(crate) fn votes(&self) -> String {
        format!("{}votes/", self.guard)
    }

    /// A guard's vote, attached to its own lease.
    pub(crate) fn vote(&self, node: &NodeName) -> String {
        format!("{}votes/{node}", self.guard)
    }

    /// The record of the current fence.
    pub(crate) fn intent(&self) -> String {
        format!("{}intent", self.guard)
    }

    /// Prefix of the keys that count fences.
    pub(crate) fn fences(&self) -> String {
        format!("{}acts/", self.guard)
    }

    /// The key that counts one fence, with a lease of ten minutes.
    pub(crate) fn fence(&self, id: IntentId) -> String {
        format!("{}acts/{}-{}", self.guard, id.term, id.number)
    }

    /// Prefix of the keys that declare maintenance: `maintenance` for the platform,
    /// `maintenance/NODE` for a node.
    pub(crate) fn maintenance(&self) -> String {
        format!("{}maintenance", self.guard)
    }

    /// Declares maintenance while ennead restarts a node's daemons. It has a lease.
    pub(crate) fn hold(&self) -> String {
        format!("{}/.restart", self.maintenance())
    }

    /// Prefix of the guards' votes that a worker is dead.
    pub(crate) fn silent(&self, worker: &NodeName) -> String {
        format!("{}volumes/silent/{worker}/", self.guard)
    }

    /// Exists from the fence of a worker until it answers again, for at most ten minutes.
    pub(crate) fn fenced(&self, worker: &NodeName) -> String {
        format!("{}volumes/fenced/{worker}", self.guard)
    }

    /// The lock of the guard that moves volumes.
    pub(crate) fn mover(&self) -> String {
        format!("{}volumes/mover", self.guard)
    }

    /// Prefix of the reactions for a node to carry out.
    pub(crate) fn reactions(&self, at: &NodeName) -> String {
        format!("{}reactions/{at}/", self.guard)
    }
}
