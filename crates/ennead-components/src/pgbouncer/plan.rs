//! What PgBouncer needs on a node.

use std::collections::BTreeSet;

use askama::Template;
use ennead_model::{Condition, Node, OnChange, Ref, RefKind};

use super::{NAME, Options, PORT};
use crate::action::{directory, file, metrics, metrics_port, owned_file, secret_file, tcp, unit};
use crate::leaf::{Purpose, database_leaf};
use crate::metrics::web_argument;
use crate::postgres;
use crate::render::render;
use crate::{Context, Declaration, Exporter, Peers, SecretRequest, Usage};

const CONFIG_PATH: &str = "/etc/pgbouncer/pgbouncer.ini";
const USERLIST_PATH: &str = "/etc/pgbouncer/userlist.txt";
const DROP_IN_PATH: &str = "/etc/systemd/system/pgbouncer.service.d/ennead.conf";
const TLS_DIRECTORY: &str = "/etc/pgbouncer/tls";
const EXPORTER: &str = "prometheus-pgbouncer-exporter";
const EXPORTER_PORT: u16 = 9127;
const ADMIN_SECRET: &str = "postgres-pgbouncer";
const POOLER_SECRET: &str = "postgres-pooler";
/// Maximum number of a pooler's file descriptors: one for each client and each backend.
const FILES_MAX: u32 = 65_536;
/// Memory of a client with TLS, in KiB: 33,710 bytes measured with 200 waiting clients.
const CLIENT_KIB: u32 = 33;
const HEALTH_DEADLINE_S: u32 = 30;

/// The certificate that clients see, also through the load balancer.
const SERVER: Purpose<'static> = Purpose {
    name: NAME,
    common_name: NAME,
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
    backends_max: u32,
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

/// Returns how many connections a pooler may open to the PostgreSQL beside it, for each database: three quarters of
/// its share. The rest is for its connections without the pooler.
fn backends_max(context: &Context<'_>) -> u32 {
    let apps = context.fleet.apps.values();
    let databases: BTreeSet<_> = apps.filter_map(|app| app.database.as_ref()).collect();
    let databases = u32::try_from(databases.len()).unwrap_or(u32::MAX).max(1);
    (postgres::connections_for_databases(context) / databases * 3 / 4).max(1)
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let options = &context.options.pgbouncer;
    let config = Config {
        socket_directory: postgres::SOCKET_DIRECTORY,
        postgres_port: postgres::PORT,
        address: node.address.to_string(),
        port: PORT,
        userlist: USERLIST_PATH,
        certificate: SERVER,
        options,
        backends_max: backends_max(context),
        pooler: postgres::POOLER,
    };
    let userlist = Userlist {
        app: postgres::APP,
        app_password: Ref::new(RefKind::Secret, postgres::APP_SECRET),
        admin_password: Ref::new(RefKind::Secret, ADMIN_SECRET),
        pooler: postgres::POOLER,
        pooler_password: Ref::new(RefKind::Secret, POOLER_SECRET),
    };
    let secret = |name: &str, purpose: &str| SecretRequest {
        name: name.to_owned(),
        purpose: purpose.to_owned(),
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
            secret(ADMIN_SECRET, "password of `pgbouncer` for the poolers' own console"),
            secret(POOLER_SECRET, "password of `pooler`, which looks up the passwords of others"),
        ],
        files: vec![
            owned_file(CONFIG_PATH, render(&config), "root", postgres::USER, 0o640),
            secret_file(USERLIST_PATH, render(&userlist), "root", postgres::USER),
            file(DROP_IN_PATH, render(&DropIn { files_max: FILES_MAX })),
        ],
        units: vec![unit(
            "pgbouncer.service",
            OnChange::Reload,
            &[CONFIG_PATH.into(), USERLIST_PATH.into(), SERVER.cert_path(), SERVER.key_path()],
        )],
        ports: vec![
            tcp(PORT, Peers::Fleet, "PostgreSQL through the pooler"),
            metrics_port(EXPORTER_PORT),
        ],
        metrics: vec![metrics(EXPORTER, EXPORTER_PORT)],
        exporters: vec![exporter()],
        alerts: include_str!("alerts.yml").to_owned(),
        health: Some(Condition::Tcp { address: format!("{}:{PORT}", node.address) }),
        health_deadline_s: HEALTH_DEADLINE_S,
        memory_mib: options.clients_max.saturating_mul(CLIENT_KIB) / 1024,
        ..Declaration::default()
    }
}

/// Returns the exporter. It needs no password: on the socket, PgBouncer's console accepts the user that the pooler runs
/// as.
fn exporter() -> Exporter {
    let socket = postgres::SOCKET_DIRECTORY;
    Exporter {
        package: EXPORTER.to_owned(),
        port: EXPORTER_PORT,
        arguments: vec![web_argument()],
        login: format!(
            "PGBOUNCER_EXPORTER_CONNECTION_STRING='host={socket} port={PORT} user=pgbouncer dbname=pgbouncer'"
        ),
        user: postgres::USER.to_owned(),
    }
}
