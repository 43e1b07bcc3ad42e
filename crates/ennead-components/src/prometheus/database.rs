//! Probes the database the way applications use it: a write and a read through the load balancers,
//! from each node that runs Prometheus.

use askama::Template;
use ennead_model::{Node, OnChange, Ref, RefKind, components};

use crate::action::{file, script, secret_file, unit};
use crate::leaf::CA_PATH;
use crate::postgres::{APP, APP_SECRET};
use crate::render::render;
use crate::{Context, Declaration, haproxy};

const SCRIPT_PATH: &str = "/etc/prometheus/ask-database";
const PASSWORD_PATH: &str = "/etc/prometheus/database.pgpass";
const SERVICE_PATH: &str = "/etc/systemd/system/ennead-ask-database.service";
const TIMER_PATH: &str = "/etc/systemd/system/ennead-ask-database.timer";

#[derive(Template)]
#[template(path = "prometheus/templates/ask-database", escape = "none")]
struct Script<'a> {
    /// Load balancers, those of the node's own site first.
    hosts: Vec<String>,
    role: &'a str,
    password: &'a str,
    ca: &'a str,
    write_port: u16,
    read_port: u16,
}

#[derive(Template)]
#[template(path = "prometheus/templates/ask-database.service", escape = "none")]
struct Service<'a> {
    script: &'a str,
}

/// Adds the probe to what a node with Prometheus needs, if there is a database behind load
/// balancers.
pub(super) fn add(declaration: &mut Declaration, context: &Context<'_>, node: &Node) {
    let mut balancers: Vec<&Node> = context.fleet.running(components::HAPROXY).collect();
    if balancers.is_empty() || context.fleet.running(components::POSTGRES).next().is_none() {
        return;
    }

    balancers.sort_by_key(|balancer| balancer.site != node.site);
    let probe = Script {
        hosts: balancers.iter().map(|balancer| balancer.address.to_string()).collect(),
        role: APP,
        password: PASSWORD_PATH,
        ca: CA_PATH,
        write_port: haproxy::WRITE_PORT,
        read_port: haproxy::READ_PORT,
    };
    let password = format!("*:*:*:{APP}:{}\n", Ref::new(RefKind::Secret, APP_SECRET));

    declaration.packages.push("postgresql-client".to_owned());
    declaration.files.extend([
        secret_file(PASSWORD_PATH, password, "root", "root"),
        script(SCRIPT_PATH, render(&probe)),
        file(SERVICE_PATH, render(&Service { script: SCRIPT_PATH })),
        file(TIMER_PATH, include_str!("templates/ask-database.timer")),
    ]);
    let watches = [TIMER_PATH.into()];
    declaration.units.push(unit("ennead-ask-database.timer", OnChange::Restart, &watches));
}
