//! What WireGuard needs on a node.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use askama::Template;
use ennead_model::fleet::Prefix;
use ennead_model::{Condition, Node, NodeAction, OnChange, Ref, RefKind};

use super::action::Action;
use crate::action::{directory, file, script, secret_file, succeeds, udp, unit};
use crate::render::render;
use crate::{ComponentAction as _, Context, Declaration, Interface, Peers, Priority};

/// The two interfaces, each with keys of its own and a tunnel to every peer. Nodes accept packets
/// from both and send through one, so the keys of the other can change without a pause.
pub const INTERFACES: [&str; 2] = ["wg0", "wg1"];
/// The name in the reference to the interface through which nodes send.
pub const IN_USE: &str = "in-use";
/// Largest packet through a tunnel within a site, in bytes: the private network's 1450, less 60.
pub(crate) const SITE_MTU: u16 = 1390;

/// One of the [`INTERFACES`].
struct Tunnels {
    interface: &'static str,
    /// UDP port, on the public address for other sites and on the private one for the own.
    port: u16,
    unit: &'static str,
}

/// Packets for this UDP port never go through a tunnel.
pub const PORT: u16 = 51820;

/// Services that need other sites start after the first unit, and that starts after the second.
const TUNNELS: [Tunnels; 2] = [
    Tunnels { interface: INTERFACES[0], port: PORT, unit: "ennead-wireguard.service" },
    Tunnels { interface: INTERFACES[1], port: 51819, unit: "ennead-wireguard-1.service" },
];

const RULES_PATH: &str = "/etc/wireguard/peers.nft";
/// A file with only the name of the interface in use.
pub(super) const IN_USE_PATH: &str = "/etc/wireguard/in-use";
pub(super) const ROUTE_PATH: &str = "/etc/wireguard/set-routes";
pub(super) const CHECK_PATH: &str = "/etc/ennead/check-tunnels";
/// How long the first handshake may take, in seconds: the peers start at about the same time.
const HEALTH_DEADLINE_S: u32 = 60;

struct Peer {
    name: String,
    address: String,
    public_key: Ref,
    endpoint: String,
}

#[derive(Template)]
#[template(path = "wireguard/templates/wg.conf", escape = "none")]
struct Config {
    private_key: Ref,
    peers: Vec<Peer>,
    port: u16,
}

#[derive(Template)]
#[template(path = "wireguard/templates/ennead-wireguard.service", escape = "none")]
struct Unit<'a> {
    interface: &'a str,
    after: Option<&'a str>,
    config: &'a str,
    peers: &'a str,
    rules: Option<&'a str>,
}

#[derive(Template)]
#[template(path = "wireguard/templates/set-routes", escape = "none")]
struct Routes<'a> {
    address: Ipv4Addr,
    prefixes: &'a [Prefix],
}

#[derive(Template)]
#[template(path = "wireguard/templates/check-tunnels", escape = "none")]
struct Check<'a> {
    peers: &'a str,
    prefixes: &'a [Prefix],
}

