//! A model of etcd: one store, which answers while a member reaches a leader with a majority.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use async_trait::async_trait;
use ennead_guard::LeaseId;
use ennead_host::clock::{pause_for, timeout};
use ennead_model::components;
use rand::seq::IndexedRandom as _;
use tokio::sync::Notify;

use super::TICK;
use super::layout::{Layout, NodeId};
use super::network::{Fault, Way};
use super::node::NodeWorld;
use super::state::State;
use crate::etcd::gateway::Gateway;
use crate::etcd::wire::{LeaseAnswer, MemberHeader, MemberStatus, Number};
use crate::etcd::{Compare, EtcdError, Keys, Kv, Part, Txn, TxnAnswer};

const ELECTION_TIMEOUT: Duration = Duration::from_secs(1);
/// etcd waits between one and two election timeouts.
const ELECTION: Duration = Duration::from_millis(1_500);

pub(super) struct Cluster {
    members: Vec<NodeId>,
    leader: Option<NodeId>,
    /// When a leader last had a majority.
    led_at: Duration,
    revision: i64,
    keys: BTreeMap<String, Kv>,
    /// The TTL and the end of each lease.
    leases: BTreeMap<i64, (Duration, Duration)>,
    last_lease: i64,
    pub(super) votes_written: usize,
    watches: Vec<(Keys, Arc<Notify>)>,
}

fn covers(keys: &Keys, key: &str) -> bool {
    match keys {
        Keys::One(one) => key == one,
        Keys::Prefix(prefix) => key.starts_with(prefix),
    }
}

impl Cluster {
    pub(super) fn new(layout: &Layout) -> Self {
        let members = layout.running(components::ETCD);
        Self {
            leader: members.first().copied(),
            members,
            led_at: Duration::ZERO,
            revision: 1,
            keys: BTreeMap::new(),
            leases: BTreeMap::new(),
            last_lease: 0,
            votes_written: 0,
            watches: Vec::new(),
        }
    }

    pub(super) fn get(&self, key: &str) -> Option<String> {
        self.keys.get(key).and_then(Kv::value)
    }

    fn range(&self, keys: &Keys) -> Vec<Kv> {
        let (Keys::One(start) | Keys::Prefix(start)) = keys;
        let from_start = self.keys.range::<String, _>(start..);
        from_start.take_while(|(key, _)| covers(keys, key)).map(|(_, kv)| kv.clone()).collect()
    }

    pub(super) fn put(&mut self, key: &str, value: &str, lease: Option<i64>) {
        self.revision += 1;
        self.write(key, value, lease);
    }

    fn write(&mut self, key: &str, value: &str, lease: Option<i64>) {
        let revision = Number(self.revision);
        let kv = Kv {
            key: key.into(),
            value: value.into(),
            create_revision: self.keys.get(key).map_or(revision, |old| old.create_revision),
            mod_revision: revision,
            lease: Number(lease.unwrap_or(0)),
        };
        self.keys.insert(key.to_owned(), kv);
        self.votes_written += usize::from(key.contains("/votes/"));
        self.notify(key);
    }

    pub(super) fn delete(&mut self, is_doomed: impl Fn(&str, &Kv) -> bool) {
        let deleted: Vec<_> = self.keys.extract_if(.., |key, kv| is_doomed(key, kv)).collect();
        for (key, _) in deleted {
            self.notify(&key);
        }
    }

    fn notify(&self, key: &str) {
        for (_, changed) in self.watches.iter().filter(|(keys, _)| covers(keys, key)) {
            changed.notify_one();
        }
    }

    fn holds(&self, compare: &Compare) -> bool {
        let revision =
            |key, of: fn(&Kv) -> Number| self.keys.get(key).map_or(0, |kv| of(kv).count());
        match compare {
            Compare::CreatedAt(key, at) => revision(key, |kv| kv.create_revision) == *at,
            Compare::WrittenAt(key, at) => revision(key, |kv| kv.mod_revision) == *at,
            Compare::NoneWrittenAfter(prefix, at) => {
                let keys = self.range(&Keys::Prefix(prefix.clone()));
                keys.iter().all(|kv| kv.mod_revision.count() <= *at)
            }
        }
    }

