//! Keeps the backups of applications' volumes, with restic. See `README.md`.

mod messages;
mod plan;

use std::collections::{BTreeMap, BTreeSet};

use ennead_host::Host;
use ennead_model::{
    Catalogue, ComponentName, Condition, Fleet, Node, VolumeName, components, sha256_hex,
};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

pub use self::messages::{Backup, Kind, Prepare, Restore, Wait};
pub use crate::NoOptions as Options;
use crate::component::{ComponentError, place_on};
use crate::status::{InstanceStatus, Metrics, observed, parse, warnings};
use crate::wal_archive::repository_nodes;
use crate::{Component, backup};

pub const NAME: &ComponentName = components::VOLUME_BACKUP;
/// The port of restic's REST server.
pub const PORT: u16 = 8433;
/// Contains the [`Settings`], as JSON.
pub const SETTINGS_PATH: &str = "/etc/ennead/volume-backup.json";
/// Contains the values of the secret `backup-passphrase`, for [`backup::Passphrase::list`].
pub const PASSPHRASE_PATH: &str = "/etc/ennead/volume-backup/secrets/passphrase";
/// Contains the secret part of the bucket's key, if there is a bucket.
pub const BUCKET_SECRET_PATH: &str = "/etc/ennead/volume-backup/secrets/bucket";
/// Contains a repository for each volume. The component's units see the directory at this path.
pub const REPOSITORIES: &str = "/var/lib/ennead-volume-backups";
/// [`REPOSITORIES`] as processes outside those units see it. It is beside the database's backups,
/// even if those are on a volume.
const DIRECTORY: &str = "/var/lib/pgbackrest/.volumes";
/// Where a task restores files on trial: memory that only it sees, so that no file reaches a disk
/// unencrypted.
pub const SCRATCH: &str = "/srv";
pub const SCRATCH_MIB: u64 = 128;

/// The disk of a server type that is newer than the catalogue. An estimate.
const UNKNOWN_DISK_GB: u64 = 160;

pub static COMPONENT: Component = Component {
    after: &[components::WIREGUARD, components::DISKS, components::BACKUP],
    observe: |host| observed(observe(host)),
    warnings: warnings::<Status>,
    lasting_metrics: &["ennead_volume_repository_"],
    ..Component::new(NAME, &plan::declare)
};

/// What a node needs to know about its repositories.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Settings {
    pub volumes: BTreeSet<VolumeName>,
    pub retention_days: u32,
    pub bucket: Option<Bucket>,
}

/// Where copies of the repositories are.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Bucket {
    /// `https://HOST/BUCKET/PREFIX`; the volume's name follows.
    pub url: String,
    pub region: String,
    /// The access key's public part.
    pub key: String,
    /// Whether its certificate is from the platform's CA.
    pub is_in_lab: bool,
    /// The health checks of the nodes before this one. It leaves the bucket to any that passes,
    /// because two nodes that create a repository at once damage it.
    #[serde(default)]
    pub earlier_nodes: Vec<Condition>,
}

/// Work on all repositories of a node. Each task is a unit, and runs without privileges.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Task {
    /// Creates the repositories and their logins.
    Prepare,
    /// Moves backups out of the repositories of earlier passphrases. Copies backups to the bucket,
    /// and fetches from it those that the node lacks.
    Copy,
    /// Removes the backups that are older than `retention_days`.
    Expire,
    /// Reads, decrypts and verifies every backup, and restores some files of the newest.
    Prove,
    /// Removes the locks of dead processes. It follows each other task, however that has ended.
    Unlock,
}

impl Task {
    pub const ALL: [Self; 5] = [Self::Prepare, Self::Copy, Self::Expire, Self::Prove, Self::Unlock];

    pub fn name(self) -> &'static str {
        match self {
            Self::Prepare => "prepare",
            Self::Copy => "copy",
            Self::Expire => "expire",
            Self::Prove => "prove",
            Self::Unlock => "unlock",
        }
    }

    pub fn unit(self) -> String {
        format!("ennead-volume-repository@{}.service", self.name())
    }

    /// Returns the name of the file with its last [`Report`], beside the repositories.
    pub fn report_name(self) -> String {
        format!(".{}.json", self.name())
    }

    /// Returns the name of the file with its last [`Wait`], beside the repositories.
    pub fn wait_name(self) -> String {
        format!(".{}-wait.json", self.name())
    }

    /// Returns the path of that file outside the task's unit.
    pub fn wait_path(self) -> String {
        format!("{DIRECTORY}/{}", self.wait_name())
    }

    /// Returns its last report on a node; `None` if it has never run.
    ///
    /// # Errors
    /// The node does not answer.
    pub async fn report(self, host: &dyn Host) -> Result<Option<Report>, ComponentError> {
        let path = format!("{DIRECTORY}/{}", self.report_name());
        let content = host.read(path.as_str().into()).await?;
        Ok(content.and_then(|bytes| serde_json::from_slice(&bytes).ok()))
    }
}

