//! What PostgreSQL and Patroni need on a node.

use askama::Template;
use ennead_database::superuser::{GUESTS, LOGIN_DIGITS};
use ennead_model::{
    ComponentName, Condition, Node, NodeAction, OnChange, Ref, RefKind, components,
};
use serde_json::Value;

use super::action::{Action, Configure, Database, HandOver, Restart};
use super::memory::{Memory, memory};
use super::metrics::{EXPORTER, PORT as EXPORTER_PORT, exporter};
use super::observe::SUBSCRIPTION_ERROR;
use super::settings::{cluster_settings, own_settings, slot_name, text};
use super::vacuum::Vacuum;
use super::wal_limits::WalLimits;
use super::{
    APP, APP_SECRET, BACKUP, NAME, PLATFORM, POOLER, PORT, RESERVED_ROLES, REST_PORT, SETTLED_ROLE,
    SOCKET_DIRECTORY, connections_max, extensions, patroni,
};
use crate::action::{
    boot_script, directory, file, https_ok, metrics, metrics_port, peers, script, secret_file,
    slow_metrics, succeeds, tcp, unit, unit_off,
};
use crate::leaf::{CA_PATH, Purpose, database_leaf, leaf};
use crate::render::render;
use crate::{
    ComponentAction as _, Context, Declaration, Disruption, Peers, Priority, SecretRequest, Usage,
    etcd, pooling,
};

/// Patroni's settings. The distribution's unit and `patronictl` use this path.
pub(super) const CONFIG_PATH: &str = "/etc/patroni/config.yml";
/// The application's password, in the form that libpq reads.
pub(super) const APP_PASSFILE: &str = "/etc/patroni/app.pgpass";
/// Script that Patroni runs when the instance's role has changed.
const ROLE_CHANGED_PATH: &str = "/etc/patroni/role-changed";
const DROP_IN_PATH: &str = "/etc/systemd/system/patroni.service.d/ennead.conf";
const TLS_DIRECTORY: &str = "/etc/patroni/tls";
/// The system user that PostgreSQL, Patroni and PgBouncer run as.
pub const USER: &str = "postgres";

/// How much kept WAL a server must have room for, in GiB. More is kept only while there is room.
const KEPT_WAL_NEEDED_GIB: u32 = 10;
/// How long the instance may take to become healthy after its order, in seconds.
const HEALTH_DEADLINE_S: u32 = 90;
/// Fails on a primary without the platform's database, so that it gets its order again: it may
/// have been a replica the first time.
const HAS_PLATFORM: &str = "SELECT 1 / has_database_privilege('ennead-pooler', 'ennead-platform', \
    'CONNECT')::int WHERE NOT pg_is_in_recovery()";

/// Patroni's certificate: for its REST API, its calls to other members, its connection to etcd, and
/// replication.
pub const PATRONI: Purpose<'static> = Purpose {
    name: "patroni",
    common_name: "patroni",
    usage: Usage::Both,
    directory: TLS_DIRECTORY,
    owner: USER,
    group: USER,
};
/// The certificate that PostgreSQL presents to clients and replicas.
const SERVER: Purpose<'static> =
    Purpose { name: "postgres", common_name: "postgres", usage: Usage::Server, ..PATRONI };

#[derive(Template)]
#[template(path = "postgres/templates/config.yml", escape = "none")]
struct Config<'a> {
    scope: &'a str,
    name: &'a str,
    address: String,
    port: u16,
    rest_port: u16,
    ca: &'a str,
    patroni: Purpose<'a>,
    server: Purpose<'a>,
    etcd_urls: Vec<String>,
    cluster_settings: Value,
    data_directory: String,
    program_directory: String,
    socket_directory: &'a str,
    role_changed: &'a str,
    /// This member's slot on the others.
    slot: String,
    memory: Memory,
    vacuum: Vacuum,
    peers: Vec<String>,
    nodes: Vec<String>,
    workers: Vec<String>,
    app: &'a str,
    /// The role with which the pooler looks up passwords.
    pooler: &'a str,
    /// Name of the map that lets the pooler's system user log in as `app` and `pooler`.
    pooler_map: &'a str,
    pooler_user: &'a str,
    rest_password: String,
    backup: &'a str,
    preloaded: String,
    audited_tables: Vec<String>,
    cron_database: Option<&'a str>,
    /// The spec's settings, with quoted values. They come last, so they replace earlier ones.
    settings: Vec<(&'a str, Value)>,
    /// Whether the operator has taken the node out of use.
    maintenance: bool,
    is_at_home: bool,
}

