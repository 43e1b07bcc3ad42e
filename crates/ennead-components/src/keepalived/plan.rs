//! What a load balancer needs to hold the floating IPs of its site.

use std::net::Ipv4Addr;

use askama::Template;
use ennead_host::Agent;
use ennead_model::{Condition, Entry, Node, OnChange, Ref, RefKind, SiteName};

use super::NAME;
use super::apply::OUT_OF_USE;
use crate::action::{directory, file, passes, peers, port, script, tcp, unit};
use crate::cloud_token::{holds_token, token_file};
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::render::render;
use crate::{Context, Declaration, Priority, Protocol, Usage, etcd, haproxy};

/// The address that Keepalived adds to the loopback interface of a site's master. It is visible
/// only there.
const MASTER_ADDRESS: Ipv4Addr = Ipv4Addr::new(169, 254, 51, 1);
const KEEPALIVED_PATH: &str = "/etc/keepalived/keepalived.conf";
const CHECK_PATH: &str = "/etc/keepalived/check";
const DROP_IN_PATH: &str = "/etc/systemd/system/keepalived.service.d/ennead.conf";
const CONFIG_PATH: &str = "/etc/ennead/entry.toml";
const DIR: &str = "/etc/ennead/entry";
const TOKEN_PATH: &str = "/etc/ennead/entry/cloud-token";
/// The names that need a public certificate, as a JSON list. The daemon notices changes itself, so
/// that it goes on watching the floating IPs when applications come and go.
pub const NAMES_PATH: &str = "/etc/ennead/entry/names.json";
/// The DNS name and the addresses of each entry, as JSON, for the recorder of availability.
pub const ENTRIES_PATH: &str = "/etc/ennead/entries.json";
/// The Unix time until which the daemon keeps this node out of the election.
pub const YIELDS_PATH: &str = "/run/ennead-yields-until";
const UNIT_NAME: &str = "ennead-entry.service";
const UNIT_PATH: &str = "/etc/systemd/system/ennead-entry.service";
const HEALTH_DEADLINE_S: u32 = 30;
/// Priority of the first load balancer of a site, in the order of their names. Each further one
/// gets one less.
const PRIORITY_MAX: usize = 200;

/// Certificate that the daemon presents to etcd, and to other load balancers.
const CLIENT: Purpose<'static> = Purpose {
    name: "entry",
    common_name: "entry",
    usage: Usage::Both,
    directory: DIR,
    owner: "root",
    group: "root",
};

/// Port on which load balancers with the cloud's token take requests from those without.
const PROXY_PORT: u16 = 7434;

struct Address {
    ip: Ref,
    id: Ref,
}

impl Address {
    fn of(entry: &Entry, site: &SiteName) -> Self {
        let name = format!("{}/{site}", entry.name);
        Self {
            ip: Ref::new(RefKind::FloatingIp, &name),
            id: Ref::new(RefKind::FloatingIpId, &name),
        }
    }
}

/// An entry's DNS record.
struct Record<'a> {
    name: &'a str,
    addresses: Vec<Ref>,
    preferred: Option<Ref>,
}

/// A load balancer without the cloud's token.
struct Client<'a> {
    node: &'a str,
    server: Ref,
    addresses: Vec<Address>,
}

struct Peer {
    address: Ipv4Addr,
    public: Ref,
    server: Ref,
}

#[derive(Template)]
#[template(path = "keepalived/templates/keepalived.conf", escape = "none")]
struct Keepalived<'a> {
    node: &'a str,
    address: Ipv4Addr,
    check: &'a str,
    priority: usize,
    peers: &'a [Peer],
    master: Ipv4Addr,
}

#[derive(Template)]
#[template(path = "keepalived/templates/check", escape = "none")]
struct Check<'a> {
    status_port: u16,
    out_of_use: &'a str,
}

