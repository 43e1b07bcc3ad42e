//! Volumes.

use serde::{Deserialize, Serialize};

use super::catalogue::Location;
use super::small::Labels;

/// Whether a volume can be deleted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeProtection {
    /// Whether deletion is forbidden.
    pub delete: bool,
}

/// A volume: a disk that can be moved between the servers of a location.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Volume {
    pub id: u64,
    /// RFC 3339 timestamp.
    #[serde(default)]
    pub created: String,
    /// Its name, unique in the project.
    pub name: String,
    /// Deprecated on 2026-10-27: use [`Volume::attached_to`].
    pub server: Option<u64>,
    /// What it is attached to; replaces `server`.
    pub assignee: Option<VolumeAssignee>,
    pub location: Location,
    /// Size in GB.
    pub size: u64,
    /// Its device's path in the server, `/dev/disk/by-id/scsi-0HC_Volume_<id>`.
    #[serde(default)]
    pub linux_device: String,
    #[serde(default)]
    pub protection: VolumeProtection,
    pub labels: Labels,
    /// `available` or `creating`.
    #[serde(default)]
    pub status: String,
    /// `ext4` or `xfs`; null if it was not formatted.
    pub format: Option<String>,
}

/// What a volume is attached to. Source: the API's changelog of 2026-10-27.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeAssignee {
    /// For example `server`.
    #[serde(rename = "type")]
    pub kind: String,
    pub id: u64,
}

impl Volume {
    /// Returns the ID of the server that it is attached to.
    pub fn attached_to(&self) -> Option<u64> {
        self.assignee.as_ref().filter(|it| it.kind == "server").map(|it| it.id).or(self.server)
    }
}

/// Body of `POST /volumes`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateVolume {
    pub name: String,
    /// Size in GB, 10 to 10240.
    pub size: u64,
    /// Location, by ID or name; excludes `server`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
    /// Server to attach it to; excludes `location`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub server: Option<u64>,
    /// `ext4` or `xfs`; not formatted if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub format: Option<String>,
    /// Whether the server mounts it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub automount: Option<bool>,
    #[serde(default)]
    pub labels: Labels,
}
