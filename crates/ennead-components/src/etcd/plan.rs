//! What etcd needs on a node.

use std::collections::BTreeMap;

use askama::Template;
use ennead_model::{Condition, Node, NodeAction, OnChange, Ref, RefKind};

use super::Cluster;
use super::action::{Action, Voters};
use crate::action::{directory, file, metrics, metrics_port, peers, tcp, unit, unit_off};
use crate::leaf::{CA_PATH, Purpose, identities, leaf};
use crate::render::render;
use crate::{ComponentAction as _, Context, Declaration, Disruption, Endpoint, Priority};

/// The CA certificate, limited to the clients of the database's cluster. It changes together with
/// the unrestricted one.
const CLIENTS_CA_PATH: &str = "/etc/etcd/tls/clients.pem";
/// Memory of a voter in MiB. An estimate for a store with little more than Patroni's keys.
const MEMORY_MIB: u32 = 128;
/// How many seconds a member may take to become healthy after its start.
const HEALTH_DEADLINE_S: u32 = 90;

#[derive(Template)]
#[template(path = "etcd/templates/etcd.env", escape = "none")]
struct Environment<'a> {
    name: &'a str,
    token: String,
    address: String,
    cluster: &'a Cluster,
    quota_bytes: u64,
    heartbeat_ms: u32,
    election_ms: u32,
    ca: &'a str,
    clients: String,
    client: Purpose<'a>,
    peer: Purpose<'a>,
}

/// A drop-in for the distribution's unit, or a whole unit for any cluster but the database's.
#[derive(Template)]
#[template(path = "etcd/templates/unit.conf", escape = "none")]
struct Unit<'a> {
    cluster: &'a Cluster,
}

pub(super) fn declare(cluster: &Cluster, context: &Context<'_>, node: &Node) -> Declaration {
    let options = cluster.options(context.options);
    let quota_bytes = u64::from(options.quota_mib) << 20;
    let environment = render(&Environment {
        name: node.name.as_str(),
        token: cluster.token(&context.fleet.platform),
        address: node.address.to_string(),
        cluster,
        quota_bytes,
        heartbeat_ms: cluster.heartbeat_interval_ms(context.options),
        election_ms: cluster.election_timeout_ms(context.options),
        ca: CA_PATH,
        clients: identities(cluster.identities),
        client: cluster.client,
        peer: cluster.peer,
    });

    let voters = voters(cluster, context, node);
    let (environment_path, unit_path) = (cluster.environment_path(), cluster.unit_path());
    let mut directories = vec![
        directory("/var/lib/etcd", "etcd", "etcd", 0o700),
        directory("/etc/etcd", "root", "root", 0o755),
        directory(cluster.client.directory, "root", "etcd", 0o750),
    ];

    // etcd reads certificates at each connection, so they need no restart. It reads CAs only when
    // it starts (etcd issue 11555).
    let mut units = vec![unit(
        &cluster.unit(),
        OnChange::Restart,
        &[environment_path.as_str().into(), unit_path.as_str().into(), CA_PATH.into()],
    )];
    let mut files =
        vec![file(&environment_path, environment), file(&unit_path, render(&Unit { cluster }))];

    if cluster.is_distributions_own() {
        files.push(file(CLIENTS_CA_PATH, Ref::new(RefKind::Ca, "etcd").to_string()));
        directories.push(directory("/etc/systemd/system/etcd.service.d", "root", "root", 0o755));
    } else if !node.components.contains(super::DATABASE.name) {
        // Otherwise, the package's unit would start another member.
        units.push(unit_off("etcd.service"));
    }

    Declaration {
        packages: vec!["etcd-server".to_owned(), "etcd-client".to_owned()],
        directories,
        data: vec!["/var/lib/etcd".to_owned()],
        certificates: vec![
            leaf(context, node, &cluster.client),
            leaf(context, node, &cluster.peer),
        ],
        files,
        priorities: priorities(cluster),
        prepare: vec![Action::Join(voters.clone()).to_node_action()],
        units,
        finish: finish(&voters, quota_bytes),
        leave: vec![Action::Leave(voters).to_node_action()],
        ports: vec![
            tcp(cluster.client_port, peers(cluster.clients), "clients").accepts(cluster.identities),
            tcp(cluster.peer_port(), peers(&[cluster.name]), "peers")
                .accepts(cluster.peer_identities),
            metrics_port(cluster.metrics_port()),
        ],
        metrics: vec![Endpoint { is_local: true, ..metrics(cluster.name, cluster.metrics_port()) }],
        alerts: cluster.alerts.to_owned(),
        dashboard: include_str!("dashboard.json").to_owned(),
        health: Some(health(cluster, node)),
        health_deadline_s: HEALTH_DEADLINE_S,
        disruption: Disruption::OneAtATime,
        memory_mib: MEMORY_MIB,
        // Snapshots and defragmentations write a second copy of the store.
        disk_gib: (options.quota_mib * 2).div_ceil(1024),
        ..Declaration::default()
    }
}

fn finish(voters: &Voters, quota_bytes: u64) -> Vec<NodeAction> {
    let actions = [Action::Settle(voters.clone()), Action::MakeRoom { quota_bytes }];
    actions.iter().map(Action::to_node_action).collect()
}

/// Healthy if the member takes part in the consensus: it answers a read that needs a majority. A
/// full store counts as drift instead. It affects all members at once, and `up` changes a member
/// only while the others are healthy.
fn health(cluster: &Cluster, node: &Node) -> Condition {
    Condition::Https {
        url: format!("{}/health?exclude=NOSPACE", cluster.client_url(node)),
        method: "GET".to_owned(),
        ca: CA_PATH.into(),
        identity: Some((cluster.client.cert_path(), cluster.client.key_path())),
        status: vec![200],
        body_contains: Some("\"health\":\"true\"".to_owned()),
    }
}

/// Only the database's cluster gets the CPUs before queries.
fn priorities(cluster: &Cluster) -> Vec<(String, Priority)> {
    let is_for_database = cluster.name == super::DATABASE.name;
    Vec::from_iter(is_for_database.then(|| (cluster.unit(), Priority::Heartbeat)))
}

fn voters(cluster: &Cluster, context: &Context<'_>, node: &Node) -> Voters {
    let running = || context.fleet.running(cluster.name);
    let mut endpoints: Vec<String> = running()
        .filter(|voter| voter.name != node.name)
        .map(|voter| cluster.client_url(voter))
        .collect();
    if endpoints.is_empty() {
        endpoints.push(cluster.client_url(node));
    }

    let peer_url = |voter: &Node| format!("https://{}:{}", voter.address, cluster.peer_port());
    let mut peer_urls: BTreeMap<String, String> =
        running().map(|voter| (voter.name.to_string(), peer_url(voter))).collect();
    peer_urls.insert(node.name.to_string(), peer_url(node));
    Voters { name: node.name.to_string(), peer_urls, endpoints }
}