#[derive(Template)]
#[template(path = "keepalived/templates/entry.toml", escape = "none")]
struct Config<'a> {
    node: &'a str,
    server: Ref,
    master: Option<Ipv4Addr>,
    cloud: Ref,
    token: &'a str,
    endpoints: Vec<String>,
    ca: &'a str,
    client: Purpose<'a>,
    addresses: Vec<Address>,
    has_standbys: bool,
    standby_for: Vec<Address>,
    peers: &'a [Peer],
    proxies: Vec<String>,
    listen: Option<String>,
    clients: Vec<Client<'a>>,
    records: Vec<Record<'a>>,
    dir: &'a str,
    socket: &'a str,
    options: &'a haproxy::Options,
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let in_site = context.fleet.running(NAME).filter(|other| other.site == node.site);
    let others: Vec<Peer> = in_site
        .filter(|other| other.name != node.name)
        .map(|other| Peer {
            address: other.address,
            public: Ref::new(RefKind::PublicIp, &other.name),
            server: Ref::new(RefKind::ServerId, &other.name),
        })
        .collect();

    let mut declaration = Declaration {
        packages: vec!["keepalived".to_owned()],
        directories: vec![
            directory("/etc/ennead", "root", "root", 0o755),
            directory(DIR, "root", "root", 0o700),
        ],
        certificates: vec![leaf(context, node, &CLIENT)],
        files: vec![
            file(CONFIG_PATH, render(&config(context, node, &others))),
            file(ENTRIES_PATH, entries_json(context, node)),
            token_file(node, TOKEN_PATH),
            file(UNIT_PATH, include_str!("templates/ennead-entry.service")),
        ],
        // The daemon reads the token for each request, so a new one needs no restart.
        priorities: vec![(UNIT_NAME.to_owned(), Priority::Query)],
        units: vec![unit(
            UNIT_NAME,
            OnChange::Restart,
            &[CONFIG_PATH.into(), UNIT_PATH.into(), CLIENT.cert_path(), CA_PATH.into()],
        )],
        health: Some(passes(Agent::EntryStatus.command())),
        health_deadline_s: HEALTH_DEADLINE_S,
        alerts: include_str!("alerts.yml").to_owned(),
        ..Declaration::default()
    };

    super::pods::add(&mut declaration, context);
    if context.options.haproxy.acme_contact.is_some() {
        let names = serde_json::json!(haproxy::public_names(context.fleet));
        declaration.files.push(file(NAMES_PATH, format!("{names:#}\n")));
    }
    if is_proxy(context, node) {
        let purpose = "requests of load balancers without the cloud's token";
        declaration.ports.push(tcp(PROXY_PORT, peers(&[NAME]), purpose).accepts(&[CLIENT.name]));
    }
    if !others.is_empty() {
        elect(context, node, &others, &mut declaration);
    }
    declaration
}

/// Returns whether this load balancer moves addresses for others, which do not have the cloud's
/// token.
fn is_proxy(context: &Context<'_>, node: &Node) -> bool {
    holds_token(node) && context.fleet.running(NAME).any(|other| !holds_token(other))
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

fn clients<'a>(context: &'a Context<'_>) -> Vec<Client<'a>> {
    let clients = context.fleet.running(NAME).filter(|node| !holds_token(node));
    let client = |node: &'a Node| Client {
        node: node.name.as_str(),
        server: Ref::new(RefKind::ServerId, &node.name),
        addresses: addresses(context, node),
    };
    clients.map(client).collect()
}

/// Returns the addresses of the node's own site.
fn addresses(context: &Context<'_>, node: &Node) -> Vec<Address> {
    let entries = haproxy::entries(context.fleet, node).filter(|it| it.sites.contains(&node.site));
    entries.map(|entry| Address::of(entry, &node.site)).collect()
}

/// Returns the addresses of other sites that the node can take.
fn standby_for(context: &Context<'_>, node: &Node) -> Vec<Address> {
    let mut addresses = Vec::new();
    for entry in haproxy::entries(context.fleet, node) {
        for site in &entry.sites {
            if context.fleet.standbys(entry, site).any(|it| it.name == node.name) {
                addresses.push(Address::of(entry, site));
            }
        }
    }
    addresses
}

