//! Grafana beside Prometheus, with the dashboards that components declare.

use std::collections::BTreeMap;

use askama::Template;
use ennead_model::{Condition, Node, NodeAction, OnChange, Ref, RefKind};

use super::plan::{CERTIFICATE, PORT as PROMETHEUS_PORT};
use crate::action::{directory, file, https_ok, script, secret_file, tcp, unit};
use crate::leaf::{CA_PATH, Purpose};
use crate::monitoring::USER;
use crate::render::render;
use crate::{Context, Declaration, Peers, Port, SecretRequest, components_of};

/// The secret with the password of `admin`.
const ADMIN_SECRET: &str = "grafana-admin";
const PORT: u16 = 3000;
/// Memory of Grafana, in MiB. An estimate.
const MEMORY_MIB: u32 = 256;
const UNIT: &str = "grafana-server.service";
const DROP_IN_PATH: &str = "/etc/systemd/system/grafana-server.service.d/ennead.conf";
const SOURCE_PATH: &str = "/etc/apt/sources.list.d/grafana.sources";
const KEY_PATH: &str = "/etc/apt/keyrings/grafana.asc";
const FETCH_KEY_PATH: &str = "/etc/ennead/grafana/fetch-key";
/// The key expires, so `apt` fetches it again before it reads the lists of packages.
const RENEW_KEY_PATH: &str = "/etc/apt/apt.conf.d/60ennead-grafana";
const PIN_PATH: &str = "/etc/apt/preferences.d/ennead-grafana";
/// Minor versions have moved data sources out of the package. Patches arrive with node updates.
const VERSION: &str = "13.2.*";
const KEY_DEADLINE_S: u32 = 60;
/// Timeout for Grafana to open its database. The first time, it creates hundreds of tables.
const DATABASE_DEADLINE_S: u32 = 300;
/// Outside `/etc/grafana`, because the package changes the owners and modes of the files there.
const DIRECTORY: &str = "/etc/ennead/grafana";
const ENVIRONMENT_PATH: &str = "/etc/ennead/grafana/environment";
const DATA_SOURCE_PATH: &str = "/etc/ennead/grafana/provisioning/datasources/prometheus.yml";
const PROVIDER_PATH: &str = "/etc/ennead/grafana/provisioning/dashboards/ennead.yml";
const DASHBOARDS: &str = "/etc/ennead/grafana/dashboards";

#[derive(Template)]
#[template(path = "prometheus/templates/grafana.sources", escape = "none")]
struct Source<'a> {
    key: &'a str,
}

#[derive(Template)]
#[template(path = "prometheus/templates/grafana-key", escape = "none")]
struct FetchKey<'a> {
    key: &'a str,
}

#[derive(Template)]
#[template(path = "prometheus/templates/grafana.conf", escape = "none")]
struct DropIn<'a> {
    group: &'a str,
    environment: &'a str,
}

#[derive(Template)]
#[template(path = "prometheus/templates/grafana.env", escape = "none")]
struct Environment<'a> {
    address: String,
    port: u16,
    certificate: Purpose<'a>,
    directory: &'a str,
    password: Ref,
}

#[derive(Template)]
#[template(path = "prometheus/templates/grafana-source.yml", escape = "none")]
struct DataSource<'a> {
    certificate: Purpose<'a>,
    address: String,
    port: u16,
}

#[derive(Template)]
#[template(path = "prometheus/templates/grafana-dashboards.yml", escape = "none")]
struct Provider<'a> {
    dashboards: &'a str,
}

/// Returns Grafana's port.
pub(super) fn port() -> Port {
    tcp(PORT, Peers::Fleet, "Grafana")
}

