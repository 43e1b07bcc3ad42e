//! The properties of a fleet that determine which losses it survives: which servers vote, which
//! have the data, and where clients connect.

use std::collections::BTreeMap;

use ennead_components::{Options, etcd, holds_token};
use ennead_model::{
    ComponentName, Fleet, Node, NodeName, SiteName, Timing, VolumeName, components,
};

use super::entries::{self, PlacedEntry};
use super::pods::{self, Pods};
use super::services::{self, PlacedService};
use super::set::{SERVERS_MAX, Servers};

/// The settings that determine recovery times.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// TTL of the primary's lease, seconds.
    pub ttl_s: u32,
    /// Interval of Patroni's loop, seconds.
    pub loop_wait_s: u32,
    /// etcd's election timeout, milliseconds.
    pub election_ms: u32,
    /// Minimum and maximum time until the guards agree that a node is dead, milliseconds.
    pub silent_ms: [u32; 2],
    /// Maximum time until another guard leads after the leading one was lost, milliseconds.
    pub guard_lease_ms: u32,
}

impl Settings {
    /// Returns the settings of these options.
    #[must_use]
    pub fn of(options: &Options) -> Self {
        Self {
            ttl_s: options.postgres.ttl_s,
            loop_wait_s: options.postgres.loop_wait_s,
            election_ms: etcd::DATABASE.election_timeout_ms(options),
            silent_ms: silent_ms(&options.guard.timing),
            guard_lease_ms: options.guard.lease_s.saturating_mul(1000),
        }
    }
}

/// Returns the minimum and maximum time until the guards agree that a node is dead. The maximum
/// applies if a site is lost with all its guards.
fn silent_ms(timing: &Timing) -> [u32; 2] {
    let least = timing.probe_every_ms.saturating_mul(timing.misses.into());
    let most = timing.silent_after_ms_max().saturating_add(timing.domain_patience_ms);
    [least, most].map(|ms| u32::try_from(ms).unwrap_or(u32::MAX))
}

/// Returns the set of these nodes of a fleet.
pub(super) fn servers<'a>(fleet: &Fleet, nodes: impl IntoIterator<Item = &'a Node>) -> Servers {
    let index = |node: &Node| fleet.nodes.keys().position(|name| *name == node.name);
    nodes.into_iter().filter_map(index).collect()
}

/// The properties of a fleet that matter here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Layout {
    /// The servers' names. A server's index here is its index in all sets.
    pub names: Vec<NodeName>,
    /// The sites with their servers, without empty sites.
    pub sites: Vec<(SiteName, Servers)>,
    pub all: Servers,
    /// The servers that run etcd.
    pub voters: Servers,
    /// The servers that run PostgreSQL.
    pub members: Servers,
    /// The servers that run a connection pool.
    pub poolers: Servers,
    /// The servers that run a load balancer.
    pub balancers: Servers,
    /// The servers that run a guard.
    pub guards: Servers,
    /// The guards with the cloud's token, which can switch a server off.
    pub fencers: Servers,
    /// The load balancers with the cloud's token, which can move addresses and change DNS.
    pub address_movers: Servers,
    /// Number of replicas that must confirm a commit, if there are enough.
    pub synchronous: usize,
    /// The settings that determine recovery times.
    pub settings: Settings,
    /// Cache, Kubernetes and applications.
    pub services: Vec<PlacedService>,
    /// The applications' replicas, and what starts them.
    pub pods: Pods,
    /// The entries, to which users connect.
    pub entries: Vec<PlacedEntry>,
    /// The persistent volumes, each with the seconds of unsynced writes that a power cut may lose.
    pub unsynced_s: BTreeMap<VolumeName, u32>,
}

