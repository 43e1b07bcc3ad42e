//! Determines what happens to the cache, the Kubernetes control plane and the applications after a
//! loss.

use std::collections::BTreeMap;

use ennead_components::{Options, kubelet, valkey, volumes, wal_archive};
use ennead_model::{ComponentName, Fleet, VolumeName, components};

use super::layout::{Layout, servers};
use super::outcome::{Outcome, Reason, Verdict};
use super::pods;
use super::set::Servers;

/// Seconds to find a worker dead, to switch it off, and to start a replica on another.
const WORKER_CHANGE_S: u32 = 45;
/// Seconds to detach a volume and to attach it. A server attaches one at a time, in up to 30 s.
const VOLUME_MOVE_S: u32 = 35;
/// Seconds between two backups of a volume.
const VOLUME_BACKUP_S: u32 = 3600;

const CACHE: &str = "cache";

/// The servers that a service needs to keep running.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Needs {
    /// Any one worker, and a replica of each application or the means to start one.
    One,
    /// More than half of all its servers, including lost ones.
    Majority,
    /// Another server to move to, or else a backup.
    Volumes {
        /// The guards that vote on a dead worker.
        watchers: Servers,
        /// Those of them that can move volumes.
        movers: Servers,
        /// The servers that hold backups. If the backups are in a bucket, any server will do, so
        /// all are included.
        backups: Servers,
    },
}

/// The properties of a service that matter here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlacedService {
    pub name: String,
    /// Its servers in the order of their names.
    pub servers: Vec<usize>,
    /// The servers that must be left.
    pub needs: Needs,
    /// Seconds until the remaining servers have taken over.
    pub after_s: u32,
    /// Whether promises cover it.
    pub promised: bool,
}

impl PlacedService {
    pub fn is_cache(&self) -> bool {
        self.name == CACHE
    }
}

/// Returns the services that a fleet runs.
pub(super) fn place(fleet: &Fleet, options: &Options) -> Vec<PlacedService> {
    let service = |name: &str, component: &ComponentName, needs, after_s, promised| {
        let nodes = fleet.nodes.values().enumerate();
        let servers = nodes.filter(|(_, node)| node.components.contains(component));
        let servers: Vec<usize> = servers.map(|(at, _)| at).collect();
        let name = name.to_owned();
        (!servers.is_empty()).then_some(PlacedService { name, servers, needs, after_s, promised })
    };

    // The times are the limits of the drills; for applications, they are those of the load
    // balancers' checks. The cache is not promised, because any failover can lose its last writes.
    // The control plane counts only where an application needs it.
    let all = [
        service("applications", kubelet::NAME, Needs::One, 3, true),
        place_volumes(fleet, options),
        service(CACHE, valkey::NAME, Needs::Majority, 13, false),
        service("kubernetes", components::KUBERNETES_ETCD, Needs::Majority, 3, false),
    ];
    all.into_iter().flatten().collect()
}

/// Returns the applications with volumes as a service. They are not promised, because a volume
/// cannot leave its location; `check` warns if a promise needs that.
fn place_volumes(fleet: &Fleet, options: &Options) -> Option<PlacedService> {
    let site = volumes::site(fleet).filter(|_| !fleet.app_volumes().is_empty())?;
    let workers = servers(fleet, fleet.running(volumes::NAME).filter(|it| it.site == site.name));
    let backups = match options.backup.bucket {
        Some(_) => fleet.nodes.values().collect(),
        None => wal_archive::repository_nodes(fleet),
    };

    let needs = Needs::Volumes {
        watchers: servers(fleet, volumes::watchers(fleet)),
        movers: servers(fleet, volumes::movers(fleet)),
        backups: servers(fleet, backups),
    };
    let (name, servers) = ("applications with volumes".to_owned(), workers.iter().collect());
    // All of them may be on the worker that is lost.
    let after_s =
        WORKER_CHANGE_S + VOLUME_MOVE_S * u32::try_from(fleet.app_volumes().len()).ok()?;
    Some(PlacedService { name, servers, needs, after_s, promised: false })
}

/// Returns the seconds of unsynced writes that each persistent volume may lose in a power cut.
pub(super) fn unsynced_s(fleet: &Fleet) -> BTreeMap<VolumeName, u32> {
    let mut all = BTreeMap::new();
    for name in fleet.app_volumes().into_keys() {
        let seconds = if fleet.syncs_each_write(name) { 0 } else { volumes::UNSYNCED_S };
        all.insert(name.clone(), seconds);
    }
    all
}

/// Returns what happens to each service if only these servers are left and can reach each other.
pub(super) fn judge(layout: &Layout, side: Servers) -> Vec<Verdict> {
    let services = layout.services.iter().enumerate();
    let judge_one = |(at, service): (usize, &PlacedService)| {
        let verdict = judge_service(layout, at, service, side);
        let of_pods = (service.needs == Needs::One).then(|| pods::judge(layout, side));
        of_pods.flatten().map_or(verdict, |it| verdict.worse(it))
    };
    services.map(judge_one).collect()
}

/// Like [`judge`], while the other servers are in maintenance. That moves their replicas, volumes
/// and caches' primaries first, while everything still runs.
pub(super) fn judge_planned(layout: &Layout, side: Servers) -> Vec<Verdict> {
    let judge_one = |(at, service): (usize, &PlacedService)| {
        let verdict = judge_service(layout, at, service, side);
        let outcome = match verdict.outcome {
            Outcome::ByHand => Outcome::UpAfter { seconds: service.after_s },
            Outcome::DataLost { .. } => Outcome::Down,
            outcome => outcome,
        };
        Verdict { outcome, ..verdict }
    };
    layout.services.iter().enumerate().map(judge_one).collect()
}

fn judge_service(layout: &Layout, at: usize, service: &PlacedService, side: Servers) -> Verdict {
    let all = service.servers.len();
    let left = service.servers.iter().filter(|it| side.has(**it)).count();
    let majority = all / 2 + 1;
    let needed = if service.needs == Needs::Majority { majority } else { 1 };

    let outcome = match (service.needs, left) {
        _ if left == all => Outcome::Up,
        (Needs::Volumes { backups, .. }, 0) if !backups.and(side).is_empty() => {
            Outcome::DataLost { up_to_s: Some(VOLUME_BACKUP_S) }
        }
        (_, 0) => Outcome::Down,
        (Needs::Volumes { watchers, movers, .. }, _)
            if watchers.and(side).len() < 2
                || movers.and(side).is_empty()
                || !layout.decides(side)
                || layout.pods.lack(side).is_some() =>
        {
            Outcome::ByHand
        }
        _ if left < needed => Outcome::ByHand,
        _ => Outcome::UpAfter { seconds: service.after_s },
    };

    let why = if left == all { Reason::Whole } else { Reason::Parts { at, left, all, needed } };
    Verdict::new(outcome, why)
}
