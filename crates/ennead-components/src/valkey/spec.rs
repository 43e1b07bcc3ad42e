//! Options of Valkey.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Memory for the data of each cache, in MiB. Each node holds all caches. When one is full, its
    /// keys with a TTL are evicted, the least recently used first; without such keys, its writes
    /// fail. Default 256. Effect of a change: restart, one node at a time.
    pub memory_mib: u32,
}

impl Default for Options {
    fn default() -> Self {
        Self { memory_mib: 256 }
    }
}
