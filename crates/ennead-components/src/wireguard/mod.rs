//! Tunnels between the nodes of different sites. See `README.md`.

mod action;
mod apply;
mod plan;

pub use action::Action;
pub(crate) use plan::uses_port;
pub use plan::{IN_USE, INTERFACES};

pub use crate::NoOptions as Options;

use ennead_model::{ComponentName, Notice, components};

use crate::Component;
use crate::notice::when;

const NAME: &ComponentName = components::WIREGUARD;

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::FIREWALL],
    everywhere: plan::has_several_sites,
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    // A reload may start new handshakes.
    notices: Some(|_, changes| {
        let pauses = !changes.reloads.is_empty() || !changes.restarts.is_empty();
        when(pauses, Notice::Wait("other sites".to_owned()))
    }),
    ..Component::new(NAME, &plan::declare)
};
