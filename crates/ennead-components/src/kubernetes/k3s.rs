//! The control plane with the official release of K3s: one binary, one unit, one file with options.
//!
//! K3s has its own CAs. Its API server trusts them and the platform's, and presents the platform's
//! certificate on the node's address, so nothing changes for the rest of the platform.

use askama::Template;
use camino::Utf8PathBuf;
use ennead_model::{Node, NodeAction, Ref, RefKind, components};

use super::access::SERVER;
use super::plan::{
    API_PORT, AUTHENTICATION_PATH, NODE_PORTS, SCHEDULER_PATH, SECRET_PATH, UNUSED_METRICS,
    certificates, election, scheduler_config, service_unit, store, unit_path,
};
use super::{NAME, SERVICES, cluster_prefix};
use crate::action::{directory, file, peers, secret_file, tcp};
use crate::artifact::K3S;
use crate::leaf::{CA_PATH, Purpose};
use crate::render::render;
use crate::{Context, Declaration, SecretRequest};

/// K3s' own port, for joining workers and for requests from pods to the API. The API server uses
/// the next port.
pub(crate) const JOIN_PORT: u16 = API_PORT - 1;
/// Where K3s looks for its options, on control planes and workers.
pub(crate) const CONFIG_PATH: &str = "/etc/rancher/k3s/config.yaml";

/// The token of control planes. K3s encrypts its own keys with it.
pub(super) const TOKEN_SECRET: &str = "k3s-token";
/// The secret with which workers join. It grants no other access.
pub(super) const JOIN_SECRET: &str = "kubernetes-join";
const JOIN_PATH: &str = "/etc/kubernetes/join";
/// CAs that the API server trusts for clients.
const CLIENTS_PATH: &str = "/etc/kubernetes/clients.pem";
/// CAs that pods trust.
const ROOTS_PATH: &str = "/etc/kubernetes/roots.pem";

#[derive(Template)]
#[template(path = "kubernetes/templates/k3s.yaml", escape = "none")]
struct Config<'a> {
    node: &'a Node,
    join_port: u16,
    etcd: String,
    ca: &'a str,
    own: Purpose<'a>,
    secret: &'a str,
    join: &'a str,
    pods: String,
    services: &'a str,
    node_ports: String,
    clients: &'a str,
    roots: &'a str,
    authentication: &'a str,
    election: Vec<&'a str>,
}

#[derive(Template)]
#[template(path = "kubernetes/templates/k3s.service", escape = "none")]
struct Unit<'a> {
    program: Utf8PathBuf,
    ca: &'a str,
    clients: &'a str,
    roots: &'a str,
}

/// Returns the path of the K3s binary.
pub(crate) fn program() -> Utf8PathBuf {
    K3S.dir().join("k3s")
}

/// Returns the directories of K3s' options.
pub(crate) fn directories() -> [NodeAction; 2] {
    ["/etc/rancher", "/etc/rancher/k3s"].map(|path| directory(path, "root", "root", 0o755))
}

/// Returns the secret with which workers join, and its file.
pub(crate) fn join_secret(path: &str) -> (SecretRequest, NodeAction) {
    let purpose = "lets workers join K3s";
    let request = SecretRequest::generated(JOIN_SECRET, purpose);
    let value = Ref::new(RefKind::Secret, JOIN_SECRET).to_string();
    (request, secret_file(path, value, "root", "root"))
}

/// Adds K3s to the declaration of a control plane.
pub(super) fn declare(context: &Context<'_>, node: &Node, mut shared: Declaration) -> Declaration {
    let config = Config {
        node,
        join_port: JOIN_PORT,
        etcd: store(context, node),
        ca: CA_PATH,
        own: SERVER,
        secret: SECRET_PATH,
        join: JOIN_PATH,
        pods: cluster_prefix().to_string(),
        services: SERVICES,
        node_ports: format!("{}-{}", NODE_PORTS.start(), NODE_PORTS.end()),
        clients: CLIENTS_PATH,
        roots: ROOTS_PATH,
        authentication: AUTHENTICATION_PATH,
        election: election(context).split(' ').map(|flag| flag.trim_start_matches('-')).collect(),
    };
    let unit = Unit { program: program(), ca: CA_PATH, clients: CLIENTS_PATH, roots: ROOTS_PATH };
    let (request, join) = join_secret(JOIN_PATH);

    shared.data.push("/var/lib/rancher/k3s/server".to_owned());
    shared.artifacts.push(K3S.id.to_owned());
    shared.directories.extend(directories());
    shared.certificates.extend(certificates(context, node));
    let token = SecretRequest::generated(TOKEN_SECRET, "lets control planes join K3s");
    shared.secrets.extend([token, request]);
    shared.files.extend([
        secret_file(SECRET_PATH, Ref::new(RefKind::Secret, TOKEN_SECRET).to_string(), "root", NAME),
        join,
        scheduler_config("/var/lib/rancher/k3s/server/cred/scheduler.kubeconfig"),
        file(CONFIG_PATH, render(&config)),
        file(&unit_path(&SERVER), render(&unit)),
    ]);

    let files = [CONFIG_PATH, SECRET_PATH, JOIN_PATH, AUTHENTICATION_PATH, SCHEDULER_PATH];
    shared.units.push(service_unit(&SERVER, &files));

    let purpose = "K3s: workers join, and pods use the API";
    // Control planes dial each other there too.
    let clients = peers(&[NAME, components::KUBELET]);
    shared.ports.push(tcp(JOIN_PORT, clients, purpose).direct().for_containers());
    shared
}
