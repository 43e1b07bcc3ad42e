//! The data that the component and `ennead node disks` exchange.

use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use crate::status::InstanceStatus;

/// Usage of the volume in percent from which `status` warns.
const VOLUME_WARNING: u64 = 85;

/// The file with the [`Settings`], as JSON.
pub const SETTINGS_PATH: &str = "/etc/ennead/disks.json";
/// Where the node records each directory, before it moves it.
pub const BACKINGS_PATH: &str = "/var/lib/ennead/homes.json";
/// The file that says why the node's directories are not mounted yet. It exists while the node
/// waits for them.
pub const PROBLEM_PATH: &str = "/run/ennead-disks-problem";

/// What a node needs to know about its disks.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Settings {
    pub encrypted: bool,
    pub has_database: bool,
    pub helpers: Vec<Helper>,
    pub volume_gb: Option<u32>,
    /// The cloud's ID of that volume. Without it, the volume must be the only one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub volume_id: Option<String>,
}

/// Another node, whose `tang` can unlock this one.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Helper {
    pub address: Ipv4Addr,
    /// Changes whenever its `tang` gets new keys.
    pub generation: String,
    pub name: String,
    pub port: u16,
}

/// What `ennead node disks observe` prints.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    /// How many directories the node has moved; none after a first attempt that failed.
    pub folders: usize,
    /// Those of them that are encrypted.
    pub encrypted: Vec<String>,
    pub volume_used_percent: Option<u64>,
    pub drift: Vec<String>,
}

impl InstanceStatus for Status {
    fn drift(&self) -> Vec<String> {
        self.drift.clone()
    }

    fn warnings(&self, node: &str) -> Vec<String> {
        let Some(used @ VOLUME_WARNING..) = self.volume_used_percent else { return Vec::new() };
        vec![format!(
            "the additional disk of {node} is {used} % full; raise `disk_gb`, then run `ennead up`"
        )]
    }
}
