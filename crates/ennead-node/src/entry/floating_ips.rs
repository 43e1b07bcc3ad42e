//! Assigns the site's floating IPs to Keepalived's master. If the load balancer that has an address
//! no longer answers, another one takes the address, even without a master.
//!
//! Nothing here relies on events. The daemon polls whether this node is master, and which server
//! has each address. So a lost or unexpected message cannot leave an address on a dead server.

use std::net::Ipv4Addr;
use std::time::Duration;

use camino::Utf8PathBuf;
use ennead_host::Command;
use ennead_host::clock::{Stopwatch, pause_for};
use futures::future::join_all;

use super::cloud::Cloud;
use super::config::{Address, Config};
use super::deafness::may_take;
use super::health::Health;
use super::probe::answers;
use super::standby::Zone;
use super::status::Board;
use super::watch::Watch;
use crate::backoff::Backoff;
use crate::problem::chain;
use crate::world::{RealWorld, World};

/// Interval between checks whether this node is master. It is short compared with an election.
const STATE_EVERY: Duration = Duration::from_millis(200);
/// How often a master checks in the cloud which servers have the addresses. Each address takes 360
/// of the 3600 requests allowed per hour.
pub(super) const MASTER_EVERY: Duration = Duration::from_secs(10);
/// How often a backup checks the same.
const BACKUP_EVERY: Duration = Duration::from_secs(30);
/// Pause after a failed check. A refused assignment takes several of the project's requests.
const RETRY: Backoff = Backoff { first: Duration::from_secs(1), longest: Duration::from_secs(30) };
/// Failed checks before that pause grows: a server stays locked for some seconds after a fence.
const HURRIED: u32 = 10;
/// Timeout for checking all addresses and moving them if necessary.
pub(super) const CHECK_MAX: Duration = Duration::from_mins(2);

/// Number of consecutive checks without an answer from the address's holder, after which a backup
/// takes the address itself.
const SILENT_MAX: u32 = 2;

/// The server that has an address, as seen from this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Holder {
    /// This node.
    Own,
    /// Another load balancer, which answers.
    Other,
    /// Another load balancer that is a master too, because the private network is cut.
    Rival,
    /// A standby in another site, from which this node may not take the address now.
    Standby,
    /// No server, although a standby may be taking it, with the number of consecutive checks that
    /// found this.
    Unassigned(u32),
    /// No load balancer, or one that does not answer or has given up, with the number of
    /// consecutive checks that found this.
    Silent(u32),
}

/// Returns whether this node should take an address.
fn should_take(is_master: bool, holder: Holder) -> bool {
    match holder {
        // Two masters would keep taking the address from each other. The one that is cut off
        // yields by itself.
        Holder::Own | Holder::Rival | Holder::Standby => false,
        // The address follows the master, because only the master's death is noticed at once.
        Holder::Other => is_master,
        Holder::Unassigned(checks) => checks >= SILENT_MAX,
        // The master takes it, if there is one.
        Holder::Silent(checks) => is_master || checks >= SILENT_MAX,
    }
}

/// Keeps the addresses on a working load balancer. Never returns.
pub(super) async fn keep(config: &Config, watch: &Watch<'_>, zone: &Zone<'_>, board: &Board) {
    let (mut was_master, mut was_unopposed) = (false, false);
    let mut in_role = Stopwatch::start();
    let mut silent = vec![0; config.addresses.len()];
    let (mut last_check, mut interval) = (Stopwatch::start(), Duration::ZERO);
    let mut failures = 0_u32;

    loop {
        let is_master = is_elected(watch.world, config) && !watch.tracker().yields();
        if is_master != was_master {
            tracing::info!(node = %config.node, is_master, "Keepalived changed this node's role");
            board.change(|status| status.is_master = is_master && !config.addresses.is_empty());
            in_role = Stopwatch::start();
        }

        let mut reports = config.peers.iter().filter_map(|peer| watch.report_of(peer));
        let is_unopposed =
            is_master && !reports.any(|(it, age)| it.opposes(age, in_role.elapsed()));
        let is_promoted = is_unopposed && !was_unopposed;
        (was_master, was_unopposed) = (is_master, is_unopposed);

        if is_promoted || last_check.elapsed() >= interval {
            let master_since = is_master.then_some(in_role);
            let round =
                check_addresses(config, watch, zone, master_since, is_promoted, &mut silent);
            let result = board.round("the floating IP", CHECK_MAX, round).await;
            if is_promoted || result.is_some() {
                failures = 0;
            }
            failures += u32::from(result.is_none());
            interval = match (is_master, result) {
                (true, Some(())) => MASTER_EVERY,
                (true, None) => RETRY.after(failures.saturating_sub(HURRIED)),
                (false, _) => BACKUP_EVERY,
            };
            last_check = Stopwatch::start();
        }

        pause_for(STATE_EVERY).await;
    }
}

