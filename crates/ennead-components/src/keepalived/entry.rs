//! Fills in the [configuration](super::config) of `ennead node entry` for a load balancer.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};

use ennead_guard::config::Etcd;
use ennead_model::{Entry, Node, NodeName, Ref, RefKind, SiteName};

use super::NAME;
use super::config::{Acme, Address, Client, Config, Pace, Peer, Record, VERSION};
use crate::cloud_token::{cloud_access, holds_token, server_id};
use crate::leaf::{CA_PATH, Purpose};
use crate::{Context, Usage, etcd, haproxy};

/// The address that Keepalived adds to the loopback interface of a site's master. It is visible
/// only there.
pub(super) const MASTER_ADDRESS: Ipv4Addr = Ipv4Addr::new(169, 254, 51, 1);
pub(super) const DIR: &str = "/etc/ennead/entry";
pub(super) const TOKEN_PATH: &str = "/etc/ennead/entry/cloud-token";
/// Port on which load balancers with the cloud's token take requests from those without.
pub(super) const PROXY_PORT: u16 = 7434;
/// TTL of the leader's lease, in seconds.
const LEASE_S: u32 = 10;

/// Certificate that the daemon presents to etcd, and to other load balancers.
pub(super) const CLIENT: Purpose<'static> = Purpose {
    name: "entry",
    common_name: "entry",
    usage: Usage::Both,
    directory: DIR,
    owner: "root",
    group: "root",
};

pub(super) fn config(context: &Context<'_>, node: &Node) -> Config<String, String> {
    let is_proxy = is_proxy(context, node);
    let has_standbys = haproxy::entries(context.fleet, node)
        .any(|entry| context.fleet.standbys(entry, &node.site).next().is_some());
    let peers: Vec<_> = in_same_site(context, node).map(peer).collect();

    Config {
        format_version: VERSION,
        node: node.name.clone(),
        server: server_id(node),
        interface: "eth0".to_owned(),
        master_address: (!peers.is_empty()).then_some(MASTER_ADDRESS),
        proxies: proxies(context, node),
        listen: is_proxy.then(|| SocketAddrV4::new(node.address, PROXY_PORT)),
        clients: if is_proxy { clients(context) } else { BTreeMap::new() },
        cloud: cloud_access(TOKEN_PATH),
        etcd: Etcd {
            endpoints: etcd::client_urls(context, node),
            ca: CA_PATH.into(),
            cert: CLIENT.cert_path(),
            key: CLIENT.key_path(),
            lease_s: LEASE_S,
        },
        addresses: addresses(context, node),
        has_standbys,
        standby_for: standby_for(context, node),
        peers,
        records: records(context, node),
        acme: acme(context),
    }
}

/// Returns the other load balancers of a node's site.
pub(super) fn in_same_site<'a>(
    context: &Context<'a>,
    node: &'a Node,
) -> impl Iterator<Item = &'a Node> {
    context.fleet.running(NAME).filter(|other| other.site == node.site && other.name != node.name)
}

/// Returns whether this load balancer moves addresses for others, which do not have the cloud's
/// token.
pub(super) fn is_proxy(context: &Context<'_>, node: &Node) -> bool {
    holds_token(node) && context.fleet.running(NAME).any(|other| !holds_token(other))
}

pub(super) fn address(entry: &Entry, site: &SiteName) -> Address<String, String> {
    let name = format!("{}/{site}", entry.name);
    Address {
        ip: Ref::new(RefKind::FloatingIp, &name).to_string(),
        id: Ref::new(RefKind::FloatingIpId, &name).to_string(),
    }
}

fn peer(node: &Node) -> Peer<String, String> {
    let public = Ref::new(RefKind::PublicIp, &node.name).to_string();
    Peer { server: server_id(node), private: node.address, public }
}

/// Returns the URLs to which a node without the cloud's token sends its requests. Those in its own
/// site come last: most requests follow the death of another load balancer there.
fn proxies(context: &Context<'_>, node: &Node) -> Vec<String> {
    if holds_token(node) {
        return Vec::new();
    }

    let mut proxies: Vec<&Node> =
        context.fleet.running(NAME).filter(|it| holds_token(it)).collect();
    proxies.sort_by_key(|proxy| proxy.site == node.site);
    proxies.iter().map(|proxy| format!("https://{}:{PROXY_PORT}", proxy.address)).collect()
}

fn clients(context: &Context<'_>) -> BTreeMap<NodeName, Client<String>> {
    let mut clients = BTreeMap::new();
    for node in context.fleet.running(NAME).filter(|node| !holds_token(node)) {
        let addresses = addresses(context, node).into_iter().map(|it| it.id).collect();
        clients.insert(node.name.clone(), Client { server: server_id(node), addresses });
    }
    clients
}

/// Returns the addresses of the node's own site.
fn addresses(context: &Context<'_>, node: &Node) -> Vec<Address<String, String>> {
    let entries = haproxy::entries(context.fleet, node).filter(|it| it.sites.contains(&node.site));
    entries.map(|entry| address(entry, &node.site)).collect()
}

/// Returns the addresses of other sites that the node can take.
fn standby_for(context: &Context<'_>, node: &Node) -> Vec<Address<String, String>> {
    let mut addresses = Vec::new();
    for entry in haproxy::entries(context.fleet, node) {
        for site in &entry.sites {
            if context.fleet.standbys(entry, site).any(|it| it.name == node.name) {
                addresses.push(address(entry, site));
            }
        }
    }
    addresses
}

fn records(context: &Context<'_>, node: &Node) -> Vec<Record<String>> {
    let mut records = Vec::new();
    for entry in haproxy::entries(context.fleet, node) {
        let Some(dns) = &entry.dns else { continue };
        records.push(Record {
            name: dns.name.clone(),
            addresses: entry.sites.iter().map(|site| address(entry, site).ip).collect(),
            preferred: context.fleet.preferred_site(entry).map(|site| address(entry, site).ip),
        });
    }
    records
}

fn acme(context: &Context<'_>) -> Option<Acme> {
    let options = &context.options.haproxy;
    Some(Acme {
        directory: options.acme_directory.clone(),
        contact: options.acme_contact.clone()?,
        names: Vec::new(),
        dir: haproxy::PUBLIC_PATH.into(),
        socket: haproxy::PUBLIC_SOCKET.into(),
        pace: Pace::default(),
    })
}
