//! The configuration of the guard's daemon. The component `guard` writes it to every node that runs
//! a guard.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};

use camino::Utf8PathBuf;
use ennead_model::{NodeName, SiteName, VolumeGroup};
use serde::{Deserialize, Serialize};

use crate::timing::Timing;
use crate::words::ServerId;

/// Version of the configuration's format.
pub const CONFIG_VERSION: u32 = 1;

/// A guard's configuration, a TOML file without secrets: the cloud's token is in a separate file.
/// A plan does not know the IDs of servers yet, so there `Id` is the text of a reference.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "Id: Deserialize<'de>"))]
pub struct Config<Id = ServerId> {
    pub format_version: u32,
    /// The node that the guard runs on.
    pub node: NodeName,
    /// Patroni's scope: its keys are `/service/SCOPE/...` in etcd.
    pub scope: String,
    /// UDP port on which every guard answers echo requests, on its node's private address.
    pub echo_port: u16,
    /// TCP port of Patroni's REST interface.
    pub rest_port: u16,
    /// This node's private address.
    pub address: Ipv4Addr,
    /// The nodes that may be fenced: the members of the PostgreSQL cluster.
    pub databases: BTreeMap<NodeName, Database<Id>>,
    /// All nodes that run a guard, with their sites.
    #[serde(rename = "vantages")]
    pub observers: BTreeMap<NodeName, SiteName>,
    /// Their private addresses, for heartbeats.
    pub addresses: BTreeMap<NodeName, Ipv4Addr>,
    /// The private addresses of the nodes without a guard, which send heartbeats too.
    #[serde(default)]
    pub other_addresses: BTreeMap<NodeName, Ipv4Addr>,
    /// Nodes whose load balancers mark the servers on a dead node as down.
    #[serde(default)]
    pub balancers: BTreeSet<NodeName>,
    /// Runtime socket of the load balancer on this node, if one runs here.
    #[serde(default)]
    pub balancer_socket: Option<Utf8PathBuf>,
    /// Kubernetes workers that this guard watches; empty unless an API server runs on its node.
    #[serde(default)]
    pub workers: BTreeMap<NodeName, Worker<Id>>,
    /// Whether to make this node's kernel refuse connections to a dead node. False if other nodes
    /// share the kernel, as in tests.
    #[serde(default = "yes")]
    pub refuses: bool,
    /// The guards that may lead, and so fence. A guard on a node without the cloud's token only
    /// votes.
    pub leaders: BTreeSet<NodeName>,
    /// Client URLs of the etcd members that should lead etcd while the primary is on this node,
    /// best first. Empty if no voting member of etcd runs on this node. If one does, its URL is the
    /// first in `etcd.endpoints`.
    #[serde(rename = "etcd_heirs")]
    pub etcd_candidates: Vec<String>,
    /// Access to etcd.
    pub etcd: Etcd,
    pub cloud: Cloud,
    #[serde(default)]
    pub timing: Timing,
}

fn yes() -> bool {
    true
}

impl Config {
    pub fn heartbeats(&self) -> HeartbeatConfig {
        HeartbeatConfig {
            node: self.node.clone(),
            address: SocketAddrV4::new(self.address, self.echo_port),
            guards: self.addresses.clone(),
            others: self.other_addresses.clone(),
        }
    }
}

/// A node's peers for heartbeats. A node without a guard has this as a JSON file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeartbeatConfig {
    pub node: NodeName,
    /// Its private address, and the UDP port that all nodes use.
    pub address: SocketAddrV4,
    /// The private addresses of all guards.
    pub guards: BTreeMap<NodeName, Ipv4Addr>,
    /// Those of the other nodes. They do not exchange heartbeats with each other, so only a guard
    /// has these.
    pub others: BTreeMap<NodeName, Ipv4Addr>,
}

/// A node of the PostgreSQL cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Database<Id = ServerId> {
    /// Its server in the cloud.
    pub server: Id,
    pub site: SiteName,
    /// Its private address.
    pub address: Ipv4Addr,
}

/// A worker of Kubernetes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Worker<Id = ServerId> {
    /// Its server in the cloud.
    pub server: Id,
    /// Its private address.
    pub address: Ipv4Addr,
}

/// The persistent volumes of applications.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Volumes {
    /// TCP port on which each worker lists the volumes that are attached to it.
    pub port: u16,
    /// The guards that watch the workers.
    pub watchers: BTreeSet<NodeName>,
    /// The volumes, by their names in the spec. Those of a group stay together.
    pub groups: Vec<VolumeGroup>,
}

/// Access to etcd: its JSON gateway over TLS.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Etcd {
    /// Client URLs, nearest first.
    pub endpoints: Vec<String>,
    /// The certificate of the platform's CA.
    pub ca: Utf8PathBuf,
    /// This guard's client certificate.
    pub cert: Utf8PathBuf,
    /// Its private key.
    pub key: Utf8PathBuf,
    /// TTL of the guards' own lease in seconds. etcd grants none below 1.5 election timeouts.
    pub lease_s: u32,
}

/// Access to the cloud.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cloud {
    /// For example `https://api.hetzner.cloud/v1`.
    pub endpoint: String,
    /// File with the token, readable only by root.
    pub token: Utf8PathBuf,
}
