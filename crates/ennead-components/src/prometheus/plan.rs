//! What Prometheus and Alertmanager need on a node. Scrape targets and rules come from the
//! declarations of all components.

use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use camino::Utf8PathBuf;
use ennead_host::Command;
use ennead_model::{
    Condition, Entry, Node, NodeAction, OnChange, Ref, RefKind, SiteName, components,
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::{NAME, Options, database, grafana, incidents, remote_write, rules};
use crate::action::{directory, file, https_ok_as, peers, secret_file, slow_metrics, tcp, unit};
use crate::leaf::{CA_PATH, Purpose, identities, leaf};
use crate::metrics::{drop_in, restart_always};
use crate::monitoring::USER;
use crate::render::render;
use crate::{
    Context, Declaration, SecretKind, SecretRequest, Usage, components_of, kubelet, kubernetes,
};

const DIR: &str = "/etc/prometheus";
const TLS_DIRECTORY: &str = "/etc/prometheus/tls";
const RULES_DIRECTORY: &str = "/etc/prometheus/rules";
const CONFIG_PATH: &str = "/etc/prometheus/prometheus.yml";
const WEB_PATH: &str = "/etc/prometheus/web.yml";
const ARGUMENTS_PATH: &str = "/etc/default/prometheus";
pub(super) const ALERTS_CONFIG_PATH: &str = "/etc/prometheus/alertmanager.yml";
pub(super) const ALERTS_WEB_PATH: &str = "/etc/prometheus/alertmanager-web.yml";
const ALERTS_CLUSTER_PATH: &str = "/etc/prometheus/alertmanager-cluster.yml";
/// Alertmanager reads it for each mail. In a file of its own, a password needs no quoting.
const MAIL_PASSWORD_PATH: &str = "/etc/prometheus/alerts-email.password";
const ALERTS_ARGUMENTS_PATH: &str = "/etc/default/prometheus-alertmanager";

const PROBE_CONFIG_PATH: &str = "/etc/prometheus/blackbox.yml";
const PROBE_ARGUMENTS_PATH: &str = "/etc/default/prometheus-blackbox-exporter";

pub(super) const PORT: u16 = 9090;
/// The port of the blackbox exporter, on loopback. It probes the entries' addresses the way users
/// reach them.
const PROBE_PORT: u16 = 9115;
const ALERTS_PORT: u16 = 9093;
const CLUSTER_PORT: u16 = 9094;
/// Memory of Prometheus and Alertmanager, in MiB. Measured with three nodes: 99 and 46; the rest is
/// an estimate for more nodes.
const MEMORY_MIB: u32 = 384;
/// How long Prometheus and Alertmanager may take to become ready, in seconds: Prometheus replays
/// its log of the last hours when it starts.
const HEALTH_DEADLINE_S: u32 = 60;

/// The certificate that Prometheus, Alertmanager and Grafana present.
pub(super) const CERTIFICATE: Purpose<'static> = Purpose {
    name: NAME.as_str(),
    common_name: NAME.as_str(),
    usage: Usage::Both,
    directory: TLS_DIRECTORY,
    owner: "root",
    group: USER,
};

/// The name in that certificate, as a list.
const PEERS: &[&str] = &[CERTIFICATE.common_name];

/// A scrape job: the same metrics from several nodes.
struct Job<'a> {
    /// A user and the file that holds the password.
    login: Option<(String, String)>,
    targets: Vec<Target<'a>>,
}

struct Target<'a> {
    node: &'a Node,
    port: u16,
    labels: Vec<(String, String)>,
}

#[derive(Template)]
#[template(path = "prometheus/templates/prometheus.yml", escape = "none")]
struct Config<'a> {
    platform: &'a str,
    rules: Vec<String>,
    app_rules: &'a str,
    jobs: BTreeMap<String, Job<'a>>,
    alertmanagers: Vec<&'a Node>,
    alerts_port: u16,
    /// The addresses of the public entries, with the entry's name and the site.
    entries: Vec<(String, String, Ref)>,
    probe_port: u16,
    /// The nodes with the Kubernetes API, which lists the pods.
    api_servers: Vec<&'a Node>,
    api_port: u16,
    pods_port: u16,
    ca: &'a str,
    certificate: Purpose<'a>,
}

#[derive(Template)]
#[template(path = "prometheus/templates/alertmanager.yml", escape = "none")]
struct AlertsConfig<'a> {
    platform: &'a str,
    webhooks: Vec<String>,
    slack: Option<String>,
    heartbeat: Option<String>,
    pagerduty: Option<Ref>,
    options: &'a Options,
}

/// TLS settings of Prometheus, of Alertmanager, and of connections between Alertmanagers.
#[derive(Template)]
#[template(path = "prometheus/templates/tls.yml", escape = "none")]
struct Tls<'a> {
    ca: &'a str,
    certificate: Purpose<'a>,
    clients: String,
    is_client: bool,
}

