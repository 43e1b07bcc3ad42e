//! The configuration of `ennead node entry`.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};

use camino::Utf8PathBuf;
use ennead_guard::config::Cloud;
use ennead_guard::config::Etcd as EtcdConfig;
use ennead_model::NodeName;
use serde::{Deserialize, Serialize};

/// Version of the configuration's format.
pub const VERSION: u32 = 1;

/// The configuration. It contains no secrets. A plan does not know the cloud's IDs and public
/// addresses yet, so there `Id` and `Ip` are the texts of references.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields, bound(deserialize = "Id: Deserialize<'de>, Ip: Deserialize<'de>"))]
pub struct Config<Id = u64, Ip = Ipv4Addr> {
    pub format_version: u32,
    pub node: NodeName,
    /// The cloud's id of its server.
    pub server: Id,
    /// The public network interface.
    pub interface: String,
    /// The address that Keepalived's master has; `None` if no other load balancer can hold the
    /// floating IPs.
    pub master_address: Option<Ipv4Addr>,
    /// URLs of the load balancers that move floating IPs to this node; empty if this node has the
    /// cloud's token itself.
    #[serde(default)]
    pub proxies: Vec<String>,
    /// Where this node accepts such requests from others; `None` if this node has no token, or if
    /// all load balancers have one.
    pub listen: Option<SocketAddrV4>,
    /// The load balancers that may send such requests.
    #[serde(default)]
    pub clients: BTreeMap<NodeName, Client<Id>>,
    pub cloud: Cloud,
    pub etcd: EtcdConfig,
    /// The site's floating IPs.
    #[serde(default)]
    pub addresses: Vec<Address<Id, Ip>>,
    /// Whether load balancers of other sites take them if this site cannot serve.
    #[serde(default)]
    pub has_standbys: bool,
    /// The floating IPs of other sites for which this node does the same.
    #[serde(default)]
    pub standby_for: Vec<Address<Id, Ip>>,
    /// The site's other load balancers.
    #[serde(default)]
    pub peers: Vec<Peer<Id, Ip>>,
    /// DNS records that point to the entry's sites.
    #[serde(default)]
    pub records: Vec<Record<Ip>>,
    /// `None` if users get a certificate from the platform's own CA.
    pub acme: Option<Acme>,
}

/// A load balancer without the cloud's token.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Client<Id = u64> {
    /// The cloud's id of its server.
    pub server: Id,
    /// The floating IPs that it may hold, by their ids in the cloud.
    pub addresses: Vec<Id>,
}

/// A DNS record.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Record<Ip = Ipv4Addr> {
    /// Its fully qualified name.
    pub name: String,
    /// The entry's floating IPs in all sites.
    pub addresses: Vec<Ip>,
    /// The only one that the record has while it works.
    pub preferred: Option<Ip>,
}

/// Settings for ordering and installing certificates.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Acme {
    /// URL of the CA's ACME directory.
    pub directory: String,
    /// Contact address for the CA.
    pub contact: String,
    /// The names that users connect to. They come from a file of their own.
    #[serde(skip)]
    pub names: Vec<String>,
    /// The directory from which HAProxy reads certificates.
    #[serde(rename = "folder")]
    pub dir: Utf8PathBuf,
    /// HAProxy's runtime socket.
    pub socket: Utf8PathBuf,
    /// Only tests change these.
    #[serde(default, skip_serializing)]
    pub pace: Pace,
}

/// How often certificates are looked after, in seconds.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Pace {
    /// Interval between checks for new certificates.
    pub check_s: u64,
    /// Pause after a failure before the certificate was requested from the CA.
    pub retry_s: u64,
}

impl Default for Pace {
    fn default() -> Self {
        Self { check_s: 10, retry_s: 60 }
    }
}

/// A floating IP.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Address<Id = u64, Ip = Ipv4Addr> {
    pub ip: Ip,
    /// The cloud's id.
    pub id: Id,
}

/// Another load balancer that can hold the same floating IPs.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Peer<Id = u64, Ip = Ipv4Addr> {
    /// The cloud's id of its server.
    pub server: Id,
    pub private: Ipv4Addr,
    pub public: Ip,
}
