//! Checks whether the applications fit on the workers, also after a loss.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use ennead_model::{App, Finding, Node};

use super::{NAME, plan};
use crate::Context;

pub(super) fn check(context: &Context<'_>) -> Option<Finding> {
    let workers: Vec<&Node> = context.fleet.running(NAME).collect();
    if workers.is_empty() || context.fleet.apps.is_empty() {
        return None;
    }
    let hint = "lower `replicas`, `memory_mib` or `cpu`, or add a worker";
    if let Some(app) = left_over(context, &workers) {
        let message =
            format!("the workers lack memory or processors for the replicas of {}", app.name);
        return Some(Finding::warning("apps-no-room", "apps", message).hint(hint));
    }
    let sites: BTreeSet<&str> = workers.iter().map(|it| it.site.as_str()).collect();
    let losses = workers.iter().map(|it| ("", it.name.as_str()));
    let losses = losses.chain(sites.iter().map(|site| ("the site ", *site)));
    let mut survived = false;
    for (kind, lost) in losses {
        let stays =
            |it: &&Node| lost != if kind.is_empty() { it.name.as_str() } else { it.site.as_str() };
        let left: Vec<&Node> = workers.iter().copied().filter(stays).collect();
        if let Some(app) = left_over(context, &left).filter(|_| !left.is_empty()) {
            let message = format!(
                "without {kind}{lost}, not all replicas of {} find a worker with room",
                app.name
            );
            return Some(Finding::warning("apps-no-reserve", "apps", message).hint(hint));
        }
        survived |= !left.is_empty();
    }
    let lost = if sites.len() > 1 { "one worker or one site" } else { "one worker" };
    survived.then(|| {
        Finding::note("apps-fit", "apps", format!("all replicas still fit if {lost} is lost"))
    })
}

/// Places the largest replicas first, each on the worker with the most free memory. Returns the first that finds none.
fn left_over<'a>(context: &Context<'a>, workers: &[&Node]) -> Option<&'a App> {
    let room = |node: &&Node| (plan::pods_memory_mib(context, node), node.cores * 1000);
    let mut free: Vec<(u32, u32)> = workers.iter().map(room).collect();
    let mut apps: Vec<&App> = context.fleet.apps.values().collect();
    apps.sort_by_key(|app| Reverse((app.memory_mib, app.cpu_millis)));
    for app in apps {
        for _ in 0..if app.schedule.is_some() { 1 } else { app.replicas } {
            let fits = |it: &&mut (u32, u32)| it.0 >= app.memory_mib && it.1 >= app.cpu_millis;
            let Some(worker) = free.iter_mut().filter(fits).max() else { return Some(app) };
            *worker = (worker.0 - app.memory_mib, worker.1 - app.cpu_millis);
        }
    }
    None
}
