//! Changes to the cloud in a plan. They are idempotent: objects are identified by name and label.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use serde::{Deserialize, Serialize};

/// A rule of a cloud firewall. Packets that match it are accepted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CloudRule {
    /// `in` or `out`.
    pub direction: String,
    /// `tcp`, `udp`, `icmp` and so on.
    pub protocol: String,
    /// A port or a range of ports, as the cloud writes it.
    pub port: Option<String>,
    /// Prefixes of the remote side.
    pub addresses: BTreeSet<String>,
    /// Free text.
    pub description: String,
}

impl CloudRule {
    /// Makes a rule for incoming packets.
    pub fn inbound(
        protocol: &str,
        port: Option<u16>,
        addresses: BTreeSet<String>,
        description: &str,
    ) -> Self {
        Self {
            direction: "in".to_owned(),
            protocol: protocol.to_owned(),
            port: port.map(|port| port.to_string()),
            addresses,
            description: description.to_owned(),
        }
    }
}

/// A floating IP as one of the addresses of a DNS name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedAddress {
    /// The floating IP's name.
    pub floating_ip: String,
    /// The zone's name.
    pub zone: String,
    /// The name relative to the zone.
    pub name: String,
}

/// One change to the cloud, described by its result. It refers to objects by name, because their
/// IDs are known only after their creation.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "cloud", rename_all = "snake_case")]
pub enum CloudAction {
    /// An SSH key exists. An existing key with the same fingerprint and another name is shared.
    CreateSshKey {
        name: String,
        /// OpenSSH public key, one line; may contain references.
        public_key: String,
        labels: BTreeMap<String, String>,
    },
    /// A network with one cloud subnet exists.
    CreateNetwork {
        name: String,
        /// The range of the network and of its only subnet.
        ip_range: String,
        /// The subnet's network zone.
        network_zone: String,
        labels: BTreeMap<String, String>,
    },
    /// A placement group of type `spread` exists.
    CreatePlacementGroup {
        name: String,
        labels: BTreeMap<String, String>,
    },
    /// A server exists. A new one is not started.
    CreateServer {
        name: String,
        server_type: String,
        image: String,
        location: String,
        ssh_keys: Vec<String>,
        placement_group: Option<String>,
        /// Names of the firewalls that apply to it from its creation.
        #[serde(default)]
        firewalls: Vec<String>,
        labels: BTreeMap<String, String>,
        /// cloud-init user data, with references to host keys.
        user_data: String,
    },
    /// A server has these labels and an empty disk. It keeps its addresses, volumes and price.
    RebuildServer {
        name: String,
        image: String,
        labels: BTreeMap<String, String>,
        /// cloud-init user data, with references to keys.
        user_data: String,
    },
    /// A firewall exists and has exactly these rules.
    SetFirewall {
        name: String,
        rules: BTreeSet<CloudRule>,
        labels: BTreeMap<String, String>,
    },
    /// A firewall is applied to a server.
    ApplyFirewall {
        /// The firewall's name.
        firewall: String,
        /// The server's name.
        server: String,
    },
    /// A firewall is not applied to a server.
    LiftFirewall {
        /// The firewall's name.
        firewall: String,
        /// The server's name.
        server: String,
    },
    /// A server is attached to a network with this address.
    AttachNetwork {
        /// The server's name.
        server: String,
        /// The network's name.
        network: String,
        /// Its address there.
        ip: Ipv4Addr,
    },
    /// A server is not attached to a network.
    DetachNetwork {
        /// The server's name.
        server: String,
        /// The network's name.
        network: String,
    },
    /// A server is powered on.
    PowerOn {
        /// The server's name.
        server: String,
    },
    /// A server is running after the cloud has migrated it. If the migration leaves it off, it is
    /// started.
    AwaitMigration {
        /// The server's name.
        server: String,
    },
    /// A server is off. Power to it is cut, without a shutdown.
    PowerOff {
        /// The server's name.
        server: String,
    },
    /// While a node is out of use, a label on its server names the operation. While it is in use,
    /// there is no such label.
    SetMaintenance {
        /// The server's name.
        server: String,
        /// The operation; `None` if the node is in use.
        operation: Option<String>,
    },
    /// The labels of a server name its version of ennead.
    SetVersion {
        /// The server's name.
        server: String,
        version: String,
        /// The version before it; `None` if the upgrade has finished.
        from: Option<String>,
    },
    /// A server has this type and is running. It is off while the type changes.
    SetServerType {
        /// The server's name.
        server: String,
        server_type: String,
    },
    /// The cloud's backups of a server's disk are enabled or disabled. Disabling deletes the
    /// existing ones.
    SetBackups {
        /// The server's name.
        server: String,
        /// Whether they are enabled.
        enabled: bool,
    },
    /// A floating IPv4 address exists. A new one is not assigned to a server.
    CreateFloatingIp {
        name: String,
        home_location: String,
        labels: BTreeMap<String, String>,
    },
    /// A floating IP is assigned to a server. If it is already assigned to another one, it stays
    /// there.
    AssignFloatingIp {
        name: String,
        /// The server's name.
        server: String,
    },
    /// A volume exists. A new one is formatted with ext4.
    CreateVolume {
        name: String,
        size_gb: u32,
        location: String,
        labels: BTreeMap<String, String>,
    },
    /// A volume has at least this size. Its file system grows on the node.
    GrowVolume {
        name: String,
        size_gb: u32,
    },
    /// A volume is attached to a server.
    AttachVolume {
        /// The volume's name.
        name: String,
        /// The server's name.
        server: String,
    },
    /// A volume is not attached to a server. It must be unmounted there, or the server be off.
    DetachVolume {
        /// The volume's name.
        name: String,
        /// The server's name.
        server: String,
    },
    /// A primary DNS zone exists.
    CreateZone {
        name: String,
        labels: BTreeMap<String, String>,
    },
    /// A name in a zone points to the addresses of floating IPs. An existing name keeps its
    /// addresses.
    CreateRecords {
        /// The zone's name.
        zone: String,
        /// The name relative to the zone, `@` for the zone itself.
        name: String,
        /// Its TTL in seconds.
        ttl_s: u32,
        floating_ips: Vec<String>,
        labels: BTreeMap<String, String>,
    },
    /// A name in a zone has a CNAME record with this target.
    SetAlias {
        /// The zone's name.
        zone: String,
        /// The name relative to the zone.
        name: String,
        /// A full name, without a final dot.
        target: String,
        /// The TTL of a new record, in seconds.
        ttl_s: u32,
        labels: BTreeMap<String, String>,
    },
    /// The CNAME record of a name in a zone is deleted.
    DeleteAlias {
        /// The zone's name.
        zone: String,
        /// The name relative to the zone.
        name: String,
    },
    /// An existing name in a zone points only to the address of this floating IP.
    SetOnlyAddress {
        address: NamedAddress,
    },
    /// A name in a zone has this TTL.
    SetRecordsTtl {
        /// The zone's name.
        zone: String,
        /// The name relative to the zone.
        name: String,
        /// Its TTL in seconds.
        ttl_s: u32,
    },
    /// If the server holds the floating IP, resolvers no longer direct users to it: the address is
    /// removed from the DNS name, and cached answers have expired. A name's last address is
    /// replaced by the substitutes, or else stays.
    WithdrawAddress {
        address: NamedAddress,
        /// The floating IPs of the other sites, if the name normally has only this one.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        substitutes: Vec<String>,
        /// The server's name.
        server: String,
        /// Seconds until the name servers have the change, plus the name's TTL.
        wait_s: u32,
    },
    /// A name points to a floating IP again, once a server in its home location holds it.
    AnnounceAddress {
        address: NamedAddress,
        /// The name of a server that must have given the floating IP up by then.
        moved_from: Option<String>,
    },
    /// A floating IP is deleted, with its address.
    DeleteFloatingIp {
        name: String,
    },
    /// A volume is deleted, with its data.
    DeleteVolume {
        name: String,
    },
    /// A name in a zone is deleted.
    DeleteRecords {
        /// The zone's name.
        zone: String,
        /// The name relative to the zone.
        name: String,
    },
    /// A zone is deleted, unless it has other people's records.
    DeleteZone {
        name: String,
    },
    /// A server is deleted, with its disk.
    DeleteServer {
        name: String,
    },
    DeleteNetwork {
        name: String,
    },
    DeletePlacementGroup {
        name: String,
    },
    DeleteFirewall {
        name: String,
    },
    DeleteSshKey {
        name: String,
    },
}

