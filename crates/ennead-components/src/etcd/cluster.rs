//! The platform's etcd clusters. The database and Kubernetes each have their own, so that neither
//! disturbs the other.

use std::collections::BTreeMap;

use ennead_model::{ComponentName, Node, NodeName, components};

use super::{Options, apply, check, observe, plan};
use crate::component::{Declare, place_on};
use crate::leaf::{ETCD_CLIENTS, Purpose};
use crate::status::{observed, warnings};
use crate::{Component, Context, Usage};

/// What the certificates of both clusters have in common.
const SERVER: Purpose<'static> = Purpose {
    name: "etcd",
    common_name: "etcd",
    usage: Usage::Both,
    directory: "/etc/etcd/tls",
    owner: "etcd",
    group: "etcd",
};

/// One cluster. Each cluster is its own component.
#[derive(Debug)]
pub struct Cluster {
    /// The name of the component, its unit and its job in Prometheus.
    pub name: &'static ComponentName,
    /// Where the member's data is. This is not the package's default path, where the package may
    /// already have started a member of its own.
    pub(crate) data_directory: &'static str,
    /// Port for clients. Peers use the next one, metrics the one after that.
    pub(super) client_port: u16,
    /// The default of `election_timeout_ms`.
    election_ms: u32,
    /// Components whose nodes may read and write.
    pub(crate) clients: &'static [&'static ComponentName],
    /// Names of the certificates that those clients may present.
    pub(super) identities: &'static [&'static str],
    /// The name of the `peer` certificate, as a list.
    pub(super) peer_identities: &'static [&'static str],
    /// Certificate that the server presents to clients; `etcdctl` on the node uses it too.
    pub(super) client: Purpose<'static>,
    /// Certificate that members present to each other.
    pub(super) peer: Purpose<'static>,
    pub(super) alerts: &'static str,
}

/// The database's cluster. The guard and the daemon of `keepalived` use it too.
pub static DATABASE: Cluster = Cluster {
    name: components::ETCD,
    data_directory: "/var/lib/etcd/ennead",
    client_port: 2379,
    election_ms: 1000,
    clients: &[components::ETCD, components::POSTGRES, components::GUARD, components::KEEPALIVED],
    identities: ETCD_CLIENTS,
    peer_identities: &["etcd-peer"],
    client: SERVER,
    peer: Purpose { name: "etcd-peer", common_name: "etcd-peer", ..SERVER },
    alerts: include_str!("alerts.yml"),
};

/// The cluster of the Kubernetes API servers. By default, it runs on the same nodes.
pub static KUBERNETES: Cluster = Cluster {
    name: components::KUBERNETES_ETCD,
    data_directory: "/var/lib/etcd/kubernetes",
    client_port: 3379,
    // No request of a user waits for it. An election must end before the controllers' lease does.
    election_ms: 2500,
    clients: &[components::KUBERNETES_ETCD, components::KUBERNETES],
    identities: &["kubernetes-etcd", "kube-apiserver"],
    peer_identities: &["kubernetes-etcd-peer"],
    client: Purpose { name: "kubernetes-etcd", common_name: "kubernetes-etcd", ..SERVER },
    peer: Purpose { name: "kubernetes-etcd-peer", common_name: "kubernetes-etcd-peer", ..SERVER },
    alerts: include_str!("../kubernetes_etcd/alerts.yml"),
};

pub static COMPONENT: Component = Component {
    place: |options, nodes| DATABASE.place(options, nodes),
    check: |context| check::check(&DATABASE, context),
    observe: |host| observed(observe::observe(&DATABASE, host)),
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(&DATABASE, host, verb, arguments))),
    ..member(DATABASE.name, &|context, node| plan::declare(&DATABASE, context, node))
};

pub static KUBERNETES_COMPONENT: Component = Component {
    place: |options, nodes| KUBERNETES.place(options, nodes),
    check: |context| check::check(&KUBERNETES, context),
    observe: |host| observed(observe::observe(&KUBERNETES, host)),
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(&KUBERNETES, host, verb, arguments))),
    without: "applications stop until `ennead deploy`",
    ..member(KUBERNETES.name, &|context, node| plan::declare(&KUBERNETES, context, node))
};