#[derive(Template)]
#[template(path = "postgres/templates/role-changed", escape = "none")]
struct RoleChanged<'a> {
    socket_directory: &'a str,
    pooler_port: u16,
}

#[derive(Template)]
#[template(path = "postgres/templates/roles.sql", escape = "none")]
struct RolesSql {
    backup: &'static str,
    worker: &'static str,
    reserved: [&'static str; 6],
}

#[derive(Template)]
#[template(path = "postgres/templates/drop-in.conf", escape = "none")]
struct DropIn {
    data_directory: String,
}

/// Returns the memory that the instance may use: its cache, one sort for each connection, and a
/// vacuum.
fn memory_mib(context: &Context<'_>, node: &Node) -> u32 {
    let connections = connections_max(context);
    let memory = memory(&context.options.postgres, node, connections);
    let work = memory.work_mib.saturating_mul(u64::from(connections));
    let all = memory.shared_buffers_mib + memory.maintenance_work_mib + work;
    u32::try_from(all).unwrap_or(u32::MAX)
}

/// Returns the path of a version's data.
pub fn data_directory(version: u32) -> String {
    format!("/var/lib/postgresql/{version}/ennead")
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let app_password = format!("*:*:*:{APP}:{}\n", secret(APP_SECRET));
    let drop_in = DropIn { data_directory: data_directory(context.options.postgres.version) };

    let mut declaration = Declaration {
        packages: vec!["etcd-client".to_owned()],
        directories: vec![
            directory("/etc/patroni", "root", "root", 0o755),
            directory(TLS_DIRECTORY, "root", USER, 0o750),
            directory("/etc/systemd/system/patroni.service.d", "root", "root", 0o755),
        ],
        certificates: vec![leaf(context, node, &PATRONI), database_leaf(context, node, &SERVER)],
        secrets: secrets(),
        files: vec![
            secret_file(CONFIG_PATH, config_text(context, node), "root", USER),
            secret_file(APP_PASSFILE, app_password, USER, "root"),
            file(DROP_IN_PATH, render(&drop_in)),
            role_changed(),
            psql(context),
            script(super::kept::READ_PATH, include_str!("templates/read-kept")),
            script(SUBSCRIPTION_ERROR, include_str!("templates/subscription-error")),
        ],
        prepare: Vec::from_iter(try_settings(context)),
        priorities: vec![("patroni.service".to_owned(), Priority::Query)],
        units: units(),
        finish: vec![
            apply_settings(context).to_node_action(),
            bootstrap(),
            Action::RestartPending(restart(context, node)).to_node_action(),
        ],
        leave: vec![Action::HandOverPrimary(HandOver::of(node)).to_node_action()],
        ports: vec![
            tcp(PORT, Peers::Fleet, "PostgreSQL").direct(),
            tcp(
                REST_PORT,
                peers(&[
                    NAME,
                    components::HAPROXY,
                    components::POOLER,
                    components::GUARD,
                    components::PROMETHEUS,
                ]),
                "Patroni's REST API",
            )
            .direct(),
            metrics_port(EXPORTER_PORT),
        ],
        metrics: vec![metrics("patroni", REST_PORT), slow_metrics(EXPORTER, EXPORTER_PORT)],
        exporters: vec![exporter()],
        alerts: include_str!("alerts.yml").to_owned(),
        dashboard: include_str!("dashboard.json").to_owned(),
        health: Some(health(node)),
        health_deadline_s: HEALTH_DEADLINE_S,
        disruption: Disruption::OneAtATime,
        memory_mib: memory_mib(context, node),
        ..Declaration::default()
    };

    add_software(&mut declaration, context);
    patroni::add(&mut declaration);
    declaration.files.extend(extensions::files(context));
    add_data(&mut declaration, context, node);
    super::slots::add(&mut declaration);
    super::rejoin::add(&mut declaration, context, node);
    super::hung_replay::add(&mut declaration, context, node);
    super::survey::add(&mut declaration);
    super::tunnel::add(&mut declaration, context, node);

    if context.fleet.is_away(NAME, node) {
        declaration.prepare.push(Action::AwaitFounder(configure(context)).to_node_action());
    }

    let watchdog = include_str!("templates/watchdog");
    boot_script(&mut declaration, "watchdog", watchdog, Some("patroni.service"));
    declaration
}

fn role_changed() -> NodeAction {
    let values =
        RoleChanged { socket_directory: SOCKET_DIRECTORY, pooler_port: pooling::PGBOUNCER_PORT };
    script(ROLE_CHANGED_PATH, render(&values))
}

/// Adds the directories with data. A primary hands over before they move.
fn add_data(to: &mut Declaration, context: &Context<'_>, node: &Node) {
    to.data = vec!["/var/lib/postgresql".to_owned()];
    if context.options.postgres.disk_gb == 0 {
        let wal = WalLimits::of(context);
        to.disk_gib = wal.between_checkpoints_gib + wal.kept_gib.min(KEPT_WAL_NEEDED_GIB);
    }

    let hand_over = Action::HandOverPrimary(HandOver::of(node));
    let has_others = context.fleet.running(NAME).count() > 1;
    to.before_move.extend(has_others.then(|| NodeAction::Command {
        argv: hand_over.command().into_argv(),
        stdin: None,
        user: "root".to_owned(),
        unless: Some(crate::disks::data_stays(&to.data)),
        deadline_s: hand_over.timeout_s(),
    }));

    to.data.push("/var/lib/ennead-import".to_owned());
}

/// Adds what it takes to open the databases: PostgreSQL, the extensions and the locales.
pub(crate) fn add_software(to: &mut Declaration, context: &Context<'_>) {
    to.packages.insert(0, format!("postgresql-{}", context.options.postgres.version));
    to.packages.extend(extensions::packages(context));

    for locale in &context.options.postgres.locales {
        let language = locale.trim_end_matches(".UTF-8");
        // Not in the archive of locales, which a running PostgreSQL does not read again.
        let path = format!("/usr/lib/locale/{language}.utf8");
        to.prepare.push(NodeAction::Command {
            argv: ["localedef", "--no-archive", "-i", language, "-f", "UTF-8", locale]
                .map(str::to_owned)
                .to_vec(),
            stdin: None,
            user: "root".to_owned(),
            unless: Some(succeeds(&["sh", "-c", IS_WHOLE_LOCALE, &path])),
            deadline_s: HEALTH_DEADLINE_S,
        });
    }
}

/// Succeeds if the directory `$0` has a locale, and none of its files is empty, as they can be
/// after a power cut.
const IS_WHOLE_LOCALE: &str = r#"[ -e "$0/LC_COLLATE" ] && [ -z "$(find "$0" -type f -empty)" ]"#;

/// Fails if PostgreSQL does not accept the spec's settings. Patroni would ignore invalid settings.
fn try_settings(context: &Context<'_>) -> Option<NodeAction> {
    let settings = &context.options.postgres.settings;
    let fixed = "--config-file=/dev/null --data-directory=/ --hba-file=/ --ident-file=/ -C port";
    let fixed = fixed.split(' ').map(str::to_owned);
    let argv = [format!("{}/postgres", bin_directory(context))].into_iter().chain(fixed);
    let argv: Vec<String> = argv
        .chain(settings.iter().map(|(name, value)| format!("--{name}={}", text(value))))
        .collect();

    let user = USER.to_owned();
    let unless =
        Some(Condition::Command { argv: argv.clone(), user: user.clone(), stdout_contains: None });
    (!settings.is_empty()).then_some(NodeAction::Command {
        argv,
        stdin: None,
        user,
        unless,
        deadline_s: HEALTH_DEADLINE_S,
    })
}

fn units() -> Vec<NodeAction> {
    let certificates = [PATRONI, SERVER].map(|it| [it.cert_path(), it.key_path()]).concat();
    let watches = [vec![CONFIG_PATH.into()], certificates, vec![CA_PATH.into()]].concat();
    // The distribution's own cluster would occupy the port.
    vec![unit_off("postgresql.service"), unit("patroni.service", OnChange::Reload, &watches)]
}

fn bin_directory(context: &Context<'_>) -> String {
    program_directory(context.options.postgres.version)
}

/// Returns the directory with a version's programs.
pub fn program_directory(version: u32) -> String {
    format!("/usr/lib/postgresql/{version}/bin")
}

/// Returns a `psql` that takes precedence over Debian's, which is a Perl script that looks for the
/// version to run. That takes longer than the queries of health checks.
fn psql(context: &Context<'_>) -> NodeAction {
    let dir = bin_directory(context);
    let text = format!("#!/bin/sh\n# Written by ennead.\nexec {dir}/psql \"$@\"\n");
    script("/usr/local/bin/psql", text)
}

/// Returns the action that creates what the application and the pooler need in the database.
pub fn bootstrap() -> NodeAction {
    // It prints something only if it changes something.
    let roles_sql =
        render(&RolesSql { backup: BACKUP, worker: pooling::USER, reserved: RESERVED_ROLES });
    let database = Database {
        role: APP.parse().expect("a valid name"),
        passfile: APP_PASSFILE.to_owned(),
        roles_sql,
    };
    Action::BootstrapDatabase(database).to_node_action()
}

fn restart(context: &Context<'_>, node: &Node) -> Restart {
    let mut settings = cluster_settings(context);
    Restart {
        scope: context.fleet.platform.clone(),
        member: node.name.to_string(),
        parameters: settings["postgresql"]["parameters"].take(),
    }
}

/// Returns the action that gives the cluster the settings of this fleet.
pub fn apply_settings(context: &Context<'_>) -> Action {
    Action::Configure(configure(context))
}

fn configure(context: &Context<'_>) -> Configure {
    Configure {
        endpoints: etcd::DATABASE.client_urls(context),
        key: format!("/service/{}/config", context.fleet.platform),
        settings: cluster_settings(context),
    }
}

/// Returns the text of Patroni's settings file.
pub(super) fn config_text(context: &Context<'_>, node: &Node) -> String {
    render(&config(context, node))
}

fn config<'a>(context: &'a Context<'_>, node: &'a Node) -> Config<'a> {
    let options = &context.options.postgres;
    let addresses = |component: &'static ComponentName| {
        let nodes = context.fleet.running(component);
        nodes.map(|node| node.address.to_string()).collect::<Vec<_>>()
    };
    let memory = memory(options, node, connections_max(context));

    Config {
        scope: &context.fleet.platform,
        name: node.name.as_str(),
        address: node.address.to_string(),
        port: PORT,
        rest_port: REST_PORT,
        ca: CA_PATH,
        patroni: PATRONI,
        server: SERVER,
        etcd_urls: etcd::client_urls(context, node),
        cluster_settings: cluster_settings(context),
        data_directory: data_directory(options.version),
        program_directory: bin_directory(context),
        socket_directory: SOCKET_DIRECTORY,
        role_changed: ROLE_CHANGED_PATH,
        slot: slot_name(node),
        memory,
        vacuum: Vacuum::of(options, node, memory.maintenance_work_mib),
        peers: addresses(NAME),
        nodes: context.fleet.nodes.values().map(|node| node.address.to_string()).collect(),
        workers: addresses(components::POOLER),
        app: APP,
        pooler: POOLER,
        pooler_map: "pooler",
        pooler_user: USER,
        rest_password: secret("patroni-rest"),
        backup: BACKUP,
        preloaded: extensions::preloaded(context),
        audited_tables: options.audited_tables(),
        cron_database: extensions::cron_databases(context).first().copied(),
        settings: own_settings(context)
            .into_iter()
            .map(|(name, value)| (name, value.into()))
            .collect(),
        maintenance: context.fleet.maintenance.contains(&node.name),
        is_at_home: context.fleet.is_at_home(NAME, node),
    }
}

fn secret(name: &str) -> String {
    Ref::new(RefKind::Secret, name).to_string()
}

fn secrets() -> Vec<SecretRequest> {
    [
        (APP_SECRET, "password of the application's role `app`"),
        ("patroni-rest", "password of `patroni` for changes over Patroni's REST API"),
    ]
    .map(|(name, purpose)| SecretRequest::generated(name, purpose))
    .to_vec()
}

/// Healthy if Patroni answers, and the instance either is the primary or receives and replays
/// the primary's WAL.
fn health(node: &Node) -> Condition {
    Condition::All {
        of: vec![
            https_ok(format!("https://{}:{REST_PORT}/readiness", node.address)),
            Condition::Command {
                argv: super::query(SETTLED_ROLE).args(["--command", HAS_PLATFORM]).into_argv(),
                user: USER.to_owned(),
                stdout_contains: Some("settled".to_owned()),
            },
            super::hung_replay::replays(),
        ],
    }
}
