//! What Valkey needs on a node.

use std::net::Ipv4Addr;

use askama::Template;
use ennead_host::Command;
use ennead_model::{Node, NodeAction, OnChange, Ref, RefKind};
use serde::{Deserialize, Serialize};

use super::users::{self, ADMIN_SECRET, DATABASES, METRICS_SECRET, User};
use super::{NAME, Options, PORT, replicas_least};
use crate::action::{
    directory, file, metrics, owned_file, peers, script, secret_file, succeeds, tcp, unit,
    unit_off, verb,
};
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::metrics::SERVER as METRICS_SERVER;
use crate::render::render;
use crate::{Context, Declaration, Disruption, Endpoint, Exporter, Priority, Usage};

/// The addresses of all instances, for the commands that run on the node.
pub(super) const NODES_PATH: &str = "/etc/valkey/nodes.json";
/// A file with only the administrator's password.
const PASSWORD_PATH: &str = "/etc/valkey/admin.password";
/// The instance's settings. After a failover, Sentinel tries to make the instance save its new role here, which fails.
/// So the action `follow` writes the role to [`ROLE_PATH`] before each start.
const CONFIG_PATH: &str = "/etc/valkey/valkey.conf";
const USERS_PATH: &str = "/etc/valkey/users.acl";
/// Sentinel's initial settings. It saves what it learns in [`STATE_PATH`].
pub(super) const SENTINEL_PATH: &str = "/etc/valkey/sentinel.conf";
pub(super) const STATE_PATH: &str = "/var/lib/valkey/sentinel.conf";
/// The file that names the instance that this one replicates. It is empty on the primary.
pub(super) const ROLE_PATH: &str = "/var/lib/valkey/role.conf";
const DATA_DIRECTORY: &str = "/var/lib/valkey/data";
const DROP_IN_PATH: &str = "/etc/systemd/system/valkey-server.service.d/ennead.conf";
const SENTINEL_UNIT_PATH: &str = "/etc/systemd/system/ennead-sentinel.service";

/// Script that prints how much memory the keys of each application take.
pub(super) const USAGE_PATH: &str = "/etc/valkey/usage";
const USAGE_UNITS: &str = "/etc/systemd/system/ennead-cache-usage";

const SENTINEL_PORT: u16 = 26379;
const METRICS_PORT: u16 = 9121;
const EXPORTER: &str = "prometheus-redis-exporter";
/// How long the primary must be silent before a replica takes over, in milliseconds.
const SILENT_MS: u32 = 3000;
/// Sentinel's failover timeout, in milliseconds. If two Sentinels start a failover at once, neither gets a majority,
/// and they retry after twice this time.
const FAILOVER_MS: u32 = 3000;
/// How long a primary that has lost its replicas still accepts writes, in seconds. Writes of this time may be lost.
const LAG_S: u32 = 5;
/// Pause before systemd restarts the instance, in seconds: about as long as a failover usually takes.
const RESTART_S: u32 = 6;
const SETTLE_DEADLINE_S: u32 = 30;
const HEALTH_DEADLINE_S: u32 = 60;

/// The certificate of instances and Sentinels, for clients and each other.
const SERVER: Purpose<'static> = Purpose {
    name: NAME,
    common_name: NAME,
    usage: Usage::Both,
    directory: "/etc/valkey/tls",
    owner: "root",
    group: NAME,
};

/// The addresses of the nodes that run Valkey.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Nodes {
    /// This node's address.
    pub own: Ipv4Addr,
    /// The addresses of all nodes, those in the home site first. On a new platform, the first is the primary.
    pub all: Vec<Ipv4Addr>,
    /// How many replicas a primary needs to accept writes.
    pub replicas_least: usize,
}

#[derive(Template)]
#[template(path = "valkey/templates/valkey.conf", escape = "none")]
struct Config<'a> {
    address: Ipv4Addr,
    port: u16,
    certificate: Purpose<'a>,
    ca: &'a str,
    users: &'a str,
    databases: u32,
    role: &'a str,
    admin: Ref,
    replicas_least: usize,
    lag_s: u32,
    is_at_home: bool,
    data_directory: &'a str,
    options: &'a Options,
}

#[derive(Template)]
#[template(path = "valkey/templates/users.acl", escape = "none")]
struct Users {
    admin: Ref,
    other_admin: Ref,
    metrics: Ref,
    apps: Vec<User>,
}

