//! The node's packet filter, derived from the declarations of all components. See `README.md`.

mod action;
mod apply;
mod check;
mod plan;
mod rules;
mod spec;

pub use action::Action;
pub use check::PREFIXES_MAX;
pub use spec::Options;

use ennead_model::{ComponentName, components};

use crate::{Component, Declaration};

const NAME: &ComponentName = components::FIREWALL;
/// Where a spec lists the operator's addresses.
pub const OPERATOR_PLACE: &str = "components.firewall.ssh_from";

pub static COMPONENT: Component = Component {
    after: &[components::BASE],
    check: check::check,
    everywhere: |_| true,
    offers: &|_, _| Declaration::default(),
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    ..Component::new(NAME, &plan::declare)
};
