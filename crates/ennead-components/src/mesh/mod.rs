//! Leads the packets between the nodes of one site through WireGuard. See `README.md`.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use askama::Template;
use ennead_model::fleet::Prefix;
use ennead_model::{ComponentName, Node, Ref, RefKind, components};

use crate::action::{boot_script, run_unless, succeeds, sysctl};
use crate::render::render;
use crate::wireguard::{IN_USE, SITE_MTU, uses_port};
use crate::{Component, Context, Declaration};

pub use crate::NoOptions as Options;

const NAME: &ComponentName = components::MESH;
const SCRIPT_PATH: &str = "/etc/ennead/mesh";
/// The number of the routing table with the routes through the tunnels.
const TABLE: u32 = 51820;
const DEADLINE_S: u32 = 15;

pub static COMPONENT: Component = Component {
    // A node may send through a tunnel only when the other end knows its key.
    after: &[components::BASE, components::FIREWALL, components::WIREGUARD],
    everywhere: |context| context.fleet.nodes.len() > 1,
    offers: &|_, _| Declaration::default(),
    ..Component::new(NAME, &declare)
};

#[derive(Template)]
#[template(path = "mesh/templates/mesh", escape = "none")]
struct Script {
    interface: Ref,
    address: Ipv4Addr,
    site: Prefix,
    neighbours: Vec<Ipv4Addr>,
    /// The protocol and the number of each port that bypasses the tunnels.
    direct: BTreeSet<(&'static str, u16)>,
}

impl Script {
    /// Returns the direct ports whose answers need a rule. Tunnels send to each other's ports, and
    /// other programs may get those numbers as their source ports.
    fn answering(&self) -> Vec<(&'static str, u16)> {
        self.direct.iter().copied().filter(|(_, port)| !uses_port(*port)).collect()
    }
}

fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let mut script = Script {
        interface: Ref::new(RefKind::WgInterface, IN_USE),
        address: node.address,
        site: context.fleet.sites[&node.site].private_prefix,
        neighbours: Vec::new(),
        direct: BTreeSet::new(),
    };
    for (other, ports) in context.ports_by_node().filter(|(other, _)| other.site == node.site) {
        if other.name != node.name {
            script.neighbours.push(other.address);
        }
        let direct = ports.iter().filter(|port| port.is_direct);
        script.direct.extend(direct.map(|port| (port.protocol.name(), port.number)));
    }

    let check = [SCRIPT_PATH, "--check"];
    let mut declaration = Declaration {
        // A neighbour that has no such routes yet answers through the private network.
        sysctls: vec![sysctl("net.ipv4.conf.all.rp_filter", "2")],
        finish: vec![run_unless(&[SCRIPT_PATH], &check, DEADLINE_S)],
        health: Some(succeeds(&check)),
        health_deadline_s: DEADLINE_S,
        ..Declaration::default()
    };
    let senders = "haproxy.service kube-pods.service ennead-wireguard-1.service";
    boot_script(&mut declaration, "mesh", &render(&script), Some(senders));
    declaration
}
