//! The public side: TLS, and routes from users to applications.

use std::collections::BTreeSet;
use std::iter;
use std::net::SocketAddrV4;

use askama::Template;
use ennead_model::{
    Backends, ComponentName, Entry, Fleet, Node, NodeAction, Route, SiteName, components,
};

use super::api_keys::{KEYS_PATH, OPAQUE_PATH, OpaqueKeys};
use super::availability::Probe;
use super::{Limits, NAME, Options, hosts};
use crate::access::members;
use crate::action::{file, peers, tcp};
use crate::leaf::{Purpose, leaf};
use crate::render::render;
use crate::{Certificate, Context, Peers, Port, Usage, home, scripts, vpn};

/// The account of the public HAProxy.
pub(super) const USER: &str = "haproxy-public";
/// Its runtime socket.
pub const PUBLIC_SOCKET: &str = "/run/haproxy-public/admin.sock";
/// Its port for health checks and metrics, on loopback.
pub const PUBLIC_STATUS_PORT: u16 = 7001;
pub(super) const TLS_DIRECTORY: &str = "/etc/haproxy/public";
pub(super) const WAIT_PATH: &str = "/etc/haproxy/wait.lua";
pub(super) const SCRIPTS_PATH: &str = "/etc/haproxy/scripts.lua";
const READY_PATH: &str = "/etc/haproxy/ready.html";
const UNAVAILABLE_PATH: &str = "/etc/haproxy/unavailable.html";
/// Certificates from a public CA. They take precedence over the one from the platform's CA.
/// `ennead node entry` stores one for each name there, with its key.
pub const PUBLIC_PATH: &str = "/etc/haproxy/certificates";
/// A map with one entry: the thumbprint of the platform's ACME account. `ennead node entry` writes
/// it.
pub const THUMBPRINT_PATH: &str = "/etc/haproxy/thumbprint.map";
/// The map with the report of `ennead node entry`. It exists only in HAProxy's memory.
pub const REPORT_MAP: &str = "/etc/haproxy/report.map";
/// The addresses from which the platform's pods connect, one per line. `keepalived` writes them:
/// they are known only while all workers have a server, and a deploy must not depend on that.
pub(crate) const PODS_PATH: &str = "/etc/haproxy/pods.acl";
/// HAProxy expects the key at the certificate's path with `.key` appended.
pub(super) const KEY_PATH: &str = "/etc/haproxy/public/public.pem.key";

/// The body of the load balancers' own 404. Drills tell it from an application's by this.
pub const NO_APPLICATION: &str = "No application answers here.";

/// The component whose nodes run applications.
const WORKERS: &ComponentName = components::KUBELET;

/// The certificate that users see until there is one from a public CA.
const SERVER: Purpose<'static> = Purpose {
    name: "public",
    common_name: "public",
    usage: Usage::Server,
    directory: TLS_DIRECTORY,
    owner: "root",
    group: "root",
};

struct RouteConfig<'a> {
    /// The name of its backend.
    name: String,
    hosts: Vec<&'a str>,
    /// Regular expressions for host names.
    wildcards: Vec<String>,
    /// The host name to which users are sent instead.
    redirect: Option<&'a str>,
    path: &'a str,
    servers: Vec<Server>,
    /// Whether its requests usually go to another site.
    is_far: bool,
    /// Whether a client stays with one server.
    is_sticky: bool,
    /// The port on which servers report whether they have a replica.
    health_port: Option<u16>,
    /// The prefix that is removed from the paths of requests before the application gets them.
    prefix: Option<Prefix<'a>>,
    /// Whether pages of other sites may send requests.
    cors: bool,
    /// Whether requests need a Supabase key.
    api_key: bool,
    opaque_keys: Option<OpaqueKeys>,
    /// A regular expression for the paths of the application's metrics, which are not for users.
    metrics: Option<String>,
    /// Whether only people on the VPN can reach it.
    internal: bool,
    probe: Option<Probe>,
}

struct Server {
    name: String,
    address: SocketAddrV4,
    /// Whether it gets requests only if no other server can.
    is_backup: bool,
}

struct Prefix<'a> {
    path: &'a str,
    regex: String,
}

