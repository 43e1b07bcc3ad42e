//! The roles that instances of components report.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What an instance currently does in its cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// The instance of PostgreSQL or Valkey that accepts writes.
    Primary,
    /// An instance that follows a primary.
    Replica,
    /// The elected member of etcd, or the guard that may fence.
    Leader,
    /// A voting member of etcd that follows a leader.
    Follower,
    /// A new member of etcd that does not vote yet.
    Learner,
    /// A member of etcd that knows of no leader.
    #[serde(rename = "no leader")]
    NoLeader,
    /// A guard that does not lead.
    Watcher,
    /// The load balancer that holds its site's floating IPs.
    Master,
    /// A load balancer that can take them over.
    Backup,
    /// A database node that is backed up.
    Source,
    /// A node that stores backups.
    Repository,
    /// A role that only another version of ennead knows.
    #[serde(untagged)]
    Other(String),
}

impl Role {
    /// Returns whether the cluster has to fail over if this instance stops.
    pub fn leads(&self) -> bool {
        matches!(self, Self::Primary | Self::Leader)
    }

    pub fn as_str(&self) -> &str {
        match self {
            Self::Primary => "primary",
            Self::Replica => "replica",
            Self::Leader => "leader",
            Self::Follower => "follower",
            Self::Learner => "learner",
            Self::NoLeader => "no leader",
            Self::Watcher => "watcher",
            Self::Master => "master",
            Self::Backup => "backup",
            Self::Source => "source",
            Self::Repository => "repository",
            Self::Other(name) => name,
        }
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn roles_keep_their_names_and_unknown_ones_are_read() {
        let names = "primary,replica,leader,follower,learner,no leader,\
                     watcher,master,backup,source,repository,witness";
        for name in names.split(',') {
            let role: Role = serde_json::from_value(json!(name)).unwrap();
            assert_eq!(matches!(role, Role::Other(_)), name == "witness", "{name}");
            assert_eq!(role.as_str(), name);
            assert_eq!(json!(role), name);
        }
    }
}
