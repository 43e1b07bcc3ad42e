//! Holds the floating IP of another site in the same network zone while that site cannot serve.
//! `floating_ip_sites.rs` decides who does.

use std::net::Ipv4Addr;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ennead_guard::LeaseId;
use ennead_host::clock::{Stopwatch, pause_for};
use ennead_model::entry::MEMBER_LEASE_S;
use futures::future::join_all;

use super::cloud::Cloud;
use super::config::{Address, Config};
use super::floating_ip_sites::{Member, Members};
use super::floating_ips::{CHECK_MAX, MASTER_EVERY, configure, is_here, take, unconfigure};
use super::health::{Health, count};
use super::probe::{is_alive, probe};
use super::status::Board;
use super::watch::{Watch, sees_primary};
use crate::backoff::Backoff;
use crate::etcd::{Etcd, EtcdError, Keys, Part, Renewal, Txn};
use crate::world::World;

const KEYS: &str = "/ennead/entry/roster/";
const ROUND_EVERY: Duration = Duration::from_secs(1);
/// Age at which a copy of the list of members no longer counts.
const STALE_AFTER: Duration = Duration::from_secs(3);
/// When all load balancers start together, the others get this long to become members.
const START_AFTER: Duration = Duration::from_secs(15);
/// Rounds for which others must reach a primary that this node does not, before it gives up its
/// addresses. A node that has died with the primary stays a member for fewer.
const GIVE_UP_AFTER: u32 = 15;
/// How long a standby leaves addresses to the others after it has failed to take one.
const REST_AFTER_FAILURE: Backoff =
    Backoff { first: Duration::from_secs(20), longest: Duration::from_mins(2) };
/// The pause after a failed check of an address.
const RETRY: Backoff = Backoff { first: ROUND_EVERY, longest: Duration::from_mins(1) };
/// The same after it has lost its membership with a borrowed address. A flood may have followed
/// that address, and must not be led from site to site for ever.
const REST_AFTER_DROP: Duration = Duration::from_mins(10);

/// This node's membership.
#[derive(Debug, Clone, Copy)]
struct Lease {
    id: LeaseId,
    since: Stopwatch,
}

#[derive(Debug, Default)]
struct State {
    lease: Option<Lease>,
    /// The last list of members, and the time since it was asked for.
    seen: Option<(Members, Stopwatch)>,
    /// Since when, and for how long, this node is no standby.
    rest: Option<(Stopwatch, Duration)>,
    /// Failed attempts in a row to take an address.
    failures: u32,
}

/// What this load balancer knows about the others in its network zone.
pub(super) struct Zone<'a> {
    pub(super) world: &'a dyn World,
    config: &'a Config,
    state: Mutex<State>,
}

impl<'a> Zone<'a> {
    pub(super) fn new(world: &'a dyn World, config: &'a Config) -> Self {
        Self { world, config, state: Mutex::default() }
    }

    /// Returns whether this node may take its site's address from a server outside the site, or
    /// from none: an address has no server while a standby takes it.
    pub(super) fn may_take_back(&self, address: Ipv4Addr) -> bool {
        let age = self.state().lease.map_or_default(|it| it.since.elapsed());
        !self.config.has_standbys
            || self.members().is_some_and(|it| it.may_take_back(&self.config.node, address, age))
    }

    /// Returns whether an address works only because a standby holds it.
    pub(super) fn is_stranded(&self, address: Ipv4Addr) -> bool {
        self.members().is_some_and(|it| it.is_stranded(address))
    }

    /// Returns at once if no address can move to or from this node's site; otherwise never.
    pub(super) async fn run(&self, etcd: &Etcd, watch: &Watch<'_>, board: &Board) {
        let Config { has_standbys, standby_for, .. } = self.config;
        if *has_standbys || !standby_for.is_empty() {
            let standing_by = standby_for.iter().map(|address| self.stand_by(address, board));
            tokio::join!(self.stay_a_member(etcd, watch, board), join_all(standing_by));
        }
    }

    async fn stay_a_member(&self, etcd: &Etcd, watch: &Watch<'_>, board: &Board) {
        let mut rounds_without_primary = 0;
        loop {
            // With one bad link, a site can reach etcd through a third one, but not the primary.
            let sees_primary = sees_primary(self.world).await;
            count(
                &mut rounds_without_primary,
                !sees_primary && self.members().is_some_and(|it| it.has_primary()),
            );
            watch.set_primary_unreachable(rounds_without_primary >= GIVE_UP_AFTER);
            let member = if rounds_without_primary >= GIVE_UP_AFTER {
                Member::default()
            } else {
                self.member(sees_primary)
            };

            // A node without etcd's majority cannot renew its lease anyway.
            let is_absent = matches!(watch.tracker().health, Health::Offline | Health::Unknown);
            if !is_absent && is_alive(self.world).await {
                let round =
                    async { self.renew(etcd, member).await.map_err(|error| error.to_string()) };
                board.round("the list of load balancers in etcd", CHECK_MAX, round).await;
            }
            pause_for(ROUND_EVERY).await;
        }
    }

