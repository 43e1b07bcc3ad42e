//! Tunnels between all nodes. See `README.md`.

mod action;
mod apply;
mod plan;

pub use action::Action;
pub use plan::{IN_USE, INTERFACES, PORT};
pub(crate) use plan::{SITE_MTU, uses_port};

pub use crate::NoOptions as Options;

use ennead_model::{ComponentName, Notice, components};

use crate::Component;
use crate::notice::when;

const NAME: &ComponentName = components::WIREGUARD;

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::FIREWALL],
    everywhere: |context| context.fleet.nodes.len() > 1,
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    // A reload may start new handshakes.
    notices: Some(|_, changes| {
        let pauses = !changes.reloads.is_empty() || !changes.restarts.is_empty();
        when(pauses, Notice::Wait("other nodes".to_owned()))
    }),
    ..Component::new(NAME, &plan::declare)
};
