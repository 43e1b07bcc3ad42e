//! A model of PostgreSQL under Patroni, with quorum commit and the failsafe mode.
//!
//! Source: Patroni 4.0, `ha.py` and `quorum.py`.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_model::components;
use serde_json::json;

use super::layout::{Layout, NodeId};
use super::network::{Fault, Way};
use super::state::State;

/// How long a new holder of the lock needs until it takes writes.
const PROMOTION: Duration = Duration::from_millis(500);
/// How long a primary that was asked to hand over stays out of the election.
const ABSTENTION: Duration = Duration::from_secs(5);
/// How long a replica counts as streaming after it has last heard the primary.
const STREAMING_FOR: Duration = Duration::from_secs(10);

#[derive(Default)]
struct Member {
    /// The writes on its disk.
    wal: Vec<u64>,
    /// When it has begun, or will begin, to take writes.
    primary_since: Option<Duration>,
    lease: i64,
    /// The boot in which Patroni has started.
    boot: u32,
    next_round: Duration,
    reached_etcd_at: Duration,
    streamed_at: Duration,
    abstains_until: Duration,
    /// Whether its shutdown hangs.
    is_stopping: bool,
}

pub(super) struct Cluster {
    members: BTreeMap<NodeId, Member>,
    /// The `sync` key: the member that has written it, and the replicas that may be promoted.
    sync: (NodeId, Vec<NodeId>),
    acknowledged: Vec<u64>,
    last_write: u64,
    /// What must never happen, and has.
    pub(super) violations: Vec<String>,
    /// Whether the primary refuses every switchover, as if no replica answered.
    pub(super) drops_requests: bool,
    /// Whether a primary that is asked to hand over stops taking writes, but never lets go.
    pub(super) hangs_in_shutdown: bool,
    /// `/service/SCOPE/`
    prefix: String,
}

impl Cluster {
    pub(super) fn new(layout: &Layout) -> Self {
        let nodes = layout.running(components::POSTGRES);
        let first = nodes.iter().copied().find(|node| layout.is_at_home(*node)).unwrap();
        Self {
            members: nodes.into_iter().map(|node| (node, Member::default())).collect(),
            sync: (first, Vec::new()),
            acknowledged: Vec::new(),
            last_write: 0,
            violations: Vec::new(),
            drops_requests: false,
            hangs_in_shutdown: false,
            prefix: format!("/service/{}/", layout.spec.fleet.platform),
        }
    }

    pub(super) fn nodes(&self) -> Vec<NodeId> {
        self.members.keys().copied().collect()
    }
}

