//! The basics of every node. See `README.md`.

mod action;
mod apply;
mod locks;
mod observe;
mod plan;
mod spec;

pub use action::Action;
pub use apply::refresh;
pub use observe::Status;
pub use plan::KEY_PATHS;
pub use spec::Options;

use ennead_model::{ComponentName, components};

use crate::Component;
use crate::status::{observed, warnings};

const NAME: &ComponentName = components::BASE;

pub static COMPONENT: Component = Component {
    everywhere: |_| true,
    offers: &plan::offers,
    observe: |host| observed(observe::observe(host)),
    warnings: warnings::<Status>,
    lasting_metrics: &["ennead_updates_"],
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    ..Component::new(NAME, &plan::declare)
};