#[derive(Template)]
#[template(path = "valkey/templates/sentinel.conf", escape = "none")]
struct Sentinel<'a> {
    address: Ipv4Addr,
    port: u16,
    certificate: Purpose<'a>,
    ca: &'a str,
    valkey_port: u16,
    nodes: &'a [Ipv4Addr],
    quorum: usize,
    admin: Ref,
    other_admin: Ref,
    silent_ms: u32,
    failover_ms: u32,
}

#[derive(Template)]
#[template(path = "valkey/templates/ennead-sentinel.service", escape = "none")]
struct SentinelUnit<'a> {
    state: &'a str,
}

#[derive(Template)]
#[template(path = "valkey/templates/drop-in.conf", escape = "none")]
struct DropIn {
    data_directory: &'static str,
    restart_s: u32,
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let keys = [SERVER.cert_path(), SERVER.key_path(), CA_PATH.into()];
    let watching = |paths: &[&str]| {
        let paths = paths.iter().map(|&path| path.into());
        paths.chain(keys.clone()).collect::<Vec<_>>()
    };
    let old = ["valkey-server@6379.service", "valkey-server@6380.service", "ennead-valkey.timer"];
    let mut units = old.map(unit_off).to_vec();
    units.extend([
        unit(
            "ennead-sentinel.service",
            OnChange::Restart,
            &watching(&[SENTINEL_PATH, SENTINEL_UNIT_PATH]),
        ),
        unit("valkey-server.service", OnChange::Restart, &watching(&[CONFIG_PATH, DROP_IN_PATH])),
        unit(
            "ennead-cache-usage.timer",
            OnChange::Restart,
            &[format!("{USAGE_UNITS}.timer").into()],
        ),
    ]);
    Declaration {
        data: vec!["/var/lib/valkey".to_owned()],
        packages: vec!["valkey-server".to_owned(), "valkey-tools".to_owned()],
        directories: vec![
            directory("/etc/valkey", "root", NAME, 0o750),
            directory(SERVER.directory, "root", NAME, 0o750),
            directory("/var/lib/valkey", NAME, NAME, 0o750),
            directory(DATA_DIRECTORY, NAME, NAME, 0o750),
            directory("/etc/systemd/system/valkey-server.service.d", "root", "root", 0o755),
        ],
        certificates: vec![leaf(context, node, &SERVER)],
        secrets: users::secrets(context),
        files: files(context, node),
        priorities: vec![
            ("valkey-server.service".to_owned(), Priority::Query),
            ("ennead-sentinel.service".to_owned(), Priority::Heartbeat),
        ],
        units,
        finish: vec![verb("settle", &(), SETTLE_DEADLINE_S)],
        // The unit would hand over too, but its Sentinel stops first.
        leave: vec![verb("hand-over", &(), SETTLE_DEADLINE_S)],
        ports: vec![
            tcp(PORT, peers(&[NAME, "kubelet"]), "replicas, and applications"),
            tcp(SENTINEL_PORT, peers(&[NAME]), "Sentinels"),
            tcp(METRICS_PORT, peers(&["prometheus"]), "metrics"),
        ],
        metrics: vec![Endpoint {
            login: Some(("metrics".to_owned(), METRICS_SECRET.to_owned())),
            ..metrics(EXPORTER, METRICS_PORT)
        }],
        exporters: vec![exporter()],
        alerts: include_str!("alerts.yml").to_owned(),
        dashboard: include_str!("dashboard.json").to_owned(),
        health: Some(succeeds(&["/usr/local/bin/ennead", "node", "act", NAME, "test"])),
        health_deadline_s: HEALTH_DEADLINE_S,
        disruption: Disruption::OneAtATime,
        memory_mib: context.options.valkey.memory_mib,
        ..Declaration::default()
    }
}

