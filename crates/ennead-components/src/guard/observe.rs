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
        if self.leads {
            warnings.extend(describe(&self.faults));
        }
        warnings
    }

    fn metrics(&self, to: &mut Metrics) {
        self.faults.metrics(to);
    }
}

fn describe(faults: &Faults) -> Vec<String> {
    let mut warnings = Vec::new();
    for (node, fault) in &faults.half_dead {
        warnings.push(format!(
                "in the last five minutes, {node} {fault}; if that goes on, see docs/guide/maintenance.md#replace-a-server"
            ));
    }

    let links: Vec<String> =
        faults.small_mtu.iter().map(|[one, other]| format!("{one} and {other}")).collect();
    if !links.is_empty() {
        warnings.push(format!(
                "in the last five minutes, only small packets got through between {}; check the MTU of their interfaces",
                links.join(", ")
            ));
    }
    warnings
}

impl InstanceStatus for Faults {
    fn metrics(&self, to: &mut Metrics) {
        for (node, fault) in &self.half_dead {
            let name = match fault {
                Fault::Network => "ennead_guard_bad_network",
                Fault::Disk => "ennead_guard_stalled_disk",
            };
            to.add(name, &[("node", node.as_str())], 1);
        }
        for [one, other] in &self.small_mtu {
            to.add(
                "ennead_guard_small_mtu",
                &[("one", one.as_str()), ("other", other.as_str())],
                1,
            );
        }
    }
}
