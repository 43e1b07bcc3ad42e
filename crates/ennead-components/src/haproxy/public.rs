//! The HAProxy that faces the internet. It shares no process, account or key with the database's.

use askama::Template;
use ennead_model::{Condition, Node, NodeAction, OnChange, components};

use super::{Limits, api_keys, web};
use crate::action::{
    directory, file, metrics_port, slow_metrics, succeeds, sysctl, unit, unit_off,
};
use crate::bypass::{self, Settings, Worker};
use crate::render::render;
use crate::{Context, Declaration, Disruption, Endpoint, Priority, supabase};

/// The unit of the HAProxy that faces the internet.
pub const PUBLIC_UNIT: &str = "haproxy-public.service";
const BYPASS_UNIT: &str = "ennead-bypass-requests.service";
const UNIT_PATH: &str = "/etc/systemd/system/haproxy-public.service";
const CONFIG_PATH: &str = "/etc/haproxy/public.cfg";
/// HAProxy needs this much even for few connections.
const ROOM_MIN_MIB: u32 = 256;
const PAGES_PER_MIB: u64 = 256;

#[derive(Template)]
#[template(path = "haproxy/templates/public.service", escape = "none")]
struct Service {
    limits: Limits,
}

fn add_bypass(to: &mut Declaration, context: &Context<'_>, node: &Node) {
    let workers = context.fleet.running(components::KUBELET);
    let workers: Vec<_> = workers.map(|it| Worker::seen_from(node, it, None)).collect();
    if workers.is_empty() || web::entries(context.fleet, node).next().is_none() {
        to.units.push(unit_off(BYPASS_UNIT));
        return;
    }

    let settings = Settings { address: node.address, workers, login: None };
    bypass::add(to, BYPASS_UNIT, "/etc/haproxy", &settings);
}

/// Adds the public HAProxy if users connect to the node, and stops it otherwise. In a flood, it may
/// take `spare_mib` more memory than it declares.
pub(super) fn add(to: &mut Declaration, context: &Context<'_>, node: &Node, spare_mib: u32) {
    add_bypass(to, context, node);
    if web::entries(context.fleet, node).next().is_none() {
        to.units.push(unit_off(PUBLIC_UNIT));
        let keys = [web::KEY_PATH, api_keys::KEYS_PATH, api_keys::OPAQUE_PATH];
        to.files.extend(keys.map(|path| NodeAction::Absent { path: path.into() }));
        return;
    }

    let mut limits = Limits::of(&context.options.haproxy, node);
    limits.room_mib = (limits.memory_mib() + spare_mib).max(ROOM_MIN_MIB);
    let certificate = web::certificate(context, node);
    let mut watched = vec![CONFIG_PATH.into(), web::WAIT_PATH.into(), web::SCRIPTS_PATH.into()];
    watched.extend([certificate.cert_path.clone(), certificate.key_path.clone()]);
    if let Some(files) = api_keys::files(context) {
        watched.extend([api_keys::KEYS_PATH.into(), api_keys::OPAQUE_PATH.into()]);
        to.files.extend(files);
        to.secrets.extend(supabase::secrets_of_api_keys());
    }

    let (name, home) = (web::USER.to_owned(), "/nonexistent".into());
    to.users.push(NodeAction::User { name, home, groups: Vec::new() });
    for path in [web::PUBLIC_PATH, web::TLS_DIRECTORY] {
        to.directories.push(directory(path, "root", "root", 0o700));
    }
    to.certificates.push(certificate);
    to.files.extend(web::pages(context));
    to.files.extend([
        file(web::WAIT_PATH, include_str!("templates/wait.lua")),
        file(web::SCRIPTS_PATH, include_str!("templates/scripts.lua")),
        file(CONFIG_PATH, web::config(context, node, limits)),
        file(UNIT_PATH, render(&Service { limits })),
    ]);

    let pages = u64::from(limits.memory_max_mib()) * PAGES_PER_MIB;
    to.sysctls.extend([
        // By default, all of a node's sockets slow down when they have a sixteenth of its memory.
        // The unit's own limit must come first, or visitors could do that to the database.
        sysctl("net.ipv4.tcp_mem", &format!("{pages} {} {}", pages * 5 / 4, pages * 3 / 2)),
        // Otherwise, the kernel keeps up to 4 MiB for each client that does not read.
        sysctl("net.ipv4.tcp_notsent_lowat", "32768"),
        // A closed socket keeps its unread data, but no longer counts for its address.
        sysctl("net.ipv4.tcp_max_orphans", &(limits.connections / 4).max(4096).to_string()),
        // If one of two listeners on a port closes, the other gets its waiting connections.
        sysctl("net.ipv4.tcp_migrate_req", "1"),
    ]);

    to.units.push(unit(PUBLIC_UNIT, OnChange::Reload, &watched));
    to.priorities.push((PUBLIC_UNIT.to_owned(), Priority::Public));
    to.disruption = Disruption::InTurn;
    to.memory_mib += limits.memory_mib();

    let port = web::PUBLIC_STATUS_PORT;
    to.ports.extend(web::ports());
    to.ports.push(metrics_port(port));
    to.metrics.push(Endpoint { is_local: true, ..slow_metrics(web::USER, port) });
    include_str!("alerts.yml").clone_into(&mut to.alerts);

    let url = format!("http://127.0.0.1:{port}/healthz");
    let answers = succeeds(&["curl", "--silent", "--show-error", "--fail", &url]);
    let of = to.health.take().into_iter().chain([answers]).collect();
    to.health = Some(Condition::All { of });
}
