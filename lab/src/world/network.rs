//! The lab's internet and its private networks: routers in namespaces, connected by veth links.
//!
//! ```text
//! this machine --lab-ID-> [internet router] --sN--> eth0 [server N]
//!                         [network router]  --sN--> enp7s0 [server N]
//! ```
//! Every link connects one server and one router. There are no bridges, so servers do not receive
//! each other's ARP or multicast packets, and only routed IPv4 passes. Routers drop a packet if the
//! route back to its source uses another link, so a server can only use its own addresses.
//!
//! Each private network has its own router namespace. A routing table for each network in a shared
//! namespace would not work: the gateways of two networks often have the same address, and an
//! address is local to the whole namespace, whatever its routing tables contain.

use std::net::Ipv4Addr;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::files;
use futures::future::try_join_all;

use super::cause::Cause;
use super::names::{LabNames, private_interface, router_link};
use super::place::LabPlace;
use super::record::{Attached, ServerRecord, load_network};
use super::{namespace, routes};
use crate::state::{Prefix, PrefixExt as _};

/// The cloud's gateway for public interfaces. Servers reach it directly, without a route.
pub(crate) const PUBLIC_GATEWAY: &str = "172.31.1.1";

/// The address of the metadata service.
pub(crate) const METADATA: Ipv4Addr = Ipv4Addr::new(169, 254, 169, 254);

/// MTU of public interfaces.
const PUBLIC_MTU: u16 = 1500;

/// MTU of private interfaces. Source: Hetzner, "private networks are limited to 1450 bytes".
const PRIVATE_MTU: u16 = 1450;

/// Settings that make a namespace an IPv4 router that verifies source addresses.
const ROUTER_SETTINGS: [(&str, &str); 6] = [
    ("net/ipv4/ip_forward", "1"),
    // Strict mode, also for links created later.
    ("net/ipv4/conf/all/rp_filter", "1"),
    ("net/ipv4/conf/default/rp_filter", "1"),
    ("net/ipv4/conf/all/send_redirects", "0"),
    ("net/ipv6/conf/all/disable_ipv6", "1"),
    ("net/ipv6/conf/default/disable_ipv6", "1"),
];

/// Creates the internet router and this machine's link to it. Repairs missing parts.
pub(crate) async fn ensure_internet(place: &LabPlace) -> Result<(), Cause> {
    let names = place.names();
    let (internet, host) = (names.internet(), names.host_link());
    let name_server = place.name_server().ip().to_string();
    ensure_router(&internet, &[PUBLIC_GATEWAY, &METADATA.to_string(), &name_server]).await?;

    if !link_exists(&host)? {
        remove_host_link(&names).await?;
        let pair = format!("link add {host} type veth peer name host netns {internet}");
        namespace::script(&[pair]).await?;
    }

    let operator = place.operator_address();
    let inner = ["link set host up".to_owned(), format!("route replace {operator}/32 dev host")];
    namespace::script_in(&internet, &inner).await?;

    let prefix = place.public;
    let outer = [
        format!("address replace {operator}/32 dev {host}"),
        format!("link set {host} up"),
        format!("route replace {prefix} via {PUBLIC_GATEWAY} dev {host} onlink src {operator}"),
    ];
    namespace::script(&outer).await
}

/// Removes this machine's link to the lab's internet.
pub(crate) async fn remove_host_link(names: &LabNames) -> Result<(), Cause> {
    let host = names.host_link();
    if link_exists(&host)? {
        namespace::script(&[format!("link delete {host}")]).await?;
    }
    Ok(())
}

/// Returns whether the root namespace has a link.
pub(crate) fn link_exists(link: &str) -> Result<bool, Cause> {
    Ok(files::exists(&Utf8PathBuf::from(format!("/sys/class/net/{link}")))?)
}

/// Creates a private network's router.
pub(crate) async fn ensure_network(names: &LabNames, id: u64, range: Prefix) -> Result<(), Cause> {
    ensure_router(&names.network(id), &[&range.gateway().to_string()]).await
}

async fn ensure_router(name: &str, addresses: &[&str]) -> Result<(), Cause> {
    if !namespace::exists(name)? {
        namespace::script(&[format!("netns add {name}")]).await?;
    }
    namespace::inside(name, || ROUTER_SETTINGS.iter().try_for_each(|(key, value)| set(key, value)))
        .await?;

    let assign = addresses.iter().map(|address| format!("address replace {address}/32 dev lo"));
    let lines: Vec<String> = std::iter::once("link set lo up".to_owned()).chain(assign).collect();
    namespace::script_in(name, &lines).await
}

#[expect(clippy::disallowed_methods, reason = "kernel settings cannot be replaced like files")]
fn set(key: &str, value: &str) -> Result<(), Cause> {
    let path = format!("/proc/sys/{key}");
    match std::fs::write(&path, value) {
        // Without IPv6 in the kernel, there is nothing to disable.
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(()),
        Err(error) => Err(Cause(format!("write {path}: {error}"))),
        Ok(()) => Ok(()),
    }
}

