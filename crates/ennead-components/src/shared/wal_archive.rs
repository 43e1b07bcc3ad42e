//! What PostgreSQL and its backups agree on: whether WAL is archived, how, and on which nodes.

use ennead_model::{Bucket, Fleet, Node, components};

/// The command that PostgreSQL runs for each WAL segment. pgBackRest refuses to make a backup
/// unless this command contains `pgbackrest`.
pub(crate) const ARCHIVE_COMMAND: &str = "/etc/pgbackrest/archive-push %p";

/// Creating this file makes a database node look for WAL that a former primary has not archived.
pub const ROLE_CHANGED_PATH: &str = "/run/postgresql/role-changed";

/// How many bytes a second backups may read from a database node's disk. A Hetzner volume does
/// 200 MB/s. Every backup reads the whole database, also a differential one.
pub(crate) const READ_BYTES_PER_S: u64 = 90_000_000;

/// Returns whether a node stores backups: it runs `backup` and no database.
pub(crate) fn is_repository(node: &Node) -> bool {
    node.components.contains(components::BACKUP) && !node.components.contains(components::POSTGRES)
}

/// Returns the nodes that store backups.
pub fn repository_nodes(fleet: &Fleet) -> Vec<&Node> {
    fleet.running(components::BACKUP).filter(|node| is_repository(node)).collect()
}

/// Returns whether there is a repository: on a node, or in the bucket for backups.
pub(crate) fn has_repository(fleet: &Fleet, bucket: Option<&Bucket>) -> bool {
    fleet.running(components::BACKUP).any(|node| is_repository(node) || bucket.is_some())
}
