//! Brings primaries back to the home site. See `README.md`.

mod apply;
mod plan;

pub(crate) use apply::Return;
pub use apply::{HOLDER_PATH, LOCK_PATH, STAY_PATH, stay};
use ennead_model::{App, ComponentName, Fleet, Home, Node, components};

use crate::component::place_on;
use crate::{Component, supabase};

pub use crate::NoOptions as Options;

const NAME: &ComponentName = components::HOME;
/// The components that have a primary.
const WITH_PRIMARY: [&ComponentName; 2] = [components::POSTGRES, components::VALKEY];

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
    constants: |context, node, to| {
        for component in WITH_PRIMARY {
            if node.components.contains(component) && context.fleet.is_away(component, node) {
                to.add(&format!("ennead_{component}_away_from_home"), &[], 1);
            }
        }
    },
    ..Component::new(NAME, &plan::declare)
};

/// Returns the site in which an application runs and serves; `None` if it does so everywhere.
pub fn of_app<'a>(fleet: &'a Fleet, app: &App) -> Option<&'a Home> {
    // Supabase's services log in with roles of their own.
    let has_data = app.database.is_some()
        || app.cache.is_some()
        || app.name.as_str().starts_with(supabase::PREFIX);
    // With volumes, it runs wherever they are.
    let can_move = app.volumes.is_empty();
    fleet.home_of(components::KUBELET).filter(|_| can_move && (has_data || app.port.is_none()))
}