#[derive(Template)]
#[template(path = "prometheus/templates/arguments", escape = "none")]
struct Arguments<'a> {
    address: String,
    port: u16,
    web: &'a str,
    disk_gib: u32,
}

#[derive(Template)]
#[template(path = "prometheus/templates/alertmanager-arguments", escape = "none")]
struct AlertsArguments<'a> {
    address: String,
    port: u16,
    web: &'a str,
    config: &'a str,
    cluster: &'a str,
    cluster_port: u16,
    peers: Vec<&'a Node>,
}

#[derive(Template)]
#[template(path = "prometheus/templates/blackbox-arguments", escape = "none")]
struct ProbeArguments<'a> {
    config: &'a str,
    port: u16,
}

/// The part of the declaration that does not depend on other components.
pub(super) fn offers(context: &Context<'_>, node: &Node) -> Declaration {
    let mut ports = vec![
        tcp(PORT, peers(&[NAME]), "Prometheus").accepts(PEERS),
        tcp(ALERTS_PORT, peers(&[NAME]), "Alertmanager").accepts(PEERS),
        tcp(CLUSTER_PORT, peers(&[NAME]), "other Alertmanagers").accepts(PEERS),
    ];
    ports.extend(context.options.prometheus.grafana.then(grafana::port));

    Declaration {
        certificates: vec![leaf(context, node, &CERTIFICATE)],
        units: units(&[]),
        ports,
        memory_mib: MEMORY_MIB,
        disk_gib: context.options.prometheus.disk_gib,
        metrics: vec![
            slow_metrics(NAME, PORT),
            slow_metrics("prometheus-alertmanager", ALERTS_PORT),
        ],
        alerts: include_str!("alerts.yml").to_owned(),
        dashboard: include_str!("dashboard.json").to_owned(),
        ..Declaration::default()
    }
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let options = &context.options.prometheus;
    let address = node.address.to_string();

    let tls = |is_client| {
        let clients = identities(&[NAME]);
        render(&Tls { ca: CA_PATH, certificate: CERTIFICATE, clients, is_client })
    };

    let arguments = Arguments {
        address: address.clone(),
        port: PORT,
        web: WEB_PATH,
        disk_gib: options.disk_gib,
    };
    let probes = ProbeArguments { config: PROBE_CONFIG_PATH, port: PROBE_PORT };
    let alerts_arguments = AlertsArguments {
        address,
        port: ALERTS_PORT,
        web: ALERTS_WEB_PATH,
        config: ALERTS_CONFIG_PATH,
        cluster: ALERTS_CLUSTER_PATH,
        cluster_port: CLUSTER_PORT,
        peers: context.fleet.running(NAME).filter(|peer| peer.name != node.name).collect(),
    };

    let (scraped, watched) = scraped(context, node);
    let alerts_config = render(&alerts_config(&context.fleet.platform, options));
    let mut files = vec![
        file(WEB_PATH, tls(false)),
        file(ARGUMENTS_PATH, render(&arguments)),
        file(PROBE_CONFIG_PATH, include_str!("templates/blackbox.yml")),
        file(PROBE_ARGUMENTS_PATH, render(&probes)),
        mail_password(options),
        secret_file(ALERTS_CONFIG_PATH, alerts_config, "root", USER),
        file(ALERTS_WEB_PATH, tls(false)),
        file(ALERTS_CLUSTER_PATH, tls(true)),
        file(ALERTS_ARGUMENTS_PATH, render(&alerts_arguments)),
    ];
    files.extend(scraped);

    let mut declaration = Declaration {
        packages: PACKAGES.map(str::to_owned).into(),
        directories: vec![
            directory(DIR, "root", "root", 0o755),
            directory(RULES_DIRECTORY, "root", "root", 0o755),
            directory(TLS_DIRECTORY, "root", USER, 0o750),
        ],
        secrets: secrets(options),
        files,
        prepare: rules::install(options).into(),
        units: units(&watched),
        health: Some(Condition::All {
            of: vec![
                https_ok_as(&CERTIFICATE, format!("https://{}:{PORT}/-/ready", node.address)),
                https_ok_as(&CERTIFICATE, alerts_url(node, "/-/ready")),
            ],
        }),
        health_deadline_s: HEALTH_DEADLINE_S,
        ..offers(context, node)
    };

    for name in SERVICES {
        restart_always(&mut declaration, name);
    }
    database::add(&mut declaration, context, node);
    incidents::add(&mut declaration, options, node);
    remote_write::add(&mut declaration, context, node);
    if options.grafana {
        grafana::add(&mut declaration, context, node);
    }
    declaration
}

