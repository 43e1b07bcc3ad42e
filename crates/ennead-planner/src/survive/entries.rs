//! Determines whether users of each entry can still connect after a loss.
//!
//! Everything here is done by the daemon of `keepalived` (`ennead node entry`), and needs the
//! cloud's token: its own, or that of another load balancer which it reaches. In this order:
//!
//! 1. The floating IP moves to another node of its site.
//! 2. A standby in another site of the network zone takes it. That needs etcd's majority.
//! 3. The leading load balancer removes the address from the DNS name, and users reach another site
//!    once their resolvers ask again. That needs etcd's majority too, and resolvers that respect
//!    the TTL.

use ennead_model::{Entry, Fleet, Node, SiteName, components};

use super::layout::{Layout, servers};
use super::outcome::{Outcome, Reason, Verdict};
use super::set::Servers;
use super::times::{self, Formula};

/// The properties of an entry that matter here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlacedEntry {
    /// Its name in tables: `public address`, followed by the entry's own if there are several.
    pub name: String,
    /// Its floating IPs, one for each of its sites.
    pub addresses: Vec<Address>,
    /// The TTL of its name, in seconds; `None` if it has no name.
    pub ttl_s: Option<u32>,
    /// Whether planned work directs users to another site before it touches an address.
    pub steers: bool,
    /// The site whose address is the only one in the name, as long as it works.
    pub preferred: Option<SiteName>,
}

/// An entry's floating IP in one site.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    pub site: SiteName,
    /// The site's servers that can hold it.
    pub holders: Servers,
    /// The servers of other sites that take it if no holder is left.
    pub standbys: Servers,
}

/// What happens to the users of an address.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Users {
    /// The address moves to another node of its site.
    Moved,
    /// The address moves to a standby.
    AtStandby,
    /// DNS directs them to another site before planned work.
    Steered,
    /// DNS directs them to another site.
    Redirected,
    /// No node ever configures the address.
    NoKeepalived,
    /// Nobody can ask the cloud to move the address or to change DNS.
    NoToken,
    /// Nobody may change DNS.
    NoMajority,
    /// The entry has no DNS name.
    NoName,
    /// None of the entry's addresses works.
    Nowhere,
}

/// Returns a fleet's entries.
pub(super) fn place(fleet: &Fleet) -> Vec<PlacedEntry> {
    let has_daemon = |node: &&Node| node.components.contains(components::KEEPALIVED);
    let address = |entry: &Entry, site: &SiteName| Address {
        site: site.clone(),
        holders: servers(fleet, fleet.holders(entry, site).filter(has_daemon)),
        standbys: servers(fleet, fleet.standbys(entry, site)),
    };

    let entries = fleet.entries.values().map(|entry| PlacedEntry {
        name: match fleet.entries.len() {
            1 => "public address".to_owned(),
            _ => format!("public address ({})", entry.name),
        },
        addresses: entry.sites.iter().map(|site| address(entry, site)).collect(),
        ttl_s: entry.dns.as_ref().map(|dns| dns.ttl_s),
        steers: entry.steering_dns().is_some(),
        preferred: fleet.preferred_site(entry).cloned(),
    });
    entries.collect()
}

/// Returns what happens to each entry if only the servers in `side` are left and can reach each
/// other. If `planned` is true, the others are in maintenance.
pub(super) fn judge(layout: &Layout, side: Servers, planned: bool) -> Vec<Verdict> {
    let judge_entry = |(at, entry): (usize, &PlacedEntry)| {
        let mut worst = Verdict::new(Outcome::Up, Reason::Whole);
        for (site, address) in entry.addresses.iter().enumerate() {
            let is_used = entry.preferred.as_ref().is_none_or(|it| *it == address.site);
            let is_whole = !address.holders.is_empty() && address.holders.within(side);
            if is_used && !is_whole {
                let (outcome, users) = judge_address(layout, entry, address, side, planned);
                worst = Verdict::new(outcome, Reason::Entry { at, site, users }).worse(worst);
            }
        }
        worst
    };
    layout.entries.iter().enumerate().map(judge_entry).collect()
}