    fn txn(&mut self, txn: &Txn) -> Result<TxnAnswer, EtcdError> {
        let succeeded = txn.compare.iter().all(|compare| self.holds(compare));
        let parts = if succeeded { &txn.then } else { &txn.otherwise };
        for part in parts {
            if let Part::Put { lease: Some(lease), .. } = part {
                self.leases.get(lease).ok_or_else(no_such_lease)?;
            }
        }
        if parts.iter().any(|part| matches!(part, Part::Put { .. } | Part::Delete(_))) {
            self.revision += 1;
        }

        let mut reads = Vec::new();
        for part in parts {
            let mut read = None;
            match part {
                Part::Range(keys) | Part::Names(keys) => read = Some(self.range(keys)),
                Part::Put { key, value, lease } => self.write(key, value, *lease),
                Part::Delete(keys) => self.delete(|key, _| covers(keys, key)),
            }
            reads.push(read);
        }
        Ok(TxnAnswer::new(self.revision, succeeded, reads))
    }

    pub(super) fn grant(&mut self, ttl: Duration, now: Duration) -> i64 {
        self.last_lease += 1;
        self.leases.insert(self.last_lease, (ttl, now + ttl));
        self.last_lease
    }

    /// Returns the lease's TTL; `None` if it has ended.
    pub(super) fn renew(&mut self, lease: i64, now: Duration) -> Option<Duration> {
        let (ttl, end) = self.leases.get_mut(&lease)?;
        *end = now + *ttl;
        Some(*ttl)
    }

    fn revoke(&mut self, lease: i64) -> Result<(), EtcdError> {
        self.leases.remove(&lease).ok_or_else(no_such_lease)?;
        self.revision += 1;
        self.delete(|_, kv| kv.lease.0 == lease);
        Ok(())
    }
}

fn no_such_lease() -> EtcdError {
    EtcdError::Refused { code: 5, message: "requested lease not found".to_owned() }
}

impl State {
    pub(super) fn tick_etcd(&mut self) {
        let now = self.now;
        if self.etcd.leader.is_some_and(|leader| self.has_majority(leader)) {
            self.etcd.led_at = now;
            let ended = self.etcd.leases.iter().filter(|(_, (_, end))| *end <= now);
            for lease in ended.map(|(lease, _)| *lease).collect::<Vec<_>>() {
                self.etcd.revoke(lease).unwrap();
            }
            return;
        }

        self.etcd.leader = None;
        let mut candidates = self.etcd.members.clone();
        candidates.retain(|member| self.has_majority(*member));
        if now >= self.etcd.led_at + ELECTION
            && let Some(winner) = candidates.choose(&mut self.random)
        {
            self.lead_etcd(*winner);
        }
    }

    /// A new leader starts all leases again, and adds its election timeout.
    pub(super) fn lead_etcd(&mut self, member: NodeId) {
        self.note_of(member, "leads etcd");
        self.etcd.leader = Some(member);
        for (ttl, end) in self.etcd.leases.values_mut() {
            *end = self.now + *ttl + ELECTION_TIMEOUT;
        }
    }

    fn follows(&self, member: NodeId, leader: NodeId) -> bool {
        self.are_linked(member, leader) && !self.has(member, Fault::StalledDisk)
    }

    fn has_majority(&self, member: NodeId) -> bool {
        let followers = self.etcd.members.iter().filter(|other| self.follows(**other, member));
        self.follows(member, member) && followers.count() * 2 > self.etcd.members.len()
    }

    fn serves_etcd(&self, member: NodeId) -> bool {
        let leader = self.etcd.leader.filter(|leader| self.runs(*leader));
        leader.is_some_and(|leader| self.follows(member, leader))
    }

    /// Returns whether a client that tries all members gets an answer.
    pub(super) fn reaches_etcd(&self, node: NodeId) -> bool {
        self.etcd.members.iter().any(|it| self.are_linked(node, *it) && self.serves_etcd(*it))
    }
}

