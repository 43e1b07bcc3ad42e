//! Determines what happens to the services if servers are lost or the network between sites fails.
//!
//! For the database, Patroni's rules for quorum commit apply. If each commit is confirmed by `k` of
//! `s` replicas, any `s - k + 1` replicas include one with the last commit. An automatic failover
//! needs at least that many; with fewer, the last commit could be lost. The set consists of the
//! primary and these `s` replicas. It is updated once the cluster has settled.

use ennead_model::components;

use super::entries;
use super::layout::Layout;
use super::outcome::{Outcome, Outcomes, Reason, Verdict};
use super::services;
use super::set::Servers;
use super::times::{self, Circumstances};

/// Number of guards that must consider a node dead before it is switched off.
const WITNESSES_MIN: usize = 2;

/// The situation at one moment: which servers are running, and which of them can reach each other.
#[derive(Debug, Clone, Copy)]
pub(super) struct Situation<'a> {
    /// The running servers.
    pub(super) alive: Servers,
    /// Groups of servers that can reach each other; one group if there is no partition.
    pub(super) sides: &'a [Servers],
}

/// The state of the database before an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Database {
    /// The primary, or the last one.
    pub(super) primary: usize,
    /// The primary and the replicas that may confirm commits.
    pub(super) set: Servers,
    /// Whether the primary accepts writes.
    pub(super) running: bool,
}

/// What happens to the database.
pub(super) struct Fate {
    pub(super) writes: Verdict,
    pub(super) reads: Verdict,
    /// The possible primaries afterwards; empty if there is none.
    pub(super) primaries: Servers,
    /// The side on which it keeps running.
    pub(super) side: Option<Servers>,
}

/// Returns the worst outcomes if a healthy platform loses these servers at once, over all possible
/// primaries.
#[must_use]
pub fn lose(layout: &Layout, lost: Servers) -> Outcomes {
    let alive = layout.all.minus(lost);
    from_health(layout, Situation { alive, sides: &[alive] })
}

/// Returns the worst outcomes if a healthy platform is partitioned into these sides.
#[must_use]
pub fn part(layout: &Layout, sides: &[Servers]) -> Outcomes {
    from_health(layout, Situation { alive: layout.all, sides })
}

fn from_health(layout: &Layout, situation: Situation<'_>) -> Outcomes {
    let led_by = |primary| Database { primary, set: layout.members, running: true };
    worst(layout, situation, layout.members.iter().map(led_by))
}

/// Returns the worst outcomes over all possible earlier states of the database.
pub(super) fn worst(
    layout: &Layout,
    situation: Situation<'_>,
    databases: impl Iterator<Item = Database>,
) -> Outcomes {
    let each = databases.map(|database| {
        let fate = judge(layout, situation, database);
        outcomes(layout, situation, &fate)
    });
    each.reduce(|one, other| one.worse(&other)).unwrap_or_else(|| {
        let none = Verdict::new(Outcome::Down, Reason::NoneRuns("database"));
        let fate = Fate { writes: none, reads: none, primaries: Servers::NONE, side: None };
        outcomes(layout, situation, &fate)
    })
}

fn outcomes(layout: &Layout, situation: Situation<'_>, fate: &Fate) -> Outcomes {
    let coordination = judge_etcd(layout, situation);
    // Clients need a load balancer on the database's side.
    let side = fate.side.unwrap_or_else(|| surviving_side(layout, situation));
    let entry = judge_balancers(layout, fate.side.unwrap_or(situation.alive));
    let services = services::judge(layout, side);
    let entries = entries::judge(layout, side, false);
    Outcomes { coordination, writes: fate.writes, reads: fate.reads, entry, services, entries }
}

/// Returns the side that counts if there is no database: the one with etcd's majority, or else the
/// largest.
fn surviving_side(layout: &Layout, situation: Situation<'_>) -> Servers {
    let decides = situation.sides.iter().copied().find(|side| layout.decides(*side));
    decides
        .or_else(|| situation.sides.iter().copied().max_by_key(|side| side.len()))
        .unwrap_or_default()
}

