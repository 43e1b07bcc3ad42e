//! How much of the servers backups may use, and which database node they read.

use ennead_model::{Fleet, Node, components};

/// How many reads a second backups may start. A Hetzner volume does 5,000.
pub(crate) const READS_PER_S: u32 = 1500;

/// How many processes pgBackRest uses.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Processes {
    /// For backups and for archiving, which compress on a database node that serves users.
    pub(crate) beside_queries: u32,
    /// For restores and verification.
    pub(crate) alone: u32,
}

impl Processes {
    pub(crate) fn of(fleet: &Fleet, node: &Node) -> Self {
        let smallest = fleet.running(components::POSTGRES).map(|it| it.cores).min();
        let half = smallest.unwrap_or_default() / 2;
        // Even with one CPU, a second process works while the first waits for the network.
        Self { beside_queries: half.clamp(2, 8), alone: node.cores.clamp(2, 16) }
    }
}

/// Returns the names of the database nodes for the settings of a node that makes backups.
/// pgBackRest reads from the first replica. Commits wait for the replica that answers first, which
/// is in the home site, so other sites come before it. Then nearer nodes come first.
pub(crate) fn sources<'a>(fleet: &'a Fleet, maker: &Node) -> Vec<&'a str> {
    let mut databases: Vec<&Node> = fleet.running(components::POSTGRES).collect();
    databases.sort_by_key(|it| (fleet.is_at_home(components::POSTGRES, it), it.site != maker.site));
    databases.into_iter().map(|database| database.name.as_str()).collect()
}