/// Adds Grafana to what a node with Prometheus needs. It is installed last, so that Prometheus runs
/// even if the vendor's repository does not answer.
pub(super) fn add(declaration: &mut Declaration, context: &Context<'_>, node: &Node) {
    let address = node.address.to_string();
    let environment = Environment {
        address: address.clone(),
        port: PORT,
        certificate: CERTIFICATE,
        directory: DIRECTORY,
        password: Ref::new(RefKind::Secret, ADMIN_SECRET),
    };

    // Grafana reloads dashboards by itself.
    let watches = [
        DROP_IN_PATH.into(),
        ENVIRONMENT_PATH.into(),
        DATA_SOURCE_PATH.into(),
        PROVIDER_PATH.into(),
        CERTIFICATE.cert_path(),
        CA_PATH.into(),
    ];

    declaration.directories.extend(
        [
            "/etc/systemd/system/grafana-server.service.d",
            DIRECTORY,
            "/etc/ennead/grafana/provisioning/datasources",
            "/etc/ennead/grafana/provisioning/dashboards",
            DASHBOARDS,
        ]
        .map(|path| directory(path, "root", "root", 0o755)),
    );
    declaration.files.extend(source_files());
    declaration.files.extend([
        file(DROP_IN_PATH, render(&DropIn { group: USER, environment: ENVIRONMENT_PATH })),
        secret_file(ENVIRONMENT_PATH, render(&environment), "root", "root"),
        file(
            DATA_SOURCE_PATH,
            render(&DataSource { certificate: CERTIFICATE, address, port: PROMETHEUS_PORT }),
        ),
        file(PROVIDER_PATH, render(&Provider { dashboards: DASHBOARDS })),
    ]);

    declaration.files.extend(dashboard_files(context));

    declaration
        .secrets
        .push(SecretRequest::generated(ADMIN_SECRET, "password of `admin` in Grafana"));

    let answers = https_ok(format!("https://{}:{PORT}/api/health", node.address));
    let others = declaration.health.take();
    let health = Condition::All { of: others.into_iter().chain([answers]).collect() };
    declaration.finish.extend([
        fetch_key(),
        // Not in `packages`: Debian does not package it, and this same order adds its package
        // source.
        NodeAction::Packages { names: vec!["grafana".to_owned()] },
        unit(UNIT, OnChange::Restart, &watches),
        // Two programs must not create or migrate the tables at once.
        NodeAction::WaitUntil { condition: health.clone(), deadline_s: DATABASE_DEADLINE_S },
        set_password(),
        test_data_source(node),
    ]);
    declaration.memory_mib += MEMORY_MIB;
    declaration.health = Some(health);
}

/// Has Grafana query Prometheus. The login also proves the new password: the command that sets it
/// reports success even if it could not write.
fn test_data_source(node: &Node) -> NodeAction {
    let url = format!("https://{}:{PORT}/api/datasources/uid/prometheus/health", node.address);
    let curl = ["curl", "--silent", "--show-error", "--fail-with-body", "--retry", "5"];
    let request = ["--cacert", CA_PATH, "--config", "-", &url];
    NodeAction::Command {
        argv: curl.into_iter().chain(request).map(str::to_owned).collect(),
        stdin: Some(format!("user = \"admin:{}\"\n", Ref::new(RefKind::Secret, ADMIN_SECRET))),
        user: "root".to_owned(),
        unless: None,
        deadline_s: DATABASE_DEADLINE_S,
    }
}

/// Gives `admin` the vault's password. This needs no old one, which somebody may have changed.
fn set_password() -> NodeAction {
    let cli = "env --chdir=/usr/share/grafana bin/grafana cli --homepath=/usr/share/grafana \
        --config=/etc/grafana/grafana.ini";
    // Those of the package's unit. The defaults are below the home path, which belongs to root.
    let paths = "--configOverrides=cfg:default.paths.data=/var/lib/grafana \
        cfg:default.paths.logs=/var/log/grafana cfg:default.paths.plugins=/var/lib/grafana/plugins";
    let reset = [paths, "admin", "reset-admin-password", "--password-from-stdin"];
    NodeAction::Command {
        argv: cli.split(' ').chain(reset).map(str::to_owned).collect(),
        stdin: Some(format!("{}\n", Ref::new(RefKind::Secret, ADMIN_SECRET))),
        user: "grafana".to_owned(),
        unless: None,
        deadline_s: DATABASE_DEADLINE_S,
    }
}