#[derive(Template)]
#[template(path = "haproxy/templates/web.cfg", escape = "none")]
struct Config<'a> {
    certificate: String,
    public: &'a str,
    thumbprint: &'a str,
    ready: &'a str,
    unavailable: &'a str,
    keys: &'a str,
    has_internal: bool,
    /// The addresses of people on the VPN: a gateway sees their own addresses, other nodes see the
    /// gateway's.
    people: String,
    routes: Vec<RouteConfig<'a>>,
    /// Backends in the order in which they are tried, each with its condition.
    rules: Vec<(String, Option<String>)>,
    /// A regular expression for the paths of scripts.
    script: String,
    /// Those in this node's site come first.
    workers: Vec<&'a Node>,
    options: &'a Options,
    limits: Limits,
}

#[derive(Template)]
#[template(path = "haproxy/templates/page.html", escape = "none")]
struct Page<'a> {
    title: &'a str,
    text: &'a str,
}

/// Returns the entries whose floating IPs a node can hold, in its own site or as a standby.
pub fn entries<'a>(fleet: &'a Fleet, node: &'a Node) -> impl Iterator<Item = &'a Entry> {
    let is_here = |entry: &&Entry| {
        let mut standbys = entry.sites.iter().flat_map(|site| fleet.standbys(entry, site));
        entry.component == *NAME
            && node.components.contains(NAME)
            && (entry.sites.contains(&node.site) || standbys.any(|it| it.name == node.name))
    };
    fleet.entries.values().filter(is_here)
}

/// Returns the public names of entries and routes.
pub fn public_names(fleet: &Fleet) -> BTreeSet<&str> {
    let entries =
        fleet.entries.values().filter_map(|entry| Some(entry.dns.as_ref()?.name.as_str()));
    entries.chain(fleet.all_routes().flat_map(|route| &route.hosts).map(String::as_str)).collect()
}

/// Returns the servers that answer the requests of a route.
pub fn backends(context: &Context<'_>, route: &Route) -> Vec<SocketAddrV4> {
    match &route.backends {
        Backends::Addresses(addresses) => addresses.clone(),
        Backends::Redirect(_) => Vec::new(),
        Backends::NodePort(port) | Backends::App(port) => {
            members(context, WORKERS).map(|node| SocketAddrV4::new(node.address, *port)).collect()
        }
    }
}

/// Returns the port on which workers report whether they have a replica of a route's application.
pub fn health_port(route: &Route) -> Option<u16> {
    match route.backends {
        Backends::App(port) => Some(port + 1),
        Backends::NodePort(_) | Backends::Addresses(_) | Backends::Redirect(_) => None,
    }
}

/// Returns the ports of a node that routes send requests to. Load balancers may connect to them.
pub fn route_ports(context: &Context<'_>, node: &Node) -> Vec<Port> {
    let is_worker = node.components.contains(WORKERS);
    let port = |route: &Route| {
        // Listing all workers for each node and route would take cubic time.
        let all = match route.backends {
            Backends::NodePort(port) | Backends::App(port) => {
                Vec::from_iter(is_worker.then(|| SocketAddrV4::new(node.address, port)))
            }
            Backends::Addresses(_) | Backends::Redirect(_) => backends(context, route),
        };
        let here = all.into_iter().filter(|it| *it.ip() == node.address);
        let purpose = format!("route {}", route.name);
        let ports = here.flat_map(|backend| [Some(backend.port()), health_port(route)]).flatten();
        ports.map(|port| tcp(port, peers(&[NAME]), &purpose)).collect::<Vec<_>>()
    };
    context.fleet.all_routes().flat_map(port).collect()
}

pub(super) fn config(context: &Context<'_>, node: &Node, limits: Limits) -> String {
    let routes: Vec<RouteConfig<'_>> =
        context.fleet.all_routes().map(|route| route_config(context, node, route)).collect();
    let rules = hosts::rules(context.fleet).into_iter();
    let gateways = vpn::gateways(context.fleet).into_iter().map(|node| node.address.to_string());
    let people: Vec<String> =
        iter::once(context.options.vpn.prefix.to_string()).chain(gateways).collect();
    let mut workers: Vec<&Node> = members(context, WORKERS).collect();
    workers.sort_by_key(|worker| worker.site != node.site);

    render(&Config {
        certificate: SERVER.cert_path().into(),
        public: PUBLIC_PATH,
        thumbprint: THUMBPRINT_PATH,
        ready: READY_PATH,
        unavailable: UNAVAILABLE_PATH,
        keys: KEYS_PATH,
        has_internal: routes.iter().any(|it| it.internal),
        people: people.join(" "),
        routes,
        rules: rules.map(|rule| (hosts::backend(rule.route), rule.condition())).collect(),
        script: scripts::pattern(),
        workers,
        options: &context.options.haproxy,
        limits,
    })
}

