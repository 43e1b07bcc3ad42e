//! What runs on a node: apply, confirm, observe, test, reach, audit, disks, volumes, tunnel, guard,
//! entry, and the client of drills.
//!
//! To carry out an order, the operator's machine starts `ennead` on the node over SSH. That process
//! reads the order as JSON and writes a report. It makes no choices, because an order is complete.
//! Its state is in `/var/lib/ennead` (see [`state`]). If it is killed at any point, the same order
//! continues from there.
//!
//! Other operating systems get only [`migration`] and [`drill_client`], because the operator's
//! machine needs their message types.
#![cfg_attr(
    not(target_os = "linux"),
    expect(dead_code, unused_imports, reason = "what only nodes use is left out there")
)]

#[cfg(target_os = "linux")]
mod action;
#[cfg(target_os = "linux")]
pub mod apply;
#[cfg(target_os = "linux")]
pub mod asset_cache;
#[cfg(target_os = "linux")]
pub mod audit;
#[cfg(target_os = "linux")]
pub mod availability;
#[cfg(target_os = "linux")]
mod backoff;
#[cfg(target_os = "linux")]
pub mod bypass;
#[cfg(target_os = "linux")]
mod changes;
#[cfg(target_os = "linux")]
pub mod commands;
pub mod components;
#[cfg(target_os = "linux")]
pub mod condition;
#[cfg(target_os = "linux")]
pub mod containers;
#[cfg(target_os = "linux")]
pub mod disks;
pub mod drill_client;
#[cfg(target_os = "linux")]
pub mod elasticsearch;
#[cfg(target_os = "linux")]
pub mod entry;
#[cfg(target_os = "linux")]
mod etcd;
#[cfg(target_os = "linux")]
pub mod guard;
#[cfg(target_os = "linux")]
mod haproxy;
#[cfg(target_os = "linux")]
pub mod incidents;
#[cfg(target_os = "linux")]
pub mod liveness;
pub mod migration;
#[cfg(target_os = "linux")]
pub mod observe;
#[cfg(target_os = "linux")]
pub mod pools;
#[cfg(target_os = "linux")]
mod problem;
#[cfg(target_os = "linux")]
mod reach;
#[cfg(target_os = "linux")]
mod record;
#[cfg(target_os = "linux")]
pub mod state;
#[cfg(all(test, target_os = "linux"))]
mod tests;
#[cfg(target_os = "linux")]
pub mod tunnel;
#[cfg(target_os = "linux")]
pub mod volumes;
#[cfg(target_os = "linux")]
mod world;

#[cfg(target_os = "linux")]
pub use apply::{apply, confirm};
#[cfg(target_os = "linux")]
pub use condition::test;
#[cfg(target_os = "linux")]
pub use observe::observe;
#[cfg(target_os = "linux")]
pub use reach::reach;
#[cfg(target_os = "linux")]
pub use tunnel::tunnel;

/// Tells systemd about a daemon's state, if systemd started it.
#[cfg(target_os = "linux")]
fn notify(state: sd_notify::NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::debug!(%error, "systemd was not notified");
    }
}