fn judge_etcd(layout: &Layout, situation: Situation<'_>) -> Verdict {
    let all = layout.voters.len();
    let left = layout.voters.and(situation.alive).len();
    if all == 0 {
        return Verdict::new(Outcome::Down, Reason::NoneRuns(components::ETCD));
    }

    match situation.sides.iter().find(|side| layout.decides(**side)) {
        Some(side) => match side.and(layout.voters).len() {
            here if here == all => Verdict::new(Outcome::Up, Reason::Whole),
            here => {
                let seconds = times::elect(&layout.settings).most_s();
                Verdict::new(Outcome::UpAfter { seconds }, Reason::Left("voters", here, all))
            }
        },
        None if left >= layout.majority() => Verdict::new(Outcome::Down, Reason::NoSide),
        None => {
            let outcome = if left == 0 { Outcome::Down } else { Outcome::ByHand };
            Verdict::new(outcome, Reason::TooFew(left, all, layout.majority()))
        }
    }
}

fn judge_balancers(layout: &Layout, side: Servers) -> Verdict {
    let (left, all) = (layout.balancers.and(side).len(), layout.balancers.len());
    match left {
        _ if all == 0 => Verdict::new(Outcome::Down, Reason::NoneRuns("load balancer")),
        0 => Verdict::new(Outcome::Down, Reason::Left("load balancers", 0, all)),
        _ if left == all => Verdict::new(Outcome::Up, Reason::Whole),
        _ => Verdict::new(Outcome::Up, Reason::Left("load balancers", left, all)),
    }
}

/// Determines what happens to the database.
pub(super) fn judge(layout: &Layout, situation: Situation<'_>, database: Database) -> Fate {
    let fate = find_primary(layout, situation, database);
    if !fate.side.is_some_and(|side| is_alone(layout, side)) {
        return fate;
    }

    let waits = Verdict { outcome: Outcome::ReadOnly, why: Reason::Alone, ..fate.writes };
    Fate { writes: fate.writes.worse(waits), ..fate }
}

/// Returns whether a primary on this side would have to wait for a replica from elsewhere.
pub(super) fn is_alone(layout: &Layout, side: Servers) -> bool {
    layout.members.len() > 1 && layout.members.and(side).len() == 1
}

fn find_primary(layout: &Layout, situation: Situation<'_>, database: Database) -> Fate {
    let Database { primary, set, running } = database;
    let primary_side = situation.sides.iter().copied().find(|side| side.has(primary));
    let quorum_side = situation.sides.iter().copied().find(|side| layout.decides(*side));

    if let Some(side) = primary_side.filter(|_| quorum_side == primary_side) {
        return stay(layout, database, side);
    }

    if let Some(side) = primary_side.filter(|side| running && set.within(*side)) {
        let fate = stay(layout, database, side);
        let writes = match fate.writes.outcome {
            Outcome::Up => Verdict { why: Reason::Failsafe, ..fate.writes },
            _ => fate.writes,
        };
        return Fate { writes, ..fate };
    }

    if let Some(side) = quorum_side {
        let candidates = set.and(side);
        if candidates.len() >= needed(layout, set) {
            return take_over(layout, database, side, candidates);
        }
    }

    stop(layout, situation, database, quorum_side)
}

/// Returns how many replicas confirm a commit in this set.
fn confirming(layout: &Layout, set: Servers) -> usize {
    layout.synchronous.min(set.len().saturating_sub(1))
}

/// Returns how many replicas of the set must be left for a failover.
fn needed(layout: &Layout, set: Servers) -> usize {
    // A primary without replicas has confirmed commits alone.
    set.len().saturating_sub(confirming(layout, set)).max(1)
}

fn stay(layout: &Layout, database: Database, side: Servers) -> Fate {
    let Database { primary, set, running } = database;
    let (here, all) = (set.and(side).len().saturating_sub(1), set.len().saturating_sub(1));
    let settings = &layout.settings;

    let (outcome, why) = if !running {
        let seconds = times::resume(settings).most_s();
        (Outcome::UpAfter { seconds }, Reason::Resumed)
    } else if here < confirming(layout, set) {
        let seconds = times::stall(settings).most_s();
        (Outcome::UpAfter { seconds }, Reason::Stalled(here))
    } else if here < all {
        (Outcome::Up, Reason::Replicas(here, all))
    } else {
        (Outcome::Up, Reason::Whole)
    };

    let verdict = |outcome, why| Verdict { outcome, why, primary: Some(primary) };
    let reads = if here == all {
        verdict(Outcome::Up, Reason::Whole)
    } else {
        let seconds = times::mark_down().most_s();
        let why = if here == 0 { Reason::ReadsAtPrimary } else { Reason::ReadersMoved(here) };
        verdict(Outcome::UpAfter { seconds }, why)
    };

    let writes = match why {
        Reason::Whole => Verdict::new(outcome, why),
        _ => verdict(outcome, why),
    };

    let fate = Fate { writes, reads, primaries: Servers::one(primary), side: Some(side) };
    through_pooler(layout, database, fate)
}

