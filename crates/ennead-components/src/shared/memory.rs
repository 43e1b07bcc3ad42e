//! How much of a node's memory its components leave for pods and for floods.

use std::collections::BTreeMap;

use ennead_model::{Fleet, Node, components};

use crate::{Context, components_of};

/// Returns the memory that no component but `kubelet` has declared, in MiB.
pub(crate) fn spare_mib(context: &Context<'_>, node: &Node) -> u32 {
    let all = components_of(context, node).into_iter();
    let others = all.filter(|it| it.name != components::KUBELET);
    let taken: u32 = others.map(|component| component.offers(context, node).memory_mib).sum();
    u32::try_from(node.memory_bytes >> 20).unwrap_or(u32::MAX).saturating_sub(taken)
}

/// Like [`spare_mib`], for limits that must not change with a deploy: further caches and volumes
/// are not counted.
pub(crate) fn spare_without_apps_mib(context: &Context<'_>, node: &Node) -> u32 {
    let fleet = Fleet { apps: BTreeMap::new(), leaving_apps: Vec::new(), ..context.fleet.clone() };
    let mut node = node.clone();
    node.components.retain(|it| it != components::VOLUMES && it != components::VOLUME_BACKUP);
    spare_mib(&context.with_fleet(&fleet), &node)
}
