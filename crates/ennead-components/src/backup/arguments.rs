//! What the component tells `ennead-backup`: the arguments of actions, and the files with settings.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::disk_or_bucket::Store;
use super::placement::repositories;
use crate::postgres::data_directory;
use crate::{Context, etcd};

/// Arguments of `keep`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Keep {
    /// The repository's name, which is also the name of its node.
    pub repository: String,
    /// pgBackRest's name for the database: the platform's name.
    pub stanza: String,
    /// The stores into which the node makes backups.
    pub stores: Vec<Store>,
    /// How many days a state is kept.
    pub days: u32,
}

/// Arguments of `watch`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Watch {
    /// pgBackRest's name for the database: the platform's name.
    pub stanza: String,
    /// The number of each repository, by its name.
    pub repositories: BTreeMap<String, usize>,
}

/// Arguments of `rescue`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Rescue {
    /// pgBackRest's name for the database: the platform's name.
    pub stanza: String,
    /// PostgreSQL's data directory.
    pub data: String,
    /// The names of the repositories.
    pub repositories: Vec<String>,
}

/// Arguments of `prove`.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Prove {
    /// pgBackRest's name for the database: the platform's name.
    pub stanza: String,
    /// PostgreSQL's major version.
    pub version: u32,
    /// How many sessions check a database at a time; one if it is missing.
    #[serde(default)]
    pub jobs: u64,
}

/// The state to restore the database to.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Target {
    pub time: Timestamp,
    /// The timeline that leads to this time.
    pub timeline: u32,
    /// The number of the timeline's last WAL segment in any repository.
    pub end: u64,
}

/// Describes the target of a restore.
pub fn goal(target: Option<Target>) -> String {
    target.map_or_else(|| "the newest backup".to_owned(), |target| target.time.to_string())
}

/// What the spec asks of a node. Other files may be left from an earlier spec.
#[derive(Serialize, Deserialize)]
pub struct Duties {
    /// Where it makes backups.
    pub stores: Vec<Store>,
    /// The repositories to which it sends WAL.
    pub archives: Vec<String>,
}

/// What a node needs to know about its scratch space.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Settings {
    /// `None` if the space is on the server's own disk.
    pub volume: Option<ScratchVolume>,
    /// How much of the file system has to stay free for others.
    pub spare_percent: u64,
}

/// A volume that holds nothing but scratch space.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ScratchVolume {
    /// Its ID in the cloud.
    pub id: String,
    pub size_gb: u32,
}

/// A restore: the arguments of its steps on database nodes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Restore {
    pub stanza: String,
    /// The number of repositories.
    pub repositories: usize,
    /// The data directory of the running database.
    pub data: String,
    /// The restored database, until it replaces the running one.
    pub restored: Destination,
    /// etcd's client URLs.
    pub etcd: Vec<String>,
    /// The time to restore to; `None` for the end of the archived WAL.
    pub target: Option<Target>,
}

/// Where a database is restored, and with which binaries.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Destination {
    pub stanza: String,
    /// PostgreSQL's major version.
    pub version: u32,
    pub dir: String,
}

impl Restore {
    /// Describes a restore of the platform's database.
    pub fn of(context: &Context<'_>, target: Option<Target>) -> Self {
        let stanza = context.fleet.platform.clone();
        let version = context.options.postgres.version;
        let data = data_directory(version);
        let dir = format!("{data}.restored");
        Self {
            restored: Destination { stanza: stanza.clone(), version, dir },
            stanza,
            repositories: repositories(context.fleet, &context.options.backup).len(),
            data,
            etcd: etcd::DATABASE.client_urls(context),
            target,
        }
    }

    /// Describes the time that it restores to.
    pub fn goal(&self) -> String {
        goal(self.target)
    }
}
