//! What a guard needs on a node.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use askama::Template;
use ennead_guard::config::{CONFIG_VERSION, Config, Database, Etcd, Volumes, Worker};
use ennead_host::Agent;
use ennead_model::{Fleet, Node, NodeAction, NodeName, OnChange, components};
use serde_json::json;

use super::NAME;
use crate::action::{directory, file, passes, udp, unit};
use crate::cloud_token::{cloud_access, holds_token, server_id, token_file};
use crate::leaf::{CA_PATH, Purpose, leaf};
use crate::render::{render, to_toml};
use crate::{
    Context, Declaration, Disruption, Peers, Priority, Usage, etcd, haproxy, postgres, volumes,
};

const CONFIG_PATH: &str = "/etc/ennead/guard.toml";
const DIR: &str = "/etc/ennead/guard";
const TOKEN_PATH: &str = "/etc/ennead/guard/cloud-token";
/// The volumes that a guard watches, as JSON; absent if there are none. The daemon notices changes
/// itself, so that fast failover does not pause when applications come and go.
pub const VOLUMES_PATH: &str = "/etc/ennead/guard/volumes.json";
const UNIT_NAME: &str = "ennead-guard.service";
const UNIT_PATH: &str = "/etc/systemd/system/ennead-guard.service";
const HEALTH_DEADLINE_S: u32 = 30;
const HOLD_DEADLINE_S: u32 = 60;

/// Certificate that the guard presents to etcd and Patroni.
const CLIENT: Purpose<'static> = Purpose {
    name: NAME.as_str(),
    common_name: NAME.as_str(),
    usage: Usage::Client,
    directory: DIR,
    owner: "root",
    group: "root",
};

#[derive(Template)]
#[template(path = "guard/templates/ennead-guard.service", escape = "none")]
struct Unit<'a> {
    config: &'a str,
}

pub(super) fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let options = &context.options.guard;
    Declaration {
        directories: vec![
            directory("/etc/ennead", "root", "root", 0o755),
            directory(DIR, "root", "root", 0o700),
        ],
        certificates: vec![leaf(context, node, &CLIENT)],
        files: vec![
            file(CONFIG_PATH, to_toml(&config(context, node))),
            volumes_file(context.fleet, node),
            token_file(node, TOKEN_PATH),
            file(UNIT_PATH, render(&Unit { config: CONFIG_PATH })),
        ],
        priorities: vec![(UNIT_NAME.to_owned(), Priority::Heartbeat)],
        // The daemon reads the token for each request, so a new one needs no restart.
        units: vec![unit(
            UNIT_NAME,
            OnChange::Restart,
            &[CONFIG_PATH.into(), UNIT_PATH.into(), CLIENT.cert_path(), CA_PATH.into()],
        )],
        ports: vec![udp(options.echo_port, Peers::Fleet, "echo requests and heartbeats").direct()],
        health: Some(passes(Agent::GuardStatus.command())),
        alerts: include_str!("alerts.yml").to_owned(),
        health_deadline_s: HEALTH_DEADLINE_S,
        disruption: Disruption::InTurn,
        ..Declaration::default()
    }
}

/// Returns the action that keeps all guards from fencing for some seconds, or with 0, ends that.
/// Any node with a guard can carry it out.
pub fn hold(seconds: u32) -> NodeAction {
    NodeAction::Command {
        argv: Agent::HoldGuards.command().arg(seconds.to_string()).into_argv(),
        stdin: None,
        user: "root".to_owned(),
        unless: None,
        deadline_s: HOLD_DEADLINE_S,
    }
}

fn config(context: &Context<'_>, node: &Node) -> Config<String> {
    let (fleet, options) = (context.fleet, &context.options.guard);
    let mut databases = BTreeMap::new();
    for member in fleet.running(components::POSTGRES) {
        let (site, address) = (member.site.clone(), member.address);
        databases
            .insert(member.name.clone(), Database { server: server_id(member), site, address });
    }
    let leaders = fleet.running(NAME).filter(|guard| holds_token(guard));
    let others = fleet.nodes.values().filter(|it| !it.components.contains(NAME));
    let address = |node: &Node| (node.name.clone(), node.address);
    let has_balancer = node.components.contains(components::HAPROXY);

    Config {
        format_version: CONFIG_VERSION,
        node: node.name.clone(),
        scope: fleet.platform.clone(),
        echo_port: options.echo_port,
        rest_port: postgres::REST_PORT,
        address: node.address,
        databases,
        observers: fleet.running(NAME).map(|it| (it.name.clone(), it.site.clone())).collect(),
        addresses: fleet.running(NAME).map(address).collect(),
        other_addresses: others.map(address).collect(),
        balancers: fleet.running(components::HAPROXY).map(|it| it.name.clone()).collect(),
        balancer_socket: has_balancer.then(|| haproxy::SOCKET.into()),
        workers: workers(fleet, node),
        refuses: true,
        leaders: leaders.map(|guard| guard.name.clone()).collect(),
        etcd_candidates: candidates(context, node),
        etcd: Etcd {
            endpoints: etcd::client_urls(context, node),
            ca: CA_PATH.into(),
            cert: CLIENT.cert_path(),
            key: CLIENT.key_path(),
            lease_s: options.lease_s,
        },
        cloud: cloud_access(TOKEN_PATH),
        timing: options.timing.clone(),
    }
}

fn volumes_file(fleet: &Fleet, node: &Node) -> NodeAction {
    let watchers: BTreeSet<NodeName> = volumes::watchers(fleet).map(|it| it.name.clone()).collect();
    let groups = fleet.volume_groups();
    if groups.is_empty() || !watchers.contains(&node.name) {
        return NodeAction::Absent { path: VOLUMES_PATH.into() };
    }

    let watched = json!(Volumes { port: volumes::PORT, watchers, groups });
    file(VOLUMES_PATH, format!("{watched:#}\n"))
}

/// Returns the workers of Kubernetes, if this node has an API server to notify about them.
fn workers(fleet: &Fleet, node: &Node) -> BTreeMap<NodeName, Worker<String>> {
    let mut workers = BTreeMap::new();
    if node.components.contains(components::KUBERNETES) {
        for worker in fleet.running(components::KUBELET) {
            let watched = Worker { server: server_id(worker), address: worker.address };
            workers.insert(worker.name.clone(), watched);
        }
    }
    workers
}

/// Returns the client URLs of the voters that should lead etcd if this node has the primary. Voters
/// without a database come first. Among equals, those in the site with the most voters come first,
/// because they reach a majority fastest.
fn candidates(context: &Context<'_>, node: &Node) -> Vec<String> {
    let voters: Vec<&Node> = context.fleet.running(components::ETCD).collect();
    if !voters.iter().any(|voter| voter.name == node.name) {
        return Vec::new();
    }

    let in_site = |voter: &Node| voters.iter().filter(|other| other.site == voter.site).count();
    let mut candidates: Vec<&Node> =
        voters.iter().copied().filter(|voter| voter.name != node.name).collect();
    candidates.sort_by_key(|voter| {
        (voter.components.contains(components::POSTGRES), Reverse(in_site(voter)))
    });
    candidates.into_iter().map(|voter| etcd::DATABASE.client_url(voter)).collect()
}