/// A daemon's connections to the members.
#[derive(Debug)]
pub(super) struct Connections {
    world: NodeWorld,
    deadline: Duration,
    open: Mutex<BTreeSet<NodeId>>,
}

impl Connections {
    pub(super) fn new(world: NodeWorld, deadline: Duration) -> Self {
        Self { world, deadline, open: Mutex::default() }
    }

    /// Waits until a request has reached a member, and returns that member.
    async fn reach(&self, endpoint: &str) -> Result<NodeId, EtcdError> {
        let member = self.world.platform.layout.at_url(endpoint);
        let way = Way::Private(member);

        // A request that times out or is cancelled closes its connection.
        let is_open = self.open.lock().unwrap().remove(&member);
        if !is_open && timeout(self.deadline / 3, self.world.open(way)).await.is_none() {
            return Err(EtcdError::NotSent("no connection".to_owned()));
        }
        timeout(self.deadline, self.world.exchange(way)).await.ok_or_else(timed_out)?;
        self.open.lock().unwrap().insert(member);
        Ok(member)
    }

    /// Like [`Self::reach`], but also waits until the member has a leader.
    async fn reach_leader(&self, endpoint: &str) -> Result<(), EtcdError> {
        let member = self.reach(endpoint).await?;
        let led = async {
            while !self.world.state().serves_etcd(member) {
                pause_for(TICK).await;
            }
        };
        timeout(self.deadline, led).await.ok_or_else(timed_out)
    }
}

fn timed_out() -> EtcdError {
    EtcdError::Unknown("timed out".to_owned())
}

fn lease_answer(id: i64, ttl: Duration) -> LeaseAnswer {
    LeaseAnswer { id: Number(id), ttl_s: Number(ttl.as_secs().cast_signed()) }
}

#[async_trait]
impl Gateway for Connections {
    async fn txn(&self, endpoint: &str, txn: &Txn) -> Result<TxnAnswer, EtcdError> {
        self.reach_leader(endpoint).await?;
        self.world.state().etcd.txn(txn)
    }

    async fn grant(&self, endpoint: &str, ttl_s: u64) -> Result<LeaseAnswer, EtcdError> {
        self.reach_leader(endpoint).await?;
        let (mut state, ttl) = (self.world.state(), Duration::from_secs(ttl_s));
        let now = state.now;
        Ok(lease_answer(state.etcd.grant(ttl, now), ttl))
    }

    async fn renew(&self, endpoint: &str, lease: LeaseId) -> Result<LeaseAnswer, EtcdError> {
        self.reach_leader(endpoint).await?;
        let mut state = self.world.state();
        let now = state.now;
        Ok(lease_answer(lease.0, state.etcd.renew(lease.0, now).unwrap_or_default()))
    }

    async fn revoke(&self, endpoint: &str, lease: LeaseId) -> Result<(), EtcdError> {
        self.reach_leader(endpoint).await?;
        let mut state = self.world.state();
        state.note_revocation(lease.0);
        state.etcd.revoke(lease.0)
    }

    async fn status(&self, endpoint: &str) -> Result<MemberStatus, EtcdError> {
        let member = self.reach(endpoint).await?;
        let leader = self.world.state().etcd.leader.map_or_default(|it| it.to_string());
        let header = MemberHeader { member_id: member.to_string() };
        Ok(MemberStatus { header, leader, is_learner: false })
    }

    async fn hand_over(&self, endpoint: &str, member_id: &str) -> Result<(), EtcdError> {
        self.reach_leader(endpoint).await?;
        let (mut state, candidate) = (self.world.state(), member_id.parse().unwrap());
        if !state.serves_etcd(candidate) {
            return Err(timed_out());
        }
        state.lead_etcd(candidate);
        Ok(())
    }

    async fn watch(&self, endpoint: &str, keys: &Keys, changed: &Notify) {
        let written = Arc::new(Notify::new());
        {
            let watches = &mut self.world.state().etcd.watches;
            watches.retain(|(_, written)| Arc::strong_count(written) > 1);
            watches.push((keys.clone(), Arc::clone(&written)));
        }

        while self.reach_leader(endpoint).await.is_ok() {
            changed.notify_one();
            written.notified().await;
        }
    }
}
