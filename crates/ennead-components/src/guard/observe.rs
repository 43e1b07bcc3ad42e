//! Observes a guard.

use ennead_host::Host;
use ennead_model::Role;
use serde::{Deserialize, Serialize};

use super::NAME;
use crate::component::ComponentError;
use crate::status::{InstanceStatus, parse};

const STATUS_PATH: &str = "/run/ennead/guard.json";

/// A part of the daemon's status file.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    pub leads: bool,
    /// Why it would not fence a dead primary. Only the leader reports that.
    pub held_back: Option<String>,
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
        why.map(|why| format!("the guard would not fence a dead primary: {why}")).collect()
    }
}
