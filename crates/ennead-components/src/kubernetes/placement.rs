//! What a deploy, `spread.rs` and the checks of capacity agree on about where pods run.

use ennead_model::{App, Home};

/// The label with the site of a worker.
pub const SITE: &str = "topology.kubernetes.io/zone";
/// The annotation of pods that tells `spread.rs` their home site.
pub const HOME_ANNOTATION: &str = "ennead/home";
/// The annotation that tells `spread.rs` the `maxSkew` of the sites, if one of the pods is a
/// standby in another site.
pub const SKEW_ANNOTATION: &str = "ennead/site-skew";

/// Returns whether one of an application's replicas runs outside its home site, in case all others
/// are lost.
pub fn has_standby(home: &Home, app: &App) -> bool {
    home.needs_standby && app.replicas > 1 && app.schedule.is_none()
}
