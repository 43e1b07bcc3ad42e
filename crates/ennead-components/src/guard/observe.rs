//! Observes a guard.

use ennead_guard::status::{self, Fault, Faults, STATUS_PATH};
use ennead_host::Host;
use ennead_model::Role;
use serde::{Deserialize, Serialize};

use super::NAME;
use crate::component::ComponentError;
use crate::status::{InstanceStatus, Metrics, parse};

/// What an operator needs of the daemon's status.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    pub leads: bool,
    /// Why it would not fence a dead primary. Only the leader reports that.
    pub held_back: Option<String>,
    #[serde(flatten)]
    pub faults: Faults,
}

pub(super) async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    let file = host.read(STATUS_PATH.into()).await?.unwrap_or_default();
    let status::Status { leads, held_back, faults, .. } = parse(NAME, STATUS_PATH, &file)?;
    Ok(Status { leads, held_back: Some(held_back), faults })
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
        for (node, fault) in self.faults.half_dead.iter().filter(|_| self.leads) {
            warnings.push(format!(
                "in the last five minutes, {node} {fault}; if that goes on, run `ennead node replace {node}`"
            ));
        }
        warnings
    }

    fn metrics(&self, to: &mut Metrics) {
        for (node, fault) in &self.faults.half_dead {
            let name = match fault {
                Fault::Network => "ennead_guard_bad_network",
                Fault::Disk => "ennead_guard_stalled_disk",
            };
            to.add(name, &[("node", node.as_str())], 1);
        }
    }
}
