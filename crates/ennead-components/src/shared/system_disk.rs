//! What the system takes of a server's own disk.

use ennead_model::{Catalogue, Node, components};

/// What the system, WAL and logs need on any node, in GB.
const SYSTEM_GB: u64 = 20;
/// The journal that holds an hour of 100,000 requests a minute, in GiB. Measured: 512 MiB hold four
/// minutes.
const REQUESTS_GIB: u32 = 8;
/// The size of a disk whose server type is not in the catalogue, in GB: that of the smallest.
const UNKNOWN_DISK_GB: u64 = 40;
/// The most that pods must leave free, in percent of the disk. They are evicted whoever has filled
/// it, so a larger reserve would stop applications on a node that has plenty of room.
pub(crate) const RESERVE_MAX_PERCENT: u64 = 15;

/// Returns the size of a server's own disk in MiB.
pub(crate) fn size_mib(node: &Node) -> u64 {
    let server = Catalogue::embedded().server_type(&node.server_type);
    (server.map_or(UNKNOWN_DISK_GB, |it| it.disk_gb) * 1_000_000_000) >> 20
}

/// Returns the size of a load balancer's journal in GiB, which is at most a tenth of the disk;
/// `None` for other nodes.
pub(crate) fn requests_gib(node: &Node) -> Option<u32> {
    let server = Catalogue::embedded().server_type(&node.server_type);
    let tenth = server.and_then(|it| u32::try_from(it.disk_gb / 10).ok()).unwrap_or(REQUESTS_GIB);
    node.components.contains(components::HAPROXY).then_some(tenth.min(REQUESTS_GIB))
}

/// Returns how much of a node's own disk neither data nor backups can use, in GB.
pub(crate) fn system_gb(node: &Node) -> u64 {
    let journal_bytes = u64::from(requests_gib(node).unwrap_or(0)) << 30;
    SYSTEM_GB + journal_bytes.div_ceil(1_000_000_000)
}
