//! What the node exporter needs on a node.

use askama::Template;
use camino::Utf8PathBuf;
use ennead_model::{Condition, Node, NodeAction, OnChange};

use super::exporter;
use crate::action::{METRICS_CLIENTS, directory, file, https_ok_as, metrics, metrics_port, unit};
use crate::haproxy::gate;
use crate::leaf::{CA_PATH, Purpose, identities, leaf};
use crate::monitoring::{DIR, SERVER, USER, WEB_PATH};
use crate::render::render;
use crate::status::Metrics;
use crate::{Context, Declaration, Port, components_of};

const CONSTANTS_PATH: &str = "/var/lib/ennead-metrics/spec.prom";
const ARGUMENTS_PATH: &str = "/etc/default/prometheus-node-exporter";
const EXPORTER_UNIT: &str = "prometheus-node-exporter.service";
const COLLECT_SERVICE_PATH: &str = "/etc/systemd/system/ennead-metrics.service";
const COLLECT_TIMER_PATH: &str = "/etc/systemd/system/ennead-metrics.timer";
/// The node exporter's default port.
const PORT: u16 = 9100;
/// Memory of the node exporter, in MiB. Measured: 23.
const MEMORY_MIB: u32 = 32;
const HEALTH_DEADLINE_S: u32 = 30;

#[derive(Template)]
#[template(path = "metrics/templates/gate.cfg", escape = "none")]
struct Gate<'a> {
    address: String,
    ports: &'a [u16],
    ca: &'a str,
    clients: &'a [&'a str],
}

#[derive(Template)]
#[template(path = "metrics/templates/arguments", escape = "none")]
struct Arguments {
    address: String,
    port: u16,
    web: &'static str,
    units: String,
    data: Vec<String>,
    /// Whether the node records what visitors get.
    has_visitors: bool,
}

#[derive(Template)]
#[template(path = "metrics/templates/web.yml", escape = "none")]
struct Web<'a> {
    ca: &'a str,
    certificate: Purpose<'a>,
    clients: String,
}

#[derive(Template)]
#[template(path = "metrics/templates/ennead-metrics.service", escape = "none")]
struct CollectService {
    certificates: Vec<Utf8PathBuf>,
}

/// Returns the action that makes a node report the operation for which it is out of use, or none.
/// The file is lost with the server, so it cannot outlive a replacement.
pub fn out_of_use(operation: Option<&str>) -> NodeAction {
    let path = "/var/lib/ennead-metrics/out-of-use.prom";
    match operation {
        Some(operation) => file(path, format!("ennead_out_of_use{{operation={operation:?}}} 1\n")),
        None => NodeAction::Absent { path: path.into() },
    }
}

/// The part of the declaration that does not depend on other components.
pub(super) fn offers() -> Declaration {
    Declaration {
        ports: vec![Port { purpose: "metrics of the node".to_owned(), ..metrics_port(PORT) }],
        memory_mib: MEMORY_MIB,
        metrics: vec![metrics("node", PORT)],
        alerts: include_str!("alerts.yml").to_owned(),
        dashboard: include_str!("dashboard.json").to_owned(),
        ..Declaration::default()
    }
}

/// Returns the path of a unit's drop-in.
pub(crate) fn drop_in(unit: &str) -> String {
    format!("/etc/systemd/system/{unit}.d/ennead.conf")
}

/// Makes systemd restart a unit whenever it exits. With Debian's own settings, systemd gives up
/// after a few crashes.
pub(crate) fn restart_always(declaration: &mut Declaration, unit: &str) {
    let dir = format!("/etc/systemd/system/{unit}.d");
    declaration.directories.push(directory(&dir, "root", "root", 0o755));
    declaration.files.push(file(&drop_in(unit), include_str!("templates/restart.conf")));
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let components = components_of(context, node);
    let others: Vec<Declaration> = components.iter().map(|it| it.offers(context, node)).collect();

    let mut certificates = vec![CA_PATH.into()];
    certificates
        .extend(others.iter().flat_map(|it| &it.certificates).map(|it| it.cert_path.clone()));
    let mut constants = Metrics::default();
    for component in components {
        (component.constants)(context, node, &mut constants);
    }

    let arguments = Arguments {
        address: node.address.to_string(),
        port: PORT,
        web: WEB_PATH,
        data: others.iter().flat_map(|it| it.data.clone()).collect(),
        has_visitors: node.components.contains(ennead_model::components::HAPROXY),
        units: units(others.iter().flat_map(|it| &it.units)),
    };
    let web = Web { ca: CA_PATH, certificate: SERVER, clients: identities(METRICS_CLIENTS) };

    let mut declaration = Declaration {
        packages: vec!["prometheus-node-exporter".to_owned(), "openssl".to_owned()],
        directories: vec![
            directory(DIR, "root", USER, 0o750),
            // Root writes metrics here. Debian's directory for them belongs to the exporter.
            directory("/var/lib/ennead-metrics", "root", "root", 0o755),
        ],
        certificates: vec![leaf(context, node, &SERVER)],
        files: vec![
            file(WEB_PATH, render(&web)),
            file(ARGUMENTS_PATH, render(&arguments)),
            file(CONSTANTS_PATH, constants.to_string()),
            file(COLLECT_SERVICE_PATH, render(&CollectService { certificates })),
            file(COLLECT_TIMER_PATH, include_str!("templates/ennead-metrics.timer")),
        ],
        units: vec![
            // The exporter reads its own certificate at each connection, and all other files only
            // when it starts.
            unit(
                EXPORTER_UNIT,
                OnChange::Restart,
                &[ARGUMENTS_PATH.into(), CA_PATH.into(), drop_in(EXPORTER_UNIT).into()],
            ),
            unit(
                "ennead-metrics.timer",
                OnChange::Restart,
                &[COLLECT_SERVICE_PATH.into(), COLLECT_TIMER_PATH.into()],
            ),
        ],
        health_deadline_s: HEALTH_DEADLINE_S,
        ..offers()
    };
    restart_always(&mut declaration, EXPORTER_UNIT);

    let mut healthy = vec![
        https_ok_as(&SERVER, format!("https://{}:{PORT}/", node.address)),
        Condition::UnitActive { unit: "ennead-metrics.timer".to_owned() },
    ];
    for exporter in others.iter().flat_map(|it| &it.exporters) {
        healthy.push(exporter::add(&mut declaration, node, exporter));
    }
    healthy.extend(add_gate(&mut declaration, node, &others));
    declaration.health = Some(Condition::All { of: healthy });
    declaration
}

/// Exposes the metrics that are served on loopback to Prometheus. Returns a condition that holds
/// while they are exposed.
fn add_gate(to: &mut Declaration, node: &Node, others: &[Declaration]) -> Option<Condition> {
    let local = others.iter().flat_map(|it| &it.metrics).filter(|it| it.is_local);
    let ports: Vec<u16> = local.map(|endpoint| endpoint.port).collect();
    let address = format!("{}:{}", node.address, ports.first()?);

    let clients = METRICS_CLIENTS;
    let listeners = Gate { address: node.address.to_string(), ports: &ports, ca: CA_PATH, clients };
    gate::add(to, node, SERVER, &render(&listeners));
    Some(Condition::Tcp { address })
}

/// Returns a pattern for the units that must run. It has no backslashes, because systemd would
/// interpret them.
fn units<'a>(actions: impl Iterator<Item = &'a NodeAction>) -> String {
    let name = |action: &NodeAction| match action {
        NodeAction::Unit { name, running: true, .. } => Some(name.replace('.', "[.]")),
        _ => None,
    };
    actions.filter_map(name).collect::<Vec<_>>().join("|")
}