/// Creates a server's namespace with all its links, before its init starts. Returns the lines for
/// `ip -batch` with which the server configures its private interfaces.
pub(crate) async fn connect(place: &LabPlace, record: &ServerRecord) -> Result<Vec<String>, Cause> {
    let names = place.names();
    let server = names.server(record.seed.id);
    let link = router_link(record.seed.id);

    let mut create = vec![format!("netns add {server}")];
    let mut inside = vec!["link set lo up".to_owned()];
    if let Some(public) = record.seed.public_ip {
        let (internet, mac) = (names.internet(), &record.seed.public_mac);
        create.push(link_line(&link, &internet, "eth0", mac, &server, PUBLIC_MTU));
        inside.extend([
            "link set eth0 up".to_owned(),
            format!("address add {public}/32 dev eth0"),
            format!("route add default via {PUBLIC_GATEWAY} dev eth0 onlink"),
        ]);
    }

    let mut private = Vec::new();
    for attached in &record.attached {
        let network = attached.attachment.network;
        let range = network_range(place, network)?;
        create.push(private_link_line(&names, record.seed.id, attached));
        private.extend(private_lines(attached, range));
    }

    namespace::script(&create).await?;
    namespace::script_in(&server, &inside).await?;

    // The routers' ends come last: after that, the server is reachable.
    if let Some(public) = record.seed.public_ip {
        let mut lines = router_lines(&link, public).to_vec();
        lines.extend(record.floating.iter().map(|ip| routes::floating_line(*ip, record.seed.id)));
        namespace::script_in(&names.internet(), &lines).await?;
    }
    for attached in &record.attached {
        let lines = router_lines(&link, attached.attachment.ip);
        namespace::script_in(&names.network(attached.attachment.network), &lines).await?;
    }

    Ok(private)
}

/// Connects a running server to a private network.
pub(crate) async fn plug(place: &LabPlace, server: u64, attached: &Attached) -> Result<(), Cause> {
    let names = place.names();
    let network = attached.attachment.network;
    let range = network_range(place, network)?;
    let router = names.network(network);

    unplug(place, server, network).await?;
    namespace::script(&[private_link_line(&names, server, attached)]).await?;
    namespace::script_in(&names.server(server), &private_lines(attached, range)).await?;
    let lines = router_lines(&router_link(server), attached.attachment.ip);
    namespace::script_in(&router, &lines).await
}

/// Removes a server's interface to a private network; no-op if there is none.
pub(crate) async fn unplug(place: &LabPlace, server: u64, network: u64) -> Result<(), Cause> {
    delete_link(place.names().network(network), router_link(server)).await
}

/// Cuts all links of a server at once. They are deleted at the routers' ends, so the server can
/// neither prevent that nor restore them.
pub(crate) async fn cut(place: &LabPlace, record: &ServerRecord) -> Result<(), Cause> {
    let names = place.names();
    let private = record.attached.iter().map(|attached| names.network(attached.attachment.network));
    let routers = std::iter::once(names.internet()).chain(private);
    let cuts = routers.map(|router| delete_link(router, router_link(record.seed.id)));
    try_join_all(cuts).await?;
    Ok(())
}

/// Deletes both ends of a link; no-op if it or its namespace does not exist.
async fn delete_link(name: String, link: String) -> Result<(), Cause> {
    if !namespace::exists(&name)? {
        return Ok(());
    }
    let present = namespace::inside(&name, present_links).await?;
    if !present.contains(&link) {
        return Ok(());
    }
    namespace::script_in(&name, &[format!("link delete {link}")]).await
}

/// Returns the links of the thread's network namespace.
fn present_links() -> Result<Vec<String>, Cause> {
    let table = files::read_text(Utf8Path::new("/proc/thread-self/net/dev"))?.unwrap_or_default();
    let name = |line: &str| line.split_once(':').map(|(name, _)| name.trim().to_owned());
    Ok(table.lines().filter_map(name).collect())
}

fn network_range(place: &LabPlace, network: u64) -> Result<Prefix, Cause> {
    let range = load_network(place, network)?.ip_range;
    Prefix::parse(&range).ok_or_else(|| Cause(format!("{range} is not a prefix")))
}

fn link_line(
    link: &str,
    router: &str,
    interface: &str,
    mac: &str,
    server: &str,
    mtu: u16,
) -> String {
    format!(
        "link add {link} netns {router} mtu {mtu} type veth \
         peer name {interface} address {mac} mtu {mtu} netns {server}"
    )
}

fn private_link_line(names: &LabNames, server: u64, attached: &Attached) -> String {
    let router = names.network(attached.attachment.network);
    let interface = private_interface(attached.slot);
    let mac = &attached.attachment.mac;
    link_line(&router_link(server), &router, &interface, mac, &names.server(server), PRIVATE_MTU)
}

/// Returns a server's configuration for a private network: its address, and a route to all others.
fn private_lines(attached: &Attached, range: Prefix) -> [String; 4] {
    let interface = private_interface(attached.slot);
    let (ip, gateway) = (attached.attachment.ip, range.gateway());
    [
        format!("link set {interface} up"),
        format!("address add {ip}/32 dev {interface}"),
        format!("route append {gateway} dev {interface} scope link"),
        format!("route append {range} via {gateway} dev {interface}"),
    ]
}

fn router_lines(link: &str, ip: Ipv4Addr) -> [String; 2] {
    [format!("link set {link} up"), format!("route replace {ip}/32 dev {link}")]
}
