//! The WAL on its way into the repositories, and in them.

pub mod archive;
pub(crate) mod archive_lag;
pub(crate) mod drop_database;
pub(crate) mod former_primary;
pub mod later_commits;
