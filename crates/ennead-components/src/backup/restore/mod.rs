//! Restores: of the cluster, of one database or table, into a copy, and as a test.

pub mod cluster;
pub mod copy;
mod integrity;
mod one_database;
pub mod partial;
pub mod partial_order;
pub mod restore_test;
mod scratch_database;
pub mod scratch_space;
pub(super) mod test_nodes;
pub(super) mod units;
