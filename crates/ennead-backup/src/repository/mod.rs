//! Repositories: how backups get into them, and what they hold.

mod bucket_lease;
pub mod contents;
pub mod generations;
pub(crate) mod info;
pub mod on_demand;
pub mod protected_snapshots;
pub mod run_backup;
pub(crate) mod setup;
