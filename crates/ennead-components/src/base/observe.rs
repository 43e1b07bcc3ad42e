//! Observes pending updates, long jobs that stand still, frozen services, and the resolvers.

use std::time::Duration;

use ennead_host::clock::{now, timeout};
use ennead_host::{Command, Host, dns};
use serde::{Deserialize, Serialize};

use super::plan::UPDATES_PATH;
use crate::component::ComponentError;
use crate::liveness::{RESTARTS_PATH, Restarts};
use crate::stall;
use crate::status::{InstanceStatus, Metrics};

/// Any name outside the platform would do. Nodes need this one for failovers.
const OUTSIDE_NAME: &str = "api.hetzner.cloud";
/// Enough to get past one silent resolver. `status` may be waiting.
const RESOLVE_MAX: Duration = Duration::from_secs(5);
/// How long the restart of a frozen service is reported, in seconds.
const RECENT_S: i64 = 900;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// How many packages can be updated; `None` if they were not counted.
    pub updates: Option<u32>,
    /// Whether `apt-get` failed to count them.
    pub cannot_count: bool,
    /// Why the node needs a reboot.
    pub reboot: Option<String>,
    /// Describes a long job that stands still.
    pub stalled: Option<String>,
    /// The units that were restarted in the last 15 minutes, because they were frozen.
    pub frozen: Vec<String>,
    /// Whether no resolver answers for names outside the platform.
    pub cannot_resolve: bool,
}

pub(super) async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    let output = host.run_ok(&Command::new(UPDATES_PATH)).await?.stdout_text();
    let count = output.lines().find_map(|line| line.strip_prefix("updates "));
    let updates = count.and_then(|count| count.parse().ok());

    let restarts = host.read(RESTARTS_PATH.into()).await?.unwrap_or_default();
    let mut restarts: Restarts = serde_json::from_slice(&restarts).unwrap_or_default();
    restarts.retain(|_, at| now().as_second() - *at < RECENT_S);

    Ok(Status {
        frozen: restarts.into_keys().collect(),
        cannot_resolve: timeout(RESOLVE_MAX, dns::resolves(OUTSIDE_NAME)).await != Some(true),
        updates,
        cannot_count: count.is_some() && updates.is_none(),
        reboot: output.lines().find_map(|line| line.strip_prefix("reboot ")).map(str::to_owned),
        stalled: stall::standing_still(host).await,
    })
}

impl InstanceStatus for Status {
    fn warnings(&self, node: &str) -> Vec<String> {
        let mut warnings = Vec::new();
        if let Some(what) = &self.stalled {
            warnings.push(format!(
                "{node}: {what}; check the disks and the network. `ennead ssh {node} -- systemctl \
                 status PROCESS` shows its job"
            ));
        }
        for unit in &self.frozen {
            warnings.push(format!(
                "{unit} on {node} was frozen, and has been restarted; `ennead ssh {node} -- \
                 journalctl -u {unit}` shows what it did before"
            ));
        }
        if self.cannot_resolve {
            warnings.push(format!(
                "{node} cannot resolve outside names, and neither can its pods; `ennead ssh {node} \
                 -- cat /etc/resolv.conf` shows its name servers"
            ));
        }
        warnings
    }

    fn metrics(&self, to: &mut Metrics) {
        to.add_some("ennead_updates_waiting", &[], self.updates);
        to.add("ennead_outside_names_fail", &[], u8::from(self.cannot_resolve));
        for unit in &self.frozen {
            to.add("ennead_service_was_frozen", &[("name", unit)], 1);
        }
        if self.stalled.is_some() {
            to.add("ennead_job_stalled_seconds", &[], now().as_second());
        }
    }
}
