//! Repositories: where they are, how backups get into them, and what they hold.

mod bucket_lease;
pub mod contents;
pub(super) mod disk_or_bucket;
pub mod generations;
pub(super) mod info;
pub mod on_demand;
pub(super) mod passphrases;
pub(super) mod placement;
pub mod protected_snapshots;
pub mod run_backup;
pub(super) mod schedule;
pub(super) mod setup;
pub(super) mod throttle;