fn take_over(layout: &Layout, database: Database, side: Servers, candidates: Servers) -> Fate {
    let away = database.set.minus(Servers::one(database.primary)).minus(side);
    let circumstances = Circumstances {
        voter: !layout.voters.within(side),
        instance: !away.is_empty(),
        guarded: is_fenced(layout, database.primary, side),
    };

    let seconds = times::takeover(&layout.settings, circumstances).most_s();
    let outcome = Outcome::UpAfter { seconds };
    let why = Reason::Takeover(candidates.len());
    let verdict = Verdict { outcome, why, primary: Some(database.primary) };

    let fate = Fate { writes: verdict, reads: verdict, primaries: candidates, side: Some(side) };
    through_pooler(layout, database, fate)
}

/// Returns whether the guards on this side switch a silent primary off, by the rules of
/// `ennead-guard`: one of them has the token, and two are witnesses. With several sites, one
/// witness must be in the primary's site and one outside. A server that is off already needs less,
/// but that is not the worst case.
fn is_fenced(layout: &Layout, primary: usize, side: Servers) -> bool {
    let site = layout.sites.iter().map(|(_, site)| *site).find(|site| site.has(primary));
    let (site, witnesses) = (site.unwrap_or_default(), layout.guards.and(side));
    let is_one_site = layout.guards.or(layout.members).within(site);

    !layout.fencers.and(side).is_empty()
        && witnesses.len() >= WITNESSES_MIN
        && !witnesses.and(site).is_empty()
        && (is_one_site || !witnesses.within(site))
}

/// Adjusts the outcome for clients. They connect through the connection pool on the primary's node;
/// if there is none, somebody has to move the primary.
fn through_pooler(layout: &Layout, database: Database, fate: Fate) -> Fate {
    if layout.balancers.is_empty() {
        return fate;
    }

    let primary = Some(database.primary);
    let Some(without) = fate.primaries.minus(layout.poolers).iter().next() else { return fate };
    let writes = Verdict { outcome: Outcome::ByHand, why: Reason::NoPooler(without), primary };

    let pooled = layout.members.and(layout.poolers).and(fate.side.unwrap_or_default());
    let reads = if pooled.is_empty() {
        Verdict { outcome: Outcome::Down, why: Reason::NoPooler(without), primary }
    } else {
        fate.reads
    };
    Fate { writes, reads, ..fate }
}

fn stop(
    layout: &Layout,
    situation: Situation<'_>,
    database: Database,
    quorum_side: Option<Servers>,
) -> Fate {
    let Database { primary, set, .. } = database;
    let copies = layout.members.and(situation.alive);
    let candidates = set.and(situation.alive).minus(Servers::one(primary)).len();
    let is_complete = situation.alive.has(primary) || candidates >= needed(layout, set);

    let (outcome, why) = if copies.is_empty() {
        (Outcome::Down, Reason::NoCopy)
    } else if !is_complete {
        (Outcome::DataLost { up_to_s: None }, Reason::Unproven(candidates, needed(layout, set)))
    } else if quorum_side.is_some() {
        (Outcome::ReadOnly, Reason::CutOff)
    } else {
        (Outcome::ReadOnly, Reason::NoLock)
    };

    let writes = Verdict { outcome, why, primary: (!copies.is_empty()).then_some(primary) };

    let reads = if copies.is_empty() {
        writes
    } else if layout.balancers.is_empty() {
        Verdict::new(Outcome::Up, Reason::Left("instances", copies.len(), layout.members.len()))
    } else {
        Verdict { outcome: Outcome::Down, why: Reason::NoStream, primary: Some(primary) }
    };
    Fate { writes, reads, primaries: Servers::NONE, side: None }
}
