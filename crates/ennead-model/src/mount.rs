//! Persistent volumes of applications. Unlike the volumes of nodes, they move between workers.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::entry::{VOLUME_GB, Volume};
use crate::fleet::Fleet;
use crate::names::VolumeName;

/// Where an application sees a persistent volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mount {
    /// The absolute path of a directory in the container.
    pub path: String,
    /// The size that this application asks for, in GB, within [`VOLUME_GB`].
    pub size_gb: Option<u32>,
    /// Whether this application asks that a write returns only when it is on the volume.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sync: bool,
}

/// Persistent volumes that must be on one worker, because applications mount them together.
pub type VolumeGroup = BTreeSet<VolumeName>;

impl Fleet {
    /// Returns the persistent volumes with their sizes in GB: the largest that an application
    /// asks for.
    pub fn app_volumes(&self) -> BTreeMap<&VolumeName, u32> {
        let mut volumes = BTreeMap::new();
        for (name, mount) in self.apps.values().flat_map(|app| &app.volumes) {
            let size_gb = volumes.entry(name).or_insert(*VOLUME_GB.start());
            *size_gb = mount.size_gb.unwrap_or(0).max(*size_gb);
        }
        volumes
    }

    /// Returns whether each write to a persistent volume is synced: if any application asks for it.
    pub fn syncs_each_write(&self, volume: &VolumeName) -> bool {
        self.apps.values().filter_map(|app| app.volumes.get(volume)).any(|mount| mount.sync)
    }

    /// Returns the volumes that belong to a node: its additional disks, and scratch volumes.
    pub fn node_volumes(&self) -> impl Iterator<Item = &Volume> {
        self.volumes.values().chain(&self.scratch_volumes)
    }

    /// Returns the volumes of nodes and of applications, with their sizes in GB.
    pub fn all_volumes(&self) -> impl Iterator<Item = (&VolumeName, u32)> {
        let of_nodes = self.node_volumes().map(|volume| (&volume.name, volume.size_gb));
        of_nodes.chain(self.app_volumes())
    }

    /// Returns the groups of persistent volumes, sorted. Each volume is in one.
    pub fn volume_groups(&self) -> Vec<VolumeGroup> {
        let mut groups: Vec<VolumeGroup> = Vec::new();
        for app in self.apps.values().filter(|app| !app.volumes.is_empty()) {
            let mut joined: VolumeGroup = app.volumes.keys().cloned().collect();
            let overlapping =
                groups.extract_if(.., |group| app.volumes.keys().any(|it| group.contains(it)));
            joined.extend(overlapping.flatten());
            groups.push(joined);
        }

        groups.sort();
        groups
    }
}
