//! Locations, server types, prices and images.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Location {
    #[serde(default)]
    pub id: u64,
    /// For example `hil`.
    pub name: String,
    /// For example `Hillsboro, OR`.
    #[serde(default)]
    pub description: String,
    /// ISO 3166-1 code.
    #[serde(default)]
    pub country: String,
    #[serde(default)]
    pub city: String,
    /// Degrees north.
    #[serde(default)]
    pub latitude: f64,
    /// Degrees east.
    #[serde(default)]
    pub longitude: f64,
    /// For example `us-west`.
    #[serde(default)]
    pub network_zone: String,
}

/// When something is no longer available.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deprecation {
    /// RFC 3339 timestamp.
    #[serde(default)]
    pub unavailable_after: String,
    /// RFC 3339 timestamp.
    #[serde(default)]
    pub announced: String,
}

/// A net and a gross price, as decimal strings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Price {
    /// Without VAT.
    pub net: String,
    /// With VAT.
    #[serde(default)]
    pub gross: String,
}

/// Prices of a server type in a location.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocationPrice {
    /// The location's name.
    pub location: String,
    /// Per hour.
    pub price_hourly: Price,
    /// The maximum per month.
    pub price_monthly: Price,
    /// Free outgoing traffic, in bytes per month.
    pub included_traffic: u64,
    /// Price of each additional TB.
    pub price_per_tb_traffic: Price,
}

/// Availability of a server type in a location. Locations that do not offer the type are not
/// listed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerTypeLocation {
    /// The location's ID.
    #[serde(default)]
    pub id: u64,
    /// The location's name.
    pub name: String,
    /// When it is no longer sold there.
    pub deprecation: Option<Deprecation>,
    /// Whether it is in stock; not guaranteed.
    pub available: bool,
    /// Whether the cloud recommends it there.
    #[serde(default)]
    pub recommended: bool,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ServerType {
    #[serde(default)]
    pub id: u64,
    /// For example `ccx23`.
    pub name: String,
    /// For example `CCX23`.
    #[serde(default)]
    pub description: String,
    /// For example `General Purpose`.
    #[serde(default)]
    pub category: Option<String>,
    /// Virtual CPUs.
    #[serde(default)]
    pub cores: u32,
    /// Memory in GiB, which the cloud calls GB.
    #[serde(default)]
    pub memory: f64,
    /// Disk in GB.
    #[serde(default)]
    pub disk: u64,
    #[serde(default, deserialize_with = "super::or_default")]
    pub prices: Vec<LocationPrice>,
    /// `local` or `network`.
    #[serde(default)]
    pub storage_type: String,
    /// `shared` or `dedicated`.
    #[serde(default)]
    pub cpu_type: String,
    /// `x86` or `arm`.
    #[serde(default)]
    pub architecture: String,
    /// When it is no longer sold anywhere.
    #[serde(default)]
    pub deprecation: Option<Deprecation>,
    /// Where it is sold.
    #[serde(default)]
    pub locations: Vec<ServerTypeLocation>,
}

/// Whether an image can be deleted.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageProtection {
    /// Whether deletion is forbidden.
    pub delete: bool,
}

/// The server from which a snapshot was created.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ImageCreatedFrom {
    pub id: u64,
    pub name: String,
}

/// An operating system or a snapshot.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Image {
    pub id: u64,
    /// `system`, `app`, `snapshot` or `backup`.
    #[serde(rename = "type")]
    pub kind: String,
    /// `available`, `creating` or `unavailable`.
    pub status: String,
    /// For example `debian-13`; null for snapshots.
    pub name: Option<String>,
    /// For example `Debian 13`.
    pub description: String,
    /// Size in GB.
    pub image_size: Option<f64>,
    /// Required disk size in GB.
    pub disk_size: f64,
    /// RFC 3339 timestamp.
    pub created: String,
    /// The server from which a snapshot was created, as stored in the snapshot.
    pub created_from: Option<ImageCreatedFrom>,
    /// The server a backup belongs to.
    pub bound_to: Option<u64>,
    /// For example `debian`.
    pub os_flavor: String,
    /// For example `13`.
    pub os_version: Option<String>,
    /// Whether servers with this image are created faster.
    #[serde(default)]
    pub rapid_deploy: bool,
    pub protection: ImageProtection,
    pub deprecation: Option<Deprecation>,
    /// The time of the announcement, which the API's description still requires.
    pub deprecated: Option<String>,
    /// RFC 3339 time of deletion.
    #[serde(default)]
    pub deleted: Option<String>,
    pub labels: BTreeMap<String, String>,
    /// `x86` or `arm`.
    pub architecture: String,
}
