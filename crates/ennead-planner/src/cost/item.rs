//! The items that the cloud charges for.

use std::collections::BTreeMap;
use std::fmt;

use ennead_model::{CloudAction, CloudInventory, Fleet, Plan, Step, StepAction};
use serde::Serialize;

/// An item that the cloud charges for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "item", rename_all = "snake_case")]
pub enum Item {
    /// A server, without an address.
    Server {
        /// For example `ccx23`.
        server_type: String,
        /// For example `hil`.
        location: String,
    },
    /// A primary IPv4 address.
    PrimaryIpv4 {
        /// For example `hil`.
        location: String,
    },
    /// Backups of a server, in addition to its own price.
    Backup {
        /// For example `ccx23`.
        server_type: String,
        /// For example `hil`.
        location: String,
    },
    /// A floating IPv4 address.
    FloatingIpv4 {
        /// For example `hil`.
        location: String,
    },
    VolumeGb,
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server { server_type, location } => {
                write!(f, "server {server_type} in {location}")
            }
            Self::PrimaryIpv4 { location } => write!(f, "primary IPv4 in {location}"),
            Self::Backup { server_type, location } => {
                write!(f, "backup of {server_type} in {location}")
            }
            Self::FloatingIpv4 { location } => write!(f, "floating IPv4 in {location}"),
            Self::VolumeGb => f.write_str("volume, GB"),
        }
    }
}

/// Returns a fleet's items, with their quantities. Private networks, firewalls, placement groups,
/// SSH keys and zones are free.
pub fn items(fleet: &Fleet) -> BTreeMap<Item, u64> {
    let mut items = BTreeMap::new();
    let mut add = |item: Item, count: u64| *items.entry(item).or_insert(0) += count;

    for node in fleet.nodes.values() {
        let location = fleet.site_of(node).map_or_default(|site| site.location.clone());
        let server_type = node.server_type.clone();
        if node.backups {
            let (server_type, location) = (server_type.clone(), location.clone());
            add(Item::Backup { server_type, location }, 1);
        }
        add(Item::Server { server_type, location: location.clone() }, 1);
        add(Item::PrimaryIpv4 { location }, 1);
    }

    for site in fleet.entries.values().flat_map(|entry| &entry.sites) {
        let location = fleet.sites.get(site).map_or_default(|site| site.location.clone());
        add(Item::FloatingIpv4 { location }, 1);
    }
    for (_, size_gb) in fleet.all_volumes() {
        add(Item::VolumeGb, u64::from(size_gb));
    }

    items
}

/// Returns the items that the platform has in the cloud, with their quantities.
pub fn items_in(cloud: &CloudInventory) -> BTreeMap<Item, u64> {
    let mut items = BTreeMap::new();
    let mut add = |item: Item, count: u64| *items.entry(item).or_insert(0) += count;

    for server in cloud.servers.values() {
        let (server_type, location) = (|| server.server_type.clone(), || server.location.clone());
        if server.backups {
            add(Item::Backup { server_type: server_type(), location: location() }, 1);
        }
        add(Item::Server { server_type: server_type(), location: location() }, 1);
        add(Item::PrimaryIpv4 { location: location() }, 1);
    }

    for address in cloud.floating_ips.values() {
        add(Item::FloatingIpv4 { location: address.home_location.clone() }, 1);
    }
    for volume in cloud.volumes.values() {
        add(Item::VolumeGb, volume.size_gb);
    }

    items
}

/// Returns whether a plan orders anything that has a price. A change of a server's type does not
/// count: `up` asks about that separately.
pub fn buys(plan: &Plan) -> bool {
    let has_price = |step: &Step| {
        matches!(
            &step.action,
            StepAction::Cloud {
                action: CloudAction::CreateServer { .. }
                    | CloudAction::CreateFloatingIp { .. }
                    | CloudAction::CreateVolume { .. }
                    | CloudAction::GrowVolume { .. }
                    | CloudAction::SetBackups { enabled: true, .. }
            }
        )
    };
    plan.steps.iter().any(has_price)
}