/// Returns the entry's name, the site and the address for each public address.
fn entries(context: &Context<'_>) -> Vec<(String, String, Ref)> {
    let address = |entry: &Entry, site: &SiteName| {
        let ip = Ref::new(RefKind::FloatingIp, format!("{}/{site}", entry.name));
        (entry.name.to_string(), site.to_string(), ip)
    };
    let all = context.fleet.entries.values();
    all.flat_map(|entry| entry.sites.iter().map(move |site| address(entry, site))).collect()
}

/// Debian's packages. `curl` queries Alertmanager for firing alerts.
const PACKAGES: [&str; 4] =
    ["prometheus", "prometheus-alertmanager", "prometheus-blackbox-exporter", "curl"];

/// Debian's services, in the order in which they start.
const SERVICES: [&str; 3] = [
    "prometheus-blackbox-exporter.service",
    "prometheus-alertmanager.service",
    "prometheus.service",
];

/// Returns the units. The daemons reload their own certificate for each connection, but read other
/// files only when they start.
fn units(watched: &[String]) -> Vec<NodeAction> {
    let probes = vec![PROBE_CONFIG_PATH, PROBE_ARGUMENTS_PATH];
    let alerts = vec![ALERTS_CONFIG_PATH, ALERTS_ARGUMENTS_PATH, ALERTS_CLUSTER_PATH, CA_PATH];
    let metrics = [CONFIG_PATH, ARGUMENTS_PATH, WEB_PATH, CA_PATH].into_iter();
    let metrics = metrics.chain(watched.iter().map(String::as_str)).collect();

    let all = SERVICES.into_iter().zip([probes, alerts, metrics]);
    all.map(|(name, files)| {
        let mut watches: Vec<Utf8PathBuf> = files.into_iter().map(Into::into).collect();
        watches.push(drop_in(name).into());
        unit(name, OnChange::Restart, &watches)
    })
    .collect()
}

/// Returns the configuration of Prometheus with its rules and passwords, and the paths of the rules
/// and passwords.
fn scraped(context: &Context<'_>, own: &Node) -> (Vec<NodeAction>, Vec<String>) {
    let (mut jobs, mut rules) = (BTreeMap::new(), BTreeMap::new());
    let mut passwords = BTreeSet::new();
    for node in context.fleet.nodes.values() {
        for component in components_of(context, node) {
            let offers = component.offers(context, node);
            for endpoint in offers.metrics {
                let login = endpoint.login.map(|login| {
                    passwords.insert(login.password_secret.clone());
                    (login.user, format!("{DIR}/{}.password", login.password_secret))
                });
                let target = Target { node, port: endpoint.port, labels: endpoint.labels };
                let job = Job { login, targets: Vec::new() };
                jobs.entry(endpoint.job).or_insert(job).targets.push(target);
            }
            if !offers.alerts.is_empty() {
                let path = format!("{RULES_DIRECTORY}/{}.yml", component.name);
                rules.insert(path, offers.alerts);
            }
        }
    }

    let config = Config {
        platform: &context.fleet.platform,
        rules: rules.keys().cloned().collect(),
        app_rules: rules::PATH,
        jobs,
        alertmanagers: context.fleet.running(NAME).collect(),
        alerts_port: ALERTS_PORT,
        entries: entries(context),
        probe_port: PROBE_PORT,
        api_servers: context.fleet.running(components::KUBERNETES).collect(),
        api_port: kubernetes::API_PORT,
        pods_port: kubelet::METRICS_PORT,
        ca: CA_PATH,
        certificate: CERTIFICATE,
    };

    let text = [render(&config), remote_write::config(context, own)].concat();
    let mut files = vec![file(CONFIG_PATH, text)];
    let mut watched = config.rules;
    files.extend(rules.into_iter().map(|(path, text)| file(&path, text)));
    for secret in passwords {
        let path = format!("{DIR}/{secret}.password");
        let password = Ref::new(RefKind::Secret, secret).to_string();
        files.push(secret_file(&path, password, "root", USER));
        watched.push(path);
    }
    (files, watched)
}

const WEBHOOK_SECRET: &str = "alerts-webhook";
const SLACK_SECRET: &str = "alerts-slack";
const HEARTBEAT_SECRET: &str = "alerts-heartbeat";
pub(super) const PAGERDUTY_SECRET: &str = "alerts-pagerduty";
const EMAIL_SECRET: &str = "alerts-email";
/// Each severity, the matchers of its alerts, and how often they are repeated.
const SLACK_ROUTES: [(&str, &str, &str); 3] = [
    ("critical", "severity = critical", "1h"),
    ("warning", "severity != critical, severity != info", "12h"),
    ("info", "severity = info", "12h"),
];
/// Placeholder for a secret in a URL of the spec.
const PLACEHOLDER: &str = "{secret}";

