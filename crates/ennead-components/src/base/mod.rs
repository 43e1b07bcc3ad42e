//! The basics of every node. See `README.md`.

mod action;
mod apply;
mod locks;
mod plan;
mod spec;

pub use action::Action;
pub use apply::{Updates, refresh};
pub use plan::KEY_PATHS;
pub use spec::Options;

use ennead_model::{ComponentName, components};

use crate::Component;

const NAME: &ComponentName = components::BASE;

pub static COMPONENT: Component = Component {
    everywhere: |_| true,
    offers: &plan::offers,
    observe: |host| Box::pin(apply::observe(host)),
    warnings: apply::warnings,
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    ..Component::new(NAME, &plan::declare)
};