/// Returns whether the tunnels listen on this UDP port.
pub(crate) fn uses_port(port: u16) -> bool {
    TUNNELS.iter().any(|tunnels| tunnels.port == port)
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let peers: Vec<&Node> =
        context.fleet.nodes.values().filter(|it| it.name != node.name).collect();
    let distant = addresses(peers.iter().copied().filter(|it| it.site != node.site));
    let addresses = addresses(peers.iter().copied());
    let prefixes = other_prefixes(context, node);
    let own_prefix = context.fleet.sites[&node.site].private_prefix;
    let admitted = if prefixes.is_empty() { Peers::Fleet } else { Peers::World };
    let is_encrypted = context.options.disks.encrypted;

    let mut declaration = Declaration {
        packages: ["wireguard-tools", "iproute2", "iputils-ping"].map(str::to_owned).to_vec(),
        directories: vec![directory("/etc/wireguard", "root", "root", 0o700)],
        files: vec![
            file(IN_USE_PATH, format!("{}\n", Ref::new(RefKind::WgInterface, IN_USE))),
            script(ROUTE_PATH, render(&Routes { address: node.address, prefixes: &prefixes })),
            script(CHECK_PATH, render(&Check { peers: &distant, prefixes: &prefixes })),
        ],
        finish: vec![Action::Route.to_node_action()],
        health: Some(health()),
        health_deadline_s: HEALTH_DEADLINE_S,
        ..Declaration::default()
    };
    declaration.files.extend(is_encrypted.then(|| only_from(node, &peers)));

    for (index, tunnels) in TUNNELS.iter().enumerate() {
        let config_path = format!("/etc/wireguard/{}.conf", tunnels.interface);
        let unit_path = format!("/etc/systemd/system/{}", tunnels.unit);
        let unit_file = render(&Unit {
            interface: tunnels.interface,
            after: TUNNELS.get(index + 1).map(|next| next.unit),
            config: &config_path,
            peers: &addresses,
            rules: is_encrypted.then_some(RULES_PATH),
        });
        declaration.files.extend([
            secret_file(&config_path, config(tunnels, node, &peers), "root", "root"),
            file(&unit_path, unit_file),
        ]);

        let watches = [config_path.into(), unit_path.into()];
        declaration.units.push(unit(tunnels.unit, OnChange::Reload, &watches));
        declaration.priorities.push((tunnels.unit.to_owned(), Priority::Heartbeat));
        declaration
            .ports
            .push(udp(tunnels.port, admitted.clone(), "tunnels between nodes").direct());
        declaration.interfaces.push(Interface {
            name: tunnels.interface.to_owned(),
            carries: [prefixes.as_slice(), &[own_prefix]].concat(),
            forwards: false,
            has_containers: false,
            has_people: false,
        });
    }
    declaration
}

fn addresses<'a>(nodes: impl Iterator<Item = &'a Node>) -> String {
    nodes.map(|node| node.address.to_string()).collect::<Vec<_>>().join(" ")
}

/// Returns the address at which a node reaches the tunnels of a peer.
fn endpoint(node: &Node, peer: &Node) -> String {
    if peer.site == node.site {
        peer.address.to_string()
    } else {
        Ref::new(RefKind::PublicIp, &peer.name).to_string()
    }
}

fn config(tunnels: &Tunnels, node: &Node, peers: &[&Node]) -> String {
    let key = |kind, node: &Node| Ref::new(kind, format!("{}/{}", tunnels.interface, node.name));
    let peers = peers.iter().map(|&peer| Peer {
        name: peer.name.to_string(),
        address: peer.address.to_string(),
        public_key: key(RefKind::WgPublic, peer),
        endpoint: endpoint(node, peer),
    });
    let private_key = key(RefKind::WgPrivate, node);
    render(&Config { private_key, peers: peers.collect(), port: tunnels.port })
}

/// Returns rules that accept tunnel traffic only from the peers' own addresses. WireGuard
/// follows a peer to any address, so the key on a stolen disk could otherwise reach the nodes that
/// unlock the disk.
fn only_from(node: &Node, peers: &[&Node]) -> NodeAction {
    let addresses = peers.iter().map(|peer| endpoint(node, peer));
    let addresses = addresses.collect::<Vec<_>>().join(", ");
    let of_port = |Tunnels { port, .. }| {
        format!(
            "        udp dport {port} ip saddr {{ {addresses} }} accept\n        udp dport {port} drop\n"
        )
    };
    let rules = format!(
        "# Written by ennead.\ntable inet ennead-tunnels\ndelete table inet ennead-tunnels\ntable inet ennead-tunnels {{\n    \
         chain input {{\n        type filter hook input priority filter;\n{}    }}\n}}\n",
        TUNNELS.map(of_port).concat()
    );
    file(RULES_PATH, rules)
}

/// Returns the prefixes of the other sites that have nodes.
fn other_prefixes(context: &Context<'_>, node: &Node) -> Vec<Prefix> {
    let others = context.fleet.nodes.values().filter(|other| other.site != node.site);
    let sites: BTreeSet<_> = others.map(|other| &other.site).collect();
    let sites = sites.into_iter().filter_map(|site| context.fleet.sites.get(site));
    sites.map(|site| site.private_prefix).collect()
}

/// Healthy if both interfaces run. With other sites, each needs a route, and one node must answer.
fn health() -> Condition {
    let runs = TUNNELS.map(|tunnels| Condition::UnitActive { unit: tunnels.unit.to_owned() });
    Condition::All { of: runs.into_iter().chain([succeeds(&[CHECK_PATH])]).collect() }
}