    /// Keeps this node a member, and reads the others.
    async fn renew(&self, etcd: &Etcd, member: Member) -> Result<(), EtcdError> {
        let last = self.state().lease;
        let lease = match last {
            Some(lease) if etcd.renew(lease.id).await? != Renewal::Gone => lease,
            _ => {
                Lease { id: etcd.grant(MEMBER_LEASE_S.into()).await?.0, since: Stopwatch::start() }
            }
        };
        let is_same_lease = last.is_some_and(|it| it.id == lease.id);
        self.state().lease = Some(lease);
        if last.is_some() && !is_same_lease && !self.borrowed().is_empty() {
            self.rest(REST_AFTER_DROP);
        }

        // Write only what has changed, because each write goes to the disks of all members.
        let node = &self.config.node;
        let is_written =
            is_same_lease && self.members().is_some_and(|it| it.0.get(node) == Some(&member));
        let mut parts = Vec::new();
        if !is_written {
            let (key, value) = (format!("{KEYS}{node}"), serde_json::json!(member).to_string());
            parts.push(Part::Put { key, value, lease: Some(lease.id.0) });
        }
        let read_at = parts.len();
        parts.push(Part::Range(Keys::Prefix(KEYS.to_owned())));

        let asked = Stopwatch::start();
        let answer = etcd.hedged_txn(&Txn { then: parts, ..Txn::default() }).await?;
        let all = answer.range(read_at).unwrap_or_default().iter().filter_map(|it| {
            let node = it.key()?.strip_prefix(KEYS)?.parse().ok()?;
            Some((node, serde_json::from_str(&it.value()?).ok()?))
        });
        self.state().seen = Some((Members(all.collect()), asked));
        Ok(())
    }

    fn member(&self, sees_primary: bool) -> Member {
        let own = self.config.addresses.iter().map(|it| it.ip).collect();
        let rests = self.state().rest.is_some_and(|(since, length)| since.elapsed() < length);
        let standby_for =
            self.config.standby_for.iter().filter(|_| !rests).map(|it| it.ip).collect();
        Member { own, standby_for, borrowed: self.borrowed(), sees_primary }
    }

    fn borrowed(&self) -> Vec<Ipv4Addr> {
        self.config
            .standby_for
            .iter()
            .map(|it| it.ip)
            .filter(|ip| is_here(self.world, *ip))
            .collect()
    }

    fn rest(&self, length: Duration) {
        self.state().rest = Some((Stopwatch::start(), length));
    }

    async fn stand_by(&self, address: &Address, board: &Board) {
        pause_for(START_AFTER).await;
        let task = format!("the floating IP {} of another site", address.ip);
        let mut failures = 0;
        loop {
            let checked = board.round(&task, CHECK_MAX, self.check(address)).await;
            board.change(|status| status.borrowed = self.borrowed());
            count(&mut failures, checked.is_none());
            let usual = if is_here(self.world, address.ip) { MASTER_EVERY } else { ROUND_EVERY };
            pause_for(usual.max(RETRY.after(failures))).await;
        }
    }

    fn rest_after_failure(&self) {
        let failures = self.state().failures + 1;
        self.state().failures = failures;
        self.rest(REST_AFTER_FAILURE.after(failures));
    }

    /// The address is on this node's interface only while the node takes or holds it. Otherwise,
    /// this node's probes of the address would never leave it.
    async fn check(&self, address: &Address) -> Result<(), String> {
        let Self { world, config, .. } = *self;
        if is_here(self.world, address.ip) {
            if Cloud::new(world, config).await?.holder(address.id).await? != Some(config.server) {
                tracing::info!(ip = %address.ip, "this node does not hold the address");
                unconfigure(world, config, address.ip).await?;
            }
            return Ok(());
        }
        if !self.is_borrower(address.ip) {
            return Ok(());
        }

        // Before the last check, because reading the token waits for the disk.
        let cloud = Cloud::new(world, config).await.inspect_err(|_| self.rest_after_failure())?;

        // A load balancer whose daemon restarts is no member, but still serves.
        let report = probe(world, address.ip).await;
        let is_served = report.is_some_and(|it| it.health.serves() || it.health == Health::Unknown);
        // The probe may have taken long.
        if is_served || !self.is_borrower(address.ip) {
            return Ok(());
        }

        configure(world, config, address.ip).await?;
        take(world, config, &cloud, address).await.inspect_err(|_| self.rest_after_failure())?;
        self.state().failures = 0;
        Ok(())
    }

    fn is_borrower(&self, address: Ipv4Addr) -> bool {
        self.members().is_some_and(|it| it.borrower(address) == Some(&self.config.node))
    }

    fn members(&self) -> Option<Members> {
        let state = self.state();
        let (members, asked) = state.seen.as_ref()?;
        (asked.elapsed() < STALE_AFTER).then(|| members.clone())
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
