//! The rules of a node as one file for `nft`, derived from the components' declarations. Pure
//! functions.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use askama::Template;
use ennead_model::fleet::Prefix;
use ennead_model::{ComponentName, Node, components};

use crate::access::{Opening, admits_containers, interfaces, members, openings, private_prefixes};
use crate::render::render;
use crate::{
    Context, Interface, PODS_ADDRESS, Peers, Port, Protocol, haproxy, kubernetes, pooler, postgres,
};

/// The ports that share PostgreSQL's connections for sessions.
const SESSION_PORTS: [u16; 3] =
    [haproxy::DIRECT_PORT, pooler::SESSIONS_PORT, pooler::READ_SESSIONS_PORT];

/// The group of the interfaces whose pods may log in without TLS. `kubelet/templates/runc` sets it.
const PLAIN_GROUP: u32 = 5432;

/// Longest comment of a rule, in bytes. `nft` accepts 127. Source: nft(8), "COMMENTS".
const COMMENT_BYTES_MAX: usize = 100;

/// A set of node addresses.
struct Set {
    name: String,
    elements: String,
}

/// An open port.
struct Rule {
    /// The expression that matches its packets.
    packets: String,
    /// The name of the set with its sources; empty if the template checks them, or if anyone may
    /// connect.
    from: String,
    comment: String,
}

/// Interfaces that carry the same addresses. `names` is a single name or a set, in the syntax of
/// `nft`.
struct Carriers {
    names: String,
    carries: String,
    /// Those that may arrive nowhere else: all but the node's own site.
    exclusive: String,
}

#[derive(Template)]
#[template(path = "firewall/templates/firewall.nft", escape = "none")]
struct Rules<'a> {
    node: &'a str,
    address: Ipv4Addr,
    private: String,
    operator: String,
    sets: Vec<Set>,
    ways: Vec<Carriers>,
    /// The node's own site, if its addresses also arrive through tunnels.
    tunnelled_site: Option<Prefix>,
    forwards: Vec<String>,
    for_world: Vec<Rule>,
    /// The TCP ports of the public interface, SSH among them. Their connections are not tracked.
    public_ports: String,
    /// If the platform has guards: their UDP port, which is not tracked either.
    echo_port: Option<u16>,
    for_nodes: Vec<Rule>,
    for_operator: Vec<Rule>,
    /// Interfaces through which people arrive.
    people: Vec<String>,
    /// Ports that are open to this node, and so to the people who arrive through it.
    for_people: Vec<Rule>,
    /// Interfaces of the node's own containers.
    containers: Vec<String>,
    /// Ports of this node that they may reach.
    for_containers: Vec<Rule>,
    /// The addresses, protocols and ports that they may reach on other nodes.
    services: String,
    /// For each port with a limit, how many connections one container may have to it.
    container_limits: BTreeMap<u16, u32>,
    /// The ports for sessions with PostgreSQL.
    session_ports: String,
    /// How many connections a container may have to all of them together.
    session_limit: u32,
    /// Whether the node leads its containers' sessions to PostgreSQL.
    has_pooler: bool,
    /// If the node runs PostgreSQL: how many connections may bypass the poolers.
    direct_limit: Option<u32>,
    /// Expressions that match new connections to containers through a port of this node, if the
    /// port is not open to the connection's source.
    refused: Vec<String>,
}

fn public_ports(openings: &[Opening]) -> String {
    let ports = openings.iter().map(|opening| &opening.port);
    let public = ports.filter(|port| matches!(port.peers, Peers::World | Peers::Operator));
    let public = public.filter(|port| port.protocol == Protocol::Tcp);
    public.map(|port| port.number.to_string()).collect::<Vec<_>>().join(", ")
}

fn echo_port(context: &Context<'_>) -> Option<u16> {
    context.fleet.running(components::GUARD).next().map(|_| context.options.guard.echo_port)
}

fn for_people(openings: &[Opening], node: &Node) -> Vec<Rule> {
    let admits_node = |opening: &&Opening| match &opening.port.peers {
        Peers::Fleet => true,
        Peers::Components(names) => names.iter().any(|name| node.components.contains(name)),
        Peers::World | Peers::Operator | Peers::Own => false,
    };
    openings.iter().filter(admits_node).map(|it| rule(it.component, &it.port, "")).collect()
}

