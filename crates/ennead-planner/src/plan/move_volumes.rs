//! Moves the volumes of applications to another worker.
//!
//! A volume is detached only after its worker has unmounted it, or has been switched off.
//!
//! 1. **Release:** the worker stops the volume's applications and unmounts it, or else is switched
//!    off. A crash leaves the volume attached, and its applications stopped.
//! 2. **Detach** it. A crash leaves it on no worker.
//! 3. **Attach** it to the target, whose daemon mounts it and gets its pods.
//! 4. **Wait** until it is mounted.
//!
//! Each plan starts from where the cloud shows the volume, so running the same command again
//! completes an interrupted move. Without a target, a move that was interrupted after step 3 is
//! followed by another.

use std::collections::BTreeSet;

use ennead_components::{ALL, volumes};
use ennead_model::{
    Blocked, CloudAction, Node, NodeAction, NodeName, Notice, Plan, VolumeGroup, VolumeName,
};

use super::PlanInput;
use super::objects::volume_name;
use super::retire_or_replace::RETIREMENT;
use super::sequence::{Added, Steps};
use super::take_out::MAINTENANCE;
use super::update_and_maintenance::current_fleet;

/// Timeout in seconds for mounting or unmounting, besides the time that applications have to stop.
const MOUNT_S: u32 = 300;
/// Timeout in seconds for switching a server off, or for attaching or detaching a volume.
const CLOUD_S: u32 = 120;

/// Moves a volume and the rest of its group to the worker `to`, or else to the best other worker.
/// The current worker is switched off first if it does not answer or if `powers_off` is set.
pub fn move_volume_plan(
    input: &PlanInput<'_>,
    volume: &VolumeName,
    to: Option<&NodeName>,
    powers_off: bool,
) -> Plan {
    let fleet = current_fleet(input, ALL);
    let mut steps = Steps::new(input, &fleet);
    let groups = fleet.volume_groups();
    let Some(group) = groups.iter().find(|group| group.contains(volume)) else {
        return steps.plan();
    };

    if group.iter().any(|volume| steps.volumes.facts(volume).is_none()) {
        let why = "it does not exist yet";
        steps.blocked.push(Blocked::new(format!("volume/{volume}"), why, "run `ennead up`"));
        return steps.plan();
    }

    let current = steps.volumes.servers.get(volume);
    let target = steps.candidates(group).into_iter().find(|node| match to {
        Some(to) => node.name == *to,
        None => Some(&node.name) != current,
    });

    if let Some(target) = target {
        steps.why = format!("the volume {volume} moves to {}", target.name);
        steps.move_group(target, group, target, powers_off);
    } else {
        let location = steps.volumes.location(group);
        let why = match to {
            Some(to) => format!("{to} is not a worker in {location} that answers and is in use"),
            None => format!("no other worker in {location} answers and is in use"),
        };
        steps.blocked.push(Blocked::new(format!("volume/{volume}"), why, "see `ennead status`"));
    }
    steps.plan()
}

/// Brings together the volumes that an application now mounts together.
pub(super) fn gather_plan(input: &PlanInput<'_>) -> Plan {
    let fleet = current_fleet(input, ALL);
    let mut steps = Steps::new(input, &fleet);
    "an application mounts volumes that are on different workers".clone_into(&mut steps.why);

    for group in fleet.volume_groups() {
        let servers = group.iter().filter_map(|volume| steps.volumes.servers.get(volume));
        let servers: BTreeSet<&NodeName> = servers.collect();
        if servers.len() < 2 || !servers.iter().all(|server| steps.answers(server)) {
            continue;
        }

        let location = steps.volumes.location(&group);
        let elsewhere = group.iter().find(|volume| {
            steps.volumes.facts(volume).is_some_and(|facts| facts.location != location)
        });
        if let Some(volume) = elsewhere {
            let why = format!(
                "it is mounted together with a volume in {location}, and cannot move there"
            );
            let hint = "see docs/guide/storage.md#move-to-another-location";
            steps.blocked.push(Blocked::new(format!("volume/{volume}"), why, hint));
        } else if let Some(target) = steps.candidates(&group).first().copied() {
            steps.move_group(target, &group, target, false);
        }
    }
    steps.plan()
}

