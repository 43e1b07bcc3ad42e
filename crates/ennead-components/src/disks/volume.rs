//! A node's own volume, to which its data moves.

use ennead_model::{Node, Ref, RefKind, Volume, VolumeName};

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

/// Returns the reference to a volume's ID in the cloud. A node finds its volumes by that, because
/// others may be attached beside them, even ones that have left the spec.
pub(crate) fn volume_id(volume: &Volume) -> String {
    Ref::new(RefKind::VolumeId, &volume.name).to_string()
}
