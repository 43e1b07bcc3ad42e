//! Observes an etcd member.

use ennead_host::Host;
use ennead_model::Role;
use serde::{Deserialize, Serialize};

use super::apply::etcdctl;
use super::{Cluster, failure, quota};
use crate::component::ComponentError;
use crate::status::{InstanceStatus, Metrics};

/// From this share of the quota, `status` warns. The alerts have the same number.
const WARNING_PERCENT: u64 = 80;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct MemberStatus {
    /// The name of its component.
    cluster: String,
    pub version: String,
    pub(super) role: Option<Role>,
    /// Whether the cluster refuses writes. etcd 3.5 has no metric for that.
    is_full: bool,
    quota_used_percent: Option<u64>,
}

impl InstanceStatus for MemberStatus {
    fn role(&self) -> Option<Role> {
        self.role.clone()
    }

    /// The order makes room.
    fn drift(&self) -> Vec<String> {
        let line = "its store has reached its quota, and refuses writes";
        Vec::from_iter(self.is_full.then(|| line.to_owned()))
    }

    fn warnings(&self, node: &str) -> Vec<String> {
        let Some(percent @ WARNING_PERCENT..) = self.quota_used_percent else { return Vec::new() };
        vec![format!(
            "{node}: {name} has used {percent} % of its quota, at which it refuses writes; raise \
             `quota_mib` in [components.{name}], and run `ennead up`",
            name = self.cluster
        )]
    }

    fn metrics(&self, to: &mut Metrics) {
        to.add_some("ennead_etcd_full", &[("cluster", &self.cluster)], self.is_full.then_some(1));
    }
}

/// One element in the output of `etcdctl endpoint status -w json`.
#[derive(Debug, Deserialize)]
pub(super) struct Answer {
    #[serde(rename = "Status")]
    pub status: Status,
}

/// The status that a member reports.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Status {
    pub header: Header,
    version: String,
    /// The ID of the leader; 0 if there is none.
    pub leader: u64,
    /// Whether it does not vote yet.
    #[serde(rename = "isLearner")]
    pub is_learner: bool,
    /// The size of its store's file, which counts towards the quota.
    #[serde(rename = "dbSize")]
    pub bytes: u64,
    /// One message for each alarm of any member, and one if there is no leader.
    errors: Vec<String>,
}

impl Status {
    /// Returns whether any member has raised an alarm.
    pub(super) fn has_alarms(&self) -> bool {
        self.errors.len() > usize::from(self.leader == 0)
    }
}

/// The header of each answer.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Header {
    /// The member that answered.
    pub member_id: u64,
    /// The number of the newest change.
    pub revision: u64,
}

pub(super) async fn observe(
    cluster: &Cluster,
    host: &dyn Host,
) -> Result<MemberStatus, ComponentError> {
    let status = status(cluster, host).await?;
    Ok(MemberStatus {
        cluster: cluster.name.to_string(),
        role: Some(role_of(&status)),
        is_full: status.leader != 0 && quota::is_full(cluster, host, &status).await?,
        quota_used_percent: quota::used_percent(cluster, host, &status).await?,
        version: status.version,
    })
}

/// Asks the node's own member.
pub(super) async fn status(cluster: &Cluster, host: &dyn Host) -> Result<Status, ComponentError> {
    let command = etcdctl(cluster, &cluster.local_url()).args(["endpoint", "status"]);
    parse_status(&host.run_ok(&command).await?.stdout)
}

fn parse_status(json: &[u8]) -> Result<Status, ComponentError> {
    let answers: Vec<Answer> = serde_json::from_slice(json)
        .map_err(|error| failure(format!("`endpoint status` answered {error}")))?;
    let answer = answers.into_iter().next();
    Ok(answer.ok_or_else(|| failure("`endpoint status` is empty".to_owned()))?.status)
}

fn role_of(status: &Status) -> Role {
    if status.is_learner {
        Role::Learner
    } else if status.leader == 0 {
        Role::NoLeader
    } else if status.leader == status.header.member_id {
        Role::Leader
    } else {
        Role::Follower
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_role_is_read_from_the_status() {
        let status = |leader: u64, rest: &str| {
            format!(
                r#"[{{"Endpoint":"https://127.0.0.1:2379","Status":{{"header":{{"member_id":7}},
                "version":"3.5.16","leader":{leader}{rest}}}}}]"#
            )
        };

        let role = |json: String| role_of(&parse_status(json.as_bytes()).unwrap());
        assert_eq!(role(status(7, "")), Role::Leader);
        assert_eq!(role(status(8, "")), Role::Follower);
        assert_eq!(role(status(0, "")), Role::NoLeader);
        assert_eq!(role(status(8, r#","isLearner":true"#)), Role::Learner);
        assert!(parse_status(b"[]").is_err());
    }
}