const fn member(name: &'static ComponentName, declare: &'static Declare) -> Component {
    Component {
        after: &[components::BASE, components::WIREGUARD, components::DISKS],
        has_quorum: true,
        has_leader: true,
        holds_data: true,
        warnings: warnings::<observe::MemberStatus>,
        ..Component::new(name, declare)
    }
}

impl Cluster {
    /// Places the voters on the nodes that the options name. By default, the cluster of Kubernetes
    /// runs on the nodes of the API servers.
    fn place(&self, options: &crate::Options, nodes: &mut BTreeMap<NodeName, Node>) {
        if let Some(voters) = &self.options(options).voters {
            place_on(self.name, voters, nodes);
        } else if !self.is_distributions_own() {
            let runs_api = |node: &&Node| node.components.contains(components::KUBERNETES);
            let servers = nodes.values().filter(runs_api).map(|node| node.name.clone()).collect();
            place_on(self.name, &servers, nodes);
        }
    }

    /// Returns whether Debian's own unit runs this cluster.
    pub(super) fn is_distributions_own(&self) -> bool {
        self.name == DATABASE.name
    }

    pub(super) fn options<'a>(&self, all: &'a crate::Options) -> &'a Options {
        if self.is_distributions_own() { &all.etcd } else { &all.kubernetes_etcd }
    }

    pub fn election_timeout_ms(&self, all: &crate::Options) -> u32 {
        self.options(all).election_timeout_ms.unwrap_or(self.election_ms)
    }

    pub(super) fn heartbeat_interval_ms(&self, all: &crate::Options) -> u32 {
        self.options(all).heartbeat_interval_ms.unwrap_or(self.election_timeout_ms(all) / 5)
    }

    /// Returns the cluster token, which keeps members of different clusters apart.
    pub(super) fn token(&self, platform: &str) -> String {
        if self.is_distributions_own() {
            platform.to_owned()
        } else {
            format!("{platform}-{}", self.name)
        }
    }

    pub(super) fn peer_port(&self) -> u16 {
        self.client_port + 1
    }

    /// Metrics have their own port, so that Prometheus needs no access to the data.
    pub(super) fn metrics_port(&self) -> u16 {
        self.client_port + 2
    }

    pub(super) fn unit(&self) -> String {
        format!("{}.service", self.name)
    }

    /// Returns the path of the unit, or of the drop-in for Debian's unit.
    pub(super) fn unit_path(&self) -> String {
        let dir = "/etc/systemd/system";
        if self.is_distributions_own() {
            format!("{dir}/{}.d/ennead.conf", self.unit())
        } else {
            format!("{dir}/{}", self.unit())
        }
    }

    pub(super) fn environment_path(&self) -> String {
        format!("/etc/default/{}", self.name)
    }

    /// Returns the path of the environment file that says how this member joins its cluster. `join`
    /// writes it on the node.
    pub(super) fn bootstrap_path(&self) -> String {
        format!("/var/lib/ennead/{}-bootstrap.env", self.name)
    }

    /// Returns the URL of the node's own member, as a list.
    pub(super) fn local_url(&self) -> [String; 1] {
        [format!("https://127.0.0.1:{}", self.client_port)]
    }

    /// Returns a voter's URL for clients.
    pub(crate) fn client_url(&self, voter: &Node) -> String {
        format!("https://{}:{}", voter.address, self.client_port)
    }

    /// Returns the client URLs of all voters.
    pub(crate) fn client_urls(&self, context: &Context<'_>) -> Vec<String> {
        context.fleet.running(self.name).map(|voter| self.client_url(voter)).collect()
    }
}

/// Returns etcd's client URLs: this node's own, then those of its site, then the others.
pub(crate) fn client_urls(context: &Context<'_>, node: &Node) -> Vec<String> {
    let mut voters: Vec<&Node> = context.fleet.running(components::ETCD).collect();
    voters.sort_by_key(|voter| (voter.name != node.name, voter.site != node.site));
    voters.into_iter().map(|voter| DATABASE.client_url(voter)).collect()
}
