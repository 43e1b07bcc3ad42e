//! The actions of a node with tunnels.

use ennead_model::ComponentName;
use serde::{Deserialize, Serialize};

use super::NAME;
use crate::ComponentAction;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "verb", content = "arguments", rename_all = "kebab-case")]
pub enum Action {
    /// Leads the routes to other sites through the interface in use, once its tunnels work.
    Route,
}

impl ComponentAction for Action {
    const COMPONENT: &'static ComponentName = NAME;

    fn timeout_s(&self) -> u32 {
        90
    }
}
