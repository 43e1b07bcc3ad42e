//! Chooses the workers for the volumes of applications.
//!
//! A volume's attachment in the cloud is the source of truth. Guards and operations move volumes,
//! so `up` attaches only those that are not attached to any server.

use std::collections::BTreeMap;

use ennead_components::volumes;
use ennead_model::{Blocked, Node, NodeName, Volume, VolumeFacts, VolumeGroup, VolumeName};

use super::PlanInput;
use super::objects::volume_name;

/// Where the volumes of applications are attached, updated as steps are added to a plan.
pub(super) struct Placement<'a> {
    input: &'a PlanInput<'a>,
    /// The server of each volume. Volumes that are not attached to one of our servers are absent.
    pub(super) servers: BTreeMap<VolumeName, NodeName>,
}

impl<'a> Placement<'a> {
    /// Returns the placement that was observed.
    pub(super) fn of(input: &'a PlanInput<'a>) -> Self {
        let mut placement = Self { input, servers: BTreeMap::new() };
        for volume in input.fleet.app_volumes().into_keys() {
            let id = placement.facts(volume).and_then(|facts| facts.server);
            let mut servers = input.inventory.cloud.servers.iter();
            let server = servers.find(|(_, server)| Some(server.id) == id);
            let node = server.and_then(|(name, _)| name.parse().ok());
            placement.servers.extend(node.map(|node| (volume.clone(), node)));
        }
        placement
    }

    pub(super) fn facts(&self, volume: &VolumeName) -> Option<&'a VolumeFacts> {
        self.input.inventory.cloud.volumes.get(&volume_name(&self.input.fleet.platform, volume))
    }

    /// Returns the location of a group: where its first volume is, or where new ones are created.
    pub(super) fn location(&self, group: &VolumeGroup) -> &'a str {
        let existing = group.iter().find_map(|volume| Some(&self.facts(volume)?.location));
        let new = || Some(&volumes::site(self.input.fleet)?.location);
        existing.or_else(new).map_or("", String::as_str)
    }

    /// Returns the workers in a group's location, the best first: one that has a part of the group,
    /// then those that are in use, then those with the fewest volumes.
    pub(super) fn workers_for(&self, group: &VolumeGroup) -> Vec<&'a Node> {
        let (fleet, inventory) = (self.input.fleet, self.input.inventory);
        let location = self.location(group);
        let is_there = |node: &&Node| fleet.site_of(node).is_some_and(|it| it.location == location);
        let mut workers: Vec<&Node> = fleet.running(volumes::NAME).filter(is_there).collect();

        workers.sort_by_key(|node| {
            let server = inventory.cloud.servers.get(node.name.as_str());
            let is_out = server.is_some_and(|server| server.maintenance().is_some());
            let has_part = group.iter().any(|it| self.servers.get(it) == Some(&node.name));
            let count = self.servers.values().filter(|server| **server == node.name).count();
            (!has_part, is_out, !inventory.answers(&node.name), count)
        });
        workers
    }

    /// Returns each volume with the node that has it, or else should get it. Leaves out those that
    /// are attached to a server that is no longer a node.
    pub(super) fn wanted(mut self, blocked: &mut Vec<Blocked>) -> Vec<Volume> {
        let fleet = self.input.fleet;
        let (sizes, mut wanted) = (fleet.app_volumes(), Vec::new());

        for group in fleet.volume_groups() {
            let Some(best) = self.workers_for(&group).first().copied() else {
                // Its applications wait for the site.
                if fleet.lost_site_in(self.location(&group)).is_none() {
                    blocked.extend(group.iter().map(|volume| self.stranded(volume, &group)));
                }
                continue;
            };
            for name in group {
                let is_attached = self.facts(&name).is_some_and(|facts| facts.server.is_some());
                if !is_attached {
                    self.servers.insert(name.clone(), best.name.clone());
                }
                let node = self.servers.get(&name).filter(|it| fleet.nodes.contains_key(*it));
                if let Some((node, size_gb)) = node.cloned().zip(sizes.get(&name).copied()) {
                    wanted.push(Volume { name, node, size_gb });
                }
            }
        }
        wanted
    }

    /// Returns the refusal for a volume whose location has no worker left.
    pub(super) fn stranded(&self, volume: &VolumeName, group: &VolumeGroup) -> Blocked {
        let name = volume_name(&self.input.fleet.platform, volume);
        let location = self.location(group);
        Blocked {
            what: format!("volume/{name}"),
            why: format!("it cannot leave {location}, and the spec has no worker there"),
            hint: format!(
                "keep a worker in {location}, or see docs/guide/storage.md#move-to-another-location"
            ),
            destroys: None,
        }
    }
}
