//! The status file, which a guard replaces every second. On a node without one, the daemon that
//! sends heartbeats does. Other daemons, the return to the home site and `ennead status` read it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;

use ennead_model::NodeName;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::View;
use crate::detect::Verdict;

pub const STATUS_PATH: &str = "/run/ennead/guard.json";

/// Age in seconds after which the file is stale, because its writer hangs or is dead. Ten times the
/// interval between writes.
const AGE_MAX_S: i64 = 10;

/// Version of the file's format.
const FORMAT_VERSION: u32 = 1;

/// A guard's status. In an upgrade, a new binary reads the file of an old guard, so new fields need
/// defaults.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    pub format_version: u32,
    /// When it was written.
    pub at: Timestamp,
    /// The guard's node.
    pub node: NodeName,
    /// Whether the node has no guard, and the daemon that only sends heartbeats has written this.
    #[serde(default)]
    pub is_without_guard: bool,
    pub leads: bool,
    /// Its term, if it leads.
    pub term: Option<u64>,
    pub phase: String,
    /// The primary, according to the last read.
    pub primary: Option<NodeName>,
    /// How long ago the majority answered, in milliseconds.
    pub heard_majority_ms: Option<u64>,
    /// Its verdicts on the other nodes that run the database.
    pub verdicts: BTreeMap<NodeName, Verdict>,
    /// Why it would not fence the primary if the primary died now, on one line. Empty if it would
    /// fence, or if it does not lead.
    pub held_back: String,
    /// Why the last read of the cluster failed; `None` if it succeeded.
    pub problem: Option<String>,
    /// Its last lines of evidence, the newest last.
    pub evidence: VecDeque<String>,
    #[serde(flatten)]
    pub faults: Faults,
}

/// What the [heartbeats](crate::heartbeat) say about all nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Faults {
    /// The nodes whose own network is bad now.
    pub bad_network: BTreeSet<NodeName>,
    /// The nodes whose network was bad for ten seconds in total, and has had no quiet minute since.
    pub unreliable: BTreeSet<NodeName>,
    /// The nodes on which the database's disk is full.
    pub full_disk: BTreeSet<NodeName>,
    /// The lasting faults of the last five minutes, for alerts.
    pub half_dead: Vec<(NodeName, Fault)>,
    /// The links that have dropped only large packets in the last five minutes, by their two ends.
    pub small_mtu: Vec<[NodeName; 2]>,
}

/// What is wrong with a node that still answers. `Display` continues the node's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fault {
    Network,
    Disk,
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Network => "has lost packets while the other nodes reached each other",
            Self::Disk => "has had a stalled disk",
        })
    }
}

impl Status {
    pub fn new(at: Timestamp, node: &NodeName, view: View, faults: Faults) -> Self {
        let refusals: Vec<String> = view.held_back.iter().map(ToString::to_string).collect();
        Self {
            format_version: FORMAT_VERSION,
            at,
            node: node.clone(),
            is_without_guard: false,
            leads: view.term.is_some(),
            term: view.term.map(|it| it.0),
            phase: view.phase.to_owned(),
            primary: view.primary,
            heard_majority_ms: view.heard_majority_ms,
            verdicts: view.verdicts,
            held_back: refusals.join("; "),
            problem: None,
            evidence: VecDeque::new(),
            faults,
        }
    }

    /// Parses the file; `None` if it is malformed or stale.
    pub fn if_fresh(file: &[u8], now: Timestamp) -> Option<Self> {
        let status: Self = serde_json::from_slice(file).ok()?;
        ((now.as_second() - status.at.as_second()).abs() <= AGE_MAX_S).then_some(status)
    }

    /// Returns the text of the file.
    pub fn text(&self) -> String {
        format!("{}\n", serde_json::json!(self))
    }
}

impl Faults {
    /// Returns the faults in a status file; none if it is malformed or stale.
    pub fn in_file(file: &[u8], now: Timestamp) -> Self {
        Status::if_fresh(file, now).map_or_default(|status| status.faults)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_of_an_older_guard_is_valid_for_ten_seconds() {
        let old = br#"{"format_version":1,"at":"1970-01-01T00:16:40Z","node":"n1","leads":true,
            "term":4,"phase":"watching","primary":null,"heard_majority_ms":7,
            "verdicts":{"n2":{"silent":{"for_ms":9}}},"held_back":"","problem":null,"evidence":[]}"#;
        let read =
            |file: &[u8], second| Status::if_fresh(file, Timestamp::from_second(second).unwrap());

        let status = read(old, 1_010).unwrap();
        assert_eq!(read(status.text().as_bytes(), 1_000), Some(status));
        assert_eq!([read(old, 1_011), read(old, 980), read(b"{}", 1_000)], [None, None, None]);
    }
}