fn dashboard_files(context: &Context<'_>) -> Vec<NodeAction> {
    let mut files = Vec::new();
    for (component, text) in dashboards(context) {
        files.push(file(&format!("{DASHBOARDS}/{component}.json"), text));
    }
    for (app, dashboard) in &context.options.prometheus.app_dashboards {
        // With a plain `@`, a dashboard could refer to the vault's secrets.
        let text = with_events(&dashboard.to_string()).replace('@', r"\u0040");
        files.push(file(&format!("{DASHBOARDS}/app-{app}.json"), text));
    }
    files
}

/// Returns the files that let `apt` use the vendor's repository.
fn source_files() -> [NodeAction; 4] {
    // Below 1000, `apt` keeps a newer version, whose database the older cannot read.
    let pin = format!("Package: grafana\nPin: version {VERSION}\nPin-Priority: 990");
    let renew = format!("APT::Update::Pre-Invoke {{ \"{FETCH_KEY_PATH} || true\"; }};");
    [
        file(SOURCE_PATH, render(&Source { key: KEY_PATH })),
        file(PIN_PATH, format!("# Written by ennead.\n{pin}\n")),
        script(FETCH_KEY_PATH, render(&FetchKey { key: KEY_PATH })),
        file(RENEW_KEY_PATH, format!("// Written by ennead.\n{renew}\n")),
    ]
}

/// Downloads the vendor's key for the first time.
fn fetch_key() -> NodeAction {
    NodeAction::Command {
        argv: vec![FETCH_KEY_PATH.to_owned()],
        stdin: None,
        user: "root".to_owned(),
        unless: Some(Condition::PathExists { path: KEY_PATH.into() }),
        deadline_s: KEY_DEADLINE_S,
    }
}

/// Returns the dashboards of all components that the platform runs, by the component's name. Two
/// clusters of the same service share one.
pub fn dashboards(context: &Context<'_>) -> BTreeMap<&'static str, String> {
    let mut names = BTreeMap::new();
    for node in context.fleet.nodes.values() {
        for component in components_of(context, node) {
            let text = component.offers(context, node).dashboard;
            if !text.is_empty() {
                names.entry(text).or_insert(component.name.as_str());
            }
        }
    }
    names.into_iter().map(|(text, name)| (name, with_events(&text))).collect()
}

/// Adds annotations for deploys, failovers, drills and other changes: alerts with the severity
/// `info`.
fn with_events(dashboard: &str) -> String {
    let marks = serde_json::json!({
        "name": "Events",
        "enable": true,
        "iconColor": "blue",
        "datasource": { "type": "prometheus", "uid": "prometheus" },
        "expr": "ALERTS{severity=\"info\", alertstate=\"firing\"}",
        "step": "30s",
        "titleFormat": "{{alertname}}",
        "textFormat": "{{who}} {{command}} {{instance}}",
    });

    let mut parsed: serde_json::Value = serde_json::from_str(dashboard).unwrap_or_default();
    parsed["annotations"] = serde_json::json!({ "list": [marks] });
    parsed.to_string()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use crate::Options;

    use super::*;

    #[test]
    fn dashboards_are_json_with_unique_ids() {
        let fleet = crate::orders::everything();
        let options = Options::default();
        let context = Context::new(&fleet, &options);

        let mut ids = BTreeSet::new();
        for (name, text) in dashboards(&context) {
            let parsed: serde_json::Value = serde_json::from_str(&text).expect(name);
            assert!(
                ids.insert(parsed["uid"].to_string()),
                "{name} has the same ID as another dashboard"
            );
        }
        assert!(ids.len() >= 6, "{ids:?}");
    }
}
