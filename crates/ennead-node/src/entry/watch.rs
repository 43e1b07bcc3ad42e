//! Finds out what this load balancer reaches, and carries out what `health.rs` decides.
//!
//! Each probe has its own loop, so that one that hangs delays nothing. Closing expires unless it
//! is renewed, so a dead daemon leaves no address closed.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ennead_components::haproxy::Statistics;
use ennead_components::keepalived::OUT_OF_USE;
use ennead_host::Command;
use ennead_host::clock::{Stopwatch, pause_for};
use futures::future::join_all;
use tokio::time::timeout;

use super::config::{Config, Peer, Record};
use super::floating_ips::{is_elected, is_here, is_in_network};
use super::health::{HEARD_FOR, Health, HealthTracker, Report, count};
use super::probe::{ANSWER_MAX, probe, publish};
use super::status::Board;
use crate::etcd::{Etcd, Keys, Part, Txn};
use crate::guard::faults;
use crate::haproxy::Haproxy;
use crate::world::World;

const ROUND_EVERY: Duration = Duration::from_secs(1);
/// Seconds after which closing ends by itself.
const EFFECT_S: i64 = 5;
/// An answer that takes longer has lost a packet, or waited in a full link.
const PROMPT_MAX: Duration = Duration::from_secs(1);
/// Prompt answers in a row that another site must have given before this one closes. A flood that
/// breaks the tunnels also breaks this series, because both use the same link.
const STEADY_AFTER: u32 = 10;

/// The last answer from an address.
#[derive(Debug, Clone, Copy)]
struct Heard {
    report: Report,
    since: Stopwatch,
    /// Prompt answers in a row which said that the sender serves.
    steady: u32,
}

#[derive(Debug, Default)]
struct State {
    heard: BTreeMap<Ipv4Addr, Heard>,
    /// The fault that the probes of etcd and the primary show.
    inside: Option<Health>,
    /// The fault that the probes of other load balancers show.
    outside: Option<Health>,
    /// Whether other load balancers in the network zone reach a primary that this one does not.
    primary_unreachable: bool,
    /// The addresses in whose favour DNS has dropped this site.
    preferred: BTreeSet<Ipv4Addr>,
    tracker: HealthTracker,
}

/// What this load balancer knows about itself and the others.
pub(super) struct Watch<'a> {
    pub(super) world: &'a dyn World,
    config: &'a Config,
    state: Mutex<State>,
}

impl<'a> Watch<'a> {
    pub(super) fn new(world: &'a dyn World, config: &'a Config) -> Self {
        // Until a peer has had time to answer, it may be the rightful holder.
        let assumed = Heard { report: Report::default(), since: Stopwatch::start(), steady: 0 };
        let heard = config.peers.iter().map(|peer| (peer.public, assumed)).collect();
        Self { world, config, state: Mutex::new(State { heard, ..State::default() }) }
    }

    pub(super) fn tracker(&self) -> HealthTracker {
        self.state().tracker
    }

    pub(super) fn set_primary_unreachable(&self, primary_unreachable: bool) {
        self.state().primary_unreachable = primary_unreachable;
    }

    /// Returns a peer's last report and its age; `None` if it answers over neither network.
    pub(super) fn report_of(&self, peer: &Peer) -> Option<(Report, Duration)> {
        let private = self.heard(peer.private, HEARD_FOR);
        let both = private.into_iter().chain(self.heard(peer.public, HEARD_FOR));
        let Heard { mut report, since, .. } = both.min_by_key(|it| it.since.elapsed())?;
        // Beyond a cut, one that does not say is probably a master too.
        report.claims |= report.health == Health::Unknown && private.is_none();
        Some((report, since.elapsed()))
    }

    /// Never returns.
    pub(super) async fn run(&self, etcd: &Etcd, board: &Board) {
        let Config { peers, records, standby_for, .. } = self.config;
        let sites = records.iter().flat_map(|record| record.addresses.iter().copied());
        let sites = sites.chain(standby_for.iter().map(|it| it.ip));
        let public: BTreeSet<Ipv4Addr> =
            sites.filter(|ip| !self.is_own(*ip)).chain(peers.iter().map(|it| it.public)).collect();
        let all = public.iter().copied().chain(peers.iter().map(|it| it.private));

        tokio::join!(
            join_all(all.map(|address| self.listen(address))),
            self.look_inside(etcd),
            self.look_outside(&public),
            self.look_at_dns(),
            self.act(board),
        );
    }

