//! What Valkey needs on a node.

use std::net::Ipv4Addr;

use askama::Template;
use ennead_model::{Node, NodeAction, OnChange, Ref, RefKind, components};

use super::action::Action;
use super::caches::{METRICS_SECRET, PROBE_SECRET, secrets};
use super::instance::Nodes;
use super::{ADMIN_SECRET, Cache, NAME, Options, cache_secret, caches, memory_mib, replicas_least};
use crate::action::{
    directory, file, metrics, owned_file, passes, peers, secret_file, tcp, unit, unit_off,
};
use crate::declaration::Login;
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::monitoring::SERVER as METRICS_SERVER;
use crate::render::render;
use crate::{
    ComponentAction as _, Context, Declaration, Disruption, Endpoint, Exporter, Priority, Usage,
};

/// The nodes and caches, for the commands that run on the node.
pub(super) const NODES_PATH: &str = "/etc/valkey/nodes.json";
/// A file with only the administrator's password.
pub(super) const PASSWORD_PATH: &str = "/etc/valkey/admin.password";
/// Sentinel's initial settings. It saves what it learns in [`STATE_PATH`].
pub(super) const SENTINEL_PATH: &str = "/etc/valkey/sentinel.conf";
pub(super) const STATE_PATH: &str = "/var/lib/valkey/sentinel.conf";
/// Contains a directory for each cache.
pub(super) const DATA_DIRECTORY: &str = "/var/lib/valkey/caches";
const DROP_IN_DIRECTORY: &str = "/etc/systemd/system/valkey-server@.service.d";
const DROP_IN_PATH: &str = "/etc/systemd/system/valkey-server@.service.d/ennead.conf";
const SENTINEL_UNIT: &str = "ennead-sentinel.service";
const SENTINEL_UNIT_PATH: &str = "/etc/systemd/system/ennead-sentinel.service";

pub(super) const SENTINEL_PORT: u16 = 26379;
const METRICS_PORT: u16 = 9121;
const EXPORTER: &str = "prometheus-redis-exporter";
/// How long the primary must be silent before a replica takes over, in milliseconds.
const SILENT_MS: u32 = 3000;
/// Sentinel's failover timeout, in milliseconds. If two Sentinels start a failover at once, neither
/// gets a majority, and they retry after twice this time.
const FAILOVER_MS: u32 = 3000;
/// How long a primary that has lost its replicas still accepts writes, in seconds. Writes of this
/// time may be lost.
const LAG_S: u32 = 5;
/// Pause before systemd restarts the instance, in seconds: about as long as a failover usually
/// takes.
const RESTART_S: u32 = 6;
const HEALTH_DEADLINE_S: u32 = 60;

/// The certificate of instances and Sentinels, for clients and each other.
const SERVER: Purpose<'static> = Purpose {
    name: NAME.as_str(),
    common_name: NAME.as_str(),
    usage: Usage::Both,
    directory: "/etc/valkey/tls",
    owner: "root",
    group: NAME.as_str(),
};

#[derive(Template)]
#[template(path = "valkey/templates/valkey.conf", escape = "none")]
struct Config<'a> {
    address: Ipv4Addr,
    cache: &'a Cache,
    certificate: Purpose<'a>,
    ca: &'a str,
    admin: Ref,
    replicas_least: usize,
    lag_s: u32,
    is_at_home: bool,
    options: &'a Options,
}

#[derive(Template)]
#[template(path = "valkey/templates/users.acl", escape = "none")]
struct Users {
    admin: Ref,
    other_admin: Ref,
    metrics: Ref,
    probe: Ref,
    other_probe: Ref,
    password: Ref,
    other_password: Ref,
}

