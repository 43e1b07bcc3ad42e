//! Options of Valkey.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The values of `maxmemory-policy` that evict keys.
pub const EVICTIONS: [&str; 7] = [
    "allkeys-lru",
    "allkeys-lfu",
    "allkeys-random",
    "volatile-lru",
    "volatile-lfu",
    "volatile-random",
    "volatile-ttl",
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Memory for the data of each cache, in MiB. Each node holds all caches. When one is full, its
    /// writes fail, unless it has an `eviction`. Default 256. Effect of a change: restart, one node
    /// at a time.
    pub memory_mib: u32,
    /// Which keys a full cache evicts, by its name: a `maxmemory-policy` of Redis, such as
    /// `allkeys-lru`. Default: none, because queues keep their locks in keys with a TTL. Effect of
    /// a change: that cache restarts, one node at a time.
    pub eviction: BTreeMap<String, String>,
}

impl Default for Options {
    fn default() -> Self {
        Self { memory_mib: 256, eviction: BTreeMap::new() }
    }
}
