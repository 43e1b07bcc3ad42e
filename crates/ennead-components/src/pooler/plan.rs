//! What the pooler needs on a worker.

use std::collections::BTreeMap;

use askama::Template;
use ennead_model::{Condition, Node, NodeAction, OnChange, Question, Ref, RefKind, components};

use super::{NAME, PLAIN_PORT, PLAIN_READ_PORT, PORT, READ_SESSIONS_PORT, SESSIONS_PORT, host};
use crate::action::{directory, file, peers, script, secret_file, tcp, unit, unit_off};
use crate::haproxy::{CUT_SESSIONS, PAUSE_CHECKS, STEER_READS};
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::liveness::Probe;
use crate::pooling::{HOLD_PORT, USER};
use crate::postgres::{self, Shares};
use crate::render::render;
use crate::{Context, Declaration, PODS_ADDRESS, Peers, Priority, SecretRequest, Usage, pgbouncer};

const CONFIG_PATH: &str = "/etc/ennead-pooler/pgbouncer.ini";
pub(super) const USERS_PATH: &str = "/etc/ennead-pooler/users.txt";
const ROUTE_PATH: &str = "/etc/ennead-pooler/route.cfg";
const CUT_PATH: &str = "/etc/ennead-pooler/cut-sessions.lua";
const HAND_OVER_PATH: &str = "/etc/ennead-pooler/hand-over.lua";
const PAUSE_PATH: &str = "/etc/ennead-pooler/pause-checks.lua";
const STEER_PATH: &str = "/etc/ennead-pooler/steer-reads.lua";
/// HAProxy expects the key at the certificate's path with `.key` appended.
const KEY_PATH: &str = "/etc/ennead-pooler/pooler.pem.key";
/// The port on loopback that leads to the primary.
const ROUTE_PORT: u16 = 5004;
/// How many sessions a worker's pods may have with the primary, and with replicas. The pooler needs
/// the remaining connections.
const SESSIONS_MAX: u32 = 1500;
const ROUTE_SOCKET: &str = "/var/lib/ennead-pooler/route.sock";
const SECRET: &str = "pooler-lookup";

const OWN: Purpose<'static> = Purpose {
    name: NAME.as_str(),
    common_name: USER,
    usage: Usage::Both,
    directory: "/etc/ennead-pooler",
    owner: "root",
    group: USER,
};

#[derive(Template)]
#[template(path = "pooler/templates/pgbouncer.ini", escape = "none")]
struct Config<'a> {
    /// How many connections this node may open to each database of the spec, and to any other.
    pools: BTreeMap<&'a str, u32>,
    other_pool: u32,
    clients_max: u32,
}

#[derive(Template)]
#[template(path = "pooler/templates/route.cfg", escape = "none")]
struct Route<'a> {
    node: &'a Node,
    instances: Vec<&'a Node>,
}

#[derive(Template)]
#[template(path = "pooler/templates/hold", escape = "none")]
struct Hold;

fn config(context: &Context<'_>) -> String {
    let shares = Shares::of(context);
    let poolers = context.fleet.running(NAME).count();
    let pool = |share: u32| Shares::pool(share, poolers);
    render(&Config {
        pools: shares.named.iter().map(|(name, share)| (*name, pool(*share))).collect(),
        other_pool: pool(shares.others),
        clients_max: context.options.pgbouncer.clients_max,
    })
}

fn renewal() -> pgbouncer::Renewal<'static> {
    pgbouncer::Renewal {
        name: "ennead-pooler-renew.service",
        user: USER,
        database: format!(
            "host=127.0.0.1 port={ROUTE_PORT} user={USER} dbname={} sslmode=require",
            postgres::PLATFORM
        ),
        console: format!("host=/run/{USER} port={PORT} user=pgbouncer dbname=pgbouncer"),
        options: format!(" --certificate {} --key {KEY_PATH}", OWN.cert_path()),
    }
}