/// Returns the servers of a route. Those outside the `preferred` site are backups.
fn servers(context: &Context<'_>, route: &Route, preferred: Option<&SiteName>) -> Vec<Server> {
    let mut servers: Vec<Server> = Vec::new();
    for address in backends(context, route) {
        // The guard uses the node's name to mark the servers of a dead node as down.
        let node = context.fleet.nodes.values().find(|node| node.address == *address.ip());
        let name = node.map(|node| node.name.to_string());
        let name = name.filter(|name| servers.iter().all(|other| other.name != *name));
        let is_backup = node.zip(preferred).is_some_and(|(node, site)| node.site != *site);
        servers.push(Server {
            name: name.unwrap_or_else(|| address.to_string()),
            address,
            is_backup,
        });
    }
    servers
}

fn route_config<'a>(context: &'a Context<'_>, node: &Node, route: &'a Route) -> RouteConfig<'a> {
    let path = route.path.as_str();
    let app = context.fleet.apps.values().find(|app| app.route.as_ref() == Some(route));
    let site =
        app.map(|app| home::of_app(context.fleet, app).map_or(&node.site, |home| &home.site));
    let shares_port = |app: &&ennead_model::App| app.metrics_port.or(app.port) == app.port;
    let metrics = app.filter(shares_port).and_then(|app| app.metrics.as_deref()).map(spellings);
    let prefix =
        (route.strip_path && path != "/").then(|| Prefix { path, regex: path.replace('.', "[.]") });

    RouteConfig {
        name: hosts::backend(route),
        hosts: hosts::exact(route).collect(),
        wildcards: hosts::wildcards(route).collect(),
        redirect: match &route.backends {
            Backends::Redirect(target) => Some(target),
            _ => None,
        },
        path,
        servers: servers(context, route, site),
        is_far: site.is_some_and(|site| *site != node.site),
        is_sticky: app.is_some_and(|app| app.sticky),
        health_port: health_port(route),
        prefix,
        cors: route.cors,
        api_key: route.api_key,
        opaque_keys: OpaqueKeys::of(route),
        metrics,
        internal: app.is_some_and(|app| app.internal),
        probe: Probe::of(context.fleet, route),
    }
}

/// Returns a regular expression for all spellings of a path, and of paths below it, that an
/// application may accept: with empty parts, `.` and `..`, and with formats such as `.json`. It is
/// for paths without parameters such as `;a=b`. No group repeats, because a long path would then
/// exhaust the stack of HAProxy's matcher, which counts as no match.
fn spellings(path: &str) -> String {
    let part = |part: &str| format!("(/[./]*)?/{}([.][^/]*)?", part.replace('.', "[.]"));
    let parts: String = path.split('/').filter(|it| !it.is_empty()).map(part).collect();
    let end = if parts.is_empty() { "/*$" } else { "(/|$)" };
    format!("^{parts}{end}|/[.][.](/|$)")
}

/// Returns the pages that HAProxy itself serves.
pub(super) fn pages(context: &Context<'_>) -> [NodeAction; 2] {
    let title = &context.fleet.platform;
    let ready = "This platform is ready for applications. Add one under <code>[routes]</code> in its \
                 spec.";
    let unavailable = "This service is not available at the moment. Please try again in a minute.";
    [
        file(READY_PATH, render(&Page { title, text: ready })),
        file(UNAVAILABLE_PATH, render(&Page { title: "Back soon", text: unavailable })),
    ]
}

/// Returns a certificate from the platform's own CA. It is valid for the public names, unless a
/// public CA issues certificates for them.
pub(super) fn certificate(context: &Context<'_>, node: &Node) -> Certificate {
    // With the node's name or address, a thief of this key could pose as the node's other services.
    let mut certificate = Certificate {
        key_path: KEY_PATH.into(),
        dns_names: vec!["public.invalid".to_owned()],
        addresses: Vec::new(),
        ..leaf(context, node, &SERVER)
    };
    // If two certificates have the same name, HAProxy may switch to this one when the other one is
    // renewed.
    if context.options.haproxy.acme_contact.is_none() {
        certificate.dns_names.extend(public_names(context.fleet).into_iter().map(str::to_owned));
    }
    certificate
}

/// Returns the public ports.
pub(super) fn ports() -> [Port; 2] {
    [tcp(80, Peers::World, "users, sent on to HTTPS"), tcp(443, Peers::World, "users")]
}
