//! Options of the guard.

use std::collections::BTreeSet;

use ennead_model::{NodeName, Timing};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Nodes that run a guard besides those that list it: usually one without a database.
    /// Default: none. Effect of a change: all guards restart.
    pub witnesses: BTreeSet<NodeName>,
    /// UDP port for echo requests between guards, on the private address. Default 7433. Effect of a
    /// change: restart.
    pub echo_port: u16,
    /// TTL of the guards' own lease in seconds: how long the others wait after their leader has
    /// died. Default 3, the minimum for a reliable power-off. etcd grants no lease shorter than 1.5
    /// election timeouts, rounded up: 2 s by default. Effect of a change: restart.
    pub lease_s: u32,
    /// The guards' intervals and timeouts. Effect of a change: restart.
    pub timing: Timing,
}

impl Default for Options {
    fn default() -> Self {
        Self { witnesses: BTreeSet::new(), echo_port: 7433, lease_s: 3, timing: Timing::default() }
    }
}
