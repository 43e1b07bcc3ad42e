//! Settings for autovacuum and temporary files, which follow the size of the server and its disk.

use ennead_model::Node;

use super::Options;

/// PostgreSQL's defaults.
const WORKERS: u32 = 3;
const COST_LIMIT: u32 = 200;
const WORKERS_MOST: u32 = 8;
/// From this size of the disk, tables can have several billion rows.
const LARGE_GB: u32 = 1000;

/// The settings of one instance.
#[derive(Debug, Clone, Copy)]
pub(super) struct Vacuum {
    /// The share of a table's rows that has to change before it is vacuumed and analyzed.
    pub(super) scale_factor: &'static str,
    /// A change needs a restart. So it follows only the server type, whose change is one anyway.
    pub(super) workers: u32,
    /// For all workers together.
    pub(super) cost_limit: u32,
    /// For each worker.
    pub(super) work_mib: u64,
    /// For each session. Building an index sorts all of it in temporary files.
    pub(super) temporary_gb: u32,
}

impl Vacuum {
    /// The workers share `memory_mib`.
    pub(super) fn of(options: &Options, node: &Node, memory_mib: u64) -> Self {
        let workers = (node.cores / 2).clamp(WORKERS, WORKERS_MOST);
        // The default lets vacuum change 5,000 pages a second: as many operations as a volume has.
        let cost_limit =
            if options.disk_gb > 0 { COST_LIMIT } else { COST_LIMIT * workers / WORKERS };

        Self {
            scale_factor: if options.disk_gb < LARGE_GB { "0.02" } else { "0.01" },
            workers,
            cost_limit,
            work_mib: (memory_mib / u64::from(workers)).max(64),
            temporary_gb: (options.disk_gb / 10).max(10),
        }
    }
}