fn alerts_config<'a>(platform: &'a str, options: &'a Options) -> AlertsConfig<'a> {
    let filled = |url: &String, secret| {
        url.replace(PLACEHOLDER, &Ref::new(RefKind::Secret, secret).to_string())
    };
    AlertsConfig {
        platform,
        webhooks: options.webhooks.iter().map(|url| filled(url, WEBHOOK_SECRET)).collect(),
        slack: options.slack.as_ref().map(|url| filled(url, SLACK_SECRET)),
        heartbeat: options.heartbeat.as_ref().map(|url| filled(url, HEARTBEAT_SECRET)),
        pagerduty: options.pagerduty.then(|| Ref::new(RefKind::Secret, PAGERDUTY_SECRET)),
        options,
    }
}

fn logs_in_for_mail(options: &Options) -> bool {
    options.email.as_ref().is_some_and(|email| email.user.is_some())
}

fn mail_password(options: &Options) -> NodeAction {
    if !logs_in_for_mail(options) {
        return NodeAction::Absent { path: MAIL_PASSWORD_PATH.into() };
    }
    let password = Ref::new(RefKind::Secret, EMAIL_SECRET).to_string();
    secret_file(MAIL_PASSWORD_PATH, password, "root", USER)
}

/// Returns the secrets that the receivers of alerts need. The operator sets their values.
fn secrets(options: &Options) -> Vec<SecretRequest> {
    let password = SecretRequest { name: EMAIL_SECRET.to_owned(), kind: SecretKind::MailPassword };
    let has_secret = |url: &String| url.contains(PLACEHOLDER);

    [
        (options.webhooks.iter().any(has_secret), WEBHOOK_SECRET, "secret part of `webhooks`"),
        (options.slack.iter().any(has_secret), SLACK_SECRET, "secret part of `slack`"),
        (options.heartbeat.iter().any(has_secret), HEARTBEAT_SECRET, "secret part of `heartbeat`"),
        (options.pagerduty, PAGERDUTY_SECRET, "integration key of PagerDuty"),
    ]
    .into_iter()
    .filter(|(is_needed, ..)| *is_needed)
    .map(|(_, name, purpose)| SecretRequest {
        name: name.to_owned(),
        kind: SecretKind::Issued(format!("{purpose}, through which alerts are sent")),
    })
    .chain(logs_in_for_mail(options).then_some(password))
    .collect()
}

pub(super) fn alerts_url(node: &Node, path: &str) -> String {
    format!("https://{}:{ALERTS_PORT}{path}", node.address)
}

pub(super) fn curl() -> Command {
    let limits = ["--silent", "--show-error", "--fail", "--max-time", "5"];
    let (certificate, key) = (CERTIFICATE.cert_path(), CERTIFICATE.key_path());
    let login = ["--cacert", CA_PATH, "--cert", certificate.as_str(), "--key", key.as_str()];
    Command::new("curl").args(limits).args(login)
}

/// Returns the command that evaluates an expression on a node with Prometheus. It prints the
/// response of `/api/v1/query`.
pub fn query(node: &Node, expression: &str) -> Command {
    let url = format!("https://{}:{PORT}/api/v1/query", node.address);
    curl().args(["--data-urlencode", &format!("query={expression}"), &url])
}

/// The times at which an expression is evaluated, in seconds since 1970.
#[derive(Debug, Clone, Copy)]
pub struct TimeRange {
    pub start: i64,
    pub end: i64,
    pub step: i64,
}

/// Returns the command that evaluates expressions on a node with Prometheus. It prints a line with
/// the response of `/api/v1/query_range` for each.
pub fn queries(node: &Node, expressions: &[(&str, TimeRange)]) -> Command {
    let url = |&(expression, TimeRange { start, end, step }): &(&str, TimeRange)| {
        let query = utf8_percent_encode(expression, NON_ALPHANUMERIC);
        format!(
            "https://{}:{PORT}/api/v1/query_range?start={start}&end={end}&step={step}&query={query}",
            node.address
        )
    };

    // One wrong expression must not hide the answers to the others.
    let limits = ["--connect-timeout", "3", "--max-time", "20"];
    curl()
        .args(limits)
        .args(["--no-fail", "--fail-early", "--write-out", "\\n"])
        .args(expressions.iter().map(url))
}

/// Returns the command that prints the firing alerts, on a node with Alertmanager: the response of
/// `/api/v2/alerts` without alerts that are silenced or inhibited.
pub fn alerts_request(node: &Node) -> Command {
    let address = node.address.to_string();
    alerts_api(&address, "alerts?silenced=false&inhibited=false")
}

/// Returns the command that sends a request to Alertmanager's API, on its node.
pub fn alerts_api(address: &str, path: &str) -> Command {
    curl().arg(format!("https://{address}:{ALERTS_PORT}/api/v2/{path}"))
}
