//! Decides how the volumes of applications leave a dead worker. See
//! decision 0010 in `docs/design.md`.
//!
//! Each step follows from the cloud's current state, so any guard can continue the work of another.

use std::collections::{BTreeMap, BTreeSet};

use ennead_model::{NodeName, VolumeGroup, VolumeName};

use crate::message::ServerStatus;
use crate::votes::WITNESSES_MIN;
use crate::words::ServerId;

/// A worker, as the cloud and the guards see it.
#[derive(Debug, Clone)]
pub struct Worker {
    pub server: ServerId,
    pub location: String,
    pub status: ServerStatus,
    /// False while an operation, such as an update, has taken it out of service.
    pub is_in_use: bool,
    /// Whether its daemon for volumes answers this guard.
    pub answers: bool,
    /// Whether the guards agree that it is: see [`is_dead`].
    pub is_dead: bool,
    /// Whether a guard has asked for its power-off, and it has not answered since.
    pub is_fenced: bool,
}

/// A volume, as the cloud sees it.
#[derive(Debug, Clone)]
pub struct Volume {
    pub id: u64,
    pub location: String,
    pub server: Option<ServerId>,
    /// If it is detached: whether it is abandoned, so that no operation is about to attach it.
    pub is_abandoned: bool,
}

/// What to do next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Have the worker switched off, if the limits for fencing allow it.
    Fence(NodeName),
    Detach(VolumeName, NodeName),
    Attach(VolumeName, NodeName),
    /// Switch on a worker that was fenced.
    PowerOn(NodeName),
}

/// Returns whether a worker is dead, from the names of the guards that find it `silent`, of those
/// that are `watching` it now, and of the nodes that are `near`: in its own private network.
///
/// Other sites reach it through its public link, where a flood could silence it.
pub fn is_dead(
    silent: &BTreeSet<String>,
    watching: &BTreeSet<String>,
    near: &BTreeSet<String>,
) -> bool {
    silent.len() >= WITNESSES_MIN && watching.is_subset(silent) && !near.is_disjoint(silent)
}

/// Returns the next step; `None` if all is well, or nothing can be done.
pub fn next_step(
    groups: &[VolumeGroup],
    volumes: &BTreeMap<VolumeName, Volume>,
    workers: &BTreeMap<NodeName, Worker>,
) -> Option<Step> {
    let steps = groups.iter().filter_map(|group| step_of(group, volumes, workers));
    // A worker that somebody else switched off stays off.
    let fenced = workers.iter().filter(|(_, it)| it.is_fenced && it.status == ServerStatus::Off);
    let steps = steps.chain(fenced.map(|(name, _)| Step::PowerOn(name.clone())));

    // Fences come last, so that a failing fence does not block the other steps.
    steps.min_by_key(|step| matches!(step, Step::Fence(_)))
}

fn step_of(
    group: &VolumeGroup,
    volumes: &BTreeMap<VolumeName, Volume>,
    workers: &BTreeMap<NodeName, Worker>,
) -> Option<Step> {
    for name in group {
        let Some(volume) = volumes.get(name) else { continue };
        // Do nothing unless another worker can take the volume. This also spares a site that is
        // only cut off.
        let Some(target) = target(group, volume, volumes, workers) else { continue };

        let Some(server) = volume.server else {
            if volume.is_abandoned {
                return Some(Step::Attach(name.clone(), target.clone()));
            }
            continue;
        };
        let Some((holder, worker)) = workers.iter().find(|(_, worker)| worker.server == server)
        else {
            continue;
        };
        match worker.status {
            ServerStatus::Off => return Some(Step::Detach(name.clone(), holder.clone())),
            ServerStatus::Running if worker.is_dead && worker.is_in_use => {
                return Some(Step::Fence(holder.clone()));
            }
            _ => {}
        }
    }
    None
}

