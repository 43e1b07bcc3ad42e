//! Observes a guard.

use std::fmt;

use ennead_host::Host;
use ennead_model::{NodeName, Role};
use serde::{Deserialize, Serialize};

use super::NAME;
use crate::component::ComponentError;
use crate::status::{InstanceStatus, Metrics, parse};

const STATUS_PATH: &str = "/run/ennead/guard.json";

/// A part of the daemon's status file.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    pub leads: bool,
    /// Why it would not fence a dead primary. Only the leader reports that.
    pub held_back: Option<String>,
    /// The faults that it has seen on any guard's node in the last five minutes.
    pub half_dead: Vec<(NodeName, Fault)>,
}

/// What is wrong with a node that still answers. `Display` continues the node's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fault {
    Network,
    Disk,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Network => "has lost packets while the other nodes reached each other",
            Self::Disk => "has had a stalled disk",
        })
    }
}

pub(super) async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    parse(NAME, STATUS_PATH, &host.read(STATUS_PATH.into()).await?.unwrap_or_default())
}

impl InstanceStatus for Status {
    fn role(&self) -> Option<Role> {
        Some(if self.leads { Role::Leader } else { Role::Watcher })
    }

    fn warnings(&self, _node: &str) -> Vec<String> {
        let why = self.held_back.iter().filter(|why| !why.is_empty());
        let mut warnings: Vec<_> =
            why.map(|why| format!("the guard would not fence a dead primary: {why}")).collect();
        // All guards see the same, so only one speaks.
        for (node, fault) in self.half_dead.iter().filter(|_| self.leads) {
            warnings.push(format!(
                "in the last five minutes, {node} {fault}; if that goes on, run `ennead node replace {node}`"
            ));
        }
        warnings
    }

    fn metrics(&self, to: &mut Metrics) {
        for (node, fault) in &self.half_dead {
            let name = match fault {
                Fault::Network => "ennead_guard_bad_network",
                Fault::Disk => "ennead_guard_stalled_disk",
            };
            to.add(name, &[("node", node.as_str())], 1);
        }
    }
}
