//! Who may connect to which port, derived only from the components' declarations.
//!
//! The firewall on each node, the cloud's firewalls and `ennead node check-network` use these
//! functions, so they always agree. A new component only has to declare its ports.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use ennead_model::Node;
use ennead_model::fleet::Prefix;

use crate::{Context, Interface, Peers, Port, components_of, find};

pub const EVERYWHERE: Prefix = Prefix { address: Ipv4Addr::UNSPECIFIED, bits: 0 };

/// An open port of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Opening {
    /// The component that declares it.
    pub component: &'static str,
    /// The port, and who may connect.
    pub port: Port,
}

/// Returns a node's open ports, in the order of the components.
pub fn openings(context: &Context<'_>, node: &Node) -> Vec<Opening> {
    let openings_of = |component: &'static crate::Component| {
        let ports = component.offers(context, node).ports;
        ports.into_iter().map(move |port| Opening { component: component.name, port })
    };
    components_of(context, node).into_iter().flat_map(openings_of).collect()
}

/// Returns the interfaces that components create on a node.
pub fn interfaces(context: &Context<'_>, node: &Node) -> Vec<Interface> {
    let created_by = |component: &crate::Component| component.offers(context, node).interfaces;
    components_of(context, node).into_iter().flat_map(created_by).collect()
}

/// Returns the nodes that run a component.
pub fn members<'a>(context: &'a Context<'_>, component: &'a str) -> impl Iterator<Item = &'a Node> {
    let is_everywhere = find(component).is_some_and(|it| it.everywhere(context));
    let nodes = context.fleet.nodes.values();
    nodes.filter(move |node| is_everywhere || node.components.contains(component))
}

/// Returns whether the node `source` may connect from its private address to a port that is open to
/// `peers`.
pub fn admits(context: &Context<'_>, peers: &Peers, source: &Node) -> bool {
    match peers {
        Peers::Components(names) => names
            .iter()
            .any(|name| members(context, name.as_str()).any(|node| node.name == source.name)),
        Peers::Fleet | Peers::World => true,
        Peers::Operator | Peers::Own => false,
    }
}

/// Returns whether containers on the node `source` may connect to a port of `owner`, which may be
/// the same node.
pub fn admits_containers(context: &Context<'_>, port: &Port, source: &Node, owner: &Node) -> bool {
    let is_same_node = source.name == owner.name;
    port.peers == Peers::World
        || port.for_containers && (is_same_node || admits(context, &port.peers, source))
}

/// Returns the private prefixes of all sites.
pub fn private_prefixes(context: &Context<'_>) -> BTreeSet<Prefix> {
    context.fleet.sites.values().map(|site| site.private_prefix).collect()
}
