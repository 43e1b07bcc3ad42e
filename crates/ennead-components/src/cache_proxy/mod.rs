//! The proxy that connects a worker's pods to the primaries of their caches. See `README.md`.

mod plan;

use ennead_model::{ComponentName, Node, components};

pub use crate::NoOptions as Options;
use crate::component::place_on;
use crate::notice::each;
use crate::{Component, valkey};

pub const NAME: &ComponentName = components::CACHE_PROXY;

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::WIREGUARD, components::DISKS],
    place: |_, nodes| {
        let has_valkey = nodes.values().any(|node| node.components.contains(components::VALKEY));
        let needs = |node: &&Node| has_valkey && node.components.contains(components::KUBELET);
        place_on(NAME, &nodes.values().filter(needs).map(|it| it.name.clone()).collect(), nodes);
    },
    topics: |context, _| each("cache", valkey::caches(context.fleet).iter().map(|it| &it.name)),
    ..Component::new(NAME, &plan::declare)
};
