//! etcd, the platform's consensus store. See `README.md`.

mod action;
mod apply;
mod check;
mod cluster;
mod members;
mod observe;
mod plan;
mod quota;
mod recover;
mod spec;

pub use action::Action;
pub use apply::client;
pub(crate) use cluster::client_urls;
pub use cluster::{COMPONENT, Cluster, DATABASE, KUBERNETES, KUBERNETES_COMPONENT};
pub use observe::MemberStatus;
pub use spec::Options;

use ennead_model::{ComponentName, components};

use crate::component::ComponentError;

/// The service's name, in errors.
const NAME: &ComponentName = components::ETCD;

fn failure(what: String) -> ComponentError {
    ComponentError::Answer { component: NAME, what }
}
