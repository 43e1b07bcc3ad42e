//! What PgBouncer needs on a node.

use std::collections::BTreeMap;

use askama::Template;
use ennead_database::superuser::Request;
use ennead_model::{Node, NodeAction, OnChange, Question, Ref, RefKind};

use super::{NAME, Options, Renewal};
use crate::action::{
    directory, file, metrics_port, owned_file, secret_file, slow_metrics, tcp, unit,
};
use crate::leaf::{Purpose, database_leaf};
use crate::liveness::Probe;
use crate::monitoring::web_argument;
use crate::pooling::PGBOUNCER_PORT as PORT;
use crate::postgres::{self, Shares};
use crate::render::render;
use crate::{Context, Declaration, Exporter, Peers, Priority, SecretRequest, Usage};

const CONFIG_PATH: &str = "/etc/pgbouncer/pgbouncer.ini";
const USERLIST_PATH: &str = "/etc/pgbouncer/userlist.txt";
const DROP_IN_PATH: &str = "/etc/systemd/system/pgbouncer.service.d/ennead.conf";
const TLS_DIRECTORY: &str = "/etc/pgbouncer/tls";
const EXPORTER: &str = "prometheus-pgbouncer-exporter";
const EXPORTER_PORT: u16 = 9127;
const ADMIN_SECRET: &str = "postgres-pgbouncer";
const POOLER_SECRET: &str = "postgres-pooler";
/// The secrets in the list of users. It has only their verifiers: from a plain password, PgBouncer
/// would compute one at every login, in its only thread.
pub const PASSWORDS: [&str; 3] = [postgres::APP_SECRET, ADMIN_SECRET, POOLER_SECRET];
/// Maximum number of a pooler's file descriptors: one for each client and each backend.
const FILES_MAX: u32 = 65_536;
/// Memory of a client with TLS, in KiB: 33,710 bytes measured with 200 waiting clients.
const CLIENT_KIB: u32 = 33;
const HEALTH_DEADLINE_S: u32 = 30;

/// The certificate that clients see, also through the load balancer.
const SERVER: Purpose<'static> = Purpose {
    name: NAME.as_str(),
    common_name: NAME.as_str(),
    usage: Usage::Server,
    directory: TLS_DIRECTORY,
    owner: postgres::USER,
    group: postgres::USER,
};

#[derive(Template)]
#[template(path = "pgbouncer/templates/pgbouncer.ini", escape = "none")]
struct Config<'a> {
    socket_directory: &'a str,
    postgres_port: u16,
    address: String,
    port: u16,
    userlist: &'a str,
    certificate: Purpose<'a>,
    options: &'a Options,
    /// How many connections it may open to each database of the spec, and to any other.
    pools: BTreeMap<&'a str, u32>,
    other_pool: u32,
    pooler: &'a str,
}

#[derive(Template)]
#[template(path = "pgbouncer/templates/userlist.txt", escape = "none")]
struct Userlist<'a> {
    app: &'a str,
    app_password: Ref,
    admin_password: Ref,
    pooler: &'a str,
    pooler_password: Ref,
}

#[derive(Template)]
#[template(path = "pgbouncer/templates/drop-in.conf", escape = "none")]
struct DropIn {
    files_max: u32,
}

/// Returns the memory of a pooler with all its clients, in MiB.
pub(crate) fn memory_mib(context: &Context<'_>) -> u32 {
    context.options.pgbouncer.clients_max.saturating_mul(CLIENT_KIB) / 1024
}

/// Limits each database's logins to its share. This is not in PostgreSQL's order, because a deploy
/// changes it.
fn limit_logins(context: &Context<'_>) -> NodeAction {
    let limit = postgres::request(&Request::LimitLogins(postgres::shares(context)));
    NodeAction::Command {
        stdin: limit.stdin_text().map(str::to_owned),
        argv: limit.into_argv(),
        user: postgres::USER.to_owned(),
        unless: None,
        deadline_s: HEALTH_DEADLINE_S,
    }
}

fn lookup_login() -> String {
    let (socket, role) = (postgres::SOCKET_DIRECTORY, postgres::POOLER);
    format!("host={socket} port={} user={role}", postgres::PORT)
}

