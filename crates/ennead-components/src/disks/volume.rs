//! A node's own volume, to which its data moves.

use ennead_model::{Node, Ref, RefKind, Volume, VolumeName, components};

use crate::Context;

/// Returns the name of the volume for a node's database; `None` if it would be too long.
pub(crate) fn database_volume_name(node: &Node) -> Option<VolumeName> {
    VolumeName::new(format!("{}-data", node.name)).ok()
}

/// Returns the volume for a node's database, if it has one.
pub(crate) fn database_volume<'a>(context: &Context<'a>, node: &Node) -> Option<&'a Volume> {
    context
        .fleet
        .volumes
        .get(&database_volume_name(node)?)
        .filter(|_| context.options.postgres.disk_gb > 0)
}

/// Returns the cloud's ID of a node's own volume, if volumes of applications may be attached beside
/// it. Otherwise, the node's volume is the only one, and needs no ID.
pub(crate) fn id_among_others(node: &Node, volume: &Volume) -> Option<String> {
    node.components
        .contains(components::VOLUMES)
        .then(|| Ref::new(RefKind::VolumeId, &volume.name).to_string())
}
