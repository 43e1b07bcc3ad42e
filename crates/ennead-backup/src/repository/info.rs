//! Runs `pgbackrest info`, and reads its answer.

use std::time::Duration;

use ennead_components::component::ComponentError;
use ennead_components::postgres::USER;
use ennead_host::{Command, Host, HostError};
use futures::future::try_join_all;
use serde::Deserialize;

use crate::failure;
use crate::pgbackrest::{one_by_one, timeout_s};

/// Timeout for reading the state of a bucket, or of all nodes if some do not answer.
const INFO: Duration = Duration::from_mins(3);
/// pgBackRest's code for a repository that it cannot read.
pub(super) const UNREADABLE: u32 = 99;
/// Its code for a repository that has never been set up.
const MISSING: u32 = 1;

#[derive(Default, Deserialize)]
pub(crate) struct Stanza {
    #[serde(default)]
    pub(super) archive: Vec<Archived>,
    pub(crate) backup: Vec<Entry>,
    pub(super) db: Vec<Database>,
    pub(super) repo: Vec<Repository>,
}

impl Stanza {
    pub(crate) fn is_present_in(&self, key: usize) -> bool {
        self.repo.iter().any(|it| it.key == key && it.status.code != MISSING)
    }

    pub(crate) fn may_have_backups(&self) -> bool {
        !self.backup.is_empty() || self.repo.iter().any(|it| it.status.code == UNREADABLE)
    }

    /// Returns each repository's number, with the number and the system identifier of a database.
    pub(crate) fn databases(&self) -> impl Iterator<Item = (usize, u64, u64)> {
        self.db.iter().map(|it| (it.repository, it.id, it.system))
    }

    /// Makes backups name their database by its system identifier: generations number their
    /// databases independently.
    pub(super) fn name_by_system(&mut self) {
        for Entry { database, .. } in &mut self.backup {
            let is_its =
                |it: &&Database| (it.repository, it.id) == (database.repository, database.id);
            database.id = self.db.iter().find(is_its).map_or(0, |it| it.system);
        }
    }
}

#[derive(Deserialize)]
pub(super) struct Repository {
    #[serde(default)]
    key: usize,
    pub(super) status: Status,
}

#[derive(Deserialize)]
pub(super) struct Status {
    pub(super) code: u32,
    pub(super) message: String,
}

/// A database that is registered in a repository.
#[derive(Debug, Deserialize)]
pub(crate) struct Database {
    /// Its number in the repository.
    pub(super) id: u64,
    /// The repository's number.
    #[serde(rename = "repo-key")]
    pub(crate) repository: usize,
    /// PostgreSQL's system identifier of the cluster.
    #[serde(rename = "system-id")]
    pub(crate) system: u64,
}

/// The WAL of one database in a repository.
#[derive(Deserialize)]
pub(super) struct Archived {
    /// Its directory, for example `17-1`.
    #[serde(default)]
    pub(super) id: String,
    pub(super) database: Origin,
    /// The name of the newest WAL segment.
    pub(super) max: Option<String>,
}

/// A backup in pgBackRest's format.
#[derive(Deserialize)]
pub(crate) struct Entry {
    pub(super) label: String,
    #[serde(rename = "type")]
    pub(super) kind: String,
    pub(super) timestamp: Times,
    pub(super) info: Sizes,
    pub(super) database: Origin,
    archive: Needed,
}

/// The first WAL segment that a backup needs.
#[derive(Deserialize)]
struct Needed {
    start: String,
}

impl Entry {
    /// Returns the number of its repository in the settings that it was listed with.
    pub(crate) fn key(&self) -> usize {
        self.database.repository
    }

    /// Returns whether it belongs to a database in pgBackRest's notation, for example `17-1`.
    pub(crate) fn is_of(&self, database: &str) -> bool {
        database.rsplit('-').next() == Some(self.database.id.to_string().as_str())
    }

    /// Returns the name of the first segment that it needs.
    pub(crate) fn first_segment(&self) -> &str {
        &self.archive.start
    }

    /// Returns when it ended, in seconds since 1970.
    pub(crate) fn finished(&self) -> i64 {
        self.timestamp.stop
    }
}

#[derive(Deserialize)]
pub(super) struct Origin {
    pub(super) id: u64,
    #[serde(rename = "repo-key")]
    pub(super) repository: usize,
}

#[derive(Deserialize)]
pub(super) struct Times {
    pub(super) stop: i64,
}

#[derive(Deserialize)]
pub(super) struct Sizes {
    pub(super) size: u64,
    pub(super) repository: Stored,
}

#[derive(Deserialize)]
pub(super) struct Stored {
    pub(super) delta: u64,
}

/// Reads the repositories that `options` select. If there are several, one that is too late counts
/// as unreadable.
pub(crate) async fn info(
    host: &dyn Host,
    options: Vec<String>,
) -> Result<Vec<Stanza>, ComponentError> {
    let each = one_by_one(host, &options).await?;
    if each.len() == 1 {
        return ask(host, options).await;
    }

    let answers = each.into_iter().map(|options| async {
        let key = options.last().and_then(|it| it.strip_prefix("--repo=")?.parse().ok());
        match ask(host, options).await {
            Err(ComponentError::Host(HostError::Deadline { .. })) => {
                let status = Status { code: UNREADABLE, message: "no answer in time".to_owned() };
                let repo = vec![Repository { key: key.unwrap_or_default(), status }];
                Ok(vec![Stanza { repo, ..Stanza::default() }])
            }
            answer => answer,
        }
    });
    Ok(try_join_all(answers).await?.into_iter().flatten().collect())
}

async fn ask(host: &dyn Host, options: Vec<String>) -> Result<Vec<Stanza>, ComponentError> {
    let timeout = format!("--io-timeout={}", timeout_s(host, &options).await?);
    let info = Command::new("pgbackrest").args(options).args([&timeout, "--output=json", "info"]);
    let info = info.user(USER).deadline(INFO);

    // pgBackRest's messages contain newlines, which JSON does not allow.
    let output = host.run_ok(&info).await?.stdout_text().replace(char::is_control, " ");
    serde_json::from_str(&output)
        .map_err(|error| failure(format!("`{}` answered {error}", info.brief())))
}
