//! Servers.

use serde::{Deserialize, Serialize};

use super::action::Action;
use super::catalogue::{Image, Location, ServerType};
use super::firewall::CreateServerFirewall;
use super::small::{Labels, PlacementGroup};

/// A public IPv4 address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicIpv4 {
    /// ID of the primary IP.
    #[serde(default)]
    pub id: Option<u64>,
    /// The address.
    pub ip: String,
    /// Whether the cloud blocked it.
    #[serde(default)]
    pub blocked: bool,
    /// Reverse DNS name.
    pub dns_ptr: Option<String>,
}

/// A public IPv6 network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicIpv6 {
    /// ID of the primary IP.
    #[serde(default)]
    pub id: Option<u64>,
    pub ip: String,
    /// Whether the cloud blocked it.
    #[serde(default)]
    pub blocked: bool,
    /// Reverse DNS names.
    #[serde(default)]
    pub dns_ptr: Option<Vec<serde_json::Value>>,
}

/// The public network interface of a server.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicNet {
    pub ipv4: Option<PublicIpv4>,
    pub ipv6: Option<PublicIpv6>,
    /// IDs of floating IPs.
    #[serde(default)]
    pub floating_ips: Vec<u64>,
    /// Firewalls: `{id, status}`.
    #[serde(default)]
    pub firewalls: Vec<serde_json::Value>,
}

/// A server's interface in a private network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PrivateNet {
    /// The network's ID.
    pub network: u64,
    /// Its address.
    pub ip: String,
    /// Additional addresses.
    #[serde(default)]
    pub alias_ips: Vec<String>,
    #[serde(default)]
    pub mac_address: String,
}

/// Which changes are forbidden.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerProtection {
    #[serde(default)]
    pub delete: bool,
    #[serde(default)]
    pub rebuild: bool,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Server {
    pub id: u64,
    /// Its name, unique in the project.
    pub name: String,
    /// `running`, `initializing`, `starting`, `stopping`, `off`, `deleting`, `migrating`,
    /// `rebuilding` or `unknown`.
    pub status: String,
    /// RFC 3339 timestamp.
    #[serde(default)]
    pub created: String,
    /// The public network interface.
    pub public_net: PublicNet,
    /// Its interfaces in private networks.
    pub private_net: Vec<PrivateNet>,
    pub server_type: ServerType,
    pub location: Location,
    /// The image that it was created from.
    #[serde(default, deserialize_with = "super::or_default")]
    pub image: Option<Image>,
    /// Attached ISO.
    #[serde(default)]
    pub iso: Option<serde_json::Value>,
    /// Whether the rescue system is enabled.
    #[serde(default)]
    pub rescue_enabled: bool,
    /// Whether an action has locked it.
    #[serde(default)]
    pub locked: bool,
    /// The hours (UTC) in which the cloud backs up the disk, for example `22-02`; null if backups
    /// are disabled.
    pub backup_window: Option<String>,
    /// Bytes in this month.
    pub outgoing_traffic: Option<u64>,
    /// Bytes in this month.
    pub ingoing_traffic: Option<u64>,
    /// Free outgoing bytes in this month.
    pub included_traffic: Option<u64>,
    #[serde(default)]
    pub protection: ServerProtection,
    pub labels: Labels,
    /// IDs of volumes.
    #[serde(default)]
    pub volumes: Vec<u64>,
    /// IDs of load balancers.
    #[serde(default)]
    pub load_balancers: Vec<u64>,
    /// Disk in GB.
    #[serde(default)]
    pub primary_disk_size: u64,
    #[serde(default)]
    pub placement_group: Option<PlacementGroup>,
}

/// The public network interface of a new server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateServerPublicNet {
    /// Whether it has an IPv4 address.
    #[serde(default = "yes")]
    pub enable_ipv4: bool,
    /// Whether it has an IPv6 network.
    #[serde(default = "yes")]
    pub enable_ipv6: bool,
}

fn yes() -> bool {
    true
}

/// Body of `POST /servers`. Wherever the API accepts a name, it also accepts an ID, as a number or
/// a string. These fields are always strings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateServer {
    pub name: String,
    /// Type, by ID or name.
    pub server_type: String,
    /// Image, by ID or name.
    pub image: String,
    /// Location, by ID or name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub location: Option<String>,
    #[serde(default = "yes")]
    pub start_after_create: bool,
    /// SSH keys, by ID or name.
    #[serde(default)]
    pub ssh_keys: Vec<String>,
    /// Networks by ID; the address is chosen by the cloud.
    #[serde(default)]
    pub networks: Vec<u64>,
    /// Volumes by ID, in the server's location.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<u64>,
    /// Whether the server mounts the volumes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub automount: Option<bool>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub firewalls: Vec<CreateServerFirewall>,
    /// The placement group's ID.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub placement_group: Option<u64>,
    #[serde(default)]
    pub labels: Labels,
    /// cloud-init user data, at most 32 KiB.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user_data: Option<String>,
    /// The public network interface.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_net: Option<CreateServerPublicNet>,
}

/// Response to `POST /servers`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ServerCreated {
    pub server: Server,
    pub action: Action,
    /// Subsequent actions, for example `start_server`.
    pub next_actions: Vec<Action>,
    /// Null if the request had SSH keys.
    pub root_password: Option<String>,
}
