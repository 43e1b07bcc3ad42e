//! Options of PgBouncer.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Maximum number of clients of one pooler. Default 2000: twice the 1,000 connections of a
    /// large platform, because the primary's pooler carries all of them. Each costs about 33 KiB
    /// and a file descriptor. Effect of a change: reload.
    pub clients_max: u32,
}

impl Default for Options {
    fn default() -> Self {
        Self { clients_max: 2000 }
    }
}
