//! Observes an etcd member.

use std::collections::BTreeMap;

use ennead_host::Host;
use ennead_model::Role;
use serde::Deserialize;

use super::apply::etcdctl;
use super::{Cluster, failure, space};
use crate::component::{ComponentError, Observed};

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
) -> Result<Observed, ComponentError> {
    let status = status(cluster, host).await?;
    let mut observed = describe(&status);
    space::observe(cluster, host, &status, &mut observed).await?;
    Ok(observed)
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

fn describe(status: &Status) -> Observed {
    let role = if status.is_learner {
        Role::Learner
    } else if status.leader == 0 {
        Role::NoLeader
    } else if status.leader == status.header.member_id {
        Role::Leader
    } else {
        Role::Follower
    };
    Observed {
        role: Some(role),
        facts: BTreeMap::from([("version".to_owned(), status.version.clone())]),
        ..Observed::default()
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

        let role = |json: String| describe(&parse_status(json.as_bytes()).unwrap()).role.unwrap();
        assert_eq!(role(status(7, "")), Role::Leader);
        assert_eq!(role(status(8, "")), Role::Follower);
        assert_eq!(role(status(0, "")), Role::NoLeader);
        assert_eq!(role(status(8, r#","isLearner":true"#)), Role::Learner);
        assert!(parse_status(b"[]").is_err());
    }
}
