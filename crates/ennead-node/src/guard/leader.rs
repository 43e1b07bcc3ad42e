//! Keeps etcd's leader off the primary's server, so that one failure cannot take down both, and off
//! a node whose network is bad.
//!
//! Without a leader, etcd accepts no writes until the next election ends, which takes more than a
//! second, and no guard can fence during that time. Any member can win an election, and the primary
//! can move, so each guard checks regularly whether both are on its own node.

use std::sync::Arc;
use std::time::Duration;

use ennead_host::clock::pause_for;
use ennead_model::NodeName;

use super::tasks::Tasks;
use crate::etcd::EtcdError;

/// Interval between checks. Usually, a check is one request to the node's own member.
const INTERVAL: Duration = Duration::from_secs(3);

/// Makes the node's own etcd member transfer its leadership whenever the primary runs here. Returns
/// at once if no other member could take over; otherwise runs forever.
pub(crate) async fn keep_apart(tasks: Arc<Tasks>) {
    if tasks.config.etcd_candidates.is_empty() {
        return;
    }

    loop {
        pause_for(INTERVAL).await;
        if let Err(error) = check_leader(&tasks).await {
            tracing::debug!(%error, "could not check or move etcd's leader");
        }
    }
}

async fn check_leader(tasks: &Tasks) -> Result<(), EtcdError> {
    let etcd = &tasks.store.etcd;
    let config = &tasks.config;
    let Some(own) = config.etcd.endpoints.first() else { return Ok(()) };
    let status = etcd.status(own).await?;
    if status.leader != status.header.member_id {
        return Ok(());
    }

    let bad = tasks.heartbeats().bad_networks();
    if !bad.contains(&config.node) {
        // While another guard's network is bad or unreliable, the leader stays: it might go there.
        let unreliable = tasks.heartbeats().unreliable();
        let is_other_guard =
            |node: &NodeName| *node != config.node && config.observers.contains_key(node);
        if bad.union(&unreliable).any(is_other_guard) {
            return Ok(());
        }
        let primary = tasks.store.read_lease().await.ok().flatten();
        if primary.is_none_or(|holder| holder.member != config.node) {
            return Ok(());
        }
    }

    for candidate in &config.etcd_candidates {
        let Ok(status) = etcd.status(candidate).await else { continue };
        if !status.is_learner {
            etcd.hand_over(own, &status.header.member_id).await?;
            tracing::info!(%candidate, "another member now leads etcd");
            return Ok(());
        }
    }
    Ok(())
}
