//! The data that the component, `ennead node volumes` and the operator's commands exchange.

use std::collections::BTreeMap;
use std::fmt;
use std::net::Ipv4Addr;

use camino::Utf8PathBuf;
use ennead_model::{NodeName, VolumeName};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// Contains the [`Settings`], as JSON.
pub const SETTINGS_PATH: &str = "/etc/ennead/volumes.json";
/// Contains the secret that unlocks the volumes.
pub const KEY_PATH: &str = "/etc/ennead/volumes/key";
/// Contains the last [`Wait`](crate::volume_backup::Wait) of a backup or restore, as JSON.
pub const WAIT_PATH: &str = "/run/ennead-volumes/wait.json";
/// The TCP port on which a worker tells guards which volumes are attached to it, as a JSON list.
pub const PORT: u16 = 7434;
/// Seconds of writes that a power cut may lose, unless they were synced. This is the pause between
/// two flushes, and the time of both, for a volume that keeps up with its writers.
pub const UNSYNCED_S: u32 = 2;

/// Returns the unit that backs up a volume.
pub fn backup_unit(volume: &VolumeName) -> String {
    format!("ennead-volume-backup@{volume}.service")
}

/// What a worker needs to know about the volumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    pub node: NodeName,
    pub address: Ipv4Addr,
    /// All volumes of the platform's applications. Any of them may arrive.
    pub volumes: BTreeMap<VolumeName, VolumeSettings>,
    /// The nodes that keep backups, the nearest first.
    pub repositories: Vec<(NodeName, Ipv4Addr)>,
    pub retention_days: u32,
    /// Kubelet's certificate for Kubernetes, and its key.
    pub login: [Utf8PathBuf; 2],
}

/// A volume as the spec wants it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeSettings {
    /// The cloud's ID, which is part of the device's name.
    pub id: String,
    pub size_gb: u32,
    /// Whether a write returns only when it is on the volume.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sync: bool,
}

/// A volume that is attached to a worker.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Status {
    pub name: VolumeName,
    pub state: State,
    /// Used and free bytes, while it is mounted.
    pub space: Option<(u64, u64)>,
    pub is_empty: bool,
    /// The repository that its key to backups opens; `None` if it has no key.
    #[serde(default)]
    pub backup_repository: Option<String>,
    pub backed_up: Option<Timestamp>,
    /// The last time at which all its files had a backup: it was backed up, or found empty.
    pub covered: Option<Timestamp>,
    /// Why the last backup on this worker failed, if it did.
    pub backup_error: Option<String>,
    /// Seconds of writes that a power cut could lose now; `None` before the first flush.
    #[serde(default)]
    pub unflushed_s: Option<u64>,
    /// When and why a flush on this worker last failed, if that was within a day.
    #[serde(default)]
    pub write_error: Option<(Timestamp, String)>,
}

impl Status {
    pub fn used_percent(&self) -> Option<u64> {
        let (used, free) = self.space?;
        (100 * used).checked_div(used + free)
    }
}

/// What a volume is ready for. Applications get it only while it is [`State::Mounted`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    Mounted,
    /// `ennead up` has yet to prepare it.
    New,
    /// The worker gives it up, for a move.
    Released,
    /// A restore has begun, and not ended.
    Restoring,
    /// It cannot be mounted or unlocked, for this reason.
    Unavailable(String),
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Mounted => "mounted",
            Self::New => "new",
            Self::Released => "released",
            Self::Restoring => "restoring",
            Self::Unavailable(_) => "unavailable",
        })
    }
}
