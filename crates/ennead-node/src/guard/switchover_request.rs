//! The request in etcd that makes Patroni hand over, and the limits on how often guards write it.

use std::collections::BTreeSet;
use std::fmt;

use ennead_guard::timing::FENCES_WINDOW_MS;
use ennead_model::NodeName;

use super::store::Store;
use crate::etcd::{Compare, EtcdError, Keys, Kv, Part, Txn};

/// How often a primary may step down in vain.
const TRIES_MAX: usize = 3;

/// Why a primary is asked to hand over.
#[derive(Clone, Copy)]
pub(super) enum Reason {
    BadNetwork,
    FullDisk,
}

impl fmt::Display for Reason {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        to.write_str(match self {
            Self::BadNetwork => "its network is bad",
            Self::FullDisk => "its disk is full",
        })
    }
}

/// A request that has not been written yet.
pub(super) struct Request {
    /// False if a primary has recently handed over for this reason. Sending it then only starts
    /// those ten minutes again.
    pub(super) is_allowed: bool,
    txn: Txn,
}

impl Request {
    /// Returns `None` if this is not the primary, or if a request is pending.
    pub(super) async fn prepare(
        store: &Store,
        primary: &NodeName,
        reason: Reason,
    ) -> Result<Option<Self>, EtcdError> {
        let (etcd, keys) = (&store.etcd, &store.keys);
        let read = [keys.patroni_leader(), keys.switched(reason), keys.failover()]
            .map(|key| Part::Range(Keys::One(key)));
        let answer = etcd.txn(&Txn::reading(read.into())).await?;
        let (Ok(Some(leader)), Ok(switched)) = (answer.one(0), answer.one(1)) else {
            return Ok(None);
        };
        let last = answer.one(2).ok().flatten();
        if has_request(last) || leader.value().as_deref() != Some(primary.as_str()) {
            return Ok(None);
        }

        // If its questions to the replicas are lost, the primary drops the request, or steps down
        // and then takes a new key itself. Either way it has not moved, and is asked again.
        let created = leader.create_revision.count();
        let (asked, mut tries) =
            asked_earlier(switched).unwrap_or((primary.clone(), BTreeSet::new()));
        tries.insert(created);
        let is_allowed = asked == *primary && tries.len() <= TRIES_MAX;
        let value = serde_json::json!([asked, tries]).to_string();

        let (lease, _) = etcd.grant(FENCES_WINDOW_MS / 1_000).await?;
        let mut then = vec![Part::Put { key: keys.switched(reason), value, lease: Some(lease.0) }];
        if is_allowed {
            // No candidate: Patroni would promote it even if it lacked commits.
            let value = serde_json::json!({ "leader": primary }).to_string();
            then.push(Part::Put { key: keys.failover(), value, lease: None });
        }
        let compare = vec![
            Compare::CreatedAt(keys.patroni_leader(), created),
            Compare::WrittenAt(keys.failover(), last.map_or(0, |it| it.mod_revision.count())),
        ];
        Ok(Some(Self { is_allowed, txn: Txn { compare, then, otherwise: Vec::new() } }))
    }

    /// Writes the request, unless the primary has changed or somebody else has asked. Returns
    /// whether it asked.
    pub(super) async fn send(self, store: &Store) -> Result<bool, EtcdError> {
        Ok(store.etcd.txn(&self.txn).await?.succeeded && self.is_allowed)
    }
}

/// Returns whether a request waits for Patroni, which drops it or elects a primary.
pub(super) async fn is_pending(store: &Store) -> Result<bool, EtcdError> {
    let read = Txn::reading(vec![Part::Range(Keys::One(store.keys.failover()))]);
    Ok(has_request(store.etcd.txn(&read).await?.one(0).ok().flatten()))
}

/// Patroni empties a request that it has handled, and keeps the key.
fn has_request(failover: Option<&Kv>) -> bool {
    failover.and_then(Kv::value).is_some_and(|it| it != "{}")
}

/// Returns whether another primary was asked to hand over in the last ten minutes, for whichever
/// reason. A request would start those again, and a disk stays full.
pub(super) async fn has_moved(store: &Store, primary: &NodeName) -> bool {
    let keys = [Reason::BadNetwork, Reason::FullDisk].map(|reason| store.keys.switched(reason));
    let read = Txn::reading(keys.map(|key| Part::Range(Keys::One(key))).into());
    let Ok(answer) = store.etcd.txn(&read).await else { return true };

    let earlier = [0, 1].map(|part| asked_earlier(answer.one(part).ok().flatten()));
    earlier.into_iter().flatten().any(|(asked, _)| asked != *primary)
}

/// Reads a key `switched`: the primary that was asked, and the leader keys that it had then.
fn asked_earlier(switched: Option<&Kv>) -> Option<(NodeName, BTreeSet<u64>)> {
    serde_json::from_str(&switched?.value()?).ok()
}
