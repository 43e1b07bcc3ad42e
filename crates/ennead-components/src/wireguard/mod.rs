//! Tunnels between the nodes of different sites. See `README.md`.

mod plan;

pub(crate) use plan::PORT;

pub use crate::NoOptions as Options;

use ennead_model::components;

use crate::Component;

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::FIREWALL],
    everywhere: plan::has_several_sites,
    ..Component::new(components::WIREGUARD, &plan::declare)
};
