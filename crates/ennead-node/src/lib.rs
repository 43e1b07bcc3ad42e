//! What runs on a node: apply, confirm, observe, test, reach, audit, disks, volumes, tunnel, probe,
//! guard, entry.
//!
//! To carry out an order, the operator's machine starts `ennead` on the node over SSH. The program reads the order as
//! JSON and writes a report. It makes no choices, because an order is complete. Its state is in `/var/lib/ennead` (see
//! [`state`]). If it is killed at any point, the same order continues from there.

mod action;
pub mod apply;
pub mod audit;
mod changes;
pub mod commands;
pub mod condition;
pub mod disks;
pub mod entry;
pub mod guard;
pub mod migration;
pub mod observe;
pub mod pools;
pub mod probe;
mod problem;
mod reach;
mod record;
pub mod state;
pub mod tunnel;
pub mod volumes;

pub use apply::{apply, confirm};
pub use condition::{Tested, test};
pub use observe::observe;
pub use reach::reach;
pub use state::StateDirectory;
pub use tunnel::tunnel;

/// Tells systemd about a daemon's state, if systemd started it.
fn notify(state: sd_notify::NotifyState<'_>) {
    if let Err(error) = sd_notify::notify(&[state]) {
        tracing::debug!(%error, "systemd was not notified");
    }
}