    async fn listen(&self, address: Ipv4Addr) {
        let mut steady = 0;
        loop {
            let asked = Stopwatch::start();
            let answer = probe(self.world, address).await;
            let serves = answer.is_some_and(|it| it.health.serves());
            count(&mut steady, serves && asked.elapsed() < PROMPT_MAX);
            if let Some(report) = answer {
                let heard = Heard { report, since: Stopwatch::start(), steady };
                self.state().heard.insert(address, heard);
            }
            pause_for(ROUND_EVERY.saturating_sub(asked.elapsed())).await;
        }
    }

    async fn look_inside(&self, etcd: &Etcd) {
        // Only a majority can answer a read, whatever the key.
        let read = Txn::reading(vec![Part::Names(Keys::One("/ennead/entry".to_owned()))]);
        let answers = |address| self.heard(address, HEARD_FOR).is_some();
        loop {
            // The primary may be on this node. Then etcd shows who is on the wrong side of a cut.
            let is_split =
                self.config.peers.iter().any(|it| answers(it.public) && !answers(it.private));
            let fault = if sees_primary(self.world).await {
                is_split.then_some(Health::Impaired)
            } else {
                Some(Health::Isolated)
            };
            let is_confirmed = fault.is_some() && etcd.txn(&read).await.is_err();
            self.state().inside = fault.filter(|_| is_confirmed);
            pause_for(ROUND_EVERY).await;
        }
    }

    async fn look_outside(&self, others: &BTreeSet<Ipv4Addr>) {
        if others.is_empty() {
            return;
        }
        let answers =
            |address| self.heard(address, ANSWER_MAX).is_some() && !is_here(self.world, address);
        loop {
            // If no other load balancer answers, the cloud's API shows whose fault that is.
            let fault = if others.iter().any(|it| answers(*it)) {
                None
            } else if !connects(self.world, &self.config.cloud.endpoint).await {
                Some(Health::Offline)
            } else if self.config.peers.iter().any(|it| answers(it.private))
                || sees_primary(self.world).await
            {
                // A flood can silence other sites and applications, but not the database's checks.
                None
            } else {
                has_lost_all_applications(self.world).await.then_some(Health::Alone)
            };
            self.state().outside = fault;
            pause_for(ROUND_EVERY).await;
        }
    }

    /// A site that hears no other one may be the last. But only a site with etcd's majority changes
    /// DNS, so a record without this site shows that another one serves.
    async fn look_at_dns(&self) {
        let mut steady = 0;
        loop {
            // A flood of this node's link would break the series.
            let asked = Stopwatch::start();
            let is_isolated = self.tracker().health == Health::Isolated;
            let is_online = is_isolated && connects(self.world, &self.config.cloud.endpoint).await;
            count(&mut steady, is_online && asked.elapsed() < PROMPT_MAX);

            let mut preferred = BTreeSet::new();
            for record in self.config.records.iter().filter(|_| steady >= STEADY_AFTER) {
                let named = resolve(self.world, record).await;
                // A record that prefers another site lacks this one anyway.
                let is_dropped = record.preferred.is_none_or(|ip| self.is_own(ip))
                    && !named.iter().any(|ip| self.is_own(*ip));
                if is_dropped {
                    preferred.extend(named);
                }
            }
            self.state().preferred = preferred;
            pause_for(ROUND_EVERY).await;
        }
    }

    async fn act(&self, board: &Board) {
        let mut last = Report::default();
        loop {
            let reports = self.config.peers.iter().map(|peer| self.report_of(peer));
            let peers: Vec<Health> = reports.map(|it| it.unwrap_or_default().0.health).collect();
            let found = self.found();
            let replaceable = self.replaceable(found);
            let is_elected = is_elected(self.world, self.config);
            self.state().tracker.round(found, &peers, !replaceable.is_empty(), is_elected);

            let tracker = self.tracker();
            let report = tracker.report(is_elected);
            if std::mem::replace(&mut last, report) != report {
                tracing::info!(?report, "this load balancer's state has changed");
                board.change(|status| status.fault = report.health.fault().map(str::to_owned));
            }

            if report.is_closed {
                close(self.world, &replaceable).await;
            }
            // Keepalived and the health check notice a HAProxy that does not answer.
            let _ = publish(self.world, report).await;
            pause_for(ROUND_EVERY).await;
        }
    }

