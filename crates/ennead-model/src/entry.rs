//! Entries: the public addresses of the platform. An entry has a floating IP in each of its sites.
//! One of the site's nodes with the entry's component holds it. A DNS name points to all of the
//! entry's floating IPs.
//!
//! A floating IP stays in its site while that can serve. Otherwise, a standby in another site takes
//! it. It cannot leave its network zone, so the DNS name also directs users to the other sites.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::components::{KEEPALIVED, KUBELET};
use crate::fleet::{Fleet, Node};
use crate::names::{ComponentName, EntryName, NodeName, SiteName, VolumeName};

/// Minimum TTL of a name, in seconds. Source: the cloud's documentation of record sets.
pub const TTL_S_MIN: u32 = 60;
/// Maximum TTL of a name, in seconds: a day. An estimate: with a longer TTL, users could not be
/// moved to another site in a reasonable time.
pub const TTL_S_MAX: u32 = 86_400;
/// The longest TTL that planned work waits out before it moves an address, in seconds.
pub const TTL_S_AWAITED_MAX: u32 = 600;
/// Seconds that a change may take to reach a zone's name servers after its action has ended.
/// Not measured. Source: the cloud's DNS module for Caddy tells its users to wait this long.
pub const DNS_DELAY_S: u32 = 30;
/// Seconds for which a silent load balancer keeps its site's address from standbys in other sites.
pub const MEMBER_LEASE_S: u32 = 5;
/// Sizes of volumes in GB. Source: the cloud's documentation of `POST /volumes`.
pub const VOLUME_GB: std::ops::RangeInclusive<u32> = 10..=10_240;
/// Maximum number of volumes of a server. Source: the cloud's documentation of servers.
pub const VOLUMES_PER_SERVER_MAX: usize = 16;

/// An entry: public addresses of the platform.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub name: EntryName,
    /// The component that answers at its addresses.
    pub component: ComponentName,
    /// The sites in which it has a floating IP. In each, at least one node runs the component.
    pub sites: BTreeSet<SiteName>,
    /// The DNS name that points to all its addresses.
    pub dns: Option<EntryDns>,
    /// Whether the name points to other sites only while the home site cannot serve.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub prefer_home: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryDns {
    /// The full name, in lower case and without a final dot, for example `app.example.com`.
    pub name: String,
    /// TTL in seconds, [`TTL_S_MIN`] to [`TTL_S_MAX`].
    pub ttl_s: u32,
    /// The zone to create if the cloud has none for the name. `None` if no zone should be created.
    pub make_zone: Option<String>,
}

impl Entry {
    /// Returns the DNS name through which planned work can direct users to other sites before it
    /// moves an address. `None` if there is no name or no other site, or if the TTL exceeds
    /// [`TTL_S_AWAITED_MAX`].
    pub fn steering_dns(&self) -> Option<&EntryDns> {
        self.dns.as_ref().filter(|dns| self.sites.len() > 1 && dns.ttl_s <= TTL_S_AWAITED_MAX)
    }
}

impl EntryDns {
    /// Returns the name relative to a zone, `@` for the zone itself; `None` if it is not in the
    /// zone.
    pub fn relative_to(&self, zone: &str) -> Option<&str> {
        relative(&self.name, zone)
    }
}

/// Returns a name relative to a zone, `@` for the zone itself; `None` if it is not in the zone.
pub fn relative<'n>(name: &'n str, zone: &str) -> Option<&'n str> {
    if name == zone {
        return Some("@");
    }
    name.strip_suffix(zone)?.strip_suffix('.').filter(|rest| !rest.is_empty())
}

/// An additional disk of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Volume {
    pub name: VolumeName,
    /// The node that it is attached to.
    pub node: NodeName,
    /// Its size in GB, within [`VOLUME_GB`].
    pub size_gb: u32,
}

impl Fleet {
    /// Returns the host names of the routes that are open to the internet.
    pub fn public_hosts(&self) -> BTreeSet<&str> {
        let of_apps = self.apps.values().filter(|app| app.is_public());
        let routes = self.routes.values().chain(of_apps.filter_map(|app| app.route.as_ref()));
        routes.flat_map(|route| &route.hosts).map(String::as_str).collect()
    }

    /// Returns the nodes of a site that can hold an entry's floating IP, ordered by name. A new
    /// floating IP goes to the first one.
    pub fn holders<'a>(
        &'a self,
        entry: &'a Entry,
        site: &'a SiteName,
    ) -> impl Iterator<Item = &'a Node> + 'a {
        self.running(&entry.component).filter(move |node| node.site == *site)
    }

    /// Returns the nodes of other sites that take a site's floating IP if none of its holders can
    /// serve. They are in its network zone, and have the cloud's token, because they run no pods.
    pub fn standbys<'a>(
        &'a self,
        entry: &'a Entry,
        site: &'a SiteName,
    ) -> impl Iterator<Item = &'a Node> + 'a {
        let zone = |site: &SiteName| self.sites.get(site).map(|it| &it.network_zone);
        self.running(&entry.component).filter(move |node| {
            node.site != *site
                && zone(&node.site) == zone(site)
                && node.components.contains(KEEPALIVED)
                && !node.components.contains(KUBELET)
        })
    }

    /// Returns the only site that an entry's name points to while all is well; `None` if it points
    /// to all.
    pub fn preferred_site<'a>(&'a self, entry: &Entry) -> Option<&'a SiteName> {
        let home = &self.home.as_ref()?.site;
        let has_choice = entry.dns.is_some() && entry.sites.len() > 1;
        (entry.prefer_home && has_choice && entry.sites.contains(home)).then_some(home)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_relative_to_its_zone_only() {
        assert_eq!(relative("app.example.com", "example.com"), Some("app"));
        assert_eq!(relative("a.b.example.com", "example.com"), Some("a.b"));
        assert_eq!(relative("example.com", "example.com"), Some("@"));
        assert_eq!(relative("app.badexample.com", "example.com"), None);
        assert_eq!(relative(".example.com", "example.com"), None);
        assert_eq!(relative("com", "example.com"), None);
    }
}
