//! Room for the data: a disk for each instance, and whether the expected size fits.

use ennead_model::entry::VOLUME_GB;
use ennead_model::{Catalogue, Finding, Fleet, Node, Volume};

use super::{NAME, Options};
use crate::Context;
use crate::disks::{database_volume, database_volume_name};
use crate::wal_archive::repository_nodes;

const DISK_PLACE: &str = "components.postgres.disk_gb";
const EXPECTED_PLACE: &str = "components.postgres.expected_gb";
/// What the system, WAL and logs need of a server's own disk, in GB.
const SYSTEM_GB: u64 = 20;

/// Returns the Hetzner volumes that `disk_gb` asks for.
pub fn volumes(fleet: &Fleet, options: &Options) -> Vec<Volume> {
    let size_gb = options.disk_gb;
    let volume = |node: &Node| {
        Some(Volume { name: database_volume_name(node)?, node: node.name.clone(), size_gb })
    };
    fleet.running(NAME).filter(|_| VOLUME_GB.contains(&size_gb)).filter_map(volume).collect()
}

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let size = context.options.postgres.disk_gb;
    if size > 0 && !VOLUME_GB.contains(&size) {
        let message = format!("{size} is not from {} to {}", VOLUME_GB.start(), VOLUME_GB.end());
        return vec![Finding::error("out-of-range", DISK_PLACE, message)];
    }

    if size > 0 {
        let message = "additional disks are reached over the network, so commits are slower than on the server's own disk";
        findings.push(Finding::note("postgres-disk", DISK_PLACE, message));
    }

    for node in context.fleet.running(NAME).filter(|_| size > 0) {
        let attached = context.fleet.volumes.values().filter(|it| it.node == node.name);
        if attached.count() != 1 || database_volume(context, node).is_none() {
            let message = format!("{} cannot have the database's disk", node.name);
            let hint = "give it no other disk, and a name of at most 58 characters";
            findings.push(Finding::error("postgres-disk-taken", DISK_PLACE, message).hint(hint));
        }
    }

    findings.extend(expected(context));
    findings
}

fn expected(context: &Context<'_>) -> Vec<Finding> {
    let expected = u64::from(context.options.postgres.expected_gb);
    let disk = |node: &Node| {
        let server = Catalogue::embedded().server_type(&node.server_type);
        // A server type that is newer than the catalogue is not checked.
        server.map_or(u64::MAX, |server| server.disk_gb.saturating_sub(SYSTEM_GB))
    };
    let mut findings = Vec::new();

    let room = |node: &Node| {
        database_volume(context, node).map_or_else(|| disk(node), |it| it.size_gb.into())
    };
    if let Some(node) = context.fleet.running(NAME).min_by_key(|node| room(node)) {
        let has = format!("{} has room for {} GB", node.name, room(node));
        let hint = format!("set disk_gb = {}", 2 * expected);
        if room(node) < expected {
            findings.push(Finding::error("postgres-too-large", EXPECTED_PLACE, has).hint(hint));
        } else if room(node) < 2 * expected {
            let message =
                format!("{has}, but `ennead restore` keeps the old data beside the restored one");
            findings
                .push(Finding::warning("postgres-no-restore", EXPECTED_PLACE, message).hint(hint));
        }
    }

    // Full backups are weekly, and a repository holds one more than the retention needs.
    let fulls = u64::from(context.options.backup.retention_days.div_ceil(7)) + 1;
    for node in repository_nodes(context.fleet) {
        let volume = context.fleet.volumes.values().find(|it| it.node == node.name);
        let has = volume.map_or_else(|| disk(node), |it| it.size_gb.into());
        if has < fulls * expected / 2 {
            let message = format!(
                "{} has room for {has} GB of backups, but {fulls} full ones need {} GB if they compress by half",
                node.name,
                fulls * expected / 2
            );
            let hint = "give it a disk in [disks], or a larger one";
            findings.push(Finding::warning("backup-too-large", EXPECTED_PLACE, message).hint(hint));
        }
    }
    findings
}
