//! What HAProxy needs on a node.

use askama::Template;
use ennead_model::{Node, NodeAction, OnChange, Ref, RefKind, components};

use super::{NAME, PAUSE_CHECKS, SOCKET, STEER_READS, availability, public};
use crate::action::{directory, file, https_ok, secret_file, slow_metrics, tcp, unit};
use crate::declaration::Login;
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::render::render;
use crate::{
    Certificate, Context, Declaration, Endpoint, Peers, Priority, SecretRequest, Usage, pooling,
    postgres,
};

const CONFIG_PATH: &str = "/etc/haproxy/haproxy.cfg";
const USERS_PATH: &str = "/etc/haproxy/users.cfg";
const STEER_PATH: &str = "/etc/haproxy/steer-reads.lua";
const PAUSE_PATH: &str = "/etc/haproxy/pause-checks.lua";
const DEFAULT_PATH: &str = "/etc/default/haproxy";
const DROP_IN_PATH: &str = "/etc/systemd/system/haproxy.service.d/ennead.conf";
const TLS_DIRECTORY: &str = "/etc/haproxy/tls";
/// HAProxy expects the key at the certificate's path with `.key` appended.
const KEY_PATH: &str = "/etc/haproxy/tls/haproxy.pem.key";
const STATS_SECRET: &str = "haproxy-stats";

/// The port for writes, which connects to the primary.
pub const WRITE_PORT: u16 = 5000;
pub use crate::pooling::{DIRECT_PORT, READ_PORT};
/// The port for status and metrics.
pub const STATUS_PORT: u16 = 7000;
/// How long HAProxy may take to find the primary, which Patroni has already elected, in seconds.
const READY_DEADLINE_S: u32 = 60;
/// Memory of a busy connection, in KiB.
const CONNECTION_KIB: u32 = 35;
/// The default limit for connections to the database: twice a pooler's clients.
const CONNECTIONS_MAX: u32 = 4000;
const HEALTH_DEADLINE_S: u32 = 30;

/// The certificate of the status page. HAProxy reads it as root before it drops its privileges.
const STATUS: Purpose<'static> = Purpose {
    name: NAME.as_str(),
    common_name: NAME.as_str(),
    usage: Usage::Server,
    directory: TLS_DIRECTORY,
    owner: "root",
    group: "root",
};

struct Server {
    name: String,
    address: String,
    /// Whether it is in another site.
    is_far: bool,
}

#[derive(Template)]
#[template(path = "haproxy/templates/haproxy.cfg", escape = "none")]
struct Config<'a> {
    users: &'a str,
    socket: &'a str,
    ca: &'a str,
    address: String,
    write_port: u16,
    read_port: u16,
    direct_port: u16,
    stats_port: u16,
    rest_port: u16,
    pooler_port: u16,
    postgres_port: u16,
    servers: Vec<Server>,
    certificate: Purpose<'a>,
    connections_max: u32,
}

#[derive(Template)]
#[template(path = "haproxy/templates/users.cfg", escape = "none")]
struct Users {
    password: Ref,
}

#[derive(Template)]
#[template(path = "haproxy/templates/default", escape = "none")]
struct Defaults<'a> {
    users: &'a str,
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    declare_with(context, node, crate::memory::spare_without_apps_mib(context, node))
}

pub(super) fn offers(context: &Context<'_>, node: &Node) -> Declaration {
    declare_with(context, node, 0)
}

fn declare_with(context: &Context<'_>, node: &Node, spare_mib: u32) -> Declaration {
    let pooled_max = context.options.pgbouncer.clients_max.div_ceil(4);
    let users = Users { password: Ref::new(RefKind::Secret, STATS_SECRET) };
    let status_url = |path: &str| format!("https://{}:{STATUS_PORT}{path}", node.address);
    let connections_max = connections_max(context);

    let mut declaration = Declaration {
        // A deploy reads the statistics with curl.
        packages: ["haproxy", "curl"].map(str::to_owned).to_vec(),
        directories: vec![
            directory("/etc/haproxy", "root", "root", 0o755),
            directory(TLS_DIRECTORY, "root", "root", 0o700),
            directory("/etc/systemd/system/haproxy.service.d", "root", "root", 0o755),
        ],
        certificates: vec![Certificate {
            key_path: KEY_PATH.into(),
            ..leaf(context, node, &STATUS)
        }],
        secrets: vec![SecretRequest::generated(
            STATS_SECRET,
            "password of `ennead` for the load balancers' statistics",
        )],
        files: vec![
            file(DEFAULT_PATH, render(&Defaults { users: USERS_PATH })),
            secret_file(USERS_PATH, render(&users), "root", "root"),
            file(STEER_PATH, STEER_READS),
            file(PAUSE_PATH, PAUSE_CHECKS),
            file(CONFIG_PATH, render(&config(context, node))),
            file(DROP_IN_PATH, include_str!("templates/drop-in.conf")),
        ],
        priorities: vec![("haproxy.service".to_owned(), Priority::Query)],
        units: vec![unit(
            "haproxy.service",
            OnChange::Reload,
            &[
                CONFIG_PATH.into(),
                USERS_PATH.into(),
                STEER_PATH.into(),
                PAUSE_PATH.into(),
                STATUS.cert_path(),
                KEY_PATH.into(),
                CA_PATH.into(),
            ],
        )],
        finish: vec![NodeAction::WaitUntil {
            condition: https_ok(status_url("/ready")),
            deadline_s: READY_DEADLINE_S,
        }],
        ports: vec![
            tcp(WRITE_PORT, Peers::Fleet, "the primary").direct().for_containers_up_to(pooled_max),
            tcp(READ_PORT, Peers::Fleet, "replicas").direct().for_containers_up_to(pooled_max),
            tcp(DIRECT_PORT, Peers::Fleet, "the primary without the pooler")
                .direct()
                .for_containers(),
            tcp(STATUS_PORT, Peers::Fleet, "status and metrics"),
        ],
        metrics: vec![Endpoint {
            login: Some(Login {
                user: "ennead".to_owned(),
                password_secret: STATS_SECRET.to_owned(),
            }),
            ..slow_metrics(NAME, STATUS_PORT)
        }],
        dashboard: include_str!("dashboard.json").to_owned(),
        health: Some(https_ok(status_url("/healthz"))),
        health_deadline_s: HEALTH_DEADLINE_S,
        memory_mib: connections_max.saturating_mul(CONNECTION_KIB) / 1024,
        ..Declaration::default()
    };

    public::add(&mut declaration, context, node, spare_mib);
    availability::add(&mut declaration, context, node);
    declaration
}

fn connections_max(context: &Context<'_>) -> u32 {
    context.options.haproxy.connections_max.unwrap_or(CONNECTIONS_MAX)
}

fn config(context: &Context<'_>, node: &Node) -> Config<'static> {
    let poolers = context.fleet.running(components::PGBOUNCER);
    Config {
        users: USERS_PATH,
        socket: SOCKET,
        ca: CA_PATH,
        address: node.address.to_string(),
        write_port: WRITE_PORT,
        read_port: READ_PORT,
        direct_port: DIRECT_PORT,
        stats_port: STATUS_PORT,
        rest_port: postgres::REST_PORT,
        pooler_port: pooling::PGBOUNCER_PORT,
        postgres_port: postgres::COUNTED_PORT,
        servers: poolers
            .map(|pooler| Server {
                name: pooler.name.to_string(),
                address: pooler.address.to_string(),
                is_far: pooler.site != node.site,
            })
            .collect(),
        certificate: STATUS,
        connections_max: connections_max(context),
    }
}
