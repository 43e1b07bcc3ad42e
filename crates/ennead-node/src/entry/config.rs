//! The configuration of `ennead node entry`, which the component `keepalived` writes.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};

use camino::Utf8PathBuf;
use ennead_guard::config::Cloud;
use ennead_guard::config::Etcd as EtcdConfig;
use ennead_model::NodeName;
use serde::Deserialize;

/// Version of the configuration's format.
pub(super) const VERSION: u32 = 1;

/// The configuration. It contains no secrets.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Config {
    pub(super) format_version: u32,
    pub(super) node: NodeName,
    /// The cloud's id of its server.
    pub(super) server: u64,
    /// The public network interface.
    pub(super) interface: String,
    /// The address that Keepalived's master has; `None` if no other load balancer can hold the
    /// floating IPs.
    pub(super) master_address: Option<Ipv4Addr>,
    /// URLs of the load balancers that move floating IPs to this node; empty if this node has the
    /// cloud's token itself.
    #[serde(default)]
    pub(super) proxies: Vec<String>,
    /// Where this node accepts such requests from others; `None` if this node has no token, or if
    /// all load balancers have one.
    pub(super) listen: Option<SocketAddrV4>,
    /// The load balancers that may send such requests.
    #[serde(default)]
    pub(super) clients: BTreeMap<NodeName, Client>,
    pub(super) cloud: Cloud,
    pub(crate) etcd: EtcdConfig,
    /// The site's floating IPs.
    #[serde(default)]
    pub(super) addresses: Vec<Address>,
    /// Whether load balancers of other sites take them if this site cannot serve.
    #[serde(default)]
    pub(super) has_standbys: bool,
    /// The floating IPs of other sites for which this node does the same.
    #[serde(default)]
    pub(super) standby_for: Vec<Address>,
    /// The site's other load balancers.
    #[serde(default)]
    pub(super) peers: Vec<Peer>,
    /// DNS records that point to the entry's sites.
    #[serde(default)]
    pub(super) records: Vec<Record>,
    /// `None` if users get a certificate from the platform's own CA.
    pub(super) acme: Option<Acme>,
}

/// A load balancer without the cloud's token.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Client {
    /// The cloud's id of its server.
    pub(super) server: u64,
    /// The floating IPs that it may hold, by their ids in the cloud.
    pub(super) addresses: Vec<u64>,
}

/// A DNS record.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Record {
    /// Its fully qualified name.
    pub(super) name: String,
    /// The entry's floating IPs in all sites.
    pub(super) addresses: Vec<Ipv4Addr>,
    /// The only one that the record has while it works.
    pub(super) preferred: Option<Ipv4Addr>,
}

/// Settings for ordering and installing certificates.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Acme {
    /// URL of the CA's ACME directory.
    pub(super) directory: String,
    /// Contact address for the CA.
    pub(super) contact: String,
    /// The names that users connect to. They come from a file of their own.
    #[serde(skip)]
    pub(super) names: Vec<String>,
    /// The directory from which HAProxy reads certificates.
    #[serde(rename = "folder")]
    pub(super) dir: Utf8PathBuf,
    /// HAProxy's runtime socket.
    pub(super) socket: Utf8PathBuf,
    /// Only tests change these.
    #[serde(default)]
    pub(super) pace: Pace,
}

/// How often certificates are looked after, in seconds.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Pace {
    /// Interval between checks for new certificates.
    pub(super) check_s: u64,
    /// Pause after a failure before the certificate was requested from the CA.
    pub(super) retry_s: u64,
}

impl Default for Pace {
    fn default() -> Self {
        Self { check_s: 10, retry_s: 60 }
    }
}

/// A floating IP.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Address {
    pub(super) ip: Ipv4Addr,
    /// The cloud's id.
    pub(super) id: u64,
}

/// Another load balancer that can hold the same floating IPs.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Peer {
    /// The cloud's id of its server.
    pub(super) server: u64,
    pub(super) private: Ipv4Addr,
    pub(super) public: Ipv4Addr,
}