fn renewal() -> Renewal<'static> {
    let socket = postgres::SOCKET_DIRECTORY;
    Renewal {
        name: "ennead-pgbouncer-renew.service",
        user: postgres::USER,
        database: format!("{} dbname={}", lookup_login(), postgres::PLATFORM),
        console: format!("host={socket} port={PORT} user=pgbouncer dbname=pgbouncer"),
        options: String::new(),
    }
}

fn config(context: &Context<'_>, node: &Node) -> String {
    let options = &context.options.pgbouncer;
    let shares = Shares::of(context);
    render(&Config {
        socket_directory: postgres::SOCKET_DIRECTORY,
        postgres_port: postgres::PORT,
        address: node.address.to_string(),
        port: PORT,
        userlist: USERLIST_PATH,
        certificate: SERVER,
        options,
        pools: shares.named.iter().map(|(name, share)| (*name, Shares::pool(*share, 1))).collect(),
        other_pool: Shares::pool(shares.others, 1),
        pooler: postgres::POOLER,
    })
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let userlist = Userlist {
        app: postgres::APP,
        app_password: Ref::new(RefKind::Scram, postgres::APP_SECRET),
        admin_password: Ref::new(RefKind::Scram, ADMIN_SECRET),
        pooler: postgres::POOLER,
        pooler_password: Ref::new(RefKind::Scram, POOLER_SECRET),
    };

    Declaration {
        packages: vec!["pgbouncer".to_owned()],
        directories: vec![
            directory("/etc/pgbouncer", "root", "root", 0o755),
            directory(TLS_DIRECTORY, "root", postgres::USER, 0o750),
            directory("/etc/systemd/system/pgbouncer.service.d", "root", "root", 0o755),
        ],
        certificates: vec![database_leaf(context, node, &SERVER)],
        secrets: vec![
            SecretRequest::generated(
                ADMIN_SECRET,
                "password of `pgbouncer` for the poolers' own console",
            ),
            SecretRequest::generated(
                POOLER_SECRET,
                "password of `pooler`, which looks up the passwords of others",
            ),
        ],
        files: vec![
            owned_file(CONFIG_PATH, config(context, node), "root", postgres::USER, 0o640),
            secret_file(USERLIST_PATH, render(&userlist), "root", postgres::USER),
            file(DROP_IN_PATH, render(&DropIn { files_max: FILES_MAX })),
            renewal().file(),
            probe(node).file(),
        ],
        priorities: vec![("pgbouncer.service".to_owned(), Priority::Query)],
        units: vec![
            unit(
                "pgbouncer.service",
                OnChange::Reload,
                &[CONFIG_PATH.into(), USERLIST_PATH.into(), SERVER.cert_path(), SERVER.key_path()],
            ),
            renewal().unit(),
        ],
        finish: vec![limit_logins(context)],
        ports: vec![
            tcp(PORT, Peers::Fleet, "PostgreSQL through the pooler").direct(),
            metrics_port(EXPORTER_PORT),
        ],
        metrics: vec![slow_metrics(EXPORTER, EXPORTER_PORT)],
        exporters: vec![exporter()],
        alerts: include_str!("alerts.yml").to_owned(),
        health: Some(probe(node).condition),
        health_deadline_s: HEALTH_DEADLINE_S,
        memory_mib: memory_mib(context),
        ..Declaration::default()
    }
}

fn probe(node: &Node) -> Probe {
    Probe::new("pgbouncer.service", Question::Pgbouncer, &format!("{}:{PORT}", node.address))
}

/// Returns the exporter. It needs no password: on the socket, PgBouncer's console accepts the user
/// that the pooler runs as.
fn exporter() -> Exporter {
    let socket = postgres::SOCKET_DIRECTORY;
    Exporter {
        package: EXPORTER.to_owned(),
        port: EXPORTER_PORT,
        arguments: vec![web_argument(), "--log.level=warn".to_owned()],
        login: format!(
            "PGBOUNCER_EXPORTER_CONNECTION_STRING='host={socket} port={PORT} user=pgbouncer dbname=pgbouncer'"
        ),
        user: postgres::USER.to_owned(),
        file: None,
    }
}
