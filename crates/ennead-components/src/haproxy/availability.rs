//! The recorder of availability, `ennead node availability`, and its way to applications.
//!
//! It reads its files for each round, so neither a deploy nor a new password restarts it.

use std::collections::BTreeMap;

use askama::Template;
use ennead_model::availability::DIRECTORY;
use ennead_model::{
    App, Backends, Fleet, Node, NodeAction, OnChange, Ref, RefKind, Route, components,
};

use super::web;
use crate::action::{directory, file, secret_file, unit};
use crate::render::render;
use crate::{Context, Declaration, Priority, postgres};

/// The names of the routes to probe, as a JSON list.
pub const PROBED_PATH: &str = "/etc/haproxy/probed.json";
/// The database of each of them that has one, as a JSON object.
pub const DATABASES_PATH: &str = "/etc/haproxy/probed-databases.json";
/// The password of the role `app`. Without this file, the node does not probe the database.
pub const PROBE_PASSWORD_PATH: &str = "/etc/haproxy/probe.password";
/// Where the recorder gets the log lines of failed requests.
pub const FAILURES_SOCKET: &str = "/run/ennead-availability/failures.sock";
/// Where it writes its metrics, for the node exporter.
pub const VISITORS_METRICS_PATH: &str = "/run/ennead-availability/visitors.prom";
const USER: &str = "ennead-availability";
const UNIT_NAME: &str = "ennead-availability.service";
const UNIT_PATH: &str = "/etc/systemd/system/ennead-availability.service";

#[derive(Template)]
#[template(path = "haproxy/templates/availability.service", escape = "none")]
struct Service;

/// The request that an application gets for a probe: the same as for its health check.
pub(super) struct Probe {
    pub(super) route: String,
    pub(super) host: String,
    /// In HAProxy's log format.
    pub(super) uri: String,
}

impl Probe {
    /// Returns `None` if the route is not meant to lead the public to an application.
    pub(super) fn of(fleet: &Fleet, route: &Route) -> Option<Self> {
        let app = fleet.apps.values().find(|app| app.route.as_ref() == Some(route));
        if matches!(route.backends, Backends::Redirect(_))
            || app.is_some_and(|app| app.internal || app.replicas == 0)
        {
            return None;
        }

        let of_entry = fleet.entries.values().find_map(|it| Some(it.dns.as_ref()?.name.clone()));
        let host = route.main_host().or(of_entry).unwrap_or_else(|| "localhost".to_owned());
        let path = match app.map_or("/", App::health).trim_start_matches('/') {
            // PostgREST would describe the whole schema, which only the service key may ask for.
            "" if route.api_key => ".well-known/ennead",
            path => path,
        };
        let escaped: String = path.bytes().map(escape).collect();
        Some(Self { route: route.name.to_string(), host, uri: format!("/{escaped}") })
    }
}

/// `health` may be any text, and must not become a part of HAProxy's syntax.
fn escape(byte: u8) -> String {
    if byte.is_ascii_alphanumeric() || b"/-_.~?=&:,+".contains(&byte) {
        char::from(byte).to_string()
    } else if byte == b'%' {
        "%%".to_owned()
    } else {
        format!("%%{byte:02X}")
    }
}

/// Returns the names of the routes whose availability is recorded.
pub fn probed_routes(fleet: &Fleet) -> Vec<String> {
    fleet.all_routes().filter_map(|route| Some(Probe::of(fleet, route)?.route)).collect()
}

pub(super) fn add(to: &mut Declaration, context: &Context<'_>, node: &Node) {
    let (name, home) = (USER.to_owned(), "/nonexistent".into());
    to.users.push(NodeAction::User { name, home, groups: Vec::new() });
    to.directories.push(directory(DIRECTORY, USER, "root", 0o755));

    let is_entry = web::entries(context.fleet, node).next().is_some();
    let routes = if is_entry { probed_routes(context.fleet) } else { Vec::new() };
    to.files.push(file(PROBED_PATH, format!("{}\n", serde_json::json!(routes))));
    let apps = context.fleet.apps.values();
    let databases: BTreeMap<_, _> =
        apps.filter_map(|app| Some((&app.route.as_ref()?.name, app.database_name()?))).collect();
    to.files.push(file(DATABASES_PATH, format!("{}\n", serde_json::json!(databases))));

    // A node with pods gets the password only if another of its components has it anyway.
    let has_password = [components::POSTGRES, components::PROMETHEUS]
        .iter()
        .any(|it| node.components.contains(*it));
    let has_database = context.fleet.running(components::POSTGRES).next().is_some();
    if has_database && (has_password || !node.components.contains(components::KUBELET)) {
        let password = format!("{}\n", Ref::new(RefKind::Secret, postgres::APP_SECRET));
        to.files.push(secret_file(PROBE_PASSWORD_PATH, password, USER, "root"));
    } else {
        to.files.push(NodeAction::Absent { path: PROBE_PASSWORD_PATH.into() });
    }

    to.files.push(file(UNIT_PATH, render(&Service)));
    to.units.push(unit(UNIT_NAME, OnChange::Restart, &[UNIT_PATH.into()]));
    // If it had to wait for the CPU longer than users do, it would record outages that nobody had.
    to.priorities.push((UNIT_NAME.to_owned(), Priority::Public));
}
