//! Observes the cloud, and carries out a plan's cloud actions.
//!
//! `observe` only reads. `apply` carries out one [`ennead_model::CloudAction`]: it checks the
//! current state, makes the change and waits for it. Other people's objects are changed in only two
//! cases: a shared SSH key gets a label, and an existing DNS zone gets the platform's records.

mod apply;
mod beside;
mod create_server;
mod delegation;
mod dns_drain;
mod error;
mod observe;
mod observe_zones;
mod outlook;
mod preflight;
mod wanted;

pub use apply::apply_cloud;
pub use error::{CloudStepError, cloud_hint};
pub use observe::observe_cloud;
pub use preflight::{before_buying, check_stock, fits_new_account, preflight};
pub use wanted::WantedNames;

use ennead_hcloud::Owner;
use ennead_planner::plan::objects::platform_labels;

/// Returns the labels that mark an object as the platform's.
fn owner(platform: &str) -> Owner {
    Owner(platform_labels(platform))
}

/// Returns the label with which a platform marks an SSH key that somebody else added to the
/// project. The cloud stores each key only once, so platforms share it. The label's value is the
/// name that the platform uses for the key.
fn shared_key_mark(platform: &str) -> String {
    format!("ennead/{platform}")
}

#[cfg(test)]
mod tests;
