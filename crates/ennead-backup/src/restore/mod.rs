//! Restores: of the cluster, into a copy, and as a test.

pub mod cluster;
pub mod copy;
mod integrity;
mod one_database;
pub mod restore_test;
mod scratch_database;
pub mod scratch_space;
