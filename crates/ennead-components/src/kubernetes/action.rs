//! The actions of the control plane.

use camino::Utf8PathBuf;
use ennead_model::{App, ComponentName, NodeName, Risk};
use serde::{Deserialize, Serialize};

use super::NAME;
use super::snapshot::Snapshot;
use crate::{ComponentAction, Subject};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "verb", content = "arguments", rename_all = "kebab-case")]
pub enum Action {
    /// Derives the keys that all API servers share.
    Keys,
    /// Saves the store before a new minor version starts.
    SaveStore(Snapshot),
    /// Encrypts all Secrets with the key in use, while there are two. It names the control planes,
    /// so that it runs again when one has left: that one may have written with the previous key.
    Encrypt(Vec<NodeName>),
    /// Grants permissions, and applies the admission policies.
    Access,
    /// Moves replicas to workers and sites that have none.
    Spread,
    /// Like `Spread`, but also moves replicas that have just started.
    SpreadNow,
    /// Removes all workers except these.
    Forget(Vec<NodeName>),
    /// Moves a worker's pods away, and keeps new ones off it.
    Drain(Subject),
    /// Lets a drained worker accept pods again.
    Uncordon(Subject),
    /// On a worker: reports that the container with this bundle of runc is being killed.
    ReportKill(Utf8PathBuf),
}

impl ComponentAction for Action {
    const COMPONENT: &'static ComponentName = NAME;

    fn timeout_s(&self) -> u32 {
        match self {
            Self::Keys | Self::Access | Self::Spread | Self::SpreadNow | Self::Forget(_) => 90,
            Self::Encrypt(_) | Self::SaveStore(_) => 300,
            // Disruption budgets may delay the eviction of pods, which then finish their work.
            Self::Drain(_) => 600 + App::STOP_SECONDS_MAX,
            Self::Uncordon(_) | Self::ReportKill(_) => 60,
        }
    }

    fn risk(&self) -> Risk {
        match self {
            Self::Drain(_) => Risk::Restart,
            _ => Risk::None,
        }
    }
}