/// Returns whether this node is Keepalived's master, or its site's only load balancer.
pub(super) fn is_elected(world: &dyn World, config: &Config) -> bool {
    config.master_address.is_none_or(|address| is_here(world, address))
        && is_in_network(world, config)
}

/// Returns whether this node has an address, in which case a packet to that address also has it as
/// its source. (A successful `bind` would prove nothing, because nodes allow binding to any
/// address.)
pub(super) fn is_here(world: &dyn World, address: Ipv4Addr) -> bool {
    world.source_for(address) == Some(address)
}

/// Returns whether packets to the site's other load balancers go to the private network. Without
/// that network, Keepalived hears no peer and becomes master, although this node reaches no
/// backend.
pub(super) fn is_in_network(world: &dyn World, config: &Config) -> bool {
    config.peers.iter().all(|peer| world.source_for(peer.private).is_some_and(|ip| ip.is_private()))
}

/// Checks all addresses concurrently, so that a problem with one does not delay the others.
async fn check_addresses(
    config: &Config,
    watch: &Watch<'_>,
    zone: &Zone<'_>,
    master_since: Option<Stopwatch>,
    is_promoted: bool,
    silent: &mut [u32],
) -> Result<(), String> {
    let world = watch.world;
    let cloud = Cloud::new(world, config).await?;
    let checks = config.addresses.iter().zip(&*silent).map(async |(address, silent)| {
        configure(world, config, address.ip).await?;

        // A new master without a rival takes the address without checking first, to save time.
        let holder = if is_promoted && !config.has_standbys {
            Holder::Other
        } else {
            let server = cloud.holder(address.id).await?;
            let master_for = master_since.map_or(Duration::MAX, |it| it.elapsed());
            match holder(config, watch, zone, address, server, master_for) {
                Some(Holder::Standby) if server.is_none() => Holder::Unassigned(silent + 1),
                found => found.unwrap_or(Holder::Silent(silent + 1)),
            }
        };

        // The cloud may have taken long to answer.
        let is_master =
            master_since.is_some() && is_elected(watch.world, config) && !watch.tracker().yields();
        // Keepalived has already checked the master's HAProxy.
        if should_take(is_master, holder)
            && (is_master || answers(world, Ipv4Addr::LOCALHOST).await)
            && may_take(world, config, &cloud, address).await?
        {
            take(world, config, &cloud, address).await?;
        }
        Ok::<_, String>(holder)
    });
    let checks = join_all(checks).await;

    for (silent, check) in silent.iter_mut().zip(&checks) {
        *silent = if matches!(check, Ok(Holder::Silent(_) | Holder::Unassigned(_))) {
            *silent + 1
        } else {
            0
        };
    }
    checks.into_iter().try_for_each(|it| it.map(drop))
}

/// Adds an address to the public interface if a network change removed it. All candidates have it,
/// so that a move only changes the cloud's routing.
pub(super) async fn configure(
    world: &dyn World,
    config: &Config,
    address: Ipv4Addr,
) -> Result<(), String> {
    if is_here(world, address) {
        return Ok(());
    }

    change_interface(world, config, "replace", address).await
}