#[derive(Template)]
#[template(path = "valkey/templates/sentinel.conf", escape = "none")]
struct Sentinel<'a> {
    address: Ipv4Addr,
    port: u16,
    certificate: Purpose<'a>,
    ca: &'a str,
    caches: &'a [Cache],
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
    memory_max_mib: u64,
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let caches = caches(context.fleet);
    let data_dir = |path: &str| directory(path, NAME, NAME, 0o750);
    let port = |cache: &Cache| {
        tcp(cache.port, peers(&[NAME, components::CACHE_PROXY]), "replicas, and applications")
    };

    let mut declaration = Declaration {
        data: vec!["/var/lib/valkey".to_owned()],
        packages: vec!["valkey-server".to_owned(), "valkey-tools".to_owned()],
        directories: vec![
            directory("/etc/valkey", "root", NAME, 0o750),
            directory(SERVER.directory, "root", NAME, 0o750),
            data_dir("/var/lib/valkey"),
            data_dir(DATA_DIRECTORY),
            directory(DROP_IN_DIRECTORY, "root", "root", 0o755),
        ],
        certificates: vec![leaf(context, node, &SERVER)],
        secrets: secrets(context),
        files: files(context, node, &caches),
        priorities: vec![(SENTINEL_UNIT.to_owned(), Priority::Heartbeat)],
        prepare: vec![Action::StopUnused.to_node_action()],
        units: vec![restarts_for(SENTINEL_UNIT, [SENTINEL_PATH, SENTINEL_UNIT_PATH])],
        finish: vec![
            Action::LoadUsers.to_node_action(),
            // The package starts this unit.
            unit_off("valkey-server.service"),
        ],
        // The units would hand over too, but Sentinel stops first.
        leave: vec![Action::Leave.to_node_action()],
        ports: vec![
            tcp(SENTINEL_PORT, peers(&[NAME]), "Sentinels").direct(),
            tcp(METRICS_PORT, peers(&[components::PROMETHEUS]), "metrics"),
        ],
        metrics: caches.iter().map(endpoint).collect(),
        exporters: vec![exporter()],
        alerts: include_str!("alerts.yml").to_owned(),
        dashboard: include_str!("dashboard.json").to_owned(),
        health: Some(passes(Action::Test.command())),
        health_deadline_s: HEALTH_DEADLINE_S,
        disruption: Disruption::OneAtATime,
        memory_mib: memory_mib(context),
        ..Declaration::default()
    };

    for cache in &caches {
        declaration.directories.push(data_dir(&cache.data_directory()));
        declaration.priorities.push((cache.unit(), Priority::Query));
        declaration.units.push(restarts_for(&cache.unit(), [&cache.config_path(), DROP_IN_PATH]));
        declaration.ports.push(port(cache));
    }
    declaration
}

/// Returns the action after which a node's stopped instances follow the other nodes' primaries,
/// whoever led before.
pub fn forget_primaries() -> NodeAction {
    NodeAction::Absent { path: STATE_PATH.into() }
}

/// Returns a unit that restarts for these files, and for new certificates.
fn restarts_for(name: &str, paths: [&str; 2]) -> NodeAction {
    let keys = [SERVER.cert_path(), SERVER.key_path(), CA_PATH.into()];
    let watches: Vec<_> = paths.into_iter().map(Into::into).chain(keys).collect();
    unit(name, OnChange::Restart, &watches)
}