/// How a [`Task`] ended.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Report {
    pub at: Timestamp,
    /// What failed, one line for each volume.
    pub errors: Vec<String>,
    /// Whether it has left the bucket to an earlier node.
    #[serde(default)]
    pub has_left_bucket: bool,
}

/// The key to the backups of one volume. It says nothing about the keys of other volumes.
#[derive(Clone, Serialize, Deserialize)]
pub struct BackupKey(String);

impl BackupKey {
    /// Derives a volume's key. The passphrase is random, so a plain digest is enough.
    pub fn derive(passphrase: &backup::Passphrase, volume: &VolumeName) -> Self {
        let digest = sha256_hex(format!("volume {volume}\n{}", passphrase.value));
        Self(match passphrase.generation {
            1 => digest,
            number => format!("{digest}.{number}"),
        })
    }

    /// Returns the name of the repository that it opens, which is also the name of the login. Each
    /// generation of the passphrase has its own.
    pub fn repository(&self, volume: &VolumeName) -> String {
        match self.0.split_once('.') {
            Some((_, generation)) => format!("{volume}.{generation}"),
            None => volume.to_string(),
        }
    }

    /// Returns the password that encrypts the repository.
    pub fn password(&self) -> &str {
        &self.0
    }

    /// Returns the password for the REST server, which must not be able to decrypt anything.
    pub fn login(&self) -> String {
        sha256_hex(format!("login\n{}", self.0))
    }
}

impl std::fmt::Debug for BackupKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("BackupKey")
    }
}

/// Adds the component to the nodes that make the database's backups, if an application has a
/// volume, and removes it otherwise.
pub fn place(fleet: &mut Fleet, options: &backup::Options) {
    let repositories = backup::repositories(fleet, options);
    let nodes = repositories.iter().map(|repository| repository.node.name.clone());
    let nodes = nodes.filter(|_| !fleet.app_volumes().is_empty()).collect();
    place_on(NAME, &nodes, &mut fleet.nodes);
}

/// Returns how many GB of a node's disk the repositories may use. Without a limit, an application
/// could leave no room for the database's backups.
pub(crate) fn room_gb(fleet: &Fleet, node: &Node) -> u64 {
    let volume = fleet.volumes.values().find(|volume| volume.node == node.name);
    let volume = volume.filter(|_| repository_nodes(fleet).contains(&node));
    let disk_gb = || Some(Catalogue::embedded().server_type(&node.server_type)?.disk_gb);
    volume.map(|it| it.size_gb.into()).or_else(disk_gb).unwrap_or(UNKNOWN_DISK_GB) / 3
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Status {
    /// The last report of each task that has run, by its name.
    reports: BTreeMap<String, Report>,
    /// When the repositories were set up, in seconds since 1970.
    set_up_s: Option<i64>,
}

async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    let mut reports = BTreeMap::new();
    for task in Task::ALL {
        let path = format!("{DIRECTORY}/{}", task.report_name());
        if let Some(json) = host.read(path.as_str().into()).await? {
            reports.insert(task.name().to_owned(), parse(NAME, &path, &json)?);
        }
    }
    let set_up_s = host.facts(SETTINGS_PATH.into()).await?.map(|file| file.modified_s);
    Ok(Status { reports, set_up_s })
}

impl InstanceStatus for Status {
    fn warnings(&self, node: &str) -> Vec<String> {
        let mut warnings = Vec::new();
        for (task, report) in &self.reports {
            let Some(error) = report.errors.first() else { continue };
            warnings.push(format!(
                "{node} could not {task} the backups of {}; see `journalctl -u \
                 ennead-volume-repository@{task}` there",
                ennead_host::one_line(error)
            ));
        }
        warnings
    }

    fn metrics(&self, to: &mut Metrics) {
        for task in Task::ALL.map(Task::name) {
            let (labels, report) = (&[("task", task)], self.reports.get(task));
            to.add_some(
                "ennead_volume_repository_failed",
                labels,
                report.map(|it| it.errors.len()),
            );
            // A task that has never run is late by the time since it was set up.
            let end = report.map(|it| it.at.as_second()).or(self.set_up_s);
            to.add_some("ennead_volume_repository_end_seconds", labels, end);
        }
    }
}
