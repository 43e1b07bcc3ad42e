//! The database's end of the TLS tunnel in which workers carry the sessions of applications with
//! `database_tls = false`.
//!
//! PostgreSQL's own TLS cannot end at a proxy. It then offers SCRAM with channel binding, which
//! libpq refuses without TLS. If the proxy hid that offer, Npgsql would report its absence, and
//! PostgreSQL would refuse the login as a downgrade.

use askama::Template;
use ennead_model::{Node, NodeAction, OnChange, Question, components};

use super::{Limits, PORT};
use crate::action::{directory, file, peers, tcp, unit, unit_off};
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::liveness::Probe;
use crate::render::render;
use crate::{Context, Declaration, Priority, Usage, pooling};

/// The tunnel's port. The node's firewall counts its connections with those of the counted port.
pub(crate) const TUNNEL_PORT: u16 = 5430;
/// The tunnel's address for PostgreSQL, which accepts logins without TLS from no other. A load
/// balancer on this node has the node's own address, and passes on what came over the network.
pub(super) const SOURCE: &str = "127.0.0.2";

const USER: &str = "ennead-tunnel";
const UNIT: &str = "ennead-postgres-tunnel.service";
const CONFIG_PATH: &str = "/etc/ennead-postgres-tunnel/tunnel.cfg";
const SOCKET: &str = "/var/lib/ennead-tunnel/stats.sock";
/// HAProxy expects the key at the certificate's path with `.key` appended.
const KEY_PATH: &str = "/etc/ennead-postgres-tunnel/postgres-tunnel.pem.key";

const OWN: Purpose<'static> = Purpose {
    name: "postgres-tunnel",
    common_name: "postgres-tunnel",
    usage: Usage::Server,
    directory: "/etc/ennead-postgres-tunnel",
    owner: "root",
    group: USER,
};

#[derive(Template)]
#[template(path = "postgres/templates/tunnel.cfg", escape = "none")]
struct Config<'a> {
    node: &'a Node,
    /// As many as the firewall admits.
    sessions_max: u32,
}

/// Adds the tunnel, if the platform has workers.
pub(super) fn add(to: &mut Declaration, context: &Context<'_>, node: &Node) {
    if context.fleet.running(components::POOLER).next().is_none() {
        return;
    }

    let config = Config { node, sessions_max: Limits::of(context).direct };
    let mut certificate = leaf(context, node, &OWN);
    certificate.key_path = KEY_PATH.into();

    to.packages.push("haproxy".to_owned());
    to.users.push(NodeAction::User {
        name: USER.to_owned(),
        home: "/nonexistent".into(),
        groups: Vec::new(),
    });
    to.directories.push(directory(OWN.directory, "root", USER, 0o750));
    to.directories.push(directory("/var/lib/ennead-tunnel", USER, USER, 0o700));
    to.certificates.push(certificate);
    to.files.extend([
        file(CONFIG_PATH, render(&config)),
        Probe::new(UNIT, Question::Haproxy, SOCKET).file(),
        file(&format!("/etc/systemd/system/{UNIT}"), include_str!("templates/tunnel.service")),
    ]);

    if !node.components.contains(components::HAPROXY) {
        // The package starts this unit.
        to.units.push(unit_off("haproxy.service"));
    }
    let watches = [CONFIG_PATH.into(), KEY_PATH.into(), CA_PATH.into(), OWN.cert_path()];
    to.units.push(unit(UNIT, OnChange::Reload, &watches));
    to.priorities.push((UNIT.to_owned(), Priority::Query));

    let port = tcp(TUNNEL_PORT, peers(&[components::POOLER]), "the tunnel for sessions");
    to.ports.push(port.accepts(&["pooler"]));
}