    fn found(&self) -> Health {
        if self.world.exists(OUT_OF_USE.into()) {
            return Health::Unknown;
        }
        // An unreliable node gives the addresses up, but is better than none for taking them.
        let (faults, own) = (faults(self.world), &self.config.node);
        let is_bad = faults.bad_network.contains(own)
            || (faults.unreliable.contains(own) && is_elected(self.world, self.config))
            || !is_in_network(self.world, self.config);
        let otherwise = if is_bad { Health::Impaired } else { Health::Good };
        let state = self.state();
        if let Some(fault) = state.outside {
            fault
        } else if state.primary_unreachable {
            Health::Isolated
        } else {
            state.inside.unwrap_or(otherwise)
        }
    }

    /// Returns this site's addresses whose users another site can serve.
    fn replaceable(&self, found: Health) -> BTreeSet<Ipv4Addr> {
        let serves = |ip: &Ipv4Addr| match self.heard(*ip, ANSWER_MAX) {
            // No other site can serve worse.
            _ if found == Health::Alone => !self.is_own(*ip) && !is_here(self.world, *ip),
            Some(heard) => heard.steady >= STEADY_AFTER,
            None => self.state().preferred.contains(ip),
        };
        let served = self.config.records.iter().filter(|it| it.addresses.iter().any(serves));
        served.flat_map(|it| it.addresses.iter().copied()).filter(|ip| self.is_own(*ip)).collect()
    }

    fn is_own(&self, address: Ipv4Addr) -> bool {
        self.config.addresses.iter().any(|it| it.ip == address)
    }

    fn heard(&self, address: Ipv4Addr, within: Duration) -> Option<Heard> {
        self.state().heard.get(&address).copied().filter(|it| it.since.elapsed() < within)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns whether the checks of the database's HAProxy find a primary.
pub(super) async fn sees_primary(world: &dyn World) -> bool {
    Haproxy::internal(world).is_up("write").await.unwrap_or(false)
}

/// Returns whether the public HAProxy has routes to applications, and all their checks fail.
async fn has_lost_all_applications(world: &dyn World) -> bool {
    let Ok(mut servers) = Haproxy::public(world).statistics().await else { return false };
    servers.retain(|server| server.backend.starts_with("route_"));
    !servers.is_empty() && servers.iter().all(Statistics::is_down)
}

/// Returns those of a record's addresses that DNS names now; none if it does not answer.
async fn resolve(world: &dyn World, record: &Record) -> Vec<Ipv4Addr> {
    let answer = timeout(ANSWER_MAX, world.resolve(&record.name)).await;
    let Ok(Ok(found)) = answer else { return Vec::new() };
    record.addresses.iter().copied().filter(|ip| found.contains(&IpAddr::V4(*ip))).collect()
}

/// Returns whether a URL's host accepts a connection. That needs no token, and is no request.
async fn connects(world: &dyn World, url: &str) -> bool {
    let Ok(url) = reqwest::Url::parse(url) else { return false };
    let Some((host, port)) = url.host_str().zip(url.port_or_known_default()) else { return false };
    matches!(timeout(ANSWER_MAX, world.connect(host, port)).await, Ok(Ok(())))
}

/// Resets new and open HTTPS connections. Browsers then try the next address, which they do not
/// after an error page. Port 80 stays open for probes.
async fn close(world: &dyn World, addresses: &BTreeSet<Ipv4Addr>) {
    let elements = addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let script = format!(
        "table inet ennead-closed {{}}
delete table inet ennead-closed
table inet ennead-closed {{
  set closed {{ type ipv4_addr; timeout {EFFECT_S}s; elements = {{ {elements} }}; }}
  chain input {{
    type filter hook input priority filter - 1
    ip daddr @closed tcp dport 443 reject with tcp reset
  }}
}}
"
    );

    let command = Command::new("nft").args(["--file", "-"]).stdin(script).deadline(ANSWER_MAX);
    if let Err(error) = world.run(&command).await {
        tracing::warn!(%error, "cannot send this site's users to another site");
    }
}
