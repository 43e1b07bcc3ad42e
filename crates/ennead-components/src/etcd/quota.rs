//! The space in a member's store. At its quota, etcd raises an alarm, and the whole cluster refuses
//! writes until somebody clears it, even if compaction has freed the space long ago.

use std::time::Duration;

use ennead_host::Host;
use ennead_host::clock::wait_until;
use serde::Deserialize;

use super::apply::{PAUSE, etcdctl};
use super::observe::{Status, status};
use super::{Cluster, failure};
use crate::component::ComponentError;

/// A store with this share of the quota is about to raise the alarm.
const FULL_PERCENT: u64 = 95;
/// How long a member may take to answer after its start.
const START: Duration = Duration::from_secs(90);
/// Timeout for compacting, and for rewriting a store of at most 8 GiB.
const REWRITE: Duration = Duration::from_mins(10);
/// Timeout in seconds for all of [`make_room`].
pub(super) const MAKE_ROOM_S: u32 = 1320;
/// The type of the alarm for a full store. Source: `AlarmType` in etcd's `rpc.proto`.
const NOSPACE: u32 = 1;

/// The output of `etcdctl alarm list -w json`.
#[derive(Deserialize)]
struct Alarms {
    #[serde(default)]
    alarms: Vec<Alarm>,
}

#[derive(Deserialize)]
struct Alarm {
    #[serde(default, rename = "alarm")]
    kind: u32,
}

/// Returns whether the cluster refuses writes because a member has reached its quota. Listing the
/// alarms needs a majority and makes all members write, so it happens only if there are any.
pub(super) async fn is_full(
    cluster: &Cluster,
    host: &dyn Host,
    status: &Status,
) -> Result<bool, ComponentError> {
    if !status.has_alarms() {
        return Ok(false);
    }

    let list = etcdctl(cluster, &cluster.local_url()).args(["alarm", "list"]);
    let list: Alarms = serde_json::from_slice(&host.run_ok(&list).await?.stdout)
        .map_err(|error| failure(format!("`alarm list` answered {error}")))?;
    Ok(list.alarms.iter().any(|alarm| alarm.kind == NOSPACE))
}

/// Returns how much of its quota the member's store takes.
pub(super) async fn used_percent(
    cluster: &Cluster,
    host: &dyn Host,
    status: &Status,
) -> Result<Option<u64>, ComponentError> {
    let settings = host.read(cluster.environment_path().as_str().into()).await?.unwrap_or_default();
    let settings = String::from_utf8_lossy(&settings);
    let quota = settings.lines().find_map(|line| line.strip_prefix("ETCD_QUOTA_BACKEND_BYTES="));
    Ok(quota.and_then(|quota| (status.bytes * 100).checked_div(quota.parse().ok()?)))
}

/// If this member's store is full, drops its history, shrinks its file and clears the alarm.
/// Returns false if there was nothing to do.
///
/// Members get their orders one at a time. One that still waits may raise the alarm again, and
/// clears it in its turn.
///
/// # Errors
/// The current keys alone fill the quota.
pub(super) async fn make_room(
    cluster: &Cluster,
    host: &dyn Host,
    quota_bytes: u64,
) -> Result<bool, ComponentError> {
    let has_room = |status: &Status| status.bytes * 100 < quota_bytes * FULL_PERCENT;
    // The member may have just been started.
    let ask = || async {
        let status = status(cluster, host).await.map_err(|error| error.to_string())?;
        let full = is_full(cluster, host, &status).await.map_err(|error| error.to_string())?;
        Ok((status, full))
    };
    let before = wait_until(START, PAUSE, ask).await;
    let (before, was_full) =
        before.map_err(|late| failure(format!("the member does not answer: {late}")))?;
    if has_room(&before) && !was_full {
        return Ok(false);
    }

    let timeout = format!("--command-timeout={}s", REWRITE.as_secs());
    let patient = || etcdctl(cluster, &cluster.local_url()).arg(&timeout).deadline(REWRITE);
    // Fails if another member has compacted up to this revision. The size below decides.
    let revision = before.header.revision.to_string();
    host.run(&patient().args(["compact", "--physical", &revision])).await?;
    host.run_ok(&patient().arg("defrag")).await?;

    let after = status(cluster, host).await?;
    if !has_room(&after) && is_full(cluster, host, &after).await? {
        return Err(failure(format!(
            "even without its history, the store takes {} of {} MiB; raise `quota_mib` in \
             [components.{}], and run `ennead up` again",
            after.bytes >> 20,
            quota_bytes >> 20,
            cluster.name
        )));
    }
    host.run_ok(&patient().args(["alarm", "disarm"])).await?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;

    use crate::InstanceStatus as _;
    use crate::etcd::KUBERNETES;
    use crate::etcd::observe::{MemberStatus, observe};

    async fn observed(status: &str, alarm: u32) -> MemberStatus {
        let answer = format!(r#"[{{"Status":{{"leader":7,{status}}}}}]"#);
        let alarms = format!(r#"{{"alarms":[{{"memberID":7,"alarm":{alarm}}}]}}"#);
        let host = FakeHost::new("n1").answer("etcdctl", 0, &answer).answer("etcdctl", 0, &alarms);
        let host = host.file("/etc/default/kubernetes-etcd", "ETCD_QUOTA_BACKEND_BYTES=1000\n");
        observe(&KUBERNETES, &host).await.unwrap()
    }

    #[tokio::test]
    async fn a_store_warns_before_it_is_full_and_has_drifted_then() {
        let roomy = observed(r#""dbSize":790"#, 0).await;
        assert!(roomy.drift().is_empty() && roomy.warnings("n1").is_empty());

        let filling = observed(r#""dbSize":850"#, 0).await;
        assert!(filling.drift().is_empty());
        assert!(filling.warnings("n1")[0].contains("kubernetes-etcd has used 85 %"));

        let full = observed(r#""dbSize":10,"errors":["any text"]"#, 1).await;
        assert!(full.drift()[0].contains("quota"));

        let corrupt = observed(r#""dbSize":10,"errors":["any text"]"#, 2).await;
        assert!(corrupt.drift().is_empty());
    }
}
