//! Which nodes run restore tests and copies, and which of them need a scratch volume for that.

use ennead_model::entry::VOLUME_GB;
use ennead_model::{Catalogue, Finding, Fleet, Node, Volume, VolumeName, components};

use super::Options;
use super::arguments::{ScratchVolume, Settings};
use crate::Context;
use crate::disks::volume_id;
use crate::system_disk::system_gb;
use crate::wal_archive::{is_repository, repository_nodes};

const EXPECTED_PLACE: &str = "components.postgres.expected_gb";

/// Returns the nodes that run restore tests and copies: each node that keeps backups. With only a
/// bucket, that is one database node without pods, because those have the data and the keys anyway.
/// It is one that rarely has the primary: the last, and outside the home site if possible.
pub fn copy_nodes<'a>(fleet: &'a Fleet, options: &Options) -> Vec<&'a Node> {
    let with_backups = repository_nodes(fleet);
    if !with_backups.is_empty() || options.bucket_in(fleet).is_none() {
        return with_backups;
    }

    let databases = fleet.running(components::POSTGRES).filter(|node| !has_pods(node));
    Vec::from_iter(databases.max_by_key(|node| fleet.is_away(components::POSTGRES, node)))
}

/// Returns a volume for each of those nodes whose own disk has no room for `expected_gb`. The
/// fleet must have its other volumes and its home site.
pub fn scratch_volumes(fleet: &Fleet, options: &crate::Options) -> Vec<Volume> {
    let expected_gb = options.postgres.expected_gb;
    let needed = needed_gb(expected_gb);
    let size_gb = u32::try_from(needed).unwrap_or(u32::MAX);
    let size_gb = size_gb.clamp(*VOLUME_GB.start(), *VOLUME_GB.end());

    let volume = |node: &Node| {
        let name = VolumeName::new(format!("{}-scratch", node.name)).ok()?;
        Some(Volume { name, node: node.name.clone(), size_gb })
    };
    let nodes = copy_nodes(fleet, &options.backup).into_iter();
    nodes.filter(|node| own_room_gb(fleet, node, expected_gb) < needed).filter_map(volume).collect()
}

/// Returns the room for one restored cluster, with its WAL and the file system's own needs.
fn needed_gb(expected_gb: u32) -> u64 {
    if expected_gb == 0 { 0 } else { u64::from(expected_gb) * 6 / 5 + 2 }
}

/// Returns how much of a node's own disk a restored cluster can count on.
fn own_room_gb(fleet: &Fleet, node: &Node, expected_gb: u32) -> u64 {
    // A server type that is newer than the catalogue is not checked.
    let Some(server) = Catalogue::embedded().server_type(&node.server_type) else {
        return u64::MAX;
    };
    let room =
        (server.disk_gb * (100 - own_spare_percent(node)) / 100).saturating_sub(system_gb(node));

    if fleet.volumes.values().any(|volume| volume.node == node.name) {
        room
    } else if is_repository(node) {
        // The rest is for the backups.
        room / 3
    } else {
        room.saturating_sub(expected_gb.into())
    }
}

/// Returns how much of a node's own disk stays free. Kubelet evicts pods at 15 %.
fn own_spare_percent(node: &Node) -> u64 {
    if has_pods(node) { 20 } else { 10 }
}

fn has_pods(node: &Node) -> bool {
    node.components.contains(components::KUBELET)
}

fn volume_of<'a>(fleet: &'a Fleet, node: &Node) -> Option<&'a Volume> {
    fleet.scratch_volumes.iter().find(|volume| volume.node == node.name)
}

/// Returns what a node needs to know about its scratch space.
pub(crate) fn settings(fleet: &Fleet, node: &Node) -> Settings {
    let volume = volume_of(fleet, node);
    Settings {
        volume: volume.map(|it| ScratchVolume { id: volume_id(it), size_gb: it.size_gb }),
        spare_percent: if volume.is_some() { 1 } else { own_spare_percent(node) },
    }
}

/// Says where a bucket is tested, which nodes get a scratch volume, and where no test can run.
pub(crate) fn check(context: &Context<'_>) -> Vec<Finding> {
    let (fleet, options) = (context.fleet, context.options);
    let nodes = copy_nodes(fleet, &options.backup);
    let mut findings = Vec::new();

    if repository_nodes(fleet).is_empty() && options.backup.bucket_in(fleet).is_some() {
        let finding = if let Some(node) = nodes.first() {
            let message = format!(
                "with a bucket alone, the weekly restore test and copies run on {}, beside its \
                 database",
                node.name
            );
            Finding::note("backup-bucket-only", "components.backup", message)
        } else {
            let message = "every database node runs pods, so there is no weekly restore test, no \
                           copy, and no restore of one table or database";
            Finding::warning("backup-untested", "components.backup", message)
        };
        findings.push(finding.hint("to run them elsewhere, add backup to a node without postgres"));
    }

    let expected_gb = options.postgres.expected_gb;
    let needed = needed_gb(expected_gb);
    for node in nodes {
        let (name, own) = (&node.name, own_room_gb(fleet, node, expected_gb));
        let volume = volume_of(fleet, node);
        let room = volume.map_or(own, |it| it.size_gb.into());

        if room < needed {
            let message =
                format!("the restore test needs {needed} GB on {name}, which can have {room} GB");
            let hint = "rehearse `ennead restore --database NAME --as OTHER` yourself";
            findings.push(Finding::warning("backup-untested", EXPECTED_PLACE, message).hint(hint));
        } else if volume.is_some() {
            let message = format!(
                "{name} gets an additional disk of {room} GB for restore tests and copies, because \
                 its own has room for {own} GB; `ennead check --cost` includes it"
            );
            findings.push(Finding::note("backup-scratch", EXPECTED_PLACE, message));
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::orders::everything;

    #[test]
    fn only_a_disk_that_is_too_small_gets_a_scratch_volume() {
        let mut fleet = everything();
        for (node, server_type) in fleet.nodes.values_mut().zip(["cx23", "ccx63"]) {
            node.components = [components::BACKUP.clone()].into();
            node.server_type = server_type.to_owned();
        }
        let sizes = |expected_gb| {
            let mut options = crate::Options::default();
            options.postgres.expected_gb = expected_gb;
            scratch_volumes(&fleet, &options).iter().map(|it| it.size_gb).collect::<Vec<_>>()
        };

        assert!(sizes(0).is_empty());
        assert_eq!(sizes(5), [10]);
        assert_eq!(sizes(2000), [2402, 2402]);
    }
}
