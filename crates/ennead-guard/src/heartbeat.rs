//! Finds half-dead nodes: those that still answer, but whose network is bad or whose disk stalls.
//!
//! Each guard exchanges numbered heartbeats with all other nodes. Gaps in the numbers show lost
//! packets, and a busy node causes none: its heartbeats are only late. Each heartbeat says how its
//! sender hears the others, so every node knows the links without etcd, which a bad network may cut
//! off. Heartbeats are small, so a large packet follows every second one.
//!
//! While nothing is lost, a node sends one heartbeat a second, and another one whenever it has
//! news. Judging a lossy link takes many more, so a node that misses a packet asks all others to
//! hurry.

mod blame;

use std::collections::{BTreeMap, BTreeSet};

use ennead_model::{NodeName, SiteName};
use serde::{Deserialize, Serialize};

use blame::{Blame, Link, Report};

/// Time between two heartbeats in a hurry, in milliseconds.
pub const EVERY_MS: u64 = 250;
/// Time between two heartbeats otherwise.
pub const CALM_EVERY_MS: u64 = 1_000;
/// The content of a UDP packet of 1420 bytes, which is the MTU of the tunnels between sites. It is
/// never fragmented, so nobody can fake its loss by filling a node's cache of fragments.
pub static MTU_PROBE: [u8; 1392] = [0; 1392];
/// Heartbeats from one [`MTU_PROBE`] to the next.
const PROBE_EVERY: u64 = 2;
/// A link drops large packets if this many heartbeats have arrived since the last probe.
const WITHOUT_PROBE_MAX: u64 = 4 * PROBE_EVERY;
/// After this time without a heartbeat, a link is silent, and its sender's report no longer counts.
const SILENT_MS: u64 = 3_000;
/// How long a guard needs to learn that another one finds it silent, and to write its vote again.
const NOTICE_MS: u64 = 600;
/// From this many lost heartbeats among the last 64, a link is lossy. That is 8 %.
const LOSSY: u32 = 5;
/// How long a fault must last for a switchover or an alert, in milliseconds.
const LASTING_MS: u64 = 10_000;
/// How long a primary that is cut off from its site may take to hand over by itself.
const CUT_OFF_MS: u64 = 24_000;

/// What a node sends to the others.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    number: u64,
    /// Without the nodes that it has never heard: they may be new.
    hears: BTreeMap<NodeName, Link>,
    disk_stalls: bool,
    room: Room,
    /// The nodes whose heartbeats it gets, but not their probes.
    no_probes_from: BTreeSet<NodeName>,
    /// Whether it has missed a packet recently.
    #[serde(default)]
    asks_to_hurry: bool,
}

/// How much space is free on the disk of a node's database.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Room {
    /// Writes fail, or are about to.
    Full,
    /// Too little to take over from a full one, or unknown.
    #[default]
    Little,
    Plenty,
}

impl Room {
    /// Returns the room after a measurement, in bytes. `reserve` is what must stay free.
    #[must_use]
    pub fn after(self, free: u64, reserve: u64) -> Self {
        // A disk at the limit must not send the primary back and forth.
        let limit = if self == Self::Full { reserve } else { reserve / 2 };
        if free < limit {
            Self::Full
        } else if free < 2 * reserve {
            Self::Little
        } else {
            Self::Plenty
        }
    }
}

impl Heartbeat {
    // Here and not in the daemon, because this crate is optimised in every profile.
    pub fn to_bytes(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap_or_default()
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        serde_json::from_slice(bytes).ok()
    }

    /// Returns whether to send an [`MTU_PROBE`] after it.
    pub fn is_probe_due(&self) -> bool {
        self.number.is_multiple_of(PROBE_EVERY)
    }
}

#[derive(Debug)]
struct Sender {
    last: Heartbeat,
    at_ms: u64,
    /// One bit for each of the last 64 heartbeats, set if it was lost. The lowest is the newest.
    lost: u64,
    /// The heartbeats that have arrived since its last probe.
    without_probe: u64,
}

/// What one node knows about all nodes, itself included.
#[derive(Debug)]
pub struct Heartbeats {
    own: NodeName,
    guards: BTreeSet<NodeName>,
    senders: BTreeMap<NodeName, Sender>,
    blame: Blame,
    /// When [`Self::beat`] was last called.
    judged_ms: Option<u64>,
    /// The room on this node's own disk.
    pub room: Room,
    /// Since when each link has dropped large packets, by its two ends in order.
    small_mtu: BTreeMap<[NodeName; 2], u64>,
}

