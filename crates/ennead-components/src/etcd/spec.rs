//! Options of etcd.

use std::collections::BTreeSet;

use ennead_model::NodeName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// The nodes that run etcd and vote. This overrides the components of tiers and nodes. Default:
    /// none, so every node that lists the component votes; for `kubernetes-etcd`, every node that
    /// runs `kubernetes`. Choose an odd number of nodes. Effect of a change: members join or leave
    /// one at a time.
    pub voters: Option<BTreeSet<NodeName>>,
    /// Time between heartbeats of the leader, in milliseconds. Default: a fifth of
    /// `election_timeout_ms`, because heartbeats are most of what an idle cluster does. All voters
    /// use the same value. Effect of a change: restart.
    pub heartbeat_interval_ms: Option<u32>,
    /// Time without a heartbeat until an election, in milliseconds. Default 1000 for `etcd`, where
    /// a longer one delays the database's failover, and 2500 for `kubernetes-etcd`. At least five
    /// heartbeats, at most 50000. Effect of a change: restart.
    pub election_timeout_ms: Option<u32>,
    /// Maximum size of the store, in MiB. Default 2048, as in etcd; at most 8192.
    /// Effect of a change: restart.
    pub quota_mib: u32,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            voters: None,
            heartbeat_interval_ms: None,
            election_timeout_ms: None,
            quota_mib: 2048,
        }
    }
}
