//! The actions of a node with caches.

use ennead_model::ComponentName;
use serde::{Deserialize, Serialize};

use super::NAME;
use crate::ComponentAction;
use crate::home::Return;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "verb", content = "arguments", rename_all = "kebab-case")]
pub enum Action {
    /// Finds the primary of the cache with this name, before its instance starts.
    Follow(String),
    /// Makes a replica the primary of the cache with this name, before its instance stops.
    HandOver(String),
    /// Hands over every cache.
    Leave,
    /// Hands over every cache, and keeps its instance running as a replica.
    StepDown,
    /// Writes Sentinel's initial settings.
    Watch,
    /// Stops the instances of caches that were removed.
    StopUnused,
    /// Makes the running instances read their users again.
    LoadUsers,
    /// Checks whether primaries can return to the home site, and then runs `TakeOver`.
    ReturnHome(Return),
    /// Moves primaries to the home site.
    TakeOver(Return),
    /// Fails unless the node's instances are healthy.
    Test,
}

impl ComponentAction for Action {
    const COMPONENT: &'static ComponentName = NAME;

    fn timeout_s(&self) -> u32 {
        match self {
            Self::StopUnused => 300,
            _ => 30,
        }
    }
}