fn files(context: &Context<'_>, node: &Node) -> Vec<NodeAction> {
    let mut all: Vec<&Node> = context.fleet.running(NAME).collect();
    all.sort_by_key(|node| context.fleet.is_away(NAME, node));
    let all: Vec<Ipv4Addr> = all.iter().map(|node| node.address).collect();
    let secret = |name: &str| Ref::new(RefKind::Secret, name);
    let admin = secret(ADMIN_SECRET);
    let other_admin = Ref::new(RefKind::OtherSecret, ADMIN_SECRET);
    let config = Config {
        address: node.address,
        port: PORT,
        certificate: SERVER,
        ca: CA_PATH,
        users: USERS_PATH,
        databases: DATABASES,
        role: ROLE_PATH,
        admin: admin.clone(),
        replicas_least: replicas_least(context),
        lag_s: LAG_S,
        is_at_home: context.fleet.is_at_home(NAME, node),
        data_directory: DATA_DIRECTORY,
        options: &context.options.valkey,
    };
    let sentinel = Sentinel {
        address: node.address,
        port: SENTINEL_PORT,
        certificate: SERVER,
        ca: CA_PATH,
        valkey_port: PORT,
        nodes: &all,
        quorum: all.len() / 2 + 1,
        admin: admin.clone(),
        other_admin: other_admin.clone(),
        silent_ms: SILENT_MS,
        failover_ms: FAILOVER_MS,
    };
    let users = Users {
        admin: admin.clone(),
        other_admin,
        metrics: secret(METRICS_SECRET),
        apps: users::users(context),
    };
    let nodes =
        Nodes { own: node.address, all: all.clone(), replicas_least: config.replicas_least };
    let nodes = serde_json::to_string_pretty(&nodes).expect("plain data becomes JSON");
    vec![
        owned_file(NODES_PATH, nodes + "\n", "root", NAME, 0o640),
        secret_file(PASSWORD_PATH, format!("{admin}\n"), "root", "root"),
        secret_file(CONFIG_PATH, render(&config), "root", NAME),
        secret_file(USERS_PATH, render(&users), "root", NAME),
        secret_file(SENTINEL_PATH, render(&sentinel), "root", "root"),
        file(
            DROP_IN_PATH,
            render(&DropIn { data_directory: DATA_DIRECTORY, restart_s: RESTART_S }),
        ),
        file(SENTINEL_UNIT_PATH, render(&SentinelUnit { state: STATE_PATH })),
        script(USAGE_PATH, include_str!("templates/usage")),
        file(
            &format!("{USAGE_UNITS}.service"),
            include_str!("templates/ennead-cache-usage.service"),
        ),
        file(&format!("{USAGE_UNITS}.timer"), include_str!("templates/ennead-cache-usage.timer")),
    ]
}

fn exporter() -> Exporter {
    let arguments = [
        format!("--redis.addr=rediss://127.0.0.1:{PORT}"),
        "--redis.user=metrics".to_owned(),
        "--config-command=-".to_owned(),
        "--connection-timeout=3s".to_owned(),
        "--redis-only-metrics".to_owned(),
        "--exclude-latency-histogram-metrics".to_owned(),
        format!("--tls-ca-cert-file={CA_PATH}"),
        // It cannot tell certificates apart.
        "--basic-auth-username=metrics".to_owned(),
        format!("--tls-server-cert-file={}", METRICS_SERVER.cert_path()),
        format!("--tls-server-key-file={}", METRICS_SERVER.key_path()),
    ];
    Exporter {
        package: EXPORTER.to_owned(),
        port: METRICS_PORT,
        arguments: arguments.to_vec(),
        login: format!(
            "REDIS_PASSWORD='{0}'\nREDIS_EXPORTER_BASIC_AUTH_PASSWORD='{0}'",
            Ref::new(RefKind::Secret, METRICS_SECRET)
        ),
        user: "prometheus".to_owned(),
    }
}

/// Returns a shell script in which `$client` is `valkey-cli` as the administrator. It reads the password from a file,
/// so no argument contains it.
fn with_client(script: &str) -> Command {
    let client = format!("valkey-cli --tls --cacert {CA_PATH} --user admin");
    let script =
        format!("export REDISCLI_AUTH=$(cat {PASSWORD_PATH}); client='{client}'; {script}");
    Command::new("sh").args(["-c", &script, "valkey-cli"])
}

/// Returns the command `valkey-cli` for an instance.
pub(super) fn client(address: Ipv4Addr) -> Command {
    with_client(r#"exec $client -t 1 -h "$@""#).arg(address.to_string())
}

/// Returns the command `valkey-cli` for the node's Sentinel.
pub(super) fn sentinel() -> Command {
    client(Ipv4Addr::LOCALHOST).args(["-p", &SENTINEL_PORT.to_string()])
}

/// Returns the command that opens a console on the primary. It works on any node with an instance.
pub fn console(arguments: &[String]) -> Command {
    let script = r#"primary=$($client INFO replication | tr -d '\r' | sed -n 's/^master_host://p')
        exec $client -h "${primary:-127.0.0.1}" "$@""#;
    with_client(script).args(arguments)
}