/// Returns the rules of a node. The same fleet and options always give the same text.
pub(super) fn rules(context: &Context<'_>, node: &Node) -> String {
    let interfaces = interfaces(context, node);
    let openings = openings(context, node);
    let limits = postgres::Limits::of(context);
    let site = context.fleet.sites[&node.site].private_prefix;
    let mut rules = Rules {
        node: node.name.as_str(),
        address: node.address,
        private: prefixes(private_prefixes(context)),
        operator: prefixes(context.options.firewall.operator_prefixes()),
        sets: Vec::new(),
        ways: ways(&interfaces, site),
        tunnelled_site: interfaces.iter().any(|it| it.carries.contains(&site)).then_some(site),
        forwards: names(&interfaces, |it| it.forwards && !it.has_containers),
        for_world: Vec::new(),
        public_ports: public_ports(&openings),
        echo_port: echo_port(context),
        for_nodes: Vec::new(),
        for_operator: Vec::new(),
        people: names(&interfaces, |it| it.has_people),
        for_people: for_people(&openings, node),
        containers: names(&interfaces, |it| it.has_containers),
        for_containers: Vec::new(),
        services: String::new(),
        container_limits: BTreeMap::new(),
        session_ports: SESSION_PORTS.map(|port| port.to_string()).join(", "),
        session_limit: limits.for_one_pod,
        has_pooler: node.components.contains(components::POOLER),
        direct_limit: node.components.contains(components::POSTGRES).then_some(limits.direct),
        refused: Vec::new(),
    };

    let mut groups = BTreeSet::new();
    for opening in openings {
        let rule = |from: &str| rule(opening.component, &opening.port, from);
        if admits_containers(context, &opening.port, node, node) {
            let mut rule = rule("");
            // Another service may have the same port on the node's private address.
            if opening.port.peers == Peers::Own {
                rule.packets = format!("ip daddr {PODS_ADDRESS} {}", rule.packets);
            }
            rules.for_containers.push(rule);
        }

        match &opening.port.peers {
            Peers::World => rules.for_world.push(rule("")),
            Peers::Operator => rules.for_operator.push(rule("")),
            Peers::Own => {}
            Peers::Fleet => rules.for_nodes.push(rule("fleet")),
            Peers::Components(names) => {
                if kubernetes::NODE_PORTS.contains(&opening.port.number) {
                    rules.refused.push(refused(opening.port.number, names));
                }
                for name in names {
                    groups.insert(name.as_str().to_owned());
                    rules.for_nodes.push(rule(&group(name.as_str())));
                }
            }
        }
    }

    if !rules.containers.is_empty() {
        add_services(&mut rules, context, node);
    }

    let all = context.fleet.nodes.values().map(|node| node.address);
    rules.sets.push(Set { name: "fleet".to_owned(), elements: addresses(all) });
    rules.sets.extend(groups.iter().map(|name| Set {
        name: group(name),
        elements: addresses(members(context, name).map(|node| node.address)),
    }));

    render(&rules)
}

/// Returns an expression for connections to a port from nodes that run none of the components. It
/// matches the original port, because `kube-proxy` has already replaced address and port when a
/// packet is forwarded.
fn refused(port: u16, names: &[ComponentName]) -> String {
    let other = |name: &ComponentName| format!("ip saddr != @{}", group(name.as_str()));
    let others = names.iter().map(other).collect::<Vec<_>>().join(" ");
    format!("meta l4proto tcp ct original proto-dst {port} ip saddr @private {others}")
}

/// Adds what this node's containers may reach on other nodes, and their limits. The other nodes
/// cannot distinguish a container from its node, so this node filters the packets.
fn add_services(rules: &mut Rules<'_>, context: &Context<'_>, node: &Node) {
    let mut services = Vec::new();
    for (owner, ports) in context.ports_by_node() {
        let mut elements = BTreeSet::new();
        for port in ports.iter().filter(|port| admits_containers(context, port, node, owner)) {
            rules.container_limits.extend(port.container_limit.map(|limit| (port.number, limit)));
            let (address, protocol) = (owner.address, port.protocol.name());
            elements.insert(format!("{address} . {protocol} . {}", port.number));
        }
        services.extend(elements.into_iter().filter(|_| owner.name != node.name));
    }
    rules.services = services.join(", ");
}

fn names(interfaces: &[Interface], is_wanted: impl Fn(&Interface) -> bool) -> Vec<String> {
    interfaces.iter().filter(|it| is_wanted(it)).map(|it| it.name.clone()).collect()
}

/// Interfaces that carry the same addresses need a common rule. Separate rules would drop each
/// other's packets.
fn ways(interfaces: &[Interface], site: Prefix) -> Vec<Carriers> {
    let mut by_carried: Vec<(&[Prefix], Vec<String>)> = Vec::new();
    for interface in interfaces.iter().filter(|it| !it.carries.is_empty()) {
        let name = format!("\"{}\"", interface.name);
        match by_carried.iter_mut().find(|(other, _)| *other == interface.carries) {
            Some((_, names)) => names.push(name),
            None => by_carried.push((&interface.carries, vec![name])),
        }
    }

    let way = |(carries, names): (&[Prefix], Vec<String>)| {
        let names =
            if names.len() == 1 { names.concat() } else { format!("{{ {} }}", names.join(", ")) };
        let exclusive = prefixes(carries.iter().copied().filter(|prefix| *prefix != site));
        Carriers { names, carries: prefixes(carries.iter().copied()), exclusive }
    };
    by_carried.into_iter().map(way).collect()
}

/// Returns the name of the set with the nodes that run a component. The prefix avoids keywords of
/// `nft`.
fn group(component: &str) -> String {
    format!("runs-{component}")
}

fn rule(component: &str, port: &Port, from: &str) -> Rule {
    let comment = comment(&format!("{component}: {}", port.purpose));
    let packets = match port.protocol {
        Protocol::Vrrp => "ip protocol 112".to_owned(),
        protocol => format!("{} dport {}", protocol.name(), port.number),
    };
    Rule { packets, from: from.to_owned(), comment }
}

/// Returns the text without characters that are unsafe between quotes in a rule.
fn comment(text: &str) -> String {
    let plain = |c: &char| c.is_ascii_graphic() && !matches!(c, '"' | '\\') || *c == ' ';
    text.chars().filter(plain).take(COMMENT_BYTES_MAX).collect()
}

fn prefixes(prefixes: impl IntoIterator<Item = Prefix>) -> String {
    join(prefixes.into_iter().map(|prefix| prefix.to_string()))
}

fn addresses(addresses: impl Iterator<Item = Ipv4Addr>) -> String {
    join(addresses.collect::<BTreeSet<_>>().iter().map(Ipv4Addr::to_string))
}

fn join(texts: impl Iterator<Item = String>) -> String {
    texts.collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_comment_cannot_end_its_quotes_or_its_line() {
        assert_eq!(super::comment("a: \"b\"\n\\ drop é"), "a: b drop ");
        assert_eq!(super::comment(&"x".repeat(500)).len(), super::COMMENT_BYTES_MAX);
    }
}
