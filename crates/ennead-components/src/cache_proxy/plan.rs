//! What the proxy needs on a worker.

use askama::Template;
use ennead_model::{Condition, Node, NodeAction, OnChange, Question, Ref, RefKind, components};

use crate::action::{directory, file, secret_file, tcp, unit, unit_off};
use crate::haproxy::{CUT_SESSIONS, PAUSE_CHECKS};
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::liveness::Probe;
use crate::render::render;
use crate::valkey::{self, Cache};
use crate::{Context, Declaration, PODS_ADDRESS, Peers, Priority, Usage};

const USER: &str = "ennead-cache-proxy";
const UNIT: &str = "ennead-cache-proxy.service";
const DIRECTORY: &str = "/etc/ennead-cache-proxy";
const CONFIG_PATH: &str = "/etc/ennead-cache-proxy/haproxy.cfg";
const PAUSE_PATH: &str = "/etc/ennead-cache-proxy/pause-checks.lua";
const CUT_PATH: &str = "/etc/ennead-cache-proxy/cut-sessions.lua";
/// How many connections a worker's pods may have with one cache. One pod may have half of them.
const CONNECTIONS_MAX: u32 = 3000;

/// No port accepts this certificate. It only makes the order change when the CA does, so that the
/// proxy reloads.
const CERTIFICATE: Purpose<'static> = Purpose {
    name: super::NAME.as_str(),
    common_name: super::NAME.as_str(),
    usage: Usage::Server,
    directory: DIRECTORY,
    owner: "root",
    group: "root",
};

#[derive(Template)]
#[template(path = "cache_proxy/templates/haproxy.cfg", escape = "none")]
struct Config<'a> {
    caches: &'a [Cache],
    servers: Vec<&'a Node>,
    replicas_least: usize,
    password: Ref,
}

#[derive(Template)]
#[template(path = "cache_proxy/templates/proxy.service", escape = "none")]
struct Service;

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let caches = valkey::caches(context.fleet);
    let config = Config {
        caches: &caches,
        servers: context.fleet.running(components::VALKEY).collect(),
        replicas_least: valkey::replicas_least(context),
        password: Ref::new(RefKind::Secret, valkey::PROBE_SECRET),
    };

    let watches = [CONFIG_PATH, CUT_PATH, PAUSE_PATH, CA_PATH].map(Into::into);
    let mut units = vec![unit(UNIT, OnChange::Reload, &watches)];
    if !node.components.contains(components::HAPROXY) {
        // The package starts this unit.
        units.insert(0, unit_off("haproxy.service"));
    }

    let port = |cache: &Cache| {
        tcp(cache.port, Peers::Own, "a cache for pods").for_containers_up_to(CONNECTIONS_MAX / 2)
    };
    let listens =
        |cache: &Cache| Condition::Tcp { address: format!("{PODS_ADDRESS}:{}", cache.port) };
    let probe = Probe::new(UNIT, Question::Haproxy, &format!("/run/{USER}/stats.sock"));

    Declaration {
        packages: vec!["haproxy".to_owned(), "iproute2".to_owned()],
        users: vec![NodeAction::User {
            name: USER.to_owned(),
            home: "/nonexistent".into(),
            groups: Vec::new(),
        }],
        directories: vec![directory(DIRECTORY, "root", "root", 0o755)],
        certificates: vec![leaf(context, node, &CERTIFICATE)],
        files: vec![
            secret_file(CONFIG_PATH, render(&config), "root", USER),
            probe.file(),
            file(CUT_PATH, CUT_SESSIONS),
            file(PAUSE_PATH, PAUSE_CHECKS),
            file(&format!("/etc/systemd/system/{UNIT}"), render(&Service)),
        ],
        priorities: vec![(UNIT.to_owned(), Priority::Query)],
        units,
        ports: caches.iter().map(port).collect(),
        health: Some(Condition::All {
            of: caches.iter().map(listens).chain([probe.condition]).collect(),
        }),
        health_deadline_s: 30,
        ..Declaration::default()
    }
}
