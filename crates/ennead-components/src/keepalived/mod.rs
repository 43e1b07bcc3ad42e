//! Chooses the load balancers that hold the floating IPs of entries. See `README.md`.

mod action;
mod apply;
mod check;
pub mod config;
mod entry;
mod observe;
mod plan;
mod pods;

pub use crate::NoOptions as Options;
pub use action::Action;
pub use apply::OUT_OF_USE;
pub use plan::{ENTRIES_PATH, NAMES_PATH, UNFIT_PATH};

use ennead_model::{ComponentName, Notice, components};

use crate::Component;
use crate::notice::when;
use crate::status::{observed, warnings};

const NAME: &ComponentName = components::KEEPALIVED;

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::FIREWALL, components::ETCD, components::HAPROXY],
    check: check::check,
    observe: |host| observed(observe::observe(host)),
    warnings: warnings::<observe::Status>,
    lasting_metrics: &["ennead_public_certificate_"],
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    // The address stays while ennead's own daemon restarts, but may move if Keepalived does.
    notices: Some(|_, changes| {
        let may_move = changes.interrupts("keepalived.service");
        when(may_move, Notice::Cut("the public address".to_owned()))
    }),
    ..Component::new(NAME, &plan::declare)
};