impl<'a> Steps<'a> {
    /// Moves the volumes of a worker that is taken out of use. Volumes that no other worker can
    /// take stay in place, and the following steps mention this in their reason.
    pub(super) fn move_volumes_away(&mut self, node: &Node) {
        for group in self.context.fleet.volume_groups() {
            // An interrupted run may have detached a volume without attaching it again.
            let has_detached = group.iter().any(|volume| {
                !self.volumes.servers.contains_key(volume)
                    && self.volumes.facts(volume).is_some_and(|facts| facts.server.is_none())
            });
            if !self.is_on(node, &group) && !has_detached {
                continue;
            }

            let target = self.candidates(&group).into_iter().find(|other| other.name != node.name);
            if let Some(target) = target {
                self.move_group(node, &group, target, false);
            } else {
                let names = list(&group, ", ");
                self.why = format!(
                    "{}; no other worker can take {names}, so its applications pause",
                    self.why
                );
            }
        }
    }

    /// Unmounts the volumes that are still on a worker whose server is about to go.
    pub(super) fn release_remaining_volumes(&mut self, node: &Node) {
        for group in self.context.fleet.volume_groups() {
            if self.is_on(node, &group) {
                self.release(node, &node.name, &group);
            }
        }
    }

    /// Returns whether a node answers, and has a volume of a group.
    fn is_on(&self, node: &Node, group: &VolumeGroup) -> bool {
        self.answers(&node.name)
            && group.iter().any(|volume| self.volumes.servers.get(volume) == Some(&node.name))
    }

    /// Returns the workers that can take a group now, the best first.
    fn candidates(&self, group: &VolumeGroup) -> Vec<&'a Node> {
        let mut workers = self.volumes.workers_for(group);
        workers.retain(|node| {
            let server = self.input.inventory.cloud.servers.get(node.name.as_str());
            // Other operations put their node back before they take out the next.
            let is_out =
                server.is_some_and(|it| matches!(it.maintenance(), Some(MAINTENANCE | RETIREMENT)));
            !is_out && self.has(volumes::NAME, node)
        });
        workers
    }

    /// Moves the volumes of a group that are not on `target`. The steps belong to `node`'s task.
    fn move_group(&mut self, node: &Node, group: &VolumeGroup, target: &Node, powers_off: bool) {
        let holders = group.iter().filter_map(|volume| self.volumes.servers.get(volume));
        let holders: BTreeSet<NodeName> =
            holders.filter(|it| **it != target.name).cloned().collect();
        for holder in holders {
            if self.answers(&holder) && !powers_off {
                self.release(node, &holder, group);
            } else {
                let action = CloudAction::PowerOff { server: holder.to_string() };
                self.in_cloud(node, &format!("power-off/{holder}"), action, CLOUD_S);
            }
        }

        for volume in group {
            let name = volume_name(&self.context.fleet.platform, volume);
            let holder = self.volumes.servers.insert(volume.clone(), target.name.clone());
            if holder.as_ref() == Some(&target.name) {
                continue;
            }
            if let Some(holder) = holder {
                let action =
                    CloudAction::DetachVolume { name: name.clone(), server: holder.to_string() };
                self.in_cloud(node, &format!("detach-volume/{volume}"), action, CLOUD_S);
            }
            let action = CloudAction::AttachVolume { name, server: target.name.to_string() };
            self.in_cloud(node, &format!("attach-volume/{volume}"), action, CLOUD_S);
        }

        self.on_worker(node, &target.name, "mount-volumes", volumes::mount, group, MOUNT_S);
    }

    /// Unmounts a group on a worker, after stopping the applications that use it.
    fn release(&mut self, node: &Node, worker: &NodeName, group: &VolumeGroup) {
        let mut notices = Vec::new();
        for app in self.context.fleet.apps.values() {
            if app.volumes.keys().any(|volume| group.contains(volume)) {
                notices.push(Notice::Restart(app.name.to_string()));
            }
        }
        // The running version may have a longer time than the spec's.
        let deadline_s = MOUNT_S + ennead_model::App::STOP_SECONDS_MAX;
        self.on_worker(node, worker, "release-volumes", volumes::release, group, deadline_s)
            .restarts()
            .notices(notices);
    }

    fn on_worker(
        &mut self,
        node: &Node,
        worker: &NodeName,
        task: &str,
        argv: fn(&VolumeGroup) -> Vec<String>,
        group: &VolumeGroup,
        deadline_s: u32,
    ) -> Added<'_> {
        let action = NodeAction::Command {
            argv: argv(group),
            stdin: None,
            user: "root".to_owned(),
            unless: None,
            deadline_s,
        };
        let what = format!("{task}/{worker}/{}", list(group, "+"));
        let order = self.one_time_order(worker, volumes::NAME, vec![action]);
        self.send(node, &what, order)
    }
}

fn list(group: &VolumeGroup, separator: &str) -> String {
    group.iter().map(VolumeName::as_str).collect::<Vec<_>>().join(separator)
}
