//! The actions that set up, protect and test repositories, and the steps of a restore.

use ennead_model::{ComponentName, Risk};
use serde::{Deserialize, Serialize};

use super::NAME;
use super::arguments::{Keep, Prove, Rescue, Restore, Watch};
use super::disk_or_bucket::Store;
use crate::{COPY_DEADLINE_S, ComponentAction};

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(tag = "verb", content = "arguments", rename_all = "kebab-case")]
pub enum Action {
    /// Sets up a repository. A stanza is pgBackRest's name for a database: the platform's name.
    CreateStanza {
        stanza: String,
        store: Store,
    },
    /// Makes a scheduled backup of a `kind`: `full` or `diff`.
    BackUp {
        stanza: String,
        store: Store,
        kind: String,
    },
    /// Makes a backup into the bucket for an operator.
    BackUpToBucket {
        stanza: String,
        full: bool,
    },
    /// Archives WAL that a former primary has left behind.
    Rescue(Rescue),
    /// Gives the replica with this data directory the WAL that was fetched from the repositories.
    ReplayFetchedWal(String),
    /// Links a repository's new files into the kept states.
    Keep(Keep),
    /// Checks that the primary's commits arrive in each repository.
    Watch(Watch),
    /// Restores the newest backup as a test.
    Prove(Prove),
    /// Starts the unit that runs `Restore`.
    BeginRestore(Restore),
    /// Creates the restored database beside the running one.
    Restore(Restore),
    /// Fails unless that has succeeded.
    FinishRestore(Restore),
    StopDatabase(Restore),
    /// Puts the restored database in the place of the old one, and starts it.
    ReplaceDatabase(Restore),
    /// Starts a replica, which then copies the restored database.
    StartDatabase(Restore),
    /// Registers the restored database in repositories, and starts a full backup into each.
    BeginFullBackup {
        stanza: String,
        stores: Vec<Store>,
    },
    /// Ends the restore.
    CleanUp(Restore),
}

impl ComponentAction for Action {
    const COMPONENT: &'static ComponentName = NAME;

    fn timeout_s(&self) -> u32 {
        match self {
            // All database nodes have to answer first.
            Self::CreateStanza { store: Store::Disk, .. } => 180,
            // Each of the requests before those may take a minute too.
            Self::CreateStanza { store: Store::S3, .. } => 1200,
            Self::BeginFullBackup { stores, .. } if stores.contains(&Store::S3) => 1200,
            Self::BeginFullBackup { .. } | Self::Watch(_) | Self::ReplayFetchedWal(_) => 400,
            Self::BackUp { .. }
            | Self::BackUpToBucket { .. }
            | Self::Rescue(_)
            | Self::Keep(_)
            | Self::Prove(_)
            | Self::Restore(_) => COPY_DEADLINE_S,
            // A busy database takes minutes to stop and start.
            Self::BeginRestore(_)
            | Self::FinishRestore(_)
            | Self::StopDatabase(_)
            | Self::ReplaceDatabase(_)
            | Self::StartDatabase(_)
            | Self::CleanUp(_) => 900,
        }
    }

    fn risk(&self) -> Risk {
        match self {
            Self::ReplaceDatabase(_) => Risk::Restart,
            _ => Risk::None,
        }
    }
}