fn files(context: &Context<'_>, node: &Node) -> Vec<NodeAction> {
    let route = Route { node, instances: context.fleet.running(components::POSTGRES).collect() };
    // This password is never used, but without one, any client could log in as the role.
    let users = format!("\"{USER}\" \"{}\"\n", Ref::new(RefKind::Secret, SECRET));

    let psql = format!("/usr/lib/postgresql/{}/bin/psql", context.options.postgres.version);
    let console = format!(
        "#!/bin/sh\n# Written by ennead. Sends a command to the pooler's console; run it as {USER}.\n\
         exec {psql} -XAt -h /run/{USER} -p {PORT} -U pgbouncer -d pgbouncer -c \"$1\"\n"
    );

    let system = |name: &str, text: &str| {
        file(&format!("/etc/systemd/system/{USER}{name}"), text.replace("ADDRESS", PODS_ADDRESS))
    };
    vec![
        file(CONFIG_PATH, config(context)),
        secret_file(USERS_PATH, users, "root", USER),
        file(CUT_PATH, CUT_SESSIONS),
        file(HAND_OVER_PATH, include_str!("templates/hand-over.lua")),
        file(PAUSE_PATH, PAUSE_CHECKS),
        file(STEER_PATH, STEER_READS),
        file(ROUTE_PATH, render(&route)),
        script(super::CONSOLE_PATH, console),
        script("/etc/ennead-pooler/hold", render(&Hold)),
        system(".service", include_str!("templates/pooler.service")),
        system("-route.service", include_str!("templates/route.service")),
        system("-hold.socket", include_str!("templates/hold.socket")),
        system("-hold@.service", include_str!("templates/hold.service")),
        renewal().file(),
    ]
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let mut certificate = leaf(context, node, &OWN);
    certificate.dns_names.push(host(context));
    certificate.key_path = KEY_PATH.into();

    let service = |name: &str, files: &[&str]| {
        let files = files.iter().chain(&[KEY_PATH, CA_PATH]).map(Into::into);
        let watches: Vec<_> = files.chain([OWN.cert_path()]).collect();
        unit(&format!("{USER}{name}.service"), OnChange::Reload, &watches)
    };

    // The packages start these units.
    let unused = [components::HAPROXY, components::PGBOUNCER]
        .into_iter()
        .filter(|it| !node.components.contains(*it));
    let mut units: Vec<_> = unused.map(|it| unit_off(&format!("{it}.service"))).collect();
    units.extend([
        unit("ennead-pooler-hold.socket", OnChange::Nothing, &[]),
        service("-route", &[ROUTE_PATH, CUT_PATH, PAUSE_PATH, STEER_PATH, HAND_OVER_PATH]),
        service("", &[CONFIG_PATH, USERS_PATH]),
        renewal().unit(),
    ]);

    let client = format!("postgresql-client-{}", context.options.postgres.version);
    Declaration {
        packages: vec!["haproxy".to_owned(), "pgbouncer".to_owned(), client],
        users: vec![NodeAction::User {
            name: USER.to_owned(),
            home: "/nonexistent".into(),
            groups: Vec::new(),
        }],
        directories: vec![
            directory(OWN.directory, "root", USER, 0o750),
            directory("/var/lib/ennead-pooler", USER, USER, 0o700),
        ],
        certificates: vec![certificate],
        secrets: vec![SecretRequest::generated(
            SECRET,
            "keeps clients of the workers' poolers from using their own role",
        )],
        files: [files(context, node), probes().map(|it| it.file()).into()].concat(),
        priorities: ["", "-route"]
            .map(|name| (format!("{USER}{name}.service"), Priority::Query))
            .into(),
        units,
        ports: vec![
            tcp(PORT, Peers::Own, "the primary for pods")
                .for_containers_up_to(context.options.pgbouncer.clients_max),
            tcp(SESSIONS_PORT, Peers::Own, "pods' sessions").for_containers(),
            tcp(READ_SESSIONS_PORT, Peers::Own, "pods' sessions with replicas").for_containers(),
            // The firewall admits only the pods whose sessions it diverts.
            tcp(PLAIN_PORT, Peers::Own, "pods' sessions without TLS"),
            tcp(PLAIN_READ_PORT, Peers::Own, "pods' sessions with replicas, without TLS"),
            tcp(HOLD_PORT, peers(&[components::POSTGRES]), "holds clients during a switchover")
                .accepts(&[postgres::PATRONI.name]),
        ],
        alerts: include_str!("alerts.yml").to_owned(),
        health: Some(Condition::All { of: probes().map(|it| it.condition).into() }),
        health_deadline_s: 30,
        memory_mib: pgbouncer::memory_mib(context),
        ..Declaration::default()
    }
}

fn probes() -> [Probe; 2] {
    let address = format!("{PODS_ADDRESS}:{PORT}");
    [
        Probe::new(&format!("{USER}.service"), Question::Pgbouncer, &address),
        Probe::new(&format!("{USER}-route.service"), Question::Haproxy, ROUTE_SOCKET),
    ]
}
