//! Moves the primary away from a node whose network is bad or whose disk is full, by Patroni's own
//! switchover.
//!
//! The request is repeated after the fault has paused, so a network that keeps failing and
//! recovering loses the primary in its first good moment.
//!
//! A flood of the public link looks the same, and may follow the primary. So nothing is switched
//! off, and the primary moves once: the next time needs ten minutes without a bad network on it.
//!
//! Source: Patroni 4.0, `ha.py`, `process_manual_failover_from_leader`. The primary checks that a
//! synchronous replica is ready before it stops, and otherwise only drops the request.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ennead_guard::heartbeat::Room;
use ennead_guard::timing::FENCES_WINDOW_MS;
use ennead_host::clock::pause_for;
use ennead_model::NodeName;

use super::store::Store;
use super::tasks::Tasks;
use crate::etcd::{Compare, EtcdError, Keys, Kv, Part, Txn};

/// How often a primary may step down in vain.
const TRIES_MAX: usize = 3;
const INTERVAL: Duration = Duration::from_secs(2);
/// Looks in a row at which the primary's disk must be full. If all disks fill alike, the replicas
/// have said so by then.
const FULL_LOOKS: u32 = 7;

/// Why a primary is asked to hand over.
#[derive(Clone, Copy)]
pub(super) enum Reason {
    BadNetwork,
    FullDisk,
}

/// Watches the primary's network and disk. Never returns.
pub(super) async fn watch(tasks: Arc<Tasks>) {
    tokio::join!(watch_network(&tasks), watch_disk(&tasks));
}

async fn watch_disk(tasks: &Tasks) {
    let mut looks = 0;
    loop {
        pause_for(INTERVAL).await;
        let with = |room| tasks.heartbeats().with_room(tasks.now_ms(), room);
        let (full, plenty) = (with(Room::Full), with(Room::Plenty));
        looks = if full.is_empty() { 0 } else { looks + 1 };
        if looks < FULL_LOOKS {
            continue;
        }
        // A replica's disk may stay full for long, and etcd is not asked more often for that.
        looks = 0;

        let Ok(reading) = tasks.store.read_cluster().await else { continue };
        let seen = reading.seen;
        let Some(primary) = seen.leader.map(|holder| holder.member) else { continue };
        // Patroni may choose any of them.
        let ready = seen.sync.standbys.intersection(&seen.streaming).count();
        let can_move = ready > seen.sync.quorum as usize && seen.sync.standbys.is_subset(&plenty);
        let may_move = can_move && !seen.paused && !seen.maintenance;
        if full.contains(&primary) && may_move && !has_moved(&tasks.store, &primary).await {
            ask(tasks, &primary, Reason::FullDisk).await;
        }
    }
}

/// Returns whether another primary was asked to hand over in the last ten minutes, for whichever
/// reason. A request would start those again, and a disk stays full.
async fn has_moved(store: &Store, primary: &NodeName) -> bool {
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

async fn watch_network(tasks: &Tasks) {
    // The primary, if its network has been bad since it got that role. So one that a person has put
    // on an unreliable node stays there until the next fault.
    let mut affected = None;
    loop {
        pause_for(INTERVAL).await;
        let bad = tasks.heartbeats().bad_networks();
        let unreliable = tasks.heartbeats().unreliable();
        if bad.is_empty() && unreliable.is_empty() {
            affected = None;
            continue;
        }
        if bad.contains(&tasks.config.node) {
            continue;
        }

        let Ok(reading) = tasks.store.read_cluster().await else { continue };
        let seen = reading.seen;
        let Some(primary) = seen.leader.map(|holder| holder.member) else { continue };
        let is_affected = bad.contains(&primary) || affected.as_ref() == Some(&primary);
        affected = is_affected.then(|| primary.clone());
        if !is_affected || !unreliable.contains(&primary) || seen.paused || seen.maintenance {
            continue;
        }

        let ready = seen.sync.standbys.intersection(&seen.streaming).count();
        // The primary may just have left a full disk, and must not go back to it.
        let unfit = &bad | &tasks.heartbeats().with_room(tasks.now_ms(), Room::Full);
        if ready <= seen.sync.quorum as usize || seen.sync.standbys.is_subset(&unfit) {
            continue;
        }

        ask(tasks, &primary, Reason::BadNetwork).await;
    }
}

async fn ask(tasks: &Tasks, primary: &NodeName, reason: Reason) {
    let why = match reason {
        Reason::BadNetwork => "its network is bad",
        Reason::FullDisk => "its disk is full",
    };
    match request(&tasks.store, primary, reason).await {
        Ok(true) => tracing::info!(%primary, "{why}: requested a switchover"),
        Ok(false) => {}
        Err(error) => tracing::warn!(%primary, %error, "could not request a switchover"),
    }
}

/// Asks the primary to hand over, unless one has recently done so for this reason. Returns whether
/// it asked.
pub(super) async fn request(
    store: &Store,
    primary: &NodeName,
    reason: Reason,
) -> Result<bool, EtcdError> {
    let (etcd, keys) = (&store.etcd, &store.keys);
    let read = [keys.patroni_leader(), keys.switched(reason), keys.failover()]
        .map(|key| Part::Range(Keys::One(key)));
    let answer = etcd.txn(&Txn::reading(read.into())).await?;
    let (Ok(Some(leader)), Ok(switched)) = (answer.one(0), answer.one(1)) else { return Ok(false) };
    // Patroni empties a request that it has handled, and keeps the key.
    let last = answer.one(2).ok().flatten();
    let is_pending = last.and_then(Kv::value).is_some_and(|it| it != "{}");
    if is_pending || leader.value().as_deref() != Some(primary.as_str()) {
        return Ok(false);
    }

    // If its questions to the replicas are lost, the primary drops the request, or steps down and
    // then takes a new key itself. Either way it has not moved, and is asked again.
    let created = leader.create_revision.count();
    let (asked, mut tries) = asked_earlier(switched).unwrap_or((primary.clone(), BTreeSet::new()));
    tries.insert(created);
    let may_ask = asked == *primary && tries.len() <= TRIES_MAX;
    let value = serde_json::json!([asked, tries]).to_string();

    let (lease, _) = etcd.grant(FENCES_WINDOW_MS / 1_000).await?;
    let mut then = vec![Part::Put { key: keys.switched(reason), value, lease: Some(lease.0) }];
    if may_ask {
        // No candidate: Patroni would promote it even if it lacked commits.
        let value = serde_json::json!({ "leader": primary }).to_string();
        then.push(Part::Put { key: keys.failover(), value, lease: None });
    }
    let compare = vec![
        Compare::CreatedAt(keys.patroni_leader(), created),
        Compare::WrittenAt(keys.failover(), last.map_or(0, |it| it.mod_revision.count())),
    ];
    Ok(etcd.txn(&Txn { compare, then, otherwise: Vec::new() }).await?.succeeded && may_ask)
}