fn entries_json(context: &Context<'_>, node: &Node) -> String {
    let mut entries = Vec::new();
    for entry in haproxy::entries(context.fleet, node) {
        let addresses = entry.sites.iter().map(|site| Address::of(entry, site).ip.to_string());
        let addresses: Vec<_> = addresses.collect();
        entries.push((entry.dns.as_ref().map(|dns| &dns.name), addresses));
    }
    format!("{}\n", serde_json::json!(entries))
}

/// Adds Keepalived, which elects the site's master.
fn elect(context: &Context<'_>, node: &Node, others: &[Peer], declaration: &mut Declaration) {
    let in_site = context.fleet.running(NAME).filter(|other| other.site == node.site);
    let before = in_site.filter(|other| other.name < node.name);
    let config = Keepalived {
        node: node.name.as_str(),
        address: node.address,
        check: CHECK_PATH,
        priority: PRIORITY_MAX.saturating_sub(before.count()).max(1),
        peers: others,
        master: MASTER_ADDRESS,
    };
    let check = render(&Check { status_port: haproxy::PUBLIC_STATUS_PORT, out_of_use: OUT_OF_USE });

    declaration.directories.extend([
        directory("/etc/keepalived", "root", "root", 0o755),
        directory("/etc/systemd/system/keepalived.service.d", "root", "root", 0o755),
    ]);
    declaration.files.extend([
        file(KEEPALIVED_PATH, render(&config)),
        script(CHECK_PATH, check),
        file(DROP_IN_PATH, include_str!("templates/drop-in.conf")),
    ]);

    declaration.priorities.push(("keepalived.service".to_owned(), Priority::Heartbeat));
    let watched = [KEEPALIVED_PATH.into(), DROP_IN_PATH.into()];
    declaration.units.push(unit("keepalived.service", OnChange::Restart, &watched));

    let purpose = "election of the holder of the entry's address";
    declaration.ports.push(port(0, Protocol::Vrrp, peers(&[NAME]), purpose));

    let is_active = Condition::UnitActive { unit: "keepalived.service".to_owned() };
    declaration.health =
        Some(Condition::All { of: vec![is_active, passes(Agent::EntryStatus.command())] });
}

fn config<'a>(context: &'a Context<'_>, node: &'a Node, peers: &'a [Peer]) -> Config<'a> {
    let is_proxy = is_proxy(context, node);
    let record = |entry: &'a Entry| {
        Some(Record {
            name: &entry.dns.as_ref()?.name,
            addresses: entry.sites.iter().map(|site| Address::of(entry, site).ip).collect(),
            preferred: context.fleet.preferred_site(entry).map(|site| Address::of(entry, site).ip),
        })
    };
    let has_standbys = haproxy::entries(context.fleet, node)
        .any(|entry| context.fleet.standbys(entry, &node.site).next().is_some());

    Config {
        node: node.name.as_str(),
        server: Ref::new(RefKind::ServerId, &node.name),
        master: (!peers.is_empty()).then_some(MASTER_ADDRESS),
        cloud: Ref::new(RefKind::CloudEndpoint, "nodes"),
        token: TOKEN_PATH,
        endpoints: etcd::client_urls(context, node),
        ca: CA_PATH,
        client: CLIENT,
        addresses: addresses(context, node),
        has_standbys,
        standby_for: standby_for(context, node),
        peers,
        proxies: proxies(context, node),
        listen: is_proxy.then(|| format!("{}:{PROXY_PORT}", node.address)),
        clients: if is_proxy { clients(context) } else { Vec::new() },
        records: haproxy::entries(context.fleet, node).filter_map(record).collect(),
        dir: haproxy::PUBLIC_PATH,
        socket: haproxy::PUBLIC_SOCKET,
        options: &context.options.haproxy,
    }
}
