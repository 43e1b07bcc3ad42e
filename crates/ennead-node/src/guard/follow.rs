//! Acts on this node as soon as the cluster changes: points the load balancer to a new primary, and
//! carries out the reactions that the leading guard has ordered.
//!
//! A watch only says that something may have changed. The state comes from a read that etcd's
//! majority confirms, so a member that lags behind cannot send clients to a former primary. If this
//! task is late or dead, HAProxy's own checks still find the primary.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ennead_host::clock::pause_for;
use ennead_model::NodeName;
use tokio::sync::Notify;

use super::etcd::Keys;
use super::haproxy;
use super::tasks::Tasks;

/// Pause after a failed read.
const RETRY: Duration = Duration::from_millis(250);

/// Follows the cluster. Never returns.
pub(crate) async fn follow(tasks: Arc<Tasks>) {
    let store = &tasks.store;
    let changed = Notify::new();
    tokio::join!(
        store.etcd.watch(Keys::One(store.keys.patroni_leader()), &changed),
        store.etcd.watch(Keys::Prefix(store.keys.reactions(&store.own)), &changed),
        act(&tasks, &changed),
    );
}

async fn act(tasks: &Arc<Tasks>, changed: &Notify) {
    // The first read only initializes this. An old reaction must not run, because the dead node may
    // be back.
    let mut before: Option<(Option<NodeName>, BTreeSet<_>)> = None;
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
            if let Some(new) = &primary
                && primary != *old_primary
            {
                send_writes_to(tasks, new).await;
            }
        }

        before = Some((primary, ids));
        changed.notified().await;
    }
}

async fn send_writes_to(tasks: &Tasks, primary: &NodeName) {
    let Some(socket) = &tasks.config.balancer_socket else { return };
    match haproxy::send_writes_to(socket, primary, tasks.config.databases.keys()).await {
        Ok(()) => tracing::info!(%primary, "the load balancer sends writes to the new primary"),
        Err(error) => {
            tracing::warn!(%primary, %error, "the load balancer has to find the new primary itself");
        }
    }
}
