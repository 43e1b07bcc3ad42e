//! Access to a platform from the operator's machine.
//!
//! A [`session::Session`] holds a platform's spec, secrets, cloud and nodes. The other modules use
//! it to read from the platform or to change it. Nothing here knows the command line or prints a
//! result; progress, warnings and questions go to standard error.

pub mod alerts;
pub mod app_dashboards;
pub mod app_rules;
pub mod artifacts;
pub mod backups;
pub mod copy;
pub mod database;
pub mod disk_space;
pub mod findings;
mod global;
pub mod import;
pub mod leaders;
pub mod logs;
pub mod metrics;
pub mod migrations;
pub mod new_volumes;
pub mod node_binary;
pub mod operation;
pub mod partial_restore;
pub mod passphrases;
pub mod passwords;
pub mod paths;
pub mod prices;
pub mod progress;
pub mod purchase;
pub mod relay;
pub mod restore;
pub mod restore_target;
pub mod session;
pub mod silences;
pub mod site;
pub mod ssh;
pub mod status;
pub mod supabase;
pub mod survival;
#[cfg(test)]
mod testing;
pub mod tunnel;
pub mod unlogged;
pub mod volumes;

pub use global::{Build, Global, VersionRule};
