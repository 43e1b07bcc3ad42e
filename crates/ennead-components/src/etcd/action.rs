//! The actions that change a cluster's members, and that make room in their stores.

use std::collections::BTreeMap;

use ennead_model::ComponentName;
use serde::{Deserialize, Serialize};

use super::NAME;
use super::quota::MAKE_ROOM_S;
use crate::{ComponentAction, Subject};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "verb", content = "arguments", rename_all = "kebab-case")]
pub enum Action {
    /// Decides how a member that has no data yet enters the cluster.
    Join(Voters),
    /// Brings the member list in line with the spec.
    Settle(Voters),
    /// Makes a store that has reached its quota accept writes again.
    MakeRoom { quota_bytes: u64 },
    /// Removes this member from the cluster.
    Leave(Voters),
    /// Stops this member and moves its data aside, so that it cannot revive a lost cluster.
    SetAside(Subject),
    /// Starts a new cluster from this member's data.
    ContinueAlone(Subject),
}

impl ComponentAction for Action {
    /// The database's cluster. Orders for the other one name their component.
    const COMPONENT: &'static ComponentName = NAME;

    fn timeout_s(&self) -> u32 {
        match self {
            Self::MakeRoom { .. } => MAKE_ROOM_S,
            // During `settle`, a learner must receive all data.
            _ => 120,
        }
    }
}

/// Arguments of `join`, `settle` and `leave`: the wanted cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Voters {
    /// This member's name.
    pub name: String,
    /// Peer URL of every voter by name, this one included.
    pub peer_urls: BTreeMap<String, String>,
    /// Client URLs for requests: those of the other voters, or its own if there are no others.
    pub endpoints: Vec<String>,
}
