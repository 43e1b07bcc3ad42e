//! The record that a guard writes before it touches a server, so that a successor can continue.
//!
//! A platform has one record, because at most one server is fenced at a time. It is written before
//! the power-off is requested, and removed once the server runs again, no longer exists, or is
//! meant to stay off. If the guard dies in between, the next leader finds the record, so the server
//! does not stay off unnoticed.
//!
//! The record does not prove that the server is off, so a successor never revokes a lease because
//! of it. The successor either fences again, with its own confirmation, or waits until PostgreSQL's
//! lease expires and then switches the server on.

use ennead_model::NodeName;
use serde::{Deserialize, Serialize};

use crate::words::{ActionId, LeaseId, ServerId, Term};

/// Version of the stored record.
pub const FORMAT_VERSION: u32 = 1;

/// Identifies one attempt to fence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct IntentId {
    /// The guard's term.
    pub term: Term,
    /// The attempt's number. It increases with each attempt until the guard's process ends.
    pub number: u64,
}

/// What a guard is about to do, or was doing when it died.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Intent {
    /// The attempt.
    pub id: IntentId,
    /// The node to fence.
    pub node: NodeName,
    pub server: ServerId,
    /// The lease of the leader key that the node held.
    pub lease: LeaseId,
    /// The guard that wrote the record.
    pub by: NodeName,
    /// The last power-off that the cloud accepted, from this attempt or an earlier one. 0 if an
    /// earlier attempt may have requested one without recording it. Once it is set, a server that
    /// is off may have been switched off by a guard, so `was_off` no longer changes.
    pub action: Option<ActionId>,
    /// Whether the server was already off before a guard requested its first power-off. Then it
    /// stays off, because somebody else switched it off.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub was_off: bool,
}

/// The record as it is stored.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Stored {
    /// [`FORMAT_VERSION`] of the writer.
    pub format_version: u32,
    /// The record.
    pub intent: Intent,
}

impl Stored {
    /// Wraps a record for storing.
    pub fn new(intent: Intent) -> Self {
        Self { format_version: FORMAT_VERSION, intent }
    }
}

/// How a record is written: always in a transaction that also compares the guard's election key
/// with the record's term, so that a deposed guard cannot write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Writing {
    /// A new attempt: the record, and a key that counts it for ten minutes. Written only if there
    /// is no record, or one of an earlier attempt at the same node (in [`IntentId`]'s order), and
    /// if the number of recent fences has not changed since it was read. So a late write cannot
    /// bring back an old attempt.
    Fence {
        /// The number of recent fences that was read.
        fences: u32,
    },
    /// Adds the action's id, or writes the same record again before a power-off is retried. Written
    /// only if the record still belongs to this attempt.
    Note,
    /// Like `Note`, and removes the key that counts this attempt: the server was off already.
    Uncount,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_record_reads_back_the_same_and_an_unknown_field_is_refused() {
        let intent = Intent {
            id: IntentId { term: Term(7), number: 1 },
            node: NodeName::new("n1").unwrap(),
            server: ServerId(42),
            lease: LeaseId(7_587_869),
            by: NodeName::new("n2").unwrap(),
            action: Some(ActionId(9)),
            was_off: false,
        };

        let text = serde_json::to_string(&Stored::new(intent.clone())).unwrap();
        assert_eq!(serde_json::from_str::<Stored>(&text).unwrap().intent, intent);

        let more = text.replacen('{', "{\"proof\":true,", 1);
        assert!(serde_json::from_str::<Stored>(&more).is_err());
    }
}
