//! Host names of routes: the order in which load balancers try them, and mistakes that involve
//! several routes.

use std::cmp::Reverse;

use ennead_model::entry::relative;
use ennead_model::{Backends, Finding, Fleet, HostMatch, Route, wildcard_domain};

use crate::Context;

/// A route with those of its hosts that match in the same way.
pub(super) struct Rule<'a> {
    pub(super) route: &'a Route,
    kind: HostMatch,
    /// Whether only people on the VPN can reach it.
    internal: bool,
}

impl Rule<'_> {
    /// Returns HAProxy's condition for the rule; `None` if every request matches.
    pub(super) fn condition(&self) -> Option<String> {
        let name = backend(self.route);
        let host = match self.kind {
            HostMatch::Exact => Some(format!("host_{name}")),
            HostMatch::Wildcard => Some(format!("wildcard_{name}")),
            HostMatch::Any => None,
        };
        let path = (self.route.path != "/").then(|| format!("path_{name}"));
        let people = self.internal.then(|| "in_vpn".to_owned());

        let all: Vec<String> = host.into_iter().chain(path).chain(people).collect();
        (!all.is_empty()).then(|| all.join(" "))
    }
}

/// Returns the name of a route's backend in HAProxy. Reports and alerts count those with `route_`
/// as applications.
pub(super) fn backend(route: &Route) -> String {
    let is_redirect = matches!(route.backends, Backends::Redirect(_));
    format!("{}_{}", if is_redirect { "redirect" } else { "route" }, route.name)
}

/// Returns the rules of all routes. The first one that matches a request gets it.
pub(super) fn rules(fleet: &Fleet) -> Vec<Rule<'_>> {
    let mut rules = Vec::new();
    for route in fleet.all_routes() {
        let internal =
            fleet.apps.values().any(|app| app.internal && app.route.as_ref() == Some(route));
        let kinds = [
            (HostMatch::Exact, exact(route).next().is_some()),
            (HostMatch::Wildcard, wildcards(route).next().is_some()),
            (HostMatch::Any, route.hosts.is_empty()),
        ];
        let kinds = kinds.into_iter().filter(|(_, is_used)| *is_used);
        rules.extend(kinds.map(|(kind, _)| Rule { route, kind, internal }));
    }

    rules.sort_by_key(|rule| (rule.kind, !rule.internal, Reverse(rule.route.path.len())));
    rules
}

/// Returns a route's exact names.
pub(super) fn exact(route: &Route) -> impl Iterator<Item = &str> {
    route.hosts.iter().map(String::as_str).filter(|host| wildcard_domain(host).is_none())
}

/// Returns a regular expression for each of a route's wildcards. As in a certificate, `*` stands
/// for one label.
pub(super) fn wildcards(route: &Route) -> impl Iterator<Item = String> {
    let domains = route.hosts.iter().filter_map(|host| wildcard_domain(host));
    domains.map(|domain| format!("^[a-z0-9_-]+[.]{}$", domain.replace('.', "[.]")))
}

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let fleet = context.fleet;
    let of_routes = fleet.routes.values().map(|route| (format!("routes.{}", route.name), route));
    let of_apps = fleet.apps.values().filter_map(|app| app.route.as_ref());

    let mut findings = Vec::new();
    for (place, route) in of_routes.chain(of_apps.map(|app| (format!("apps.{}", app.name), app))) {
        findings.extend(endless_redirect(fleet, route, &place));
        findings.extend(route.hosts.iter().filter_map(|host| needs_zone(context, host, &place)));
        if fleet.all_routes().filter(|other| backend(other) == backend(route)).count() > 1 {
            let message = format!("a route and an application are both named {}", route.name);
            findings.push(Finding::error("name-taken", place, message).hint("rename the route"));
        }
    }
    findings
}

/// Follows a redirect through the platform's routes, and reports it if it comes back.
fn endless_redirect(fleet: &Fleet, route: &Route, place: &str) -> Option<Finding> {
    let rules = rules(fleet);
    let path = format!("{}/", route.path);
    let has_path =
        |other: &Route| other.path == "/" || path.starts_with(&format!("{}/", other.path));

    let mut current = route;
    for _ in &rules {
        let Backends::Redirect(target) = &current.backends else { return None };
        let matches = |rule: &&Rule<'_>| {
            !rule.internal && rule.route.matches(target) == Some(rule.kind) && has_path(rule.route)
        };
        current = rules.iter().find(matches)?.route;

        if current == route {
            let message = format!("never ends: requests for {target} come back to this route");
            let finding = Finding::error("redirect-loop", format!("{place}.redirect"), message);
            return Some(finding.hint("redirect to a name that an application has in its `host`"));
        }
    }
    None
}

/// Returns a note if a wildcard needs a zone that the spec does not create. Only the cloud knows
/// whether it exists.
fn needs_zone(context: &Context<'_>, host: &str, place: &str) -> Option<Finding> {
    let domain = wildcard_domain(host)?;
    let names = context.fleet.entries.values().filter_map(|entry| entry.dns.as_ref());
    let mut zones = names.filter_map(|dns| dns.make_zone.as_deref());
    if zones.any(|zone| relative(domain, zone).is_some()) {
        return None;
    }

    let message = format!(
        "{host} needs its DNS zone in your Hetzner project: a public CA issues a wildcard \
         certificate only after a DNS challenge"
    );
    let hint = "see docs/guide/production.md#your-domain; with `acme_contact`, `ennead check --live` says if it is missing";
    Some(Finding::note("wildcard-zone", format!("{place}.host"), message).hint(hint))
}