impl CloudAction {
    /// Returns whether the action destroys data, backups or a public address, which cannot be
    /// restored.
    pub fn destroys(&self) -> bool {
        matches!(
            self,
            Self::DeleteServer { .. }
                | Self::RebuildServer { .. }
                | Self::DeleteFloatingIp { .. }
                | Self::DeleteVolume { .. }
                | Self::SetBackups { enabled: false, .. }
        )
    }

    /// Returns a short description for plans and reports, such as `create network demo-west ...`.
    pub fn summary(&self) -> String {
        match self {
            Self::CreateSshKey { name, .. } => format!("create SSH key {name}"),
            Self::CreateNetwork { name, ip_range, network_zone, .. } => {
                format!("create network {name} {ip_range} in {network_zone}")
            }
            Self::CreatePlacementGroup { name, .. } => format!("create placement group {name}"),
            Self::CreateServer { name, server_type, image, location, .. } => {
                format!("create server {name}: {server_type}, {image}, {location}")
            }
            Self::RebuildServer { name, image, .. } => {
                format!("erase the disk of {name} and install {image}")
            }
            Self::AttachNetwork { server, network, ip } => {
                format!("attach {server} to {network} as {ip}")
            }
            Self::DetachNetwork { server, network } => format!("detach {server} from {network}"),
            Self::SetFirewall { name, rules, .. } => {
                format!("set firewall {name}: {} rules", rules.len())
            }
            Self::ApplyFirewall { firewall, server } => {
                format!("apply firewall {firewall} to {server}")
            }
            Self::LiftFirewall { firewall, server } => {
                format!("remove firewall {firewall} from {server}")
            }
            Self::DeleteFirewall { name } => format!("delete firewall {name}"),
            Self::PowerOn { server } => format!("power on {server}"),
            Self::AwaitMigration { server } => {
                format!("wait until the cloud has migrated {server}")
            }
            Self::PowerOff { server } => format!("power off {server}"),
            Self::DeleteServer { name } => format!("delete server {name} and its disk"),
            Self::DeleteNetwork { name } => format!("delete network {name}"),
            Self::DeletePlacementGroup { name } => format!("delete placement group {name}"),
            Self::DeleteSshKey { name } => format!("delete SSH key {name}"),
            other => other.summary_of_other_actions(),
        }
    }

