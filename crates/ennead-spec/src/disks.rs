//! The `[disks]` table: additional disks of nodes. Each is a Hetzner volume.

use std::collections::BTreeMap;

use ennead_model::entry::{VOLUME_GB, VOLUMES_PER_SERVER_MAX};
use ennead_model::suggest::did_you_mean;
use ennead_model::{Finding, Fleet, NodeName, Volume, VolumeName};

use crate::fleet::named;
use crate::text::Section;

/// Reads the disks of a fleet whose nodes are known. Reports mistakes as findings.
pub(crate) fn read_disks(section: &Section<'_, '_>, fleet: &Fleet) -> BTreeMap<VolumeName, Volume> {
    let mut volumes: BTreeMap<VolumeName, Volume> = BTreeMap::new();
    for (name, table) in section.sections() {
        let name = named(&table, VolumeName::new(name));
        let node = read_node(&table, fleet);
        if table.value("size_gb").is_none() {
            table.missing("size_gb", "size_gb = 100");
        }
        let size_gb = table.integer_in("size_gb", VOLUME_GB);
        table.finish();

        let (Some(name), Some(node), Some(size_gb)) = (name, node, size_gb) else { continue };
        let attached = volumes.values().filter(|volume| volume.node == node).count();
        if attached == VOLUMES_PER_SERVER_MAX {
            let message = format!(
                "{node} has more than {VOLUMES_PER_SERVER_MAX} disks, the maximum for a server"
            );
            let hint = "attach it to another node";
            table.note(Finding::error("disks-many", table.place("node"), message).hint(hint));
        }

        volumes.insert(name.clone(), Volume { name, node, size_gb });
    }
    volumes
}

fn read_node(table: &Section<'_, '_>, fleet: &Fleet) -> Option<NodeName> {
    let example = fleet.nodes.keys().next().map_or("NAME", AsRef::as_ref);
    let text = table.required_text("node", example)?;
    if let Some(node) = fleet.node(text) {
        return Some(node.name.clone());
    }

    let shown: String = text.chars().take(80).collect();
    let hint = did_you_mean(text, "nodes", fleet.nodes.keys().map(AsRef::as_ref));
    let message = format!("there is no node {shown:?}");
    table.note(Finding::error("unknown-name", table.place("node"), message).hint(hint));
    None
}
