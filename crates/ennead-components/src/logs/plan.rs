//! What a log store needs on a node.

use askama::Template;
use ennead_model::{Condition, Node, NodeAction, NodeName, OnChange, Ref, RefKind, components};

use super::observe::NODES_PATH;
use super::search::SOCKET;
use super::{NAME, PORT};
use crate::action::{
    directory, file, https_ok_as, peers, secret_file, slow_metrics, tcp, unit, unit_off,
};
use crate::artifact::LOGS;
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::render::render;
use crate::system_disk::{RESERVE_MAX_PERCENT, size_mib};
use crate::{Certificate, Context, Declaration, Peers, SecretRequest, Usage};

const STORE: &str = "ennead-logs.service";
const STORE_PATH: &str = "/etc/systemd/system/ennead-logs.service";
const PROXY: &str = "ennead-logs-proxy.service";
const PROXY_PATH: &str = "/etc/systemd/system/ennead-logs-proxy.service";
const CONFIG_PATH: &str = "/etc/ennead/logs/proxy.cfg";
const PASSWORD_PATH: &str = "/etc/ennead/logs/password";
const TLS_DIRECTORY: &str = "/etc/ennead/logs";
/// HAProxy expects the key at the certificate's path with `.key` appended.
const KEY_PATH: &str = "/etc/ennead/logs/logs.pem.key";
/// The store's password. It prevents other processes on the node from reading and writing logs.
const SECRET: &str = "logs-store";
const USER: &str = "victoria-logs";
/// The port of the store itself, on loopback.
const STORE_PORT: u16 = 9428;
/// The default port of Elasticsearch, so that its clients need no other setting.
const SHIPPERS_PORT: u16 = 9200;
/// How many connections that port takes. One pod may have half of them.
const SHIPPERS_MAX: u32 = 100;
const KEPT_DAYS: u32 = 90;
const HEALTH_DEADLINE_S: u32 = 30;
/// The memory of the store and HAProxy together, in MiB.
const MEMORY_MIB: u32 = 300;
/// Heap size in MiB above which the store collects garbage more often.
const HEAP_MIB: u32 = 200;
const CACHES_MIB: u32 = 128;

/// The certificates that write logs, read metrics, check health, and search for deploy keys.
const CLIENTS: &[&str] = &["journal", "prometheus", NAME.as_str(), crate::registry::PUSHER_NAME];

const SERVER: Purpose<'static> = Purpose {
    name: NAME.as_str(),
    common_name: NAME.as_str(),
    usage: Usage::Both,
    directory: TLS_DIRECTORY,
    owner: "root",
    group: "root",
};

#[derive(Template)]
#[template(path = "logs/templates/store.service", escape = "none")]
struct Store<'a> {
    program: String,
    port: u16,
    user: &'a str,
    password: &'a str,
    days: u32,
    max_gib: u32,
    free_mib: u64,
    caches_mib: u32,
    heap_mib: u32,
}

#[derive(Template)]
#[template(path = "logs/templates/proxy.service", escape = "none")]
struct Proxy<'a> {
    config: &'a str,
}

#[derive(Template)]
#[template(path = "logs/templates/proxy.cfg", escape = "none")]
struct Config<'a> {
    address: String,
    port: u16,
    shippers_port: u16,
    certificate: Purpose<'a>,
    ca: &'a str,
    clients: &'a [&'a str],
    socket: &'a str,
    user: &'a str,
    password: Ref,
    store_port: u16,
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let max_gib = context.options.logs.disk_gib;
    let certificate = Certificate { key_path: KEY_PATH.into(), ..leaf(context, node, &SERVER) };

    let store_watches = [STORE_PATH.into(), PASSWORD_PATH.into()];
    let proxy_watches = [PROXY_PATH, CONFIG_PATH, KEY_PATH, CA_PATH].map(Into::into);
    let mut units = vec![
        unit(STORE, OnChange::Restart, &store_watches),
        unit(PROXY, OnChange::Restart, &proxy_watches),
    ];
    if !node.components.contains(components::HAPROXY) {
        // The package starts this unit, but nothing uses it: the log store has its own HAProxy.
        units.push(unit_off("haproxy.service"));
    }

    Declaration {
        data: vec!["/var/lib/ennead-logs".to_owned()],
        artifacts: vec![LOGS.id.to_owned()],
        packages: ["haproxy", "curl"].map(str::to_owned).to_vec(),
        users: vec![NodeAction::User {
            name: USER.to_owned(),
            home: "/var/lib/ennead-logs".into(),
            groups: Vec::new(),
        }],
        directories: vec![directory(TLS_DIRECTORY, "root", USER, 0o750)],
        certificates: vec![certificate],
        secrets: vec![SecretRequest::generated(
            SECRET,
            "password of the log store, used by its load balancer",
        )],
        files: files(context, node),
        units,
        ports: vec![
            tcp(PORT, Peers::Fleet, "logs of all nodes").accepts(CLIENTS),
            tcp(SHIPPERS_PORT, peers(&[components::KUBELET]), "logs that containers ship")
                .for_containers_up_to(SHIPPERS_MAX / 2),
        ],
        metrics: vec![slow_metrics("ennead-logs", PORT)],
        health: Some(healthy(node)),
        health_deadline_s: HEALTH_DEADLINE_S,
        memory_mib: MEMORY_MIB,
        disk_gib: max_gib,
        alerts: include_str!("alerts.yml").to_owned(),
        ..Declaration::default()
    }
}

fn files(context: &Context<'_>, node: &Node) -> Vec<NodeAction> {
    let password = Ref::new(RefKind::Secret, SECRET);
    let store = Store {
        program: LOGS.dir().join("victoria-logs").into_string(),
        port: STORE_PORT,
        user: USER,
        password: PASSWORD_PATH,
        days: KEPT_DAYS,
        max_gib: context.options.logs.disk_gib,
        // The store never deletes its last two days. So it stops before pods are evicted, and while
        // backups still have room.
        free_mib: size_mib(node) * RESERVE_MAX_PERCENT / 100 + 1024,
        caches_mib: CACHES_MIB,
        heap_mib: HEAP_MIB,
    };

    let config = Config {
        address: node.address.to_string(),
        port: PORT,
        shippers_port: SHIPPERS_PORT,
        certificate: SERVER,
        ca: CA_PATH,
        clients: CLIENTS,
        socket: SOCKET,
        user: USER,
        password: password.clone(),
        store_port: STORE_PORT,
    };

    let nodes: Vec<&str> = context.fleet.nodes.keys().map(NodeName::as_str).collect();
    vec![
        file(NODES_PATH, nodes.join("\n") + "\n"),
        secret_file(PASSWORD_PATH, format!("{password}\n"), "root", USER),
        file(STORE_PATH, render(&store)),
        secret_file(CONFIG_PATH, render(&config), "root", "root"),
        file(PROXY_PATH, render(&Proxy { config: CONFIG_PATH })),
    ]
}

/// Healthy if the store answers through HAProxy.
fn healthy(node: &Node) -> Condition {
    let mut condition = https_ok_as(&SERVER, format!("https://{}:{PORT}/health", node.address));
    if let Condition::Https { identity: Some((_, key)), .. } = &mut condition {
        *key = KEY_PATH.into();
    }
    condition
}