    fn summary_of_other_actions(&self) -> String {
        match self {
            Self::SetMaintenance { server, operation: Some(operation) } => {
                format!("label {server} as out of use for {operation}")
            }
            Self::SetMaintenance { server, operation: None } => format!("label {server} as in use"),
            Self::SetVersion { server, version, from: Some(from) } => {
                format!("label {server} as upgrading from ennead {from} to {version}")
            }
            Self::SetVersion { server, .. } => format!("label {server} as upgraded"),
            Self::SetServerType { server, server_type } => {
                format!("change the type of {server} to {server_type}")
            }
            Self::SetBackups { server, enabled: true } => format!("enable backups of {server}"),
            Self::SetBackups { server, .. } => {
                format!("disable backups of {server} and delete them")
            }
            Self::CreateFloatingIp { name, home_location, .. } => {
                format!("create floating IP {name} in {home_location}")
            }
            Self::AssignFloatingIp { name, server } => {
                format!("assign floating IP {name} to {server}")
            }
            Self::CreateVolume { name, size_gb, location, .. } => {
                format!("create volume {name}: {size_gb} GB in {location}")
            }
            Self::GrowVolume { name, size_gb } => format!("grow volume {name} to {size_gb} GB"),
            Self::AttachVolume { name, server } => format!("attach volume {name} to {server}"),
            Self::DetachVolume { name, server } => format!("detach volume {name} from {server}"),
            Self::CreateZone { name, .. } => format!("create zone {name}"),
            Self::CreateRecords { zone, name, floating_ips, .. } => {
                format!("point {name} in zone {zone} to {}", floating_ips.join(", "))
            }
            Self::SetAlias { zone, name, target, .. } => {
                format!("point {name} in zone {zone} to {target}")
            }
            Self::SetOnlyAddress { address: NamedAddress { floating_ip, zone, name } } => {
                format!("point {name} in zone {zone} only to {floating_ip}")
            }
            Self::SetRecordsTtl { zone, name, ttl_s } => {
                format!("set the TTL of {name} in zone {zone} to {ttl_s} s")
            }
            Self::WithdrawAddress { address, server, wait_s, .. } => format!(
                "if {server} holds {}, take it out of DNS and wait {wait_s} s",
                address.floating_ip
            ),
            Self::AnnounceAddress { address, .. } => {
                format!("put {} back into DNS", address.floating_ip)
            }
            Self::DeleteFloatingIp { name } => format!("delete floating IP {name} and its address"),
            Self::DeleteVolume { name } => format!("delete volume {name} and its data"),
            Self::DeleteRecords { zone, name } | Self::DeleteAlias { zone, name } => {
                format!("delete {name} in zone {zone}")
            }
            Self::DeleteZone { name } => format!("delete zone {name}"),
            _ => String::new(),
        }
    }
}