fn files(context: &Context<'_>, node: &Node, caches: &[Cache]) -> Vec<NodeAction> {
    let mut all: Vec<&Node> = context.fleet.running(NAME).collect();
    all.sort_by_key(|node| context.fleet.is_away(NAME, node));
    let all: Vec<Ipv4Addr> = all.iter().map(|node| node.address).collect();

    let admin = Ref::new(RefKind::Secret, ADMIN_SECRET);
    let sentinel = render(&Sentinel {
        address: node.address,
        port: SENTINEL_PORT,
        certificate: SERVER,
        ca: CA_PATH,
        caches,
        nodes: &all,
        quorum: all.len() / 2 + 1,
        admin: admin.clone(),
        other_admin: Ref::new(RefKind::OtherSecret, ADMIN_SECRET),
        silent_ms: SILENT_MS,
        failover_ms: FAILOVER_MS,
    });

    let replicas_least = replicas_least(context);
    let nodes = Nodes { own: node.address, all, replicas_least, caches: caches.to_vec() };
    let nodes = serde_json::to_string_pretty(&nodes).expect("plain data becomes JSON");
    let memory_max_mib = memory_max_mib(&context.options.valkey);
    let drop_in = DropIn { data_directory: DATA_DIRECTORY, restart_s: RESTART_S, memory_max_mib };

    let mut files = vec![
        owned_file(NODES_PATH, nodes + "\n", "root", NAME, 0o640),
        secret_file(PASSWORD_PATH, format!("{admin}\n"), "root", "root"),
        secret_file(SENTINEL_PATH, sentinel, "root", "root"),
        file(DROP_IN_PATH, render(&drop_in)),
        file(SENTINEL_UNIT_PATH, render(&SentinelUnit { state: STATE_PATH })),
    ];
    files.extend(caches.iter().flat_map(|cache| instance_files(context, node, cache)));
    files
}

/// Returns the memory at which the kernel kills an instance. A full cache needs its data twice
/// while it rewrites its log or fills a replica, and fragmentation may add half to both. The rest
/// is for the 256 MiB that Valkey keeps for a slow replica, and for its other buffers.
fn memory_max_mib(options: &Options) -> u64 {
    3 * u64::from(options.memory_mib) + 512
}

/// Returns the files of one instance. They do not depend on other caches, so the instance keeps
/// running while those come and go.
fn instance_files(context: &Context<'_>, node: &Node, cache: &Cache) -> [NodeAction; 2] {
    let secret = |name: &str| Ref::new(RefKind::Secret, name);
    let config = Config {
        address: node.address,
        cache,
        certificate: SERVER,
        ca: CA_PATH,
        admin: secret(ADMIN_SECRET),
        replicas_least: replicas_least(context),
        lag_s: LAG_S,
        is_at_home: context.fleet.is_at_home(NAME, node),
        options: &context.options.valkey,
    };
    let users = Users {
        admin: secret(ADMIN_SECRET),
        other_admin: Ref::new(RefKind::OtherSecret, ADMIN_SECRET),
        metrics: secret(METRICS_SECRET),
        probe: secret(PROBE_SECRET),
        other_probe: Ref::new(RefKind::OtherSecret, PROBE_SECRET),
        password: secret(&cache_secret(&cache.name)),
        other_password: Ref::new(RefKind::OtherSecret, cache_secret(&cache.name)),
    };

    [
        secret_file(&cache.config_path(), render(&config), "root", NAME),
        secret_file(&cache.users_path(), render(&users), "root", NAME),
    ]
}

/// One exporter serves all caches of a node: Prometheus names the instance in each request.
fn endpoint(cache: &Cache) -> Endpoint {
    let labels = [
        ("__metrics_path__", "/scrape".to_owned()),
        ("__param_target", format!("rediss://127.0.0.1:{}", cache.port)),
        ("cache", cache.name.clone()),
    ];
    Endpoint {
        login: Some(Login {
            user: "metrics".to_owned(),
            password_secret: METRICS_SECRET.to_owned(),
        }),
        labels: labels.map(|(name, value)| (name.to_owned(), value)).into(),
        ..metrics(EXPORTER, METRICS_PORT)
    }
}

fn exporter() -> Exporter {
    let arguments = [
        "--redis.addr=".to_owned(),
        "--redis.user=metrics".to_owned(),
        "--config-command=-".to_owned(),
        "--connection-timeout=3s".to_owned(),
        "--redis-only-metrics".to_owned(),
        "--exclude-latency-histogram-metrics".to_owned(),
        format!("--tls-ca-cert-file={CA_PATH}"),
        // The exporter cannot tell client certificates apart.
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
        file: None,
    }
}
