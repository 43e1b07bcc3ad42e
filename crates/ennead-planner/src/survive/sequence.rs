//! Determines the outcomes of consecutive losses, between which the cluster settles.
//!
//! In a settled cluster, there is a primary if there can be one, all running instances have caught
//! up, and lost replicas are no longer in the set that confirms commits. etcd's voters stay the
//! same: only a person or a plan removes one.

use std::collections::BTreeSet;

use super::entries;
use super::layout::Layout;
use super::loss::{Database, Situation, is_alone, judge, lose, worst};
use super::outcome::{Outcome, Outcomes, Reason, Verdict};
use super::services;
use super::set::Servers;
use super::times;

/// Losses and recoveries at one moment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Event {
    pub lost: Servers,
    /// Servers that come back with their old data.
    pub back: Servers,
}

impl Event {
    /// Returns the loss of these servers.
    #[must_use]
    pub fn lose(lost: Servers) -> Self {
        Self { lost, back: Servers::NONE }
    }
}

/// Returns the worst outcomes after each event, over all possible primaries. The platform is
/// healthy at first, and settles after each event.
#[must_use]
pub fn follow(layout: &Layout, events: &[Event]) -> Vec<Outcomes> {
    let led_by = |primary| Database { primary, set: layout.members, running: true };
    let mut databases: BTreeSet<Database> = layout.members.iter().map(led_by).collect();
    let mut alive = layout.all;

    let mut after = Vec::new();
    for event in events {
        alive = alive.minus(event.lost).or(event.back);
        let situation = Situation { alive, sides: &[alive] };
        after.push(worst(layout, situation, databases.iter().copied()));
        databases = databases.iter().flat_map(|it| settle(layout, situation, *it)).collect();
    }
    after
}

/// Returns every possible state of the database after it has settled.
fn settle(layout: &Layout, situation: Situation<'_>, before: Database) -> Vec<Database> {
    let fate = judge(layout, situation, before);
    let Some(side) = fate.side else { return vec![Database { running: false, ..before }] };

    // The set of confirming replicas changes only with a majority in etcd, and never to none.
    let set = if layout.decides(side) && !is_alone(layout, side) {
        layout.members.and(side)
    } else {
        before.set
    };
    let next = |primary| Database { primary, set, running: true };
    fate.primaries.iter().map(next).collect()
}

/// Returns the worst outcomes during planned maintenance of a server. The primary is first moved to
/// another server, and everything else is healthy.
#[must_use]
pub fn maintain(layout: &Layout, server: usize) -> Outcomes {
    let away = Servers::one(server);
    let alive = layout.all.minus(away);
    let situation = Situation { alive, sides: &[alive] };
    let services = services::judge_planned(layout, alive);
    let entries = entries::judge(layout, alive, true);
    let set = layout.members.minus(away);
    if set.is_empty() || set == layout.members || !layout.decides(alive) {
        return Outcomes { services, entries, ..lose(layout, away) };
    }

    let databases = set.iter().map(|primary| Database { primary, set, running: true });
    let mut outcomes = worst(layout, situation, databases);

    let seconds = times::switchover().most_s();
    let moved = Verdict {
        outcome: Outcome::UpAfter { seconds },
        why: Reason::Switchover(set.len()),
        primary: Some(server),
    };

    outcomes.writes = outcomes.writes.worse(moved);
    outcomes.reads = outcomes.reads.worse(moved);
    Outcomes { services, entries, ..outcomes }
}
