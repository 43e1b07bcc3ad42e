//! Room for the data: a disk for each instance, and whether the expected size fits.

use ennead_model::entry::VOLUME_GB;
use ennead_model::{Catalogue, Finding, Fleet, Node, Volume};

use super::{NAME, Options};
use crate::Context;
use crate::disks::{database_volume, database_volume_name};
use crate::system_disk::system_gb;

const DISK_PLACE: &str = "components.postgres.disk_gb";
pub(super) const EXPECTED_PLACE: &str = "components.postgres.expected_gb";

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

    findings.extend(room_for_data(context, context.options.postgres.expected_gb.into()));
    findings
}

/// Returns the room on a server's own disk, in GB.
pub(super) fn own_disk_gb(node: &Node) -> u64 {
    let server = Catalogue::embedded().server_type(&node.server_type);
    // A server type that is newer than the catalogue is not checked.
    server.map_or(u64::MAX, |server| server.disk_gb.saturating_sub(system_gb(node)))
}

/// Returns the size of a disk that holds this many GB without the alert `DiskFull`, which fires at
/// 90 %. It is rounded up to a size that a volume can have.
pub(super) fn disk_for(gb: u64) -> u64 {
    let size = gb.saturating_mul(10).div_ceil(9);
    size.next_multiple_of(if (1000..=10_200).contains(&size) { 100 } else { 10 })
}

fn room_for_data(context: &Context<'_>, expected: u64) -> Option<Finding> {
    let room = |node: &Node| {
        database_volume(context, node).map_or_else(|| own_disk_gb(node), |it| it.size_gb.into())
    };
    let node = context.fleet.running(NAME).min_by_key(|node| room(node))?;
    let has = format!("{} has room for {} GB", node.name, room(node));

    let (needs, largest) = (disk_for(2 * expected), u64::from(*VOLUME_GB.end()));
    let hint = if needs <= largest {
        format!("set disk_gb = {needs}")
    } else {
        format!(
            "no volume has more than {largest} GB: split the data between platforms of at most {} GB",
            largest * 9 / 20
        )
    };

    if room(node) < expected {
        return Some(Finding::error("postgres-too-large", EXPECTED_PLACE, has).hint(hint));
    }
    let message = format!("{has}, but `ennead restore` keeps the old data beside the restored one");
    let warning = Finding::warning("postgres-no-restore", EXPECTED_PLACE, message).hint(hint);
    (room(node) < needs).then_some(warning)
}