impl Heartbeats {
    pub fn new(own: NodeName, guards: BTreeSet<NodeName>) -> Self {
        Self {
            own,
            guards,
            senders: BTreeMap::new(),
            blame: Blame::default(),
            judged_ms: None,
            room: Room::default(),
            small_mtu: BTreeMap::new(),
        }
    }

    /// Takes another node's heartbeat.
    pub fn received(&mut self, now_ms: u64, from: NodeName, heartbeat: Heartbeat) {
        let (lost, without_probe) = match self.senders.get(&from) {
            Some(sender) if now_ms.saturating_sub(sender.at_ms) < SILENT_MS => {
                // One short interruption is not a bad network, so a gap counts as two at most.
                let lost = match heartbeat.number.saturating_sub(sender.last.number) {
                    0 => return,
                    1 => sender.lost << 1,
                    2 => sender.lost << 2 | 0b10,
                    _ => sender.lost << 3 | 0b110,
                };
                (lost, sender.without_probe + 1)
            }
            Some(sender) => (sender.lost, 0),
            None => (0, 0),
        };
        self.senders.insert(from, Sender { last: heartbeat, at_ms: now_ms, lost, without_probe });
    }

    /// Takes another node's [`MTU_PROBE`].
    pub fn received_probe(&mut self, from: &NodeName) {
        if let Some(sender) = self.senders.get_mut(from) {
            sender.without_probe = 0;
        }
    }

    /// Judges all nodes, and returns the heartbeat to send, if one is due. Call it every
    /// [`EVERY_MS`].
    pub fn beat(&mut self, now_ms: u64, disk_stalls: bool) -> Option<Heartbeat> {
        let is_late = self.excuse_own_pause(now_ms);
        let is_hurried = !is_late && self.recent(now_ms).any(|(_, it)| it.asks_to_hurry);

        let mut heartbeat = self.describe(now_ms, disk_stalls);
        let mut is_due = true;
        if let Some(own) = self.senders.get(&self.own) {
            heartbeat.number = own.last.number;
            let is_old = now_ms + EVERY_MS / 2 >= own.at_ms + CALM_EVERY_MS;
            is_due = is_old || is_hurried || heartbeat != own.last;
            heartbeat.number += 1;
        }
        if is_due {
            self.received(now_ms, self.own.clone(), heartbeat.clone());
        }

        self.judge(now_ms);
        is_due.then_some(heartbeat)
    }

    /// Returns whether this process was not running for a while. That time does not count as the
    /// others' silence, because their heartbeats may be waiting to be read.
    fn excuse_own_pause(&mut self, now_ms: u64) -> bool {
        let last_ms = self.judged_ms.replace(now_ms).unwrap_or(now_ms);
        let pause_ms = now_ms.saturating_sub(last_ms + EVERY_MS);
        if pause_ms < EVERY_MS {
            return false;
        }

        for (_, sender) in self.senders.iter_mut().filter(|(node, _)| **node != self.own) {
            sender.at_ms = now_ms.min(sender.at_ms + pause_ms);
        }
        true
    }

    /// Returns what this node has to say, with the number 0.
    fn describe(&self, now_ms: u64, disk_stalls: bool) -> Heartbeat {
        let (mut hears, mut no_probes_from) = (BTreeMap::new(), BTreeSet::new());
        let mut asks_to_hurry = false;
        for (node, sender) in self.senders.iter().filter(|(node, _)| **node != self.own) {
            let link = match sender.lost.count_ones() {
                _ if now_ms.saturating_sub(sender.at_ms) >= SILENT_MS => Link::Silent,
                0 | 1 => Link::Good,
                2..LOSSY => Link::Doubtful,
                _ => Link::Lossy,
            };
            hears.insert(node.clone(), link);
            // A lossy link may lose several probes by chance.
            if link < Link::Lossy && sender.without_probe >= WITHOUT_PROBE_MAX {
                no_probes_from.insert(node.clone());
            }
            // More heartbeats would not help with a silent link.
            let has_missed = sender.lost != 0 || sender.without_probe > PROBE_EVERY;
            asks_to_hurry |= has_missed && link != Link::Silent;
        }
        Heartbeat { number: 0, hears, disk_stalls, room: self.room, no_probes_from, asks_to_hurry }
    }

    fn judge(&mut self, now_ms: u64) {
        let reports = self.reports(now_ms);
        let mut small_mtu = BTreeMap::new();
        for report in reports.iter().filter(|report| report.drops_large) {
            let mut ends = [report.by.clone(), report.of.clone()];
            ends.sort();
            let since_ms = self.small_mtu.get(&ends).copied().unwrap_or(now_ms);
            small_mtu.insert(ends, since_ms);
        }
        let culprits = blame::culprits(&reports, &self.guards);
        self.small_mtu = small_mtu;
        self.blame.update(now_ms, culprits);
    }

