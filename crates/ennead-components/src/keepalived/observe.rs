//! Observes whether this node is its site's master, and the public certificates.

use std::collections::BTreeMap;

use ennead_host::{Agent, Host};
use ennead_model::Role;
use serde::{Deserialize, Serialize};

use super::NAME;
use crate::component::ComponentError;
use crate::status::{InstanceStatus, Metrics, parse};

/// The daemon's status file.
const STATUS_PATH: &str = "/run/ennead/entry.json";

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Status {
    /// Whether the daemon runs, and none of its tasks keeps failing.
    works: bool,
    /// `None` until the daemon has started.
    is_master: Option<bool>,
    /// Why this node cannot serve users well.
    #[serde(skip_serializing_if = "Option::is_none")]
    fault: Option<String>,
    /// The addresses of other sites that this node holds as a standby.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    borrowed: Vec<String>,
    /// The remaining fraction of the lifetime of each name's certificate.
    life_left: BTreeMap<String, f64>,
    /// Why the certificates of these names could not be ordered.
    failed_orders: BTreeMap<String, String>,
}

/// Returns what the daemon wrote last.
pub(super) async fn read(host: &dyn Host) -> Result<Status, ComponentError> {
    let Some(json) = host.read(STATUS_PATH.into()).await? else { return Ok(Status::default()) };
    parse(NAME, STATUS_PATH, &json)
}

pub(super) async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    let works = host.run(&Agent::EntryStatus.command()).await?.success();
    Ok(Status { works, ..read(host).await? })
}

impl InstanceStatus for Status {
    fn role(&self) -> Option<Role> {
        Some(if self.is_master? { Role::Master } else { Role::Backup })
    }

    fn warnings(&self, node: &str) -> Vec<String> {
        let failed = self.failed_orders.iter();
        let failed =
            failed.map(|(name, why)| format!("no new public certificate for {name}: {why}"));
        let unfit = |why| format!("{node} cannot serve users well: {why}; check its networks");
        let borrowed = self.borrowed.iter().map(|address| {
            format!("{node} holds {address}, another site's address, until that site serves again")
        });
        self.fault.iter().map(unfit).chain(borrowed).chain(failed).collect()
    }

    fn metrics(&self, to: &mut Metrics) {
        to.add("ennead_entry_works", &[], u8::from(self.works));
        to.add("ennead_entry_fit", &[], u8::from(self.fault.is_none()));
        for (name, left) in &self.life_left {
            to.add("ennead_public_certificate_life_left", &[("name", name)], left);
        }
    }
}
