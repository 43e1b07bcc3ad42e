//! Finds half-dead nodes: those that still answer, but whose network is bad or whose disk stalls.
//!
//! Each guard sends numbered heartbeats to all others. Gaps in the numbers show lost packets, and a
//! busy node causes none: its heartbeats are only late. Each heartbeat says how its sender hears
//! the others, so every guard knows all links without etcd, which a bad network may cut off.

use std::collections::{BTreeMap, BTreeSet};

use ennead_model::NodeName;
use serde::{Deserialize, Serialize};

/// Time between two heartbeats, in milliseconds.
pub const EVERY_MS: u64 = 250;
/// After this time without a heartbeat, a link is silent, and its sender's report no longer counts.
const SILENT_MS: u64 = 3_000;
/// From this many lost heartbeats among the last 64, a link is lossy. That is 8 %.
const LOSSY: u32 = 5;
/// How long the links must point to a node. When one dies or starts, reports differ for a moment.
const BLAME_MS: u64 = 2_000;
/// How long a node stays bad after that, because random loss has lucky moments.
const FORGIVE_MS: u64 = 3_000;

/// How one guard hears another, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Link {
    Good,
    /// Too good to blame a node, and too bad to prove that the others reach each other well.
    Doubtful,
    Lossy,
    Silent,
}

/// What a guard sends to all others.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Heartbeat {
    number: u64,
    /// Without the guards that it has never heard: they may be new, or of an older version.
    hears: BTreeMap<NodeName, Link>,
    disk_stalls: bool,
}

#[derive(Debug)]
struct Sender {
    last: Heartbeat,
    at_ms: u64,
    /// One bit for each of the last 64 heartbeats, set if it was lost. The lowest is the newest.
    lost: u64,
}

/// What one guard knows about all guards' nodes, its own included.
#[derive(Debug)]
pub struct Heartbeats {
    own: NodeName,
    senders: BTreeMap<NodeName, Sender>,
    /// The first and the last time at which the links pointed to each node.
    blamed: BTreeMap<NodeName, (u64, u64)>,
}

impl Heartbeats {
    pub fn new(own: NodeName) -> Self {
        Self { own, senders: BTreeMap::new(), blamed: BTreeMap::new() }
    }

    /// Takes another guard's heartbeat.
    pub fn received(&mut self, now_ms: u64, from: NodeName, heartbeat: Heartbeat) {
        let lost = match self.senders.get(&from) {
            Some(sender) if now_ms.saturating_sub(sender.at_ms) < SILENT_MS => {
                // One short interruption is not a bad network, so a gap counts as two at most.
                match heartbeat.number.saturating_sub(sender.last.number) {
                    0 => return,
                    1 => sender.lost << 1,
                    2 => sender.lost << 2 | 0b10,
                    _ => sender.lost << 3 | 0b110,
                }
            }
            Some(sender) => sender.lost,
            None => 0,
        };
        self.senders.insert(from, Sender { last: heartbeat, at_ms: now_ms, lost });
    }

    /// Judges all nodes, and returns the heartbeat to send. Call it every [`EVERY_MS`].
    pub fn beat(&mut self, now_ms: u64, disk_stalls: bool) -> Heartbeat {
        let mut hears = BTreeMap::new();
        for (node, sender) in self.senders.iter().filter(|(node, _)| **node != self.own) {
            let link = match sender.lost.count_ones() {
                _ if now_ms.saturating_sub(sender.at_ms) >= SILENT_MS => Link::Silent,
                0 | 1 => Link::Good,
                2..LOSSY => Link::Doubtful,
                _ => Link::Lossy,
            };
            hears.insert(node.clone(), link);
        }
        let number = self.senders.get(&self.own).map_or(0, |own| own.last.number + 1);
        let heartbeat = Heartbeat { number, hears, disk_stalls };
        self.received(now_ms, self.own.clone(), heartbeat.clone());

        for node in self.culprits(now_ms) {
            self.blamed.entry(node).or_insert((now_ms, now_ms)).1 = now_ms;
        }
        self.blamed.retain(|_, (_, last_ms)| now_ms.saturating_sub(*last_ms) < FORGIVE_MS);
        heartbeat
    }

    /// Returns the nodes whose own network has been bad for at least this long. A flood of a node's
    /// public link looks the same, so this must never lead to a power-off.
    pub fn bad_networks(&self, for_ms: u64) -> BTreeSet<NodeName> {
        let mut bad = BTreeSet::new();
        for (node, (first_ms, last_ms)) in &self.blamed {
            if last_ms.saturating_sub(*first_ms) >= for_ms.max(BLAME_MS) {
                bad.insert(node.clone());
            }
        }
        bad
    }

    /// Returns the nodes that say that their disk stalls.
    pub fn stalled_disks(&self, now_ms: u64) -> BTreeSet<NodeName> {
        let stalled = self.reports(now_ms).filter(|(_, report)| report.disk_stalls);
        stalled.map(|(node, _)| node.clone()).collect()
    }

    fn reports(&self, now_ms: u64) -> impl Iterator<Item = (&NodeName, &Heartbeat)> {
        let senders = self.senders.iter();
        let recent = senders.filter(move |(_, it)| now_ms.saturating_sub(it.at_ms) < SILENT_MS);
        recent.map(|(node, sender)| (node, &sender.last))
    }

    /// Returns the nodes to which the links point now. One that nobody hears is wholly dead.
    fn culprits(&self, now_ms: u64) -> Vec<NodeName> {
        let is_good = |report: &Heartbeat| report.hears.values().all(|link| *link == Link::Good);
        if self.reports(now_ms).all(|(_, report)| is_good(report)) {
            return Vec::new();
        }

        // A link is as bad as its worse direction.
        let (mut links, mut heard) = (Links::new(), BTreeSet::new());
        for (reporter, report) in self.reports(now_ms) {
            for (node, link) in &report.hears {
                for ends in [(reporter, node), (node, reporter)] {
                    let worst = links.entry(ends).or_insert(*link);
                    *worst = (*worst).max(*link);
                }
                if *link != Link::Silent {
                    heard.insert(node);
                }
            }
        }
        heard.into_iter().filter(|node| is_to_blame(node, &links)).cloned().collect()
    }
}

type Links<'a> = BTreeMap<(&'a NodeName, &'a NodeName), Link>;

/// Returns whether a node has bad links to two others, while all others reach each other well. With
/// one bad link, either end may be the cause.
fn is_to_blame(node: &NodeName, links: &Links<'_>) -> bool {
    // A node without any good link has a fault of its own, and proves nothing.
    let mut others = BTreeSet::new();
    for (&(from, _), link) in links {
        if from != node && *link == Link::Good {
            others.insert(from);
        }
    }

    let mut bad = 0;
    for (&(from, _), link) in links.iter().filter(|((_, to), _)| others.contains(to)) {
        if others.contains(from) && *link != Link::Good {
            return false;
        }
        if from == node && *link >= Link::Lossy {
            bad += 1;
        }
    }
    bad >= 2
}

#[cfg(test)]
mod tests;