    /// Returns the milliseconds since a node's last heartbeat; `None` if it has sent none.
    pub fn silence_ms(&self, now_ms: u64, node: &NodeName) -> Option<u64> {
        self.senders.get(node).map(|sender| now_ms.saturating_sub(sender.at_ms))
    }

    /// Returns whether every other guard has just said that it hears this one.
    pub fn is_heard_by_all_guards(&self, now_ms: u64) -> bool {
        let hears_this_one = |sender: &Sender| {
            now_ms.saturating_sub(sender.at_ms) < 2 * CALM_EVERY_MS
                && sender.last.hears.get(&self.own).is_some_and(|link| *link != Link::Silent)
        };
        let mut others = self.guards.iter().filter(|guard| **guard != self.own);
        others.all(|guard| self.senders.get(guard).is_some_and(hears_this_one))
    }

    /// Returns the guards that have been silent for so long that they must know it, if they run.
    pub fn unheard_guards(&self, now_ms: u64) -> BTreeSet<NodeName> {
        let is_unheard = |guard: &&NodeName| {
            self.silence_ms(now_ms, guard).is_some_and(|ms| ms >= SILENT_MS + NOTICE_MS)
        };
        self.guards.iter().filter(is_unheard).cloned().collect()
    }

    /// Returns the nodes whose own network is bad now. A flood of a node's public link looks the
    /// same, so this must never lead to a power-off.
    pub fn bad_networks(&self) -> BTreeSet<NodeName> {
        self.blame.current()
    }

    /// Returns the nodes whose network was bad for ten seconds in total, and has had no quiet
    /// minute since. They should have no role that another node can take.
    pub fn unreliable(&self) -> BTreeSet<NodeName> {
        self.blame.lasting(LASTING_MS)
    }

    /// Returns the guards that have long been to blame for bad links, and whose packets do not
    /// reach another guard in their site. No flood of a public link can cause that.
    pub fn cut_off(&self, now_ms: u64, sites: &BTreeMap<NodeName, SiteName>) -> BTreeSet<NodeName> {
        let mut nodes = self.blame.unbroken(CUT_OFF_MS);
        nodes.retain(|node| {
            let is_near = |by| sites.get(by).is_some_and(|site| sites.get(node) == Some(site));
            let reports = self.reports(now_ms);
            reports.iter().any(|it| it.of == node && is_near(it.by) && it.quality() == Link::Silent)
        });
        nodes
    }

    /// Returns the links that have dropped large packets for ten seconds, but not small ones.
    pub fn small_mtu(&self, now_ms: u64) -> BTreeSet<[NodeName; 2]> {
        let lasting =
            self.small_mtu.iter().filter(|(_, since_ms)| now_ms >= *since_ms + LASTING_MS);
        lasting.map(|(ends, _)| ends.clone()).collect()
    }

    /// Returns the nodes that say that their disk stalls.
    pub fn stalled_disks(&self, now_ms: u64) -> BTreeSet<NodeName> {
        let stalled = self.recent(now_ms).filter(|(_, heartbeat)| heartbeat.disk_stalls);
        stalled.map(|(node, _)| node.clone()).collect()
    }

    /// Returns the nodes that say that they have this much room.
    pub fn with_room(&self, now_ms: u64, room: Room) -> BTreeSet<NodeName> {
        let nodes = self.recent(now_ms).filter(|(_, heartbeat)| heartbeat.room == room);
        nodes.map(|(node, _)| node.clone()).collect()
    }

    fn recent(&self, now_ms: u64) -> impl Iterator<Item = (&NodeName, &Heartbeat)> {
        let senders = self.senders.iter();
        let recent = senders.filter(move |(_, it)| now_ms.saturating_sub(it.at_ms) < SILENT_MS);
        recent.map(|(node, sender)| (node, &sender.last))
    }

    /// Returns what the recent heartbeats say about the links that have a guard at one end.
    fn reports(&self, now_ms: u64) -> Vec<Report<'_>> {
        let mut reports = Vec::new();
        for (by, heartbeat) in self.recent(now_ms) {
            for (of, link) in &heartbeat.hears {
                let drops_large = heartbeat.no_probes_from.contains(of);
                if self.guards.contains(by) || self.guards.contains(of) {
                    reports.push(Report { by, of, link: *link, drops_large });
                }
            }
        }
        reports
    }
}

#[cfg(test)]
mod tests;
