//! The inventory: everything that was observed of the cloud and the nodes at one time.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

use crate::cloud::CloudRule;
use crate::digest::Digest;
use crate::known::Known;
use crate::names::{ComponentName, NodeName};
use crate::outline::Outline;
use crate::role::Role;

/// Version of the inventory's JSON.
pub const INVENTORY_FORMAT_VERSION: u32 = 1;

/// The observed state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Inventory {
    pub format_version: u32,
    /// What the cloud reports.
    pub cloud: CloudInventory,
    /// What each node reports about itself. Nodes without a server are absent.
    pub nodes: BTreeMap<NodeName, Known<NodeFacts>>,
}

/// The platform's objects in the cloud, found by label and by name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CloudInventory {
    /// SSH keys by name: the cloud's ID and the public key, which is empty if the operator has a
    /// new key.
    pub ssh_keys: BTreeMap<String, (u64, String)>,
    pub networks: BTreeMap<String, NetworkFacts>,
    /// Placement groups by name: the cloud's ID.
    pub placement_groups: BTreeMap<String, u64>,
    #[serde(default)]
    pub firewalls: BTreeMap<String, FirewallFacts>,
    pub servers: BTreeMap<String, ServerFacts>,
    #[serde(default)]
    pub floating_ips: BTreeMap<String, FloatingIpFacts>,
    #[serde(default)]
    pub volumes: BTreeMap<String, VolumeFacts>,
    /// Zones that contain wanted names, by name, even if somebody else created them.
    #[serde(default)]
    pub zones: BTreeMap<String, ZoneFacts>,
    /// Names that the platform needs but that are taken by somebody else, as `kind/name`.
    pub foreign: Vec<String>,
    /// The other platforms that own names which this one wants, by `kind/name`.
    #[serde(default)]
    pub owners: BTreeMap<String, String>,
}

/// A network as the cloud reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkFacts {
    /// The cloud's ID.
    pub id: u64,
    /// Its whole range, for example `10.1.0.0/16`.
    pub ip_range: String,
    /// Its subnets, as `(network zone, range)`.
    pub subnets: Vec<(String, String)>,
}

/// A floating IP as the cloud reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FloatingIpFacts {
    /// The cloud's ID.
    pub id: u64,
    pub ip: Ipv4Addr,
    pub home_location: String,
    /// ID of the server that it is assigned to.
    pub server: Option<u64>,
}

/// A volume as the cloud reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VolumeFacts {
    /// The cloud's ID.
    pub id: u64,
    pub size_gb: u64,
    pub location: String,
    /// ID of the server that it is attached to.
    pub server: Option<u64>,
}

/// A DNS zone as the cloud reports it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneFacts {
    /// The cloud's ID.
    pub id: u64,
    /// Whether it has the platform's labels.
    pub ours: bool,
    /// Address records by name relative to the zone: those of the platform, and others with a name
    /// that the platform wants.
    pub records: BTreeMap<String, RecordFacts>,
    /// The platform's CNAME records: the full name of the target, by name relative to the zone.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub aliases: BTreeMap<String, String>,
    /// The host names of routes that have other records, relative to the zone.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub occupied: BTreeSet<String>,
}

/// The address records of one name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordFacts {
    /// Whether they have the platform's labels.
    pub ours: bool,
    /// Their TTL in seconds; `None` for the zone's default.
    pub ttl_s: Option<u32>,
    pub addresses: Vec<String>,
}

/// A firewall as the cloud reports it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirewallFacts {
    /// The cloud's ID.
    pub id: u64,
    pub rules: BTreeSet<CloudRule>,
    /// IDs of the servers that it is applied to directly, not by their labels.
    pub servers: BTreeSet<u64>,
}

/// A server as the cloud reports it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerFacts {
    /// The cloud's ID.
    pub id: u64,
    /// The cloud's status: `running`, `off`, `initializing` and so on.
    pub status: String,
    /// For example `ccx23`.
    pub server_type: String,
    /// For example `hil`.
    pub location: String,
    pub public_ip: Option<Ipv4Addr>,
    /// Its private addresses, by the network's ID.
    pub private_ips: BTreeMap<u64, Ipv4Addr>,
    /// Its placement group's ID.
    pub placement_group: Option<u64>,
    /// Whether the cloud makes backups of its disk.
    #[serde(default)]
    pub backups: bool,
    pub labels: BTreeMap<String, String>,
}

