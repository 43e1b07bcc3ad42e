//! How much of a worker's disk pods must leave to the node's other components.

use ennead_model::{ComponentName, Node, components};

use super::NAME;
use crate::system_disk::{RESERVE_MAX_PERCENT, size_mib};
use crate::{Context, components_of};

/// The least that stays free, in percent of the disk.
const RESERVE_MIN_PERCENT: u64 = 5;
/// Components with users' data, which can outgrow whatever they declare.
const UNBOUNDED: [&ComponentName; 2] = [components::BACKUP, components::POSTGRES];

/// Returns the free space below which kubelet evicts pods, in MiB. It is no percentage, because a
/// server of the lab may see the disk of its host.
pub(super) fn reserve_mib(context: &Context<'_>, node: &Node) -> u64 {
    let disk_mib = size_mib(node);
    let (least, most) =
        (disk_mib * RESERVE_MIN_PERCENT / 100, disk_mib * RESERVE_MAX_PERCENT / 100);
    if UNBOUNDED.iter().any(|name| node.components.contains(*name)) {
        return most;
    }

    let others = components_of(context, node).into_iter().filter(|it| it.name != NAME);
    let declared_gib: u64 = others.map(|it| u64::from(it.offers(context, node).disk_gib)).sum();
    (declared_gib << 10).clamp(least, most)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Options;
    use crate::orders::everything;

    /// Returns the reserve of a worker with 160 GB of disk and these other components.
    fn reserve_gib(others: &[&str]) -> u64 {
        let (mut fleet, options) = (everything(), Options::default());
        let node = fleet.nodes.values_mut().next().unwrap();
        node.server_type = "cpx32".to_owned();
        node.components.retain(|it| it == NAME || others.contains(&it.as_str()));

        let node = fleet.nodes.values().next().unwrap();
        reserve_mib(&Context::new(&fleet, &options), node) >> 10
    }

    #[test]
    fn the_reserve_grows_with_what_else_the_node_holds() {
        assert_eq!(reserve_gib(&[]), 7);
        assert_eq!(reserve_gib(&["logs"]), 13);
        assert_eq!(reserve_gib(&["logs", "prometheus", "registry"]), 22);
        assert_eq!(reserve_gib(&["backup"]), 22);
    }
}