/// Returns what happens to an address that has lost holders.
fn judge_address(
    layout: &Layout,
    entry: &PlacedEntry,
    address: &Address,
    side: Servers,
    planned: bool,
) -> (Outcome, Users) {
    let after = |formula: Formula| Outcome::UpAfter { seconds: formula.most_s() };
    let is_left = |servers: Servers| !servers.and(side).is_empty();
    let has_standby = |it: &Address| is_left(it.standbys) && layout.decides(side);
    let mut others = entry.addresses.iter().filter(|it| it.site != address.site);
    let has_other = others.any(|it| is_left(it.holders) || has_standby(it));
    let has_token = is_left(layout.address_movers);

    if address.holders.is_empty() {
        return (Outcome::Down, Users::NoKeepalived);
    }
    if planned && entry.steers && has_other {
        return (Outcome::Up, Users::Steered);
    }

    if is_left(address.holders) {
        // Planned work hands the address over while the node and its token are still there.
        return if has_token || planned {
            (after(times::address_failover()), Users::Moved)
        } else {
            (Outcome::ByHand, Users::NoToken)
        };
    }
    if has_standby(address) {
        let voter = !layout.voters.within(side);
        return (after(times::standby_failover(&layout.settings, voter)), Users::AtStandby);
    }

    match entry.ttl_s {
        _ if !has_other => (Outcome::Down, Users::Nowhere),
        None => (Outcome::Down, Users::NoName),
        Some(_) if !layout.decides(side) => (Outcome::ByHand, Users::NoMajority),
        Some(_) if !has_token => (Outcome::ByHand, Users::NoToken),
        Some(ttl_s) => (after(times::dns_failover(ttl_s)), Users::Redirected),
    }
}

/// Returns the formulas of the entries' failover times, one for each TTL.
pub(super) fn explain(layout: &Layout) -> Vec<Formula> {
    if layout.entries.is_empty() {
        return Vec::new();
    }

    let mut addresses = layout.entries.iter().flat_map(|entry| &entry.addresses);
    let has_standbys = addresses.any(|address| !address.standbys.is_empty());
    let standby = has_standbys.then(|| times::standby_failover(&layout.settings, true));

    let ttls = layout.entries.iter().filter_map(|entry| entry.ttl_s);
    let ttls: std::collections::BTreeSet<u32> = ttls.collect();
    let names = ttls.into_iter().map(times::dns_failover);
    std::iter::once(times::address_failover()).chain(standby).chain(names).collect()
}

/// Describes what happens to the users of an address, in a sentence without a full stop.
pub(super) fn describe(layout: &Layout, at: usize, site: usize, users: Users) -> String {
    let Some(address) = layout.entries.get(at).and_then(|entry| entry.addresses.get(site)) else {
        return String::new();
    };

    let it = format!("the address of site {}", address.site);
    let who = match address.holders.len() {
        1 => format!("only {} can hold {it}", layout.list(address.holders)),
        _ => format!("no node is left to hold {it}"),
    };
    let stranded = format!("{who}, and no other site of its network zone can take it over");

    match users {
        Users::Moved => format!("{it} goes to another node there"),
        Users::AtStandby => format!("{it} goes to another site of its network zone"),
        Users::Steered => format!("DNS directs users away from {it} first"),
        Users::Redirected => format!("{stranded}; DNS directs its users to another site"),
        Users::NoKeepalived => format!("no load balancer runs keepalived, which configures {it}"),
        Users::NoToken => format!(
            "no load balancer with the Hetzner token is left to move {it} or to change DNS; \
             nodes that run pods do not get the token"
        ),
        Users::NoMajority => format!("{stranded}; without a majority in etcd, nothing changes DNS"),
        Users::NoName => {
            format!("{stranded}; without a DNS name, its users cannot reach another site")
        }
        Users::Nowhere => "no node is left to hold any of its addresses".to_owned(),
    }
}