/// Which components a node is asked about.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Scope {
    /// Only these; all if `None`. Nodes with an older binary always report all.
    #[serde(default)]
    pub components: Option<BTreeSet<ComponentName>>,
}

impl Scope {
    pub const ALL: Self = Self { components: None };

    pub fn only<'a>(components: impl IntoIterator<Item = &'a ComponentName>) -> Self {
        Self { components: Some(components.into_iter().cloned().collect()) }
    }

    pub fn contains(&self, component: &ComponentName) -> bool {
        self.components.as_ref().is_none_or(|only| only.contains(component))
    }
}

/// What a node reports about itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeFacts {
    /// The newest generation of orders that it has accepted; 0 if there is none.
    pub generation: u64,
    /// Version and digest of its ennead binary.
    pub ennead: String,
    /// Whether that is another binary than the one that the operator's ennead installs. The node
    /// cannot know, so whoever asks it fills this in.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_other_binary: bool,
    /// The units whose main process still runs a binary that has been replaced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub old_daemons: Vec<String>,
    /// `PRETTY_NAME` of its operating system.
    pub os: String,
    pub memory_bytes: u64,
    /// Free bytes of its root file system.
    pub disk_free_bytes: u64,
    /// Size of its root file system in bytes, without the part reserved for root; 0 if the node did
    /// not report it.
    #[serde(default)]
    pub disk_bytes: u64,
    /// The state of each component.
    pub components: BTreeMap<ComponentName, Observation>,
}

/// The state of a component on a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    /// Digest of the last completed order; `None` if a later one was started but not completed.
    pub applied: Option<Digest>,
    /// The outline of that order; `None` also if an earlier version of ennead has sent it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outline: Option<Box<Outline>>,
    /// What has changed since that order, one line each.
    pub drift: Vec<String>,
    /// Whether its health condition holds.
    pub health: Known<Health>,
    /// Its current role, if it has one and has reported it.
    pub role: Option<Role>,
    /// The JSON of the component's own type of status; null if it has none. While it is unknown,
    /// so are the role and a part of the drift.
    pub status: Known<serde_json::Value>,
    /// For Kubernetes, the minor version in its unit, for example `1.36`. Unlike the status, it is
    /// known while the API does not answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub installed: Option<String>,
}

/// Whether a component is healthy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Health {
    /// Its health condition holds.
    Healthy,
    /// Its health condition does not hold.
    Unhealthy {
        /// What was observed instead.
        why: String,
    },
}

/// Label of a server whose node is out of use; its value is the operation.
pub const LABEL_MAINTENANCE: &str = "maintenance";

/// Value of [`LABEL_MAINTENANCE`] if the server's site is given up. The server still has the data
/// of the former clusters, so it must not run in its private network.
pub const LOST: &str = "lost";

/// Label of a server that was rebuilt; its value is the number of rebuilds.
pub const LABEL_REBUILDS: &str = "rebuilds";

/// Label of a server with the newest version of ennead whose `up` has begun to change it. Every
/// later version must keep its name and its meaning: older ones read it to refuse the platform.
pub const LABEL_VERSION: &str = "ennead-version";

/// Label of a server whose upgrade has not finished; its value is the last version that did.
pub const LABEL_UPGRADE_FROM: &str = "ennead-upgrade-from";

/// Returns a server's labels with [`LABEL_VERSION`] set, and [`LABEL_UPGRADE_FROM`] set or removed.
pub fn with_version(
    labels: &BTreeMap<String, String>,
    version: &str,
    from: Option<&str>,
) -> BTreeMap<String, String> {
    let mut labels = labels.clone();
    labels.insert(LABEL_VERSION.to_owned(), version.to_owned());
    labels.remove(LABEL_UPGRADE_FROM);
    labels.extend(from.map(|it| (LABEL_UPGRADE_FROM.to_owned(), it.to_owned())));
    labels
}

