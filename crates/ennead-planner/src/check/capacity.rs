//! Checks whether each server has enough memory and disk for its components.

use ennead_components::{Context, components_of};
use ennead_model::{Catalogue, Finding, Node};

/// Returns an error for each node whose components may need more memory or disk than its server
/// has.
pub(super) fn check_room(context: &Context<'_>) -> Vec<Finding> {
    context.fleet.nodes.values().flat_map(|node| check_node(context, node)).collect()
}

fn check_node(context: &Context<'_>, node: &Node) -> Vec<Finding> {
    let (mut memory, mut disk) = (Vec::new(), Vec::new());
    for component in components_of(context, node) {
        let declaration = component.offers(context, node);
        memory.push((component.name.as_str(), u64::from(declaration.memory_mib)));
        disk.push((component.name.as_str(), u64::from(declaration.disk_gib)));
    }

    let server = Catalogue::embedded().server_type(&node.server_type);
    let disk_gib = server.map(|server| (server.disk_gb * 1_000_000_000) >> 30);
    let findings = [
        compare(node, "MiB of memory", memory, Some(node.memory_bytes >> 20)),
        compare(node, "GiB of disk", disk, disk_gib),
    ];
    findings.into_iter().flatten().collect()
}

fn compare(
    node: &Node,
    what: &str,
    mut needs: Vec<(&str, u64)>,
    available: Option<u64>,
) -> Option<Finding> {
    let (sum, available) = (needs.iter().map(|(_, need)| need).sum::<u64>(), available?);
    if sum <= available {
        return None;
    }

    needs.retain(|(_, need)| *need > 0);
    needs.sort_by_key(|(_, need)| std::cmp::Reverse(*need));
    let needs: Vec<String> = needs.iter().map(|(name, need)| format!("{name} {need}")).collect();

    let message = format!(
        "its components need {sum} {what}, but a {} has {available}: {}",
        node.server_type,
        needs.join(", ")
    );
    let finding = Finding::error("server-too-small", format!("nodes.{}", node.name), message);
    Some(finding.hint("choose a larger server_type, or lower the limits of the first component"))
}
