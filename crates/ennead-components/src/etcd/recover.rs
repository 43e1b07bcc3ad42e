//! Continues with one member's data after a majority of the cluster is permanently lost.

use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_host::{Command, Host};
use ennead_model::Role;

use super::observe::observe;
use super::{Cluster, failure};
use crate::component::ComponentError;

/// How long the member may take to become the leader of the new cluster.
const ALONE_DEADLINE: Duration = Duration::from_mins(1);
const PAUSE: Duration = Duration::from_millis(250);

/// Starts etcd once as a new cluster with the old data. Then removes the setting, because another
/// start with it would remove the other members again.
const FORCE_NEW_CLUSTER: &str = include_str!("force-new-cluster.sh");

/// Makes this member the only one of its cluster. It keeps its data.
pub(super) async fn continue_alone(
    cluster: &Cluster,
    host: &dyn Host,
) -> Result<bool, ComponentError> {
    host.run_ok(&Command::new("sh").args(["-c", FORCE_NEW_CLUSTER, "sh", &cluster.unit()])).await?;

    let leads = wait_until(ALONE_DEADLINE, PAUSE, || async {
        let observed = observe(cluster, host).await.map_err(|error| error.to_string())?;
        match observed.role {
            Some(Role::Leader) => Ok(()),
            role => Err(role.map_or_default(|role| role.to_string())),
        }
    });
    leads.await.map_err(|late| {
        failure(format!("it does not lead: {late}; see `journalctl -u {}`", cluster.unit()))
    })?;
    Ok(true)
}