/// Returns the worker that should get a volume: one that has another volume of its group, or else
/// the one with the fewest volumes.
fn target<'w>(
    group: &VolumeGroup,
    volume: &Volume,
    volumes: &BTreeMap<VolumeName, Volume>,
    workers: &'w BTreeMap<NodeName, Worker>,
) -> Option<&'w NodeName> {
    let candidates = workers.iter().filter(|(_, worker)| {
        worker.location == volume.location
            && worker.status == ServerStatus::Running
            && worker.is_in_use
            && worker.answers
    });
    let (best, _) = candidates.min_by_key(|(_, worker)| {
        let held = volumes.iter().filter(|(_, volume)| volume.server == Some(worker.server));
        let has_none_of_group = !held.clone().any(|(name, _)| group.contains(name));
        (has_none_of_group, held.count())
    })?;
    Some(best)
}

#[cfg(test)]
mod tests {
    use super::*;

    struct World {
        volumes: BTreeMap<VolumeName, Volume>,
        workers: BTreeMap<NodeName, Worker>,
    }

    impl World {
        /// The volumes `a` and `b` are on `w1`, which is dead. `w2` and `w3` are healthy.
        fn new() -> Self {
            let worker = |id: u64| Worker {
                server: ServerId(id),
                location: "here".to_owned(),
                status: ServerStatus::Running,
                is_in_use: true,
                answers: id != 1,
                is_dead: id == 1,
                is_fenced: false,
            };
            let (location, server) = ("here".to_owned(), Some(ServerId(1)));
            let volume = Volume { id: 0, location, server, is_abandoned: true };

            Self {
                volumes: ["a", "b"].map(|name| (name.parse().unwrap(), volume.clone())).into(),
                workers: [1, 2, 3].map(|id| (format!("w{id}").parse().unwrap(), worker(id))).into(),
            }
        }

        fn worker(&mut self, name: &str) -> &mut Worker {
            self.workers.get_mut(name).unwrap()
        }

        fn next(&self) -> Option<Step> {
            next_step(&[self.volumes.keys().cloned().collect()], &self.volumes, &self.workers)
        }
    }

    #[test]
    fn a_group_moves_to_one_worker_and_only_after_the_power_off() {
        let mut world = World::new();
        assert_eq!(world.next(), Some(Step::Fence("w1".parse().unwrap())));
        for unconfirmed in [ServerStatus::Changing, ServerStatus::Migrating] {
            world.worker("w1").status = unconfirmed;
            assert_eq!(world.next(), None);
        }

        world.worker("w1").status = ServerStatus::Off;
        world.worker("w1").is_fenced = true;
        loop {
            let (volume, server) = match world.next().unwrap() {
                Step::PowerOn(_) => break,
                Step::Detach(volume, _) => (volume, None),
                Step::Attach(volume, worker) => (volume, Some(world.workers[&worker].server)),
                Step::Fence(_) => panic!("it is off already"),
            };
            world.volumes.get_mut(&volume).unwrap().server = server;
        }

        assert!(world.volumes.values().all(|volume| volume.server == Some(ServerId(2))));
    }

    #[test]
    fn silence_through_the_public_link_alone_is_not_death() {
        let names = |text: &str| text.split(' ').map(str::to_owned).collect::<BTreeSet<_>>();
        for (silent, watching, expected) in [
            ("near far1", "near far1", true),
            ("far1 far2", "far1 far2", false),
            ("near far1", "near far1 far2", false),
            ("near", "near", false),
        ] {
            assert_eq!(is_dead(&names(silent), &names(watching), &names("near")), expected);
        }
    }

    #[test]
    fn a_worker_that_is_off_needs_no_fence() {
        let mut world = World::new();
        world.worker("w1").status = ServerStatus::Off;
        assert!(matches!(world.next(), Some(Step::Detach(..))));
    }

    #[test]
    fn a_worker_is_left_alone_in_doubt_or_if_nobody_could_take_over() {
        let changes: [fn(&mut World); 4] = [
            |world| world.worker("w1").is_dead = false,
            |world| world.worker("w1").is_in_use = false,
            |world| (world.worker("w2").answers, world.worker("w3").is_in_use) = (false, false),
            |world| world.volumes.values_mut().for_each(|it| it.location = "far".to_owned()),
        ];

        for change in changes {
            let mut world = World::new();
            change(&mut world);
            assert_eq!(world.next(), None);
        }
    }
}
