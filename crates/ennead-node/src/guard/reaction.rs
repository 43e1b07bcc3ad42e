//! Reactions that one node's guard leaves for the guard of another node.

use ennead_guard::after_fence::ReactionKind;
use ennead_guard::fence::ReactionOrder;
use ennead_model::NodeName;
use serde::{Deserialize, Serialize};

use crate::etcd::Kv;

/// Seconds for which a reaction waits for its guard. After that, regular checks have noticed the
/// death.
pub(crate) const REACTION_S: u64 = 60;

/// Version of a reaction's JSON.
const FORMAT_VERSION: u32 = 1;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Stored {
    format_version: u32,
    component: String,
    dead: NodeName,
    doing: ReactionKind,
}

/// A reaction to carry out on this node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PendingReaction {
    /// Its unique id: key and revision.
    pub(crate) id: (String, u64),
    /// The node that is off.
    pub(crate) dead: NodeName,
    /// What to do.
    pub(crate) doing: ReactionKind,
}

impl PendingReaction {
    /// Parses a key; `None` if the reaction is malformed or comes from another version of ennead.
    pub(crate) fn parse(kv: &Kv) -> Option<Self> {
        let stored: Stored = serde_json::from_str(&kv.value()?).ok()?;
        if stored.format_version != FORMAT_VERSION {
            return None;
        }

        let id = (kv.key()?, kv.mod_revision.count());
        Some(Self { id, dead: stored.dead, doing: stored.doing })
    }
}

/// Returns a reaction's name and value as they are stored. The name consists of the component and
/// the dead node, so a repeated order replaces the previous one.
pub(crate) fn stored(order: &ReactionOrder) -> Option<(String, String)> {
    let stored = Stored {
        format_version: FORMAT_VERSION,
        component: order.component().to_string(),
        dead: order.dead().clone(),
        doing: order.doing(),
    };
    let name = format!("{}-{}", order.component(), order.dead());
    Some((name, serde_json::to_string(&stored).ok()?))
}
