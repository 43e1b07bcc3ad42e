//! The actions that update a node.

use ennead_model::{ComponentName, Risk};
use serde::{Deserialize, Serialize};

use super::NAME;
use crate::{ComponentAction, Subject};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "verb", content = "arguments", rename_all = "kebab-case")]
pub enum Action {
    /// Downloads and installs Debian's updates.
    InstallUpdates(Subject),
    /// Requests a reboot if an update requires one, and returns before it begins.
    RebootIfNeeded(Subject),
    /// Requests a reboot in any case.
    Reboot(Subject),
}

impl ComponentAction for Action {
    const COMPONENT: &'static ComponentName = NAME;

    fn timeout_s(&self) -> u32 {
        match self {
            // `apt` is aborted much sooner if it stops making progress.
            Self::InstallUpdates(_) => 6 * 3600,
            Self::RebootIfNeeded(_) | Self::Reboot(_) => 60,
        }
    }

    fn risk(&self) -> Risk {
        match self {
            Self::InstallUpdates(_) => Risk::None,
            Self::RebootIfNeeded(_) | Self::Reboot(_) => Risk::Restart,
        }
    }
}
