//! The network of the pods: one VXLAN between all workers with fixed neighbours.
//!
//! It needs neither routes in the cloud nor changes to WireGuard, because packets between workers
//! carry the nodes' own addresses.

use std::fmt::Write as _;
use std::net::Ipv4Addr;

use ennead_model::Node;
use ennead_model::fleet::Prefix;

use super::NAME;
use crate::Context;
use crate::kubernetes::cluster_prefix;

/// The VXLAN interface.
pub(super) const INTERFACE: &str = "pods0";
/// The port of VXLAN. Source: RFC 7348.
pub(super) const PORT: u16 = 4789;
/// Above those of all services, so that no packet is taken for an answer that may bypass WireGuard.
const SOURCE_PORTS: &str = "61000 65000";
/// Largest packet in bytes: that of the narrowest tunnel, less the 50 of VXLAN.
pub(super) const MTU: u16 = crate::wireguard::SITE_MTU - 50;

/// Number of /24 prefixes for pods, below the services' addresses. A prime, so that nodes of
/// different sites with the same last byte do not collide.
const SUBNETS: u32 = 16127;

/// Returns the addresses of a node's pods. They are derived from its own address, so they do not
/// depend on other nodes.
pub(super) fn subnet(node: &Node) -> Prefix {
    let first = cluster_prefix().address.to_bits();
    let address = Ipv4Addr::from_bits(first + ((node.address.to_bits() % SUBNETS) << 8));
    Prefix { address, bits: 24 }
}

/// Returns the commands for `ip -batch` and `bridge -batch`.
pub(super) fn commands(context: &Context<'_>, node: &Node) -> (String, String) {
    let own_gateway = subnet(node).address;
    let mut ip = format!(
        "link add {INTERFACE} address {} mtu {MTU} type vxlan id 42 dstport {PORT} srcport {SOURCE_PORTS} local {} nolearning\n\
         link set {INTERFACE} up\naddress add {own_gateway}/32 dev {INTERFACE}\n",
        mac_address(node),
        node.address
    );

    let mut bridge = String::new();
    for other in context.fleet.running(NAME).filter(|other| other.name != node.name) {
        let (subnet, mac) = (subnet(other), mac_address(other));
        let gateway = subnet.address;
        // Writing to a String cannot fail.
        let _ = write!(
            ip,
            "neighbour replace {gateway} lladdr {mac} dev {INTERFACE} nud permanent\n\
             route replace {subnet} via {gateway} dev {INTERFACE} onlink\n"
        );
        let _ = writeln!(
            bridge,
            "fdb append {mac} dev {INTERFACE} dst {} self permanent",
            other.address
        );
    }

    (ip, bridge)
}

/// Returns a locally administered MAC address, derived from the node's address.
fn mac_address(node: &Node) -> String {
    let [a, b, c, d] = node.address.octets();
    format!("02:00:{a:02x}:{b:02x}:{c:02x}:{d:02x}")
}
