//! Private networks.

use serde::{Deserialize, Serialize};

use super::small::Labels;

/// A part of a network, inside one network zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Subnet {
    /// `cloud`, `server` or `vswitch`.
    #[serde(rename = "type")]
    pub kind: String,
    /// Its range; chosen by the cloud if absent in a request.
    #[serde(default)]
    pub ip_range: Option<String>,
    pub network_zone: String,
    /// First address of the network's range; absent in requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gateway: Option<String>,
    #[serde(default)]
    pub vswitch_id: Option<u64>,
}

/// Whether a network can be deleted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkProtection {
    /// Whether deletion is forbidden.
    pub delete: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    pub id: u64,
    /// Its name, unique in the project.
    pub name: String,
    /// Its whole range.
    pub ip_range: String,
    pub subnets: Vec<Subnet>,
    #[serde(default)]
    pub routes: Vec<serde_json::Value>,
    /// IDs of attached servers.
    pub servers: Vec<u64>,
    /// IDs of attached load balancers.
    #[serde(default)]
    pub load_balancers: Vec<u64>,
    #[serde(default)]
    pub protection: NetworkProtection,
    pub labels: Labels,
    /// RFC 3339 timestamp.
    #[serde(default)]
    pub created: String,
    /// Whether its routes reach the vswitch.
    #[serde(default)]
    pub expose_routes_to_vswitch: bool,
}

/// Body of `POST /networks`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateNetwork {
    pub name: String,
    /// Whole range.
    pub ip_range: String,
    #[serde(default, serialize_with = "super::without_nulls")]
    pub subnets: Vec<Subnet>,
    #[serde(default)]
    pub labels: Labels,
    /// Whether its routes reach the vswitch.
    #[serde(default)]
    pub expose_routes_to_vswitch: bool,
}

/// Body of `POST /servers/{id}/actions/attach_to_network`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttachToNetwork {
    /// The network's ID.
    pub network: u64,
    /// Address; chosen by the cloud if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip: Option<String>,
    /// Subnet to choose the address from.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ip_range: Option<String>,
}
