//! What the guards write into etcd about volumes. Every key has a lease, so none needs cleaning up.

use std::collections::BTreeSet;
use std::time::Duration;

use ennead_guard::detect::Reach;
use ennead_guard::may_fence::{ClusterSnapshot, to_spare_the_primary};
use ennead_guard::timing::FENCES_WINDOW_MS;
use ennead_guard::{LeaseId, move_volumes};
use ennead_model::NodeName;

use super::Watch;
use crate::etcd::{Compare, EtcdError, Keys, Kv, Part, Txn};
use crate::problem::chain;

/// How long a vote lasts unless it is written again, in seconds.
const VOTE_S: u64 = 8;
/// How long one step of a guard may take before another guard takes over.
pub(super) const LOCK_TIME: Duration = Duration::from_mins(1);

impl Watch<'_> {
    /// Writes or withdraws this guard's vote that a worker is dead.
    pub(super) async fn vote(&self, worker: &NodeName, is_dead: bool) -> Result<(), EtcdError> {
        let store = &self.tasks.store;
        let key = format!("{}{}", store.keys.silent(worker), store.own);

        let then = if is_dead {
            let (lease, _) = store.etcd.grant(VOTE_S).await?;
            vec![Part::Put { key, value: String::new(), lease: Some(lease.0) }]
        } else {
            let fenced = store.keys.fenced(worker);
            vec![Part::Delete(Keys::One(key)), Part::Delete(Keys::One(fenced))]
        };
        store.etcd.txn(&Txn { then, ..Txn::default() }).await.map(drop)
    }

    /// Returns whether the guards find a worker dead. `near` are the nodes in its private network.
    pub(super) async fn is_dead(
        &self,
        worker: &NodeName,
        near: &BTreeSet<String>,
    ) -> Result<bool, String> {
        // Its heartbeats still arrive, and a bad network cannot be told from a flood.
        if self.tasks.heartbeats().bad_networks().contains(worker) {
            return Ok(false);
        }

        let keys = &self.tasks.store.keys;
        let mut watching = self.names_below(keys.votes()).await?;
        watching.retain(|it| it != worker.as_str() && self.volumes.watchers.contains(it.as_str()));
        let silent = self.names_below(keys.silent(worker)).await?;
        Ok(move_volumes::is_dead(&silent, &watching, near))
    }

    async fn names_below(&self, prefix: String) -> Result<BTreeSet<String>, String> {
        let question = Txn::reading(vec![Part::Names(Keys::Prefix(prefix.clone()))]);
        let answer = self.tasks.store.etcd.txn(&question).await.map_err(|error| chain(&error))?;
        let keys = answer.range(0).unwrap_or_default().iter().filter_map(Kv::key);
        Ok(keys.filter_map(|key| Some(key.strip_prefix(&prefix)?.to_owned())).collect())
    }

    /// Takes the lock for moving volumes, for [`LOCK_TIME`]; `None` if another guard holds it.
    pub(super) async fn lock(&self) -> Result<Option<LeaseId>, EtcdError> {
        let store = &self.tasks.store;
        let (lease, _) = store.etcd.grant(LOCK_TIME.as_secs()).await?;

        let key = store.keys.mover();
        let put =
            Part::Put { key: key.clone(), value: store.own.to_string(), lease: Some(lease.0) };
        let txn =
            Txn { compare: vec![Compare::CreatedAt(key, 0)], then: vec![put], ..Txn::default() };
        let answer = store.etcd.txn(&txn).await?;
        Ok(if answer.succeeded { Some(lease) } else { None })
    }

    /// Adds a worker's fence to the guards' shared count. Fails with the reason if the fence is not
    /// allowed.
    pub(super) async fn count_fence(&self, worker: &NodeName) -> Result<(), String> {
        let store = &self.tasks.store;
        let reading = store.read_cluster().await?;
        if reading.seen.maintenance {
            return Err(format!("{worker} is dead, but maintenance is declared"));
        }

        self.spare_the_primary(worker, &reading.seen).await?;

        // Repeated power-offs that are never confirmed must not use up the fences that the database
        // may need.
        if self.was_fenced(worker).await? {
            return Err(format!("the cloud has not confirmed that {worker} is off"));
        }

        if reading.seen.recent_fences >= self.tasks.config.timing.acts_max {
            let fences = reading.seen.recent_fences;
            return Err(format!(
                "{worker} is dead, but the guards fenced {fences} times in the last ten minutes"
            ));
        }

        let (lease, _) =
            store.etcd.grant(FENCES_WINDOW_MS / 1_000).await.map_err(|error| chain(&error))?;
        let act = format!("{}{worker}-{}", store.keys.fences(), reading.revision);
        let put = |key| Part::Put { key, value: store.own.to_string(), lease: Some(lease.0) };
        let txn = Txn {
            compare: vec![Compare::NoneWrittenAfter(store.keys.fences(), reading.revision)],
            then: vec![put(act), put(store.keys.fenced(worker))],
            ..Txn::default()
        };

        let is_counted = store.etcd.txn(&txn).await.map_err(|error| chain(&error))?.succeeded;
        if !is_counted {
            return Err("another fence has just begun".to_owned());
        }
        Ok(())
    }

    /// Fails with the reason if the worker also runs the primary, and that may not be fenced.
    async fn spare_the_primary(
        &self,
        worker: &NodeName,
        seen: &ClusterSnapshot,
    ) -> Result<(), String> {
        let may_be_primary = match &seen.leader {
            Some(holder) => holder.member == *worker,
            // Its lease has ended, and no replica could take over.
            None => self.tasks.config.databases.contains_key(worker),
        };
        if !may_be_primary {
            return Ok(());
        }

        let mut reached = BTreeSet::new();
        for replica in &seen.sync.standbys {
            if self.tasks.prober.probe(replica).await == Reach::Reached {
                reached.insert(replica.clone());
            }
        }
        match to_spare_the_primary(worker, seen, &reached).first() {
            Some(refusal) => Err(format!("{worker} is dead, but runs the primary, and {refusal}")),
            None => Ok(()),
        }
    }

    /// Returns whether a guard has asked for the power-off of a worker since it fell silent.
    pub(super) async fn was_fenced(&self, worker: &NodeName) -> Result<bool, String> {
        let key = self.tasks.store.keys.fenced(worker);
        Ok(self.names_below(key).await?.contains(""))
    }
}
