//! The fleet: all nodes of a platform and their sites. This is the part of a spec that components
//! need.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::app::{App, RunningApp};
use crate::bucket::Bucket;
use crate::entry::{Entry, Volume};
use crate::home::Home;
use crate::names::{
    AppName, BucketName, ComponentName, EntryName, NodeName, RouteName, SiteName, TierName,
    VolumeName,
};
use crate::route::Route;

/// An IPv4 prefix, for example `10.1.0.0/24`. Host bits must be zero; parsing checks this.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
#[serde(try_from = "String", into = "String")]
pub struct Prefix {
    /// The network's address.
    pub address: Ipv4Addr,
    /// Prefix length, 0 to 32.
    pub bits: u8,
}

impl Prefix {
    fn mask(self) -> u32 {
        if self.bits == 0 { 0 } else { u32::MAX << (32 - u32::from(self.bits)) }
    }

    pub fn contains(self, address: Ipv4Addr) -> bool {
        u32::from(address) & self.mask() == u32::from(self.address)
    }

    /// Returns whether the two prefixes overlap.
    pub fn overlaps(self, other: Self) -> bool {
        self.contains(other.address) || other.contains(self.address)
    }

    /// Returns the first usable address, which is the gateway on Hetzner networks.
    pub fn gateway(self) -> Ipv4Addr {
        Ipv4Addr::from(u32::from(self.address).saturating_add(1))
    }

    /// Returns the last address.
    pub fn broadcast(self) -> Ipv4Addr {
        Ipv4Addr::from(u32::from(self.address) | !self.mask())
    }
}

impl std::fmt::Display for Prefix {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.address, self.bits)
    }
}

impl std::str::FromStr for Prefix {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = || format!("{text:?} is not an IPv4 prefix such as 10.1.0.0/24");
        let (address, bits) = text.split_once('/').ok_or_else(invalid)?;
        let address: Ipv4Addr = address.parse().map_err(|_| invalid())?;
        let bits: u8 = bits.parse().ok().filter(|bits| *bits <= 32).ok_or_else(invalid)?;

        let prefix = Self { address, bits };
        if u32::from(address) & !prefix.mask() != 0 {
            return Err(format!("{text:?} has host bits set"));
        }
        Ok(prefix)
    }
}

impl TryFrom<String> for Prefix {
    type Error = String;
    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<Prefix> for String {
    fn from(prefix: Prefix) -> Self {
        prefix.to_string()
    }
}

/// A location in the spec.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Site {
    /// The operator's name for it.
    pub name: SiteName,
    /// The cloud's location, for example `hil`.
    pub location: String,
    /// The cloud's network zone of that location, for example `us-west`.
    pub network_zone: String,
    /// The private prefix of the site's network. No two sites overlap.
    pub private_prefix: Prefix,
}

/// A group of nodes that run the same components.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tier {
    pub name: TierName,
    /// The server type of its nodes unless a node says otherwise.
    pub server_type: String,
    /// The components of its nodes unless a node says otherwise.
    pub components: BTreeSet<ComponentName>,
    /// Whether the cloud makes backups of its nodes' disks unless a node says otherwise.
    #[serde(default)]
    pub backups: bool,
}

/// A machine that ennead manages, with all defaults resolved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// Its name, also its server name and host name.
    pub name: NodeName,
    pub site: SiteName,
    pub tier: TierName,
    /// The cloud's server type.
    pub server_type: String,
    /// Its private address, inside the site's prefix.
    pub address: Ipv4Addr,
    /// Memory that programs can use, in bytes: less than the size of the server type, because the
    /// kernel reserves some.
    pub memory_bytes: u64,
    /// Number of virtual CPUs of the server type.
    pub cores: u32,
    /// Its components: the tier's, with the node's exceptions.
    pub components: BTreeSet<ComponentName>,
    /// Whether the cloud makes backups of its disk.
    #[serde(default)]
    pub backups: bool,
}

