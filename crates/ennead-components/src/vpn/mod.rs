//! VPN access to the private networks for people. See `README.md`.

mod check;
mod plan;
mod spec;

pub use plan::gateways;
pub use spec::{Login, Options, Person};

use ennead_model::{ComponentName, Notice, components};

use crate::Component;
use crate::component::place_on;
use crate::notice::when;

const NAME: &ComponentName = components::VPN;

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::FIREWALL, components::WIREGUARD],
    check: check::check,
    place: |options, nodes| {
        if let Some(gateways) = &options.vpn.gateways {
            place_on(NAME, gateways, nodes);
        }
    },
    without: "the VPN pauses, and gets another address",
    // A reload replaces the route to people's devices.
    notices: Some(|_, changes| {
        when(!changes.reloads.is_empty(), Notice::Wait("the VPN".to_owned()))
    }),
    ..Component::new(NAME, &plan::declare)
};
