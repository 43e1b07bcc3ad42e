//! Checks whether the applications fit on the workers, also after a loss.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use ennead_model::{App, Finding, Node};

use super::{NAME, plan};
use crate::kubernetes::placement;
use crate::{Context, home};

/// A worker with its room, which takes long to compute.
type Worker<'a> = (&'a Node, Room);

pub(super) fn check(context: &Context<'_>) -> Option<Finding> {
    let workers = context.fleet.running(NAME).map(|node| (node, Room::of_worker(context, node)));
    let workers: Vec<Worker<'_>> = workers.collect();
    if workers.is_empty() || context.fleet.apps.is_empty() {
        return None;
    }

    let hint = "lower `replicas`, `memory_mib` or `cpu`, or add a worker";
    if let Some(app) = without_room(context, &workers) {
        let message = format!("the workers lack memory or CPUs for the replicas of {}", app.name);
        return Some(Finding::warning("apps-no-room", "apps", message).hint(hint));
    }

    if let Some(app) = without_room_at_home(context, &workers) {
        let message = format!(
            "not all replicas of {} have room in the home site; those elsewhere get no requests",
            app.name
        );
        return Some(Finding::warning("apps-no-room-at-home", "apps", message).hint(hint));
    }

    let sites: BTreeSet<&str> = workers.iter().map(|(it, _)| it.site.as_str()).collect();
    let losses = workers.iter().map(|(it, _)| ("", it.name.as_str()));
    let losses = losses.chain(sites.iter().map(|site| ("the site ", *site)));
    let mut survived = false;
    for (kind, lost) in losses {
        let stays = |(worker, _): &Worker<'_>| {
            lost != if kind.is_empty() { worker.name.as_str() } else { worker.site.as_str() }
        };
        let survivors: Vec<_> = workers.iter().copied().filter(stays).collect();
        if let Some(app) = without_room(context, &survivors).filter(|_| !survivors.is_empty()) {
            let message = format!(
                "without {kind}{lost}, not all replicas of {} find a worker with room",
                app.name
            );
            return Some(Finding::warning("apps-no-reserve", "apps", message).hint(hint));
        }
        survived |= !survivors.is_empty();
    }

    if place(context, &workers, |app| replicas(app) * (1 + app.finishing_versions())).is_some() {
        let message = "the workers lack room for old replicas that finish their work, so deploys \
                       may kill them before `stop_seconds` have passed";
        return Some(Finding::warning("apps-no-room-to-finish", "apps", message).hint(hint));
    }

    let lost = if sites.len() > 1 { "one worker or one site" } else { "one worker" };
    survived.then(|| {
        Finding::note("apps-fit", "apps", format!("all replicas still fit if {lost} is lost"))
    })
}

fn replicas(app: &App) -> u32 {
    if app.schedule.is_some() { 1 } else { app.replicas }
}

/// Returns the first application with a replica that fits on none of these workers.
fn without_room<'a>(context: &Context<'a>, workers: &[Worker<'_>]) -> Option<&'a App> {
    place(context, workers, replicas)
}

/// Places only the replicas that belong in the home site, on the workers there.
fn without_room_at_home<'a>(context: &Context<'a>, workers: &[Worker<'_>]) -> Option<&'a App> {
    let at_home: Vec<_> =
        workers.iter().copied().filter(|(node, _)| context.fleet.is_at_home(NAME, node)).collect();
    place(context, &at_home, |app| match home::of_app(context.fleet, app) {
        Some(home) => replicas(app) - u32::from(placement::has_standby(home, app)),
        None => 0,
    })
}

/// Returns the first application with a replica that does not fit.
fn place<'a>(
    context: &Context<'a>,
    workers: &[Worker<'_>],
    replicas: impl Fn(&App) -> u32,
) -> Option<&'a App> {
    let free = workers.iter().map(|(_, room)| *room).collect();
    let apps = context.fleet.apps.values();
    Room::first_misfit(free, apps.map(|app| (Room::of_replica(app), replicas(app), app)).collect())
}

/// What a worker has for pods, or what a replica needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Room {
    memory_mib: u32,
    cpu_millis: u32,
}

impl Room {
    pub fn of_worker(context: &Context<'_>, node: &Node) -> Self {
        Self { memory_mib: plan::pods_memory_mib(context, node), cpu_millis: node.cores * 1000 }
    }

    pub fn of_replica(app: &App) -> Self {
        Self { memory_mib: app.memory_mib, cpu_millis: app.cpu_millis }
    }

    /// Places the largest replicas first, each on the worker with the most free memory. `apps` has
    /// the size and the number of each one's replicas. Returns the first that does not fit.
    pub fn first_misfit<T>(mut free: Vec<Self>, mut apps: Vec<(Self, u32, T)>) -> Option<T> {
        // A replica uses up at most one place for the largest size. `check` asks for every loss.
        let (mut memory_mib, mut cpu_millis, mut count) = (1, 1, 0);
        for (size, replicas, _) in &apps {
            memory_mib = memory_mib.max(size.memory_mib);
            cpu_millis = cpu_millis.max(size.cpu_millis);
            count += u64::from(*replicas);
        }
        let places = |it: &Self| (it.memory_mib / memory_mib).min(it.cpu_millis / cpu_millis);
        if free.iter().map(|it| u64::from(places(it))).sum::<u64>() >= count {
            return None;
        }

        apps.sort_by_key(|(size, ..)| Reverse(*size));
        for (size, replicas, app) in apps {
            for _ in 0..replicas {
                let fits = |it: &&mut Self| {
                    size.memory_mib <= it.memory_mib && size.cpu_millis <= it.cpu_millis
                };
                let Some(worker) = free.iter_mut().filter(fits).max() else { return Some(app) };
                worker.memory_mib -= size.memory_mib;
                worker.cpu_millis -= size.cpu_millis;
            }
        }
        None
    }
}
