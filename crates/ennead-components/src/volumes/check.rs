//! Checks that the volumes fit on a worker, and reports the failures that they would not survive.

use ennead_model::entry::VOLUMES_PER_SERVER_MAX;
use ennead_model::{Finding, components};

use super::{NAME, movers, site, watchers};
use crate::{Context, volume_backup};

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let fleet = context.fleet;
    let first = fleet.apps.values().find(|app| !app.volumes.is_empty());
    let Some((app, site)) = first.zip(site(fleet)) else { return Vec::new() };
    let place = format!("apps.{}.volumes", app.name);
    let workers: Vec<_> = fleet.running(NAME).filter(|node| node.site == site.name).collect();
    let mut findings = Vec::new();

    // After a failure, one worker may get them all.
    let attached = |name| fleet.node_volumes().filter(|volume| volume.node == name).count();
    let most = workers.iter().map(|node| attached(node.name.clone())).max().unwrap_or(0);
    let count = most + fleet.app_volumes().len();
    if count > VOLUMES_PER_SERVER_MAX {
        let message = format!(
            "a worker could get {count} volumes, but a server has at most {VOLUMES_PER_SERVER_MAX}"
        );
        let hint = "mount one volume at the common parent of an application's directories";
        findings.push(Finding::error("volumes-many", &place, message).hint(hint));
    }

    if workers.len() < 2 {
        let message = format!(
            "{} has only one worker, and volumes cannot leave their location: while that worker \
             is down, applications with volumes are down too",
            site.name
        );
        let hint = format!("add a worker to {}", site.name);
        findings.push(Finding::warning("volumes-one-worker", &place, message).hint(hint));
    } else if watchers(fleet).count() < 2 || movers(fleet).next().is_none() {
        let message = "no guard moves the volumes of a dead worker: `ennead volume move` has to";
        let hint = "run guard and kubernetes on two nodes or more, at least one without kubelet";
        findings.push(Finding::warning("volumes-unguarded", &place, message).hint(hint));
    }

    let total_gb: u32 = fleet.app_volumes().values().sum();
    let repositories = fleet.running(components::VOLUME_BACKUP);
    let tightest = repositories.map(|it| (volume_backup::room_gb(fleet, it), &it.name)).min();
    if let Some((room_gb, node)) = tightest.filter(|(room_gb, _)| *room_gb < u64::from(total_gb)) {
        let message = format!(
            "{node} has room for {room_gb} GB of volume backups, but the volumes can hold \
             {total_gb} GB"
        );
        let hint = "give it a disk in [disks], or a larger one: volume backups may use only a \
                    third of the space";
        findings.push(Finding::warning("volumes-backup-room", &place, message).hint(hint));
    }

    if tightest.is_none() {
        let message = "the volumes are not backed up, because the platform has no backups";
        let hint = "add backup to a node that does not run postgres";
        findings.push(Finding::warning("volumes-no-backup", &place, message).hint(hint));
    }
    findings
}
