//! Brings primaries back to the home site. See `README.md`.

mod apply;
mod plan;

pub(crate) use apply::Return;
pub use apply::{HOLDER_PATH, LOCK_PATH, STAY_PATH, stay};
use ennead_model::{Fleet, Node, components};

use crate::component::place_on;
use crate::{Component, postgres, valkey};

pub use crate::NoOptions as Options;

const NAME: &str = components::HOME;
/// The components that have a primary.
const WITH_PRIMARY: [&str; 2] = [postgres::NAME, valkey::NAME];

/// Returns whether a node may move a primary by itself.
pub fn may_take_over(fleet: &Fleet, node: &Node) -> bool {
    WITH_PRIMARY
        .iter()
        .any(|component| node.components.contains(*component) && fleet.is_at_home(component, node))
}

pub static COMPONENT: Component = Component {
    after: &[
        components::POSTGRES,
        components::HAPROXY,
        components::VALKEY,
        components::POOLER,
        components::KUBELET,
    ],
    place: |_, nodes| {
        let has_peer_elsewhere = |node: &&Node| {
            let is_peer = |other: &Node| {
                WITH_PRIMARY.iter().any(|component| {
                    node.components.contains(*component) && other.components.contains(*component)
                })
            };
            nodes.values().any(|other| other.site != node.site && is_peer(other))
        };
        let names = nodes.values().filter(has_peer_elsewhere).map(|node| node.name.clone());
        place_on(NAME, &names.collect(), nodes);
    },
    ..Component::new(NAME, &plan::declare)
};