impl Layout {
    /// Returns the layout, or `None` if there are too many servers to compute.
    #[must_use]
    pub fn of(fleet: &Fleet, options: &Options) -> Option<Self> {
        if fleet.nodes.len() > SERVERS_MAX {
            return None;
        }

        let running = |component: &ComponentName| servers(fleet, fleet.running(component));
        let with_token = servers(fleet, fleet.nodes.values().filter(|node| holds_token(node)));
        let in_site = |site: &SiteName| -> Servers {
            let nodes = fleet.nodes.values().enumerate();
            nodes.filter(|(_, node)| node.site == *site).map(|(index, _)| index).collect()
        };

        let sites = fleet.sites.keys().map(|site| (site.clone(), in_site(site)));
        // Patroni treats a count below one as one.
        let synchronous = usize::try_from(options.postgres.synchronous_node_count.max(1));

        Some(Self {
            names: fleet.nodes.keys().cloned().collect(),
            sites: sites.filter(|(_, servers)| !servers.is_empty()).collect(),
            all: (0..fleet.nodes.len()).collect(),
            voters: running(components::ETCD),
            members: running(components::POSTGRES),
            poolers: running(components::PGBOUNCER),
            balancers: running(components::HAPROXY),
            guards: running(components::GUARD),
            fencers: running(components::GUARD).and(with_token),
            address_movers: running(components::KEEPALIVED).and(with_token),
            synchronous: synchronous.unwrap_or(usize::MAX),
            settings: Settings::of(options),
            services: services::place(fleet, options),
            pods: pods::place(fleet, options),
            entries: entries::place(fleet),
            unsynced_s: services::unsynced_s(fleet),
        })
    }

    /// Returns the size of a majority of the voters.
    #[must_use]
    pub fn majority(&self) -> usize {
        self.voters.len() / 2 + 1
    }

    /// Returns whether these servers include a majority of the voters.
    #[must_use]
    pub fn decides(&self, servers: Servers) -> bool {
        !self.voters.is_empty() && servers.and(self.voters).len() >= self.majority()
    }

    /// Returns a server's name.
    #[must_use]
    pub fn name(&self, index: usize) -> &str {
        self.names.get(index).map_or("?", NodeName::as_str)
    }

    #[must_use]
    pub fn service_name(&self, index: usize) -> &str {
        self.services.get(index).map_or("?", |service| service.name.as_str())
    }

    /// Returns the servers' names as a list within a sentence.
    #[must_use]
    pub fn list(&self, servers: Servers) -> String {
        let names: Vec<&str> = servers.iter().map(|index| self.name(index)).collect();
        match names.as_slice() {
            [] => "no server".to_owned(),
            [one] => (*one).to_owned(),
            [first @ .., last] => format!("{} and {last}", first.join(", ")),
        }
    }

    /// Returns all partitions of the network between sites, with their names: each site alone, each
    /// group of sites against the others (with up to six sites), and all sites separated from each
    /// other.
    #[must_use]
    pub fn partitions(&self) -> Vec<(String, Vec<Servers>)> {
        const GROUPED_MAX: usize = 6;
        let count = self.sites.len();
        if count < 2 {
            return Vec::new();
        }

        // The last site is never in the first group, so that each partition appears only once.
        let groups: Vec<Servers> = if count <= GROUPED_MAX {
            (1..1_u128 << (count - 1)).map(Servers::from_bits).collect()
        } else {
            (0..count).map(Servers::one).collect()
        };

        let side = |group: Servers| {
            let sites = group.iter().filter_map(|index| self.sites.get(index));
            sites.fold(Servers::NONE, |set, (_, servers)| set.or(*servers))
        };
        let label = |group: Servers| {
            let sites = self.sites.iter().enumerate().filter(|(index, _)| group.has(*index));
            sites.map(|(_, (name, _))| name.as_str()).collect::<Vec<_>>().join("+")
        };

        let all_sites: Servers = (0..count).collect();
        let mut partitions: Vec<_> = groups
            .into_iter()
            .map(|group| {
                let rest = all_sites.minus(group);
                let name = format!("{} | {}", label(group), label(rest));
                (name, vec![side(group), side(rest)])
            })
            .collect();

        if count > 2 {
            let name = (0..count).map(|index| label(Servers::one(index))).collect::<Vec<_>>();
            partitions.push((name.join(" | "), self.sites.iter().map(|(_, it)| *it).collect()));
        }
        partitions
    }
}
