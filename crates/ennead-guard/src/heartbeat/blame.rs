//! Decides which node is the cause of bad links, and remembers that for a while.
//!
//! A node is judged only by its links to guards, and by those among the guards. So whatever a node
//! without a guard reports, it can blame only itself.

use std::collections::{BTreeMap, BTreeSet};

use ennead_model::NodeName;
use serde::{Deserialize, Serialize};

/// How long the links must point to a node. When one dies or starts, reports differ for a moment.
const BLAME_MS: u64 = 2_000;
/// How long a node stays bad after that, because random loss has lucky moments.
const FORGIVE_MS: u64 = 3_000;
/// How long a node's network must be good before its earlier faults no longer count.
const QUIET_MS: u64 = 60_000;

/// How one node hears another, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Link {
    Good,
    /// Too good to blame a node, and too bad to prove that another link's loss has its own cause.
    Doubtful,
    Lossy,
    Silent,
}

/// What one node says about its link from another.
pub(super) struct Report<'a> {
    pub(super) by: &'a NodeName,
    pub(super) of: &'a NodeName,
    pub(super) link: Link,
    pub(super) drops_large: bool,
}

impl Report<'_> {
    /// TCP hangs on a link that drops large packets, so that is no better than a silent one.
    pub(super) fn quality(&self) -> Link {
        if self.drops_large { Link::Silent } else { self.link }
    }
}

type Links<'a> = BTreeMap<(&'a NodeName, &'a NodeName), Link>;

/// Returns the nodes to which the links point now. One that no guard hears is wholly dead.
pub(super) fn culprits(reports: &[Report<'_>], guards: &BTreeSet<NodeName>) -> Vec<NodeName> {
    if reports.iter().all(|report| report.quality() == Link::Good) {
        return Vec::new();
    }

    // A link is as bad as its worse direction.
    let (mut links, mut heard) = (Links::new(), BTreeSet::new());
    for report in reports {
        for ends in [(report.by, report.of), (report.of, report.by)] {
            let worst = links.entry(ends).or_insert(Link::Good);
            *worst = (*worst).max(report.quality());
        }
        if report.link != Link::Silent && guards.contains(report.by) {
            heard.insert(report.of);
        }
    }

    let mut culprits = Vec::new();
    for node in heard {
        let counts = |end: &NodeName| end == node || guards.contains(end);
        let counted = links.iter().filter(|((from, to), _)| counts(from) && counts(to));
        if is_to_blame(node, &counted.map(|(ends, link)| (*ends, *link)).collect()) {
            culprits.push(node.clone());
        }
    }
    culprits
}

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

    let (mut own, mut worst_of_others) = (Vec::new(), Link::Good);
    for (&(from, _), &link) in links.iter().filter(|((_, to), _)| others.contains(to)) {
        if from == node {
            own.push(link);
        } else if others.contains(from) {
            worst_of_others = worst_of_others.max(link);
        }
    }

    // The internet between sites loses a few packets. That may explain more loss, but not silence.
    let bad = match worst_of_others {
        Link::Good => Link::Lossy,
        Link::Doubtful => Link::Silent,
        Link::Lossy | Link::Silent => return false,
    };
    own.iter().filter(|link| **link >= bad).count() >= 2
}

/// The periods in which the links have pointed to one node.
#[derive(Debug)]
#[expect(clippy::struct_field_names, reason = "the names give the unit")]
struct Record {
    /// The beginning and the end of the latest one.
    first_ms: u64,
    last_ms: u64,
    /// The sum of the earlier ones.
    earlier_ms: u64,
}

impl Record {
    /// Returns the length of the latest period, or 0 if that is too short to count.
    fn latest_ms(&self) -> u64 {
        let length_ms = self.last_ms.saturating_sub(self.first_ms);
        if length_ms >= BLAME_MS { length_ms } else { 0 }
    }
}

/// The nodes to which the links have pointed in the last [`QUIET_MS`].
#[derive(Debug, Default)]
pub(super) struct Blame {
    now_ms: u64,
    records: BTreeMap<NodeName, Record>,
}

impl Blame {
    pub(super) fn update(&mut self, now_ms: u64, culprits: Vec<NodeName>) {
        self.now_ms = now_ms;
        self.records.retain(|_, record| now_ms < record.last_ms + QUIET_MS);
        for node in culprits {
            let new = Record { first_ms: now_ms, last_ms: now_ms, earlier_ms: 0 };
            let record = self.records.entry(node).or_insert(new);
            if now_ms >= record.last_ms + FORGIVE_MS {
                record.earlier_ms += record.latest_ms();
                record.first_ms = now_ms;
            }
            record.last_ms = now_ms;
        }
    }

    pub(super) fn current(&self) -> BTreeSet<NodeName> {
        self.nodes(|record| record.latest_ms() > 0 && self.now_ms < record.last_ms + FORGIVE_MS)
    }

    /// Returns the nodes to which the links have pointed without a break for this long, until now.
    pub(super) fn unbroken(&self, length_ms: u64) -> BTreeSet<NodeName> {
        self.nodes(|record| record.latest_ms() >= length_ms && record.last_ms == self.now_ms)
    }

    /// Returns the nodes to which the links have pointed for this long in total.
    pub(super) fn lasting(&self, total_ms: u64) -> BTreeSet<NodeName> {
        self.nodes(|record| record.earlier_ms + record.latest_ms() >= total_ms)
    }

    fn nodes(&self, is_wanted: impl Fn(&Record) -> bool) -> BTreeSet<NodeName> {
        let wanted = self.records.iter().filter(|(_, record)| is_wanted(record));
        wanted.map(|(node, _)| node.clone()).collect()
    }
}