pub(super) async fn unconfigure(
    world: &dyn World,
    config: &Config,
    address: Ipv4Addr,
) -> Result<(), String> {
    change_interface(world, config, "delete", address).await
}

async fn change_interface(
    world: &dyn World,
    config: &Config,
    verb: &str,
    address: Ipv4Addr,
) -> Result<(), String> {
    let prefix = format!("{address}/32");
    let command = ["address", verb, &prefix, "dev", &config.interface];
    let command = Command::new("ip").args(command);
    world.run(&command).await.map(drop).map_err(|error| chain(&error))
}

/// Classifies the server that has an address; `None` if it does not answer or has given up.
fn holder(
    config: &Config,
    watch: &Watch<'_>,
    zone: &Zone<'_>,
    address: &Address,
    server: Option<u64>,
    master_for: Duration,
) -> Option<Holder> {
    if server == Some(config.server) {
        note_way(watch.world, address.ip, Some(address.ip));
        return Some(Holder::Own);
    }

    let peer = config.peers.iter().find(|peer| Some(peer.server) == server);
    note_way(watch.world, address.ip, peer.map(|peer| peer.public));
    if peer.is_none() && !zone.may_take_back(address.ip) {
        return Some(Holder::Standby);
    }

    let Some((report, age)) = watch.report_of(peer?) else {
        // A node that hears nobody must not keep taking the address from one that serves.
        let is_cut_off = matches!(watch.tracker().health, Health::Isolated | Health::Alone);
        return is_cut_off.then_some(Holder::Rival);
    };
    if report.opposes(age, master_for) {
        return Some(Holder::Rival);
    }
    (!report.health.yields_to(watch.tracker().health)).then_some(Holder::Other)
}

pub(super) async fn take(
    world: &dyn World,
    config: &Config,
    cloud: &Cloud<'_>,
    address: &Address,
) -> Result<(), String> {
    let watch = Stopwatch::start();
    if cloud.take(address.id, config.server).await? {
        let took_ms = watch.elapsed().as_millis();
        tracing::info!(ip = %address.ip, took_ms, "took the address");
    }
    note_way(world, address.ip, Some(address.ip));
    Ok(())
}

/// Returns where this node must connect to reach the server that users of a floating IP reach;
/// `None` if it knows of none. Packets to its own site's address would never leave this node.
pub(crate) fn way_to(address: Ipv4Addr) -> Option<Ipv4Addr> {
    let world: &dyn World = &RealWorld;
    if !is_here(world, address) {
        return Some(address);
    }
    world.read(&way_path(address))?.parse().ok()
}

/// Returns whether users of a floating IP reach this node.
pub(crate) fn holds(address: Ipv4Addr) -> bool {
    is_here(&RealWorld, address) && way_to(address) == Some(address)
}

fn note_way(world: &dyn World, address: Ipv4Addr, way: Option<Ipv4Addr>) {
    let text = way.map_or_default(|it| it.to_string());
    if let Err(error) = world.write(&way_path(address), text) {
        tracing::warn!(%error, "the probes of availability do not learn who has the address");
    }
}

fn way_path(address: Ipv4Addr) -> Utf8PathBuf {
    format!("/run/ennead-way-to-{address}").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_master_takes_an_address_and_any_node_takes_it_from_a_dead_holder() {
        let taken = |holder| (should_take(true, holder), should_take(false, holder));
        assert_eq!(taken(Holder::Own), (false, false));
        assert_eq!(taken(Holder::Other), (true, false));
        assert_eq!(taken(Holder::Rival), (false, false), "both may be masters");
        assert_eq!(taken(Holder::Silent(1)), (true, false));
        assert_eq!(taken(Holder::Silent(2)), (true, true), "even if Keepalived elects no master");
    }

    #[test]
    fn a_node_knows_its_addresses() {
        assert!(is_here(&RealWorld, Ipv4Addr::LOCALHOST));
        assert!(!is_here(&RealWorld, Ipv4Addr::new(192, 0, 2, 1)));
    }
}
