//! Fenced failover: a daemon that switches off a dead primary's server before a replica takes over.
//! See `README.md`.

mod check;
mod observe;
mod plan;
mod spec;

pub use observe::Status;
pub use plan::{VOLUMES_PATH, hold};
pub use spec::Options;

use ennead_model::{ComponentName, components};

use crate::Component;
use crate::status::{observed, warnings};

pub(crate) const NAME: &ComponentName = components::GUARD;

pub static COMPONENT: Component = Component {
    // After everything else that runs on its nodes: a node that is busy starting other services may
    // answer too late, and would be switched off. Not after backups and monitoring, which may fail
    // for reasons outside the platform.
    after: &[
        components::POSTGRES,
        components::HAPROXY,
        components::KEEPALIVED,
        components::METRICS,
        components::HEARTBEATS,
    ],
    check: check::check,
    place: |options, nodes| {
        let guard = NAME.clone();
        for witness in &options.guard.witnesses {
            if let Some(node) = nodes.get_mut(witness) {
                node.components.insert(guard.clone());
            }
        }
    },
    observe: |host| observed(observe::observe(host)),
    warnings: warnings::<Status>,
    ..Component::new(NAME, &plan::declare)
};
