//! Moves the primary away from a node whose network is bad or whose disk is full, by Patroni's own
//! switchover.
//!
//! The request is repeated after the fault has paused, so a network that keeps failing and
//! recovering loses the primary in its first good moment.
//!
//! A flood of the public link looks the same, and may follow the primary. So the primary moves
//! once: the next time needs ten minutes without a bad network on it. Only a primary that stays
//! although it is cut off inside its site is fenced: see `daemon.rs`.
//!
//! Source: Patroni 4.0, `ha.py`, `process_manual_failover_from_leader`. The primary checks that a
//! synchronous replica is ready before it stops, and otherwise only drops the request.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ennead_guard::heartbeat::Room;
use ennead_host::clock::{pause_for, wait_until};
use ennead_model::NodeName;

use super::switchover_request::{Reason, Request, has_moved, is_pending};
use super::tasks::Tasks;

const INTERVAL: Duration = Duration::from_secs(2);
/// Looks in a row at which the primary's disk must be full. If all disks fill alike, the replicas
/// have said so by then.
const FULL_LOOKS: u32 = 7;
/// Looks after which a replica with a bad network is a better primary than one with a full disk.
const DESPERATE_LOOKS: u32 = 60;
/// How long clients wait for Patroni to handle a request.
const HANDLED_MAX: Duration = Duration::from_secs(14);
const HANDLED_PAUSE: Duration = Duration::from_millis(250);
/// How long the poolers' routes need for the two checks that drop a former primary. It may go on
/// answering logins for longer, because its shutdown waits for replicas that are cut off.
const ROUTES_LAG: Duration = Duration::from_millis(1250);
/// How long a guard without a database leaves the request to those that can hold clients.
const WITNESS_WAITS_MS: u64 = 20_000;
/// Patroni may drop one request after the other while the primary serves. Clients wait only for the
/// first ones.
const HOLDS_MAX: u32 = 2;
/// After this long without an attempt, the next one belongs to a new fault.
const QUIET_MS: u64 = 60_000;

/// What this guard has done about the current fault.
#[derive(Default)]
struct Attempts {
    first_ms: u64,
    last_ms: Option<u64>,
    holds: u32,
}

/// Watches the primary's network and disk. Never returns.
pub(super) async fn watch(tasks: Arc<Tasks>) {
    tokio::join!(watch_network(&tasks), watch_disk(&tasks));
}

async fn watch_disk(tasks: &Tasks) {
    let mut looks: BTreeMap<NodeName, u32> = BTreeMap::new();
    let mut attempts = Attempts::default();
    loop {
        pause_for(INTERVAL).await;
        let with = |room| tasks.heartbeats().with_room(tasks.now_ms(), room);
        let (full, plenty) = (with(Room::Full), with(Room::Plenty));
        looks.retain(|node, _| full.contains(node));
        for node in full {
            *looks.entry(node).or_default() += 1;
        }
        // A replica's disk may stay full for long, and etcd is not asked more often for that.
        if !looks.values().any(|count| count.is_multiple_of(FULL_LOOKS)) {
            continue;
        }

        let Ok(reading) = tasks.store.read_cluster().await else { continue };
        let seen = reading.seen;
        let Some(primary) = seen.leader.map(|holder| holder.member) else { continue };
        let full_looks = looks.get(&primary).copied().unwrap_or(0);

        // Patroni may choose any of them.
        let standbys = &seen.sync.standbys;
        let ready = standbys.intersection(&seen.streaming).count();
        let are_reliable = standbys.is_disjoint(&tasks.heartbeats().bad_networks());
        let can_move = ready > seen.sync.quorum as usize
            && standbys.is_subset(&plenty)
            && (are_reliable || full_looks >= DESPERATE_LOOKS);
        let may_move = can_move && !seen.paused && !seen.maintenance;
        if full_looks >= FULL_LOOKS && may_move && !has_moved(&tasks.store, &primary).await {
            ask(tasks, &primary, Reason::FullDisk, &mut attempts).await;
        }
    }
}

async fn watch_network(tasks: &Tasks) {
    // The primary, if its network has been bad since it got that role. So one that a person has put
    // on an unreliable node stays there until the next fault.
    let mut affected = None;
    let mut attempts = Attempts::default();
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

        ask(tasks, &primary, Reason::BadNetwork, &mut attempts).await;
    }
}

async fn ask(tasks: &Tasks, primary: &NodeName, reason: Reason, attempts: &mut Attempts) {
    let now_ms = tasks.now_ms();
    if attempts.last_ms.is_none_or(|last_ms| now_ms - last_ms > QUIET_MS) {
        *attempts = Attempts { first_ms: now_ms, ..Attempts::default() };
    }
    attempts.last_ms = Some(now_ms);

    // Poolers obey only Patroni's certificate.
    let can_hold = tasks.config.databases.contains_key(&tasks.config.node);
    if !can_hold && now_ms - attempts.first_ms < WITNESS_WAITS_MS {
        return;
    }

    let request = match Request::prepare(&tasks.store, primary, reason).await {
        Ok(Some(request)) => request,
        Ok(None) => return,
        Err(error) => return tracing::warn!(%primary, %error, "could not request a switchover"),
    };
    if !can_hold || !request.is_allowed || attempts.holds == HOLDS_MAX {
        return send(tasks, request, primary, reason).await;
    }

    // If one login reaches PostgreSQL while it shuts down, PgBouncer disconnects all clients of
    // that database until there is a new primary. So the poolers pause first.
    attempts.holds += 1;
    let held = tasks.world.hold_clients().await;
    if let Err(error) = &held {
        tracing::warn!(%error, "the poolers do not hold their clients for the switchover");
    }

    // That may have taken seconds.
    let reading = tasks.store.read_cluster().await;
    if !reading.is_ok_and(|it| it.seen.paused || it.seen.maintenance) {
        send(tasks, request, primary, reason).await;
    }

    // Also if another guard has asked first: a pooler goes on as soon as one of them lets go.
    wait_until_handled(tasks).await;
    drop(held);
}

async fn send(tasks: &Tasks, request: Request, primary: &NodeName, reason: Reason) {
    match request.send(&tasks.store).await {
        Ok(true) => tracing::info!(%primary, "{reason}: requested a switchover"),
        Ok(false) => {}
        Err(error) => tracing::warn!(%primary, %error, "could not request a switchover"),
    }
}

async fn wait_until_handled(tasks: &Tasks) {
    let handled = wait_until(HANDLED_MAX, HANDLED_PAUSE, || async {
        match is_pending(&tasks.store).await {
            Ok(false) => Ok(()),
            Ok(true) => Err("Patroni has not handled the request".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    });
    match handled.await {
        Ok(()) => pause_for(ROUTES_LAG).await,
        Err(error) => tracing::warn!(%error, "clients stop waiting for the switchover"),
    }
}
