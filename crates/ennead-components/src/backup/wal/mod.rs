//! The WAL on its way into the repositories, and in them.

pub mod archive;
pub(super) mod archive_lag;
pub(super) mod drop_database;
pub(super) mod former_primary;
