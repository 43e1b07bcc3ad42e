//! Observes pending updates, and long jobs that stand still.

use ennead_host::clock::now;
use ennead_host::{Command, Host};
use serde::{Deserialize, Serialize};

use super::plan::UPDATES_PATH;
use crate::component::ComponentError;
use crate::stall;
use crate::status::{InstanceStatus, Metrics};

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
}

pub(super) async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    let output = host.run_ok(&Command::new(UPDATES_PATH)).await?.stdout_text();
    let count = output.lines().find_map(|line| line.strip_prefix("updates "));
    let updates = count.and_then(|count| count.parse().ok());
    Ok(Status {
        updates,
        cannot_count: count.is_some() && updates.is_none(),
        reboot: output.lines().find_map(|line| line.strip_prefix("reboot ")).map(str::to_owned),
        stalled: stall::standing_still(host).await,
    })
}

impl InstanceStatus for Status {
    fn warnings(&self, node: &str) -> Vec<String> {
        let Some(what) = &self.stalled else { return Vec::new() };
        vec![format!(
            "{node}: {what}; check the disks and the network. `ennead ssh {node} -- systemctl \
             status PROCESS` shows its job"
        )]
    }

    fn metrics(&self, to: &mut Metrics) {
        to.add_some("ennead_updates_waiting", &[], self.updates);
        if self.stalled.is_some() {
            to.add("ennead_job_stalled_seconds", &[], now().as_second());
        }
    }
}
