//! The data that the component and `ennead node disks` exchange.

use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use crate::component::Facts;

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
pub struct Seen {
    pub facts: Facts,
    pub drift: Vec<String>,
}
