//! Options of the logs.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Disk space for the logs of all nodes, on each node that stores them, in GiB. The oldest logs
    /// are deleted first. Default 10. Effect of a change: restart; no logs are lost.
    pub disk_gib: u32,
}

impl Default for Options {
    fn default() -> Self {
        Self { disk_gib: 10 }
    }
}