impl State {
    fn member(&mut self, node: NodeId) -> &mut Member {
        self.database.members.get_mut(&node).unwrap()
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.database.prefix)
    }

    pub(super) fn is_primary(&self, node: NodeId) -> bool {
        let Some(member) = self.database.members.get(&node) else { return false };
        self.runs(node)
            && member.boot == self.nodes[node].boot
            && member.primary_since.is_some_and(|since| since <= self.now)
    }

    pub(super) fn primary(&self) -> Option<NodeId> {
        self.database.members.keys().copied().find(|node| self.is_primary(*node))
    }

    /// Disables automatic failover, like `patronictl pause`.
    pub(super) fn pause_patroni(&mut self) {
        self.etcd.put(&self.key("config"), r#"{"pause":true}"#, None);
    }

    fn lock_holder(&self) -> Option<NodeId> {
        self.etcd.get(&self.key("leader")).map(|name| self.layout.named(&name))
    }

    /// Returns how many of the replicas in the `sync` key each commit waits for.
    fn confirmations(&self) -> usize {
        let wanted = self.layout.spec.options.postgres.synchronous_node_count;
        self.database.sync.1.len().min(wanted as usize)
    }

    /// In strict mode, a primary never commits alone.
    fn replicas_min(&self) -> usize {
        usize::from(self.database.members.len() > 1)
    }

    /// Writes a row, and returns whether that was acknowledged in time.
    pub(super) fn commit(&mut self, primary: NodeId) -> bool {
        let is_stuck = self.has(primary, Fault::StalledDisk);
        if !self.is_primary(primary) || is_stuck || self.member(primary).is_stopping {
            return false;
        }
        self.database.last_write += 1;
        let write = self.database.last_write;
        self.member(primary).wal.push(write);

        let mut confirmed = 0;
        for replica in self.database.sync.1.clone() {
            if self.is_prompt(primary, Way::Private(replica)) && self.stream(primary, replica) {
                confirmed += 1;
            }
        }
        let is_acknowledged = confirmed >= self.confirmations().max(self.replicas_min());
        if is_acknowledged {
            self.database.acknowledged.push(write);
        }
        is_acknowledged
    }

    /// Gives a replica all of the primary's WAL, if it can take that.
    fn stream(&mut self, primary: NodeId, replica: NodeId) -> bool {
        let is_replica = self.database.members[&replica].primary_since.is_none();
        let can_take = is_replica && !self.has(replica, Fault::StalledDisk);
        if can_take {
            let (wal, now) = (self.database.members[&primary].wal.clone(), self.now);
            let member = self.member(replica);
            (member.wal, member.streamed_at) = (wal, now);
        }
        can_take
    }

    pub(super) fn tick_patroni(&mut self) {
        for node in self.database.nodes() {
            if !self.runs(node) {
                continue;
            }
            let (now, boot) = (self.now, self.nodes[node].boot);
            let member = self.member(node);
            if std::mem::replace(&mut member.boot, boot) != boot {
                (member.primary_since, member.is_stopping) = (None, false);
            }

            // Patroni watches the lock, so it does not wait for its next round when that is free.
            if now >= member.next_round || self.lock_holder().is_none() {
                let loop_wait = self.layout.spec.options.postgres.loop_wait_s;
                self.member(node).next_round = now + Duration::from_secs(loop_wait.into());
                self.round(node);
            }
        }

        let mut primaries = self.database.nodes();
        primaries.retain(|node| self.is_primary(*node));
        if primaries.len() > 1 {
            self.violate("two primaries take writes");
        }
    }

    fn round(&mut self, node: NodeId) {
        let is_primary = self.member(node).primary_since.is_some();
        if !self.reaches_etcd(node) {
            let patience = self.layout.spec.options.postgres.retry_timeout_s;
            let waited = self.now.saturating_sub(self.member(node).reached_etcd_at);
            let reaches_all = self.database.nodes().iter().all(|it| self.are_linked(node, *it));
            if is_primary && waited.as_secs() >= patience.into() && !reaches_all {
                self.demote(node, "it reaches neither etcd nor all replicas");
            }
            return;
        }

        self.register(node);
        match self.lock_holder() {
            Some(holder) if holder == node && is_primary => self.lead(node),
            // It has rebooted within its lease.
            Some(holder) if holder == node => self.promote(node),
            Some(_) if is_primary => self.demote(node, "another member has the lock"),
            None if is_primary || self.may_be_elected(node) => self.promote(node),
            _ => {}
        }
    }

    /// Renews the member's lease, and writes its key.
    fn register(&mut self, node: NodeId) {
        let (now, old) = (self.now, self.member(node).lease);
        if self.etcd.renew(old, now).is_none() {
            let ttl = Duration::from_secs(self.layout.spec.options.postgres.ttl_s.into());
            self.member(node).lease = self.etcd.grant(ttl, now);
        }
        self.member(node).reached_etcd_at = now;

        let member = &self.database.members[&node];
        let replication = if self.is_streaming(node) { "streaming" } else { "" };
        let value = format!(
            r#"{{"state":"running","replication_state":"{replication}","xlog_location":{}}}"#,
            member.wal.len()
        );
        let key = self.key(&format!("members/{}", self.layout.name(node)));
        self.etcd.put(&key, &value, Some(member.lease));
    }

    fn is_streaming(&self, node: NodeId) -> bool {
        let member = &self.database.members[&node];
        member.primary_since.is_none() && self.now < member.streamed_at + STREAMING_FOR
    }

    /// Keeps the `sync` key up to date, and follows a request for a switchover.
    fn lead(&mut self, primary: NodeId) {
        let mut replicas = self.database.nodes();
        replicas.retain(|it| *it != primary);
        for replica in &replicas {
            if self.are_linked(primary, *replica) {
                self.stream(primary, *replica);
            }
        }

        replicas.retain(|it| self.is_streaming(*it));
        if !replicas.is_empty() && self.database.sync != (primary, replicas.clone()) {
            self.write_sync(primary, replicas.clone());
        }

        let failover = self.key("failover");
        if self.etcd.get(&failover).is_some_and(|request| request != "{}") {
            self.etcd.put(&failover, "{}", None);
            // "Quorum requirement can not be reached": enough voters must answer for an election.
            let mut voters = self.database.sync.1.clone();
            let needed = voters.len() - self.confirmations() + 1;
            voters.retain(|it| self.is_prompt(primary, Way::Private(*it)));
            if voters.len() < needed || self.database.drops_requests {
                self.note_of(primary, "refuses to hand over");
            } else if self.database.hangs_in_shutdown {
                self.member(primary).is_stopping = true;
            } else {
                self.demote(primary, "it was asked to hand over");
                self.member(primary).abstains_until = self.now + ABSTENTION;
                let leader = self.key("leader");
                self.etcd.delete(|key, _| key == leader);
            }
        }
    }

    fn write_sync(&mut self, primary: NodeId, replicas: Vec<NodeId>) {
        self.database.sync = (primary, replicas);
        let names: Vec<&str> =
            self.database.sync.1.iter().map(|it| self.layout.name(*it)).collect();
        let value = json!({
            "leader": self.layout.name(primary),
            "sync_standby": names.join(","),
            "quorum": names.len() - self.confirmations(),
        });
        self.etcd.put(&self.key("sync"), &value.to_string(), None);
    }

    /// A candidate must be sure that it has every acknowledged write.
    fn may_be_elected(&self, node: NodeId) -> bool {
        let (members, (last_primary, voters)) = (&self.database.members, &self.database.sync);
        let may_stand = node == *last_primary || voters.contains(&node);
        let is_paused = self.etcd.get(&self.key("config")).is_some();
        if !may_stand || is_paused || self.now < members[&node].abstains_until {
            return false;
        }

        let mut compared = 0;
        for (id, other) in members.iter().filter(|it| *it.0 != node && self.are_linked(node, *it.0))
        {
            if other.primary_since.is_some() || other.wal.len() > members[&node].wal.len() {
                return false;
            }
            compared += usize::from(id == last_primary || voters.contains(id));
        }
        node == *last_primary || compared >= voters.len() - self.confirmations()
    }

    fn promote(&mut self, node: NodeId) {
        let (lease, now) = (self.member(node).lease, self.now);
        self.etcd.put(&self.key("leader"), self.layout.name(node), Some(lease));
        if self.member(node).primary_since.is_some() {
            return;
        }

        self.note_of(node, "becomes the primary");
        self.member(node).primary_since = Some(now + PROMOTION);
        if node != self.database.sync.0 {
            self.moves.push(now);
            self.write_sync(node, Vec::new());
        }
        let wal = &self.database.members[&node].wal;
        if self.database.acknowledged.iter().any(|write| !wal.contains(write)) {
            self.violate("the new primary lacks an acknowledged write");
        }
    }

    fn demote(&mut self, node: NodeId, why: &str) {
        self.note_of(node, &format!("is no longer the primary: {why}"));
        self.member(node).primary_since = None;
    }

    /// Call this when a guard revokes a lease.
    pub(super) fn note_revocation(&mut self, lease: i64) {
        for node in self.database.nodes() {
            if self.member(node).lease == lease {
                self.note_of(node, "a guard revokes its lease");
                if self.is_primary(node) {
                    self.violate("a guard has revoked the lease of a running primary");
                }
            }
        }
    }

    fn violate(&mut self, what: &str) {
        if !self.database.violations.iter().any(|it| it == what) {
            self.note(&format!("VIOLATION {what}"));
            self.database.violations.push(what.to_owned());
        }
    }
}
