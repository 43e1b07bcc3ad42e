//! The `[routes]` table: which application gets which requests from users.

use std::collections::BTreeMap;
use std::net::SocketAddrV4;

use ennead_model::{Backends, Finding, Fleet, Route, RouteName};

use crate::entries::read_name;
use crate::fleet::named;
use crate::text::Section;

/// Reads the routes of a fleet whose entries are known. Reports mistakes as findings.
pub(crate) fn read_routes(section: &Section<'_, '_>, fleet: &Fleet) -> BTreeMap<RouteName, Route> {
    let mut routes: BTreeMap<RouteName, Route> = BTreeMap::new();
    if fleet.entries.is_empty() && !section.is_empty() {
        let message = "no requests arrive: the platform has no entry";
        let hint = "add [entries.public] with component = \"haproxy\"";
        section.note(Finding::error("route-without-entry", section.path(), message).hint(hint));
    }
    for (name, table) in section.sections() {
        let made = named(&table, RouteName::new(name));
        let host = table.text("host").map(|host| read_name(&table, "host", host));
        let path = read_path(&table, "path");
        let backends = read_backends(&table, fleet);
        table.finish();
        let host = host.map_or(Some(None), |host| host.map(Some));
        let (Some(name), Some(host), Some(path), Some(backends)) = (made, host, path, backends)
        else {
            continue;
        };
        let [strip_path, cors, api_key] = [false; 3];
        let route = Route { name: name.clone(), host, path, strip_path, cors, api_key, backends };
        check_free(&table, &route, routes.values());
        routes.insert(name, route);
    }
    routes
}

/// Reports a route with the same host and path as another.
pub(crate) fn check_free<'r>(
    table: &Section<'_, '_>,
    route: &Route,
    mut others: impl Iterator<Item = &'r Route>,
) {
    if let Some(other) = others.find(|it| it.host == route.host && it.path == route.path) {
        let message = format!("{} has the same host and path", other.name);
        let hint = "give one of them another host or path";
        table.note(Finding::error("route-taken", table.path(), message).hint(hint));
    }
}

/// Returns a key's path, or `/` if the key is absent. Returns `None` for an invalid path, and reports it as a finding.
pub(crate) fn read_path(table: &Section<'_, '_>, key: &'static str) -> Option<String> {
    let Some(text) = table.text(key) else { return Some("/".to_owned()) };
    let plain = |c: char| c.is_ascii_alphanumeric() || "/-_.~".contains(c);
    if text.starts_with('/') && text.chars().all(plain) {
        let trimmed = text.trim_end_matches('/');
        return Some(if trimmed.is_empty() { "/" } else { trimmed }.to_owned());
    }
    let shown: String = text.chars().take(80).collect();
    let message = format!("{shown:?} is not a path");
    let hint = "write it with a slash in front, such as /api: letters, digits, and - _ . ~ /";
    table.note(Finding::error("bad-path", table.place(key), message).hint(hint));
    None
}

fn read_backends(table: &Section<'_, '_>, fleet: &Fleet) -> Option<Backends> {
    let (to, port) = (table.texts("to"), table.integer("node_port"));
    match (to.is_empty(), port) {
        (false, None) => read_addresses(table, &to, fleet).map(Backends::Addresses),
        (true, Some(number)) => {
            let port = u16::try_from(number).ok().filter(|port| *port > 0);
            if port.is_none() {
                let message = format!("{number} is not a port");
                table.note(Finding::error("out-of-range", table.place("node_port"), message));
            }
            port.map(Backends::NodePort)
        }
        _ => {
            let message = "needs either `to` or `node_port`";
            let hint = "write to = [\"10.1.0.21:8080\"], or node_port = 30080 for Kubernetes";
            table.note(Finding::error("route-backends", table.path(), message).hint(hint));
            None
        }
    }
}

fn read_addresses(
    table: &Section<'_, '_>,
    texts: &[(String, &str)],
    fleet: &Fleet,
) -> Option<Vec<SocketAddrV4>> {
    let mut addresses = Vec::new();
    for (place, text) in texts {
        let address: Option<SocketAddrV4> = text.parse().ok();
        let is_private = |address: &SocketAddrV4| {
            fleet.sites.values().any(|site| site.private_prefix.contains(*address.ip()))
        };
        if let Some(address) = address.filter(is_private) {
            addresses.push(address);
        } else {
            let shown: String = text.chars().take(80).collect();
            let message = format!("{shown:?} is not an address and port in a site's network");
            let hint = "write a private address and a port, such as 10.1.0.21:8080";
            table.note(Finding::error("bad-address", place.clone(), message).hint(hint));
        }
    }
    (addresses.len() == texts.len()).then_some(addresses)
}