/// All nodes, sites and tiers of one platform.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fleet {
    /// The platform's name. It is part of the names and labels of objects in the cloud.
    pub platform: String,
    pub sites: BTreeMap<SiteName, Site>,
    /// The sites that `ennead site promote` has given up. See [`Fleet::without`].
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub lost_sites: BTreeSet<SiteName>,
    /// `None` if there is only one site.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub home: Option<Home>,
    pub tiers: BTreeMap<TierName, Tier>,
    pub nodes: BTreeMap<NodeName, Node>,
    /// The public addresses.
    #[serde(default)]
    pub entries: BTreeMap<EntryName, Entry>,
    /// Routes for users' requests, without those of applications.
    #[serde(default)]
    pub routes: BTreeMap<RouteName, Route>,
    /// Applications on Kubernetes.
    #[serde(default)]
    pub apps: BTreeMap<AppName, App>,
    /// Applications that a deploy is about to prune. Until then, they keep their ports, caches and
    /// database connections. Empty in a fleet that was read from a spec.
    #[serde(skip)]
    pub leaving_apps: Vec<RunningApp>,
    /// The directory that Supabase's CLI made, relative to the spec's directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub supabase_project: Option<String>,
    /// The extensions that a deploy creates in Supabase's database.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub supabase_extensions: Vec<String>,
    /// Buckets for applications and backups.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub buckets: BTreeMap<BucketName, Bucket>,
    /// Additional disks of nodes.
    #[serde(default)]
    pub volumes: BTreeMap<VolumeName, Volume>,
    /// Disks of nodes that hold only restore tests and temporary copies of the database.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub scratch_volumes: Vec<Volume>,
    /// Nodes that `ennead node maintenance` has taken out of use, according to the labels of their
    /// servers. Empty in a fleet that was read from a spec.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub maintenance: BTreeSet<NodeName>,
}

impl Fleet {
    pub fn node(&self, name: &str) -> Option<&Node> {
        self.nodes.get(name)
    }

    /// Returns a node's site.
    pub fn site_of(&self, node: &Node) -> Option<&Site> {
        self.sites.get(&node.site)
    }

    /// Returns the fleet that is left without the nodes, addresses and disks of some sites. Their
    /// networks stay, and so do the volumes of applications.
    #[must_use]
    pub fn without(&self, lost: &BTreeSet<SiteName>) -> Self {
        let mut left = Self { lost_sites: lost.clone(), ..self.clone() };
        left.nodes.retain(|_, node| !lost.contains(&node.site));
        left.volumes.retain(|_, volume| left.nodes.contains_key(&volume.node));
        left.scratch_volumes.retain(|volume| left.nodes.contains_key(&volume.node));
        left.home.take_if(|home| lost.contains(&home.site));
        for entry in left.entries.values_mut() {
            entry.sites.retain(|site| !lost.contains(site));
        }
        left
    }

    /// Returns the lost site in a location, unless another site there is left.
    pub fn lost_site_in(&self, location: &str) -> Option<&SiteName> {
        let there = || self.sites.values().filter(|site| site.location == location);
        let are_lost = there().all(|site| self.lost_sites.contains(&site.name));
        there().next().filter(|_| are_lost).map(|site| &site.name)
    }

    /// Returns all sites but one.
    pub fn sites_except(&self, site: &SiteName) -> BTreeSet<SiteName> {
        self.sites.keys().filter(|other| *other != site).cloned().collect()
    }

    /// Returns an application's bucket.
    pub fn bucket_of(&self, app: &App) -> Option<&Bucket> {
        self.buckets.get(app.bucket.as_ref()?)
    }

    /// Returns all routes for users' requests, including those to applications.
    pub fn all_routes(&self) -> impl Iterator<Item = &Route> {
        let of_apps = self.apps.values().filter_map(|app| app.route.as_ref());
        let leaving = self.leaving_apps.iter().filter_map(|app| app.route.as_ref());
        self.routes.values().chain(of_apps).chain(leaving)
    }

    /// Returns the nodes that run a component, ordered by name.
    pub fn running<'a>(
        &'a self,
        component: &'a ComponentName,
    ) -> impl Iterator<Item = &'a Node> + 'a {
        self.nodes.values().filter(move |node| node.components.contains(component))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_contains_its_addresses_only() {
        let prefix: Prefix = "10.1.0.0/24".parse().unwrap();
        assert!(prefix.contains("10.1.0.255".parse().unwrap()));
        assert!(!prefix.contains("10.1.1.0".parse().unwrap()));
        assert_eq!(prefix.gateway().to_string(), "10.1.0.1");
        assert_eq!(prefix.broadcast().to_string(), "10.1.0.255");
    }

    #[test]
    fn prefix_refuses_host_bits_and_nonsense() {
        for bad in ["10.1.0.1/24", "10.1.0.0", "10.1.0.0/33", "x/8", "10.1.0.0/-1"] {
            assert!(bad.parse::<Prefix>().is_err(), "{bad}");
        }
    }
}
