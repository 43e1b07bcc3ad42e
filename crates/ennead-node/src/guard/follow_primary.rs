//! Acts on this node as soon as the cluster changes: points the load balancer to a new primary,
//! carries out the reactions that the leading guard has ordered, and makes this guard read again.
//!
//! A watch only says that something may have changed. The state comes from a read that etcd's
//! majority confirms, so a member that lags behind cannot send clients to a former primary. If this
//! task is late or dead, HAProxy's own checks still find the primary.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ennead_host::clock::{pause_for, wait_until};
use ennead_model::NodeName;
use tokio::sync::Notify;
use tokio::task::JoinSet;

use super::tasks::Tasks;
use crate::etcd::Keys;
use crate::haproxy::Haproxy;

/// Pause after a failed read.
const RETRY: Duration = Duration::from_millis(250);
/// How long to wait for a promotion. After that, HAProxy's own checks find the primary.
const PROMOTION_MAX: Duration = Duration::from_secs(10);
const PROMOTION_PAUSE: Duration = Duration::from_millis(50);

/// Follows the cluster. Never returns.
pub(crate) async fn follow(tasks: Arc<Tasks>) {
    let store = &tasks.store;
    let changed = Notify::new();
    tokio::join!(
        store.etcd.watch(Keys::One(store.keys.patroni_leader()), &changed),
        store.etcd.watch(Keys::Prefix(store.keys.reactions(&store.own)), &changed),
        store.etcd.watch(Keys::One(store.keys.guard_election()), &changed),
        act(&tasks, &changed),
    );
}

async fn act(tasks: &Arc<Tasks>, changed: &Notify) {
    // The first read only initializes this. An old reaction must not run, because the dead node may
    // be back.
    let mut before: Option<(Option<NodeName>, BTreeSet<_>)> = None;
    // A promotion is awaited in the background, so that reactions do not wait for it.
    let mut switch = JoinSet::new();
    loop {
        let (primary, reactions) = match tasks.store.read_primary_and_reactions().await {
            Ok(read) => read,
            Err(error) => {
                tracing::debug!(%error, "the primary and the reactions were not read");
                pause_for(RETRY).await;
                continue;
            }
        };

        // A key that has been removed never reappears with the same revision.
        let ids = reactions.iter().map(|it| it.id.clone()).collect();
        if let Some((old_primary, done)) = &before {
            for reaction in reactions.into_iter().filter(|it| !done.contains(&it.id)) {
                tasks.execute(reaction.doing, reaction.dead);
            }
            if primary != *old_primary {
                switch.shutdown().await;
                if let Some(new) = &primary {
                    switch.spawn(send_writes_to(Arc::clone(tasks), new.clone()));
                }
            }
        }

        before = Some((primary, ids));
        changed.notified().await;
        tasks.report_change();
    }
}

async fn send_writes_to(tasks: Arc<Tasks>, primary: NodeName) {
    let Some(socket) = &tasks.config.balancer_socket else { return };
    let haproxy = Haproxy::at(&*tasks.world, socket);
    let switched = async {
        let members = tasks.config.databases.keys();
        haproxy.stop_other_writes(&primary, members).await.map_err(|it| it.to_string())?;

        let promoted = wait_until(PROMOTION_MAX, PROMOTION_PAUSE, || async {
            let takes_writes = tasks.prober.takes_writes(&primary).await;
            if takes_writes { Ok(()) } else { Err("it takes no writes yet".to_owned()) }
        });
        promoted.await.map_err(|it| it.to_string())?;
        haproxy.send_writes_to(&primary).await.map_err(|it| it.to_string())
    };

    match switched.await {
        Ok(()) => tracing::info!(%primary, "the load balancer sends writes to the new primary"),
        Err(error) => {
            tracing::warn!(%primary, %error, "the load balancer has to find the new primary itself");
        }
    }
}