/// Returns an identifier that changes whenever a node gets an empty disk, whether from a new server
/// or from a rebuild of the same one.
pub fn installation(server: u64, labels: &BTreeMap<String, String>) -> String {
    labels.get(LABEL_REBUILDS).map_or_else(|| server.to_string(), |it| format!("{server}-{it}"))
}

/// Returns a server's labels with [`LABEL_MAINTENANCE`] set to `operation`, or removed if
/// `operation` is `None`.
pub fn with_maintenance(
    labels: &BTreeMap<String, String>,
    operation: Option<&str>,
) -> BTreeMap<String, String> {
    let mut labels = labels.clone();
    labels.remove(LABEL_MAINTENANCE);
    labels.extend(operation.map(|it| (LABEL_MAINTENANCE.to_owned(), it.to_owned())));
    labels
}

impl ServerFacts {
    pub fn is_running(&self) -> bool {
        self.status == "running"
    }

    /// Returns the operation for which the node is out of use.
    pub fn maintenance(&self) -> Option<&str> {
        self.labels.get(LABEL_MAINTENANCE).map(String::as_str)
    }
}

impl Observation {
    /// Creates the observation of an instance without a completed order, drift or role.
    pub fn new(health: Known<Health>, status: Known<serde_json::Value>) -> Self {
        Self {
            applied: None,
            outline: None,
            drift: Vec::new(),
            health,
            role: None,
            status,
            installed: None,
        }
    }

    /// Returns its health for people, drills and alerts: unknown also if only its status is.
    pub fn verdict(&self) -> Known<Health> {
        match &self.status {
            Known::Unknown { why } if self.is_healthy() => Known::unknown(why),
            _ => self.health.clone(),
        }
    }

    /// Returns whether it leads, or could without anybody knowing.
    pub fn may_lead(&self) -> bool {
        let is_hidden = self.status.known().is_none() && self.verdict().known().is_none();
        is_hidden || self.role.as_ref().is_some_and(Role::leads)
    }

    /// Returns whether its health condition is known to hold, so that it serves. See also
    /// [`Observation::verdict`].
    pub fn is_healthy(&self) -> bool {
        matches!(self.health, Known::Known(Health::Healthy))
    }
}

impl Inventory {
    /// Returns the inventory of an empty cloud.
    pub fn empty() -> Self {
        Self {
            format_version: INVENTORY_FORMAT_VERSION,
            cloud: CloudInventory::default(),
            nodes: BTreeMap::new(),
        }
    }

    /// Returns whether a node has answered.
    pub fn answers(&self, node: &NodeName) -> bool {
        self.nodes.get(node).is_some_and(|facts| facts.known().is_some())
    }

    /// Returns the nodes that have answered with another binary than the operator's.
    pub fn with_other_binary(&self) -> impl Iterator<Item = &NodeName> {
        let differs =
            |facts: &Known<NodeFacts>| facts.known().is_some_and(|it| it.has_other_binary);
        self.nodes.iter().filter(move |(_, facts)| differs(facts)).map(|(name, _)| name)
    }

    /// Returns the state of a component on a node, if it is known.
    pub fn observation(&self, node: &str, component: &ComponentName) -> Option<&Observation> {
        self.nodes.get(node)?.known()?.components.get(component)
    }

    /// Returns whether a component may be running on a node but has not reported its role in time.
    /// Such an instance could be the primary.
    pub fn is_late(&self, node: &NodeName, component: &ComponentName) -> bool {
        let is_off = self.cloud.servers.get(node.as_str()).is_some_and(|it| it.status == "off");
        match self.nodes.get(node) {
            None => false,
            Some(Known::Unknown { .. }) => !is_off,
            Some(Known::Known(facts)) => facts.components.get(component).is_some_and(|instance| {
                instance.role.is_none()
                    && !matches!(instance.health, Known::Known(Health::Unhealthy { .. }))
            }),
        }
    }

    /// Returns the newest generation that any node accepted.
    pub fn generation(&self) -> u64 {
        let known = self.nodes.values().filter_map(Known::known);
        known.map(|facts| facts.generation).max().unwrap_or(0)
    }
}
