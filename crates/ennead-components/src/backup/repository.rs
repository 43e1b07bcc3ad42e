//! Operations on a repository, on its node.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_host::{Command, Host, gist};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::action::Action;
use super::apply::{self, IO_TIMEOUT, pgbackrest};
use super::archive::{Gap, WalFiles, remove_spares};
use super::generations::Generations;
use super::plan::COPY_CONFIG_PATH;
use super::store::Store;
use super::{failure, make};
use crate::component::ComponentError;
use crate::postgres::USER;
use crate::{ComponentAction as _, stall};

/// Timeout for one backup or one verification of a repository.
const DEADLINE: Duration = super::scratch::LONG;

/// Timeout for reading the state of all repositories if some do not answer.
const INFO: Duration = Duration::from_mins(3);

const PAUSE: Duration = Duration::from_secs(1);

/// pgBackRest's code for a repository that it cannot read.
const UNREADABLE: u32 = 99;
/// Its code for a repository that has never been set up.
const MISSING: u32 = 1;

/// How many backups a restore tries: those of a week. The newest may be damaged, or belong to a
/// state that an earlier restore has undone. An older backup leads to the same time, with more WAL
/// to replay.
pub const TRIES: usize = 7;

/// Script that writes pgBackRest's settings without the database nodes that do not answer, and
/// prints their names.
const LEAVE_OUT: &str = include_str!("scripts/leave-out.sh");

/// A backup in a repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Backup {
    /// pgBackRest's name for it, for example `20261217-182850F`.
    pub label: String,
    /// `full`, `diff` or `incr`.
    pub kind: String,
    /// When it ended. The database can be restored to any later time.
    pub finished: Timestamp,
    /// Size of the database in bytes.
    pub database_bytes: u64,
    /// Size of the backup in the repository in bytes, without the earlier backups that it depends
    /// on.
    pub stored_bytes: u64,
}

/// The backup to restore from.
#[derive(Debug, Clone, Copy)]
pub(super) struct Source {
    /// The number of the repository; `None` for the node's own.
    pub(super) repository: Option<usize>,
    /// How many newer backups to skip.
    pub(super) skipped: usize,
}

/// A backup that can be restored.
#[derive(Debug)]
pub(super) struct Found {
    pub(super) label: String,
    /// Size of its database in bytes.
    pub(super) bytes: u64,
    /// pgBackRest's options to read its files.
    pub(super) own: Vec<String>,
    /// The options to restore it, with which its WAL is fetched too.
    pub(super) with_wal: Vec<String>,
    /// Whether that WAL may be in several generations.
    pub(super) spans_generations: bool,
}

/// The state to restore the database to.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Target {
    pub time: Timestamp,
    /// The timeline that leads to this time.
    pub timeline: u32,
    /// The number of the timeline's last WAL segment in any repository.
    pub(super) end: u64,
}

/// What can be restored from a repository.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Contents {
    /// Its backups, the oldest first.
    pub backups: Vec<Backup>,
    /// When the newest WAL segment arrived; `None` if there is none.
    pub changes_until: Option<Timestamp>,
    /// The gaps since the first backup, the oldest first.
    pub gaps: Vec<Gap>,
}

#[derive(Deserialize)]
pub(super) struct Stanza {
    #[serde(default)]
    archive: Vec<Archived>,
    pub(super) backup: Vec<Entry>,
    db: Vec<Database>,
    repo: Vec<Repository>,
}

impl Stanza {
    pub(super) fn is_present_in(&self, key: usize) -> bool {
        self.repo.iter().any(|it| it.key == key && it.status.code != MISSING)
    }

    pub(super) fn may_have_backups(&self) -> bool {
        !self.backup.is_empty() || self.repo.iter().any(|it| it.status.code == UNREADABLE)
    }

    /// Returns each repository's number, with the number and the system identifier of a database.
    pub(super) fn databases(&self) -> impl Iterator<Item = (usize, u64, u64)> {
        self.db.iter().map(|it| (it.repository, it.id, it.system))
    }

    /// Makes backups name their database by its system identifier: generations number their
    /// databases independently.
    fn name_by_system(&mut self) {
        for Entry { database, .. } in &mut self.backup {
            let is_its =
                |it: &&Database| (it.repository, it.id) == (database.repository, database.id);
            database.id = self.db.iter().find(is_its).map_or(0, |it| it.system);
        }
    }
}

#[derive(Deserialize)]
struct Repository {
    #[serde(default)]
    key: usize,
    status: Status,
}

#[derive(Deserialize)]
struct Status {
    code: u32,
    message: String,
}

/// A database that is registered in a repository.
#[derive(Debug, Deserialize)]
pub(super) struct Database {
    /// Its number in the repository.
    id: u64,
    /// The repository's number.
    #[serde(rename = "repo-key")]
    pub(super) repository: usize,
    /// PostgreSQL's system identifier of the cluster.
    #[serde(rename = "system-id")]
    pub(super) system: u64,
}

/// The WAL of one database in a repository.
#[derive(Deserialize)]
struct Archived {
    /// Its directory, for example `17-1`.
    #[serde(default)]
    id: String,
    database: Origin,
    /// The name of the newest WAL segment.
    max: Option<String>,
}

/// A backup in pgBackRest's format.
#[derive(Deserialize)]
pub(super) struct Entry {
    label: String,
    #[serde(rename = "type")]
    kind: String,
    timestamp: Times,
    info: Sizes,
    database: Origin,
    archive: Needed,
}

/// The first WAL segment that a backup needs.
#[derive(Deserialize)]
struct Needed {
    start: String,
}

impl Entry {
    /// Returns the number of its repository in the settings that it was listed with.
    pub(super) fn key(&self) -> usize {
        self.database.repository
    }

    /// Returns whether it belongs to a database in pgBackRest's notation, for example `17-1`.
    pub(super) fn is_of(&self, database: &str) -> bool {
        database.rsplit('-').next() == Some(self.database.id.to_string().as_str())
    }

    /// Returns the name of the first segment that it needs.
    pub(super) fn first_segment(&self) -> &str {
        &self.archive.start
    }

    /// Returns when it ended, in seconds since 1970.
    pub(super) fn finished(&self) -> i64 {
        self.timestamp.stop
    }
}

#[derive(Deserialize)]
struct Origin {
    id: u64,
    #[serde(rename = "repo-key")]
    repository: usize,
}

#[derive(Deserialize)]
struct Times {
    stop: i64,
}

#[derive(Deserialize)]
struct Sizes {
    size: u64,
    repository: Stored,
}

#[derive(Deserialize)]
struct Stored {
    delta: u64,
}

/// Reads the state of one database, or of all. Only the repository's own node may read all.
async fn stanzas(
    host: &dyn Host,
    store: Store,
    stanza: Option<&str>,
) -> Result<Vec<Stanza>, ComponentError> {
    let stanza = stanza.map(|name| format!("--stanza={name}"));
    info(host, stanza.into_iter().chain([store.option()]).collect()).await
}

pub(super) async fn info(
    host: &dyn Host,
    options: Vec<String>,
) -> Result<Vec<Stanza>, ComponentError> {
    let info = Command::new("pgbackrest").args(options).args([IO_TIMEOUT, "--output=json", "info"]);
    let info = info.user(USER).deadline(INFO);

    // pgBackRest's messages contain newlines, which JSON does not allow.
    let output = host.run_ok(&info).await?.stdout_text().replace(char::is_control, " ");
    serde_json::from_str(&output)
        .map_err(|error| failure(format!("`{}` answered {error}", info.brief())))
}

/// Returns all databases with backups or WAL in the repositories of a node's settings.
pub(super) async fn known_databases(
    host: &dyn Host,
    stanza: &str,
) -> Result<Vec<Database>, ComponentError> {
    let all = Generations::of(host, Store::Disk.config(), None).await?;
    let databases = all.info(host, stanza).await?.into_iter().flat_map(|stanza| stanza.db);
    Ok(databases
        .map(|it| Database { repository: all.part(it.repository).repository, ..it })
        .collect())
}

/// Returns the newest WAL in each repository of a node's settings, by the repository's number: the
/// generation, the database's number in it, and the name of its last segment.
pub(super) async fn newest_wal(
    host: &dyn Host,
    stanza: &str,
) -> Result<BTreeMap<usize, (u32, u64, String)>, ComponentError> {
    let all = Generations::of(host, Store::Disk.config(), None).await?;
    let mut newest = BTreeMap::new();
    for archive in all.info(host, stanza).await?.into_iter().flat_map(|stanza| stanza.archive) {
        let Some(segment) = archive.max else { continue };
        let part = all.part(archive.database.repository);
        let latest = newest.entry(part.repository).or_default();
        *latest = (part.generation, archive.database.id, segment).max(std::mem::take(latest));
    }
    Ok(newest)
}

/// Returns the name of the newest WAL segment of a cluster, in one of the repositories of a
/// database node. `system` is the cluster's system identifier.
pub(super) async fn newest_segment(
    host: &dyn Host,
    stanza: &str,
    repository: usize,
    system: u64,
) -> Result<Option<String>, ComponentError> {
    let options = vec![format!("--stanza={stanza}"), format!("--repo={repository}")];
    let Some(Stanza { archive, db, repo, .. }) = info(host, options).await?.pop() else {
        return Ok(None);
    };
    if let Some(Repository { status, .. }) = repo.iter().find(|it| it.status.code == UNREADABLE) {
        return Err(failure(status.message.clone()));
    }

    let id = db.iter().filter(|it| it.system == system).map(|it| it.id).max();
    Ok(archive.into_iter().find(|it| Some(it.database.id) == id).and_then(|it| it.max))
}

/// Finds a backup to restore from. `None` if no backup is old enough, or all have been skipped.
///
/// # Errors
/// No repository can be read, for example with a wrong passphrase.
pub(super) async fn find(
    host: &dyn Host,
    stanza: &str,
    source: Source,
    target: Option<Target>,
) -> Result<Option<Found>, ComponentError> {
    let config = source.repository.map_or(COPY_CONFIG_PATH, |_| Store::Disk.config());
    let all = Generations::of(host, config, source.repository).await?;
    let stanzas = all.info(host, stanza).await?;
    require_readable(&stanzas)?;

    let is_candidate = |entry: &Entry| {
        source.repository.is_none_or(|number| number == all.part(entry.key()).repository)
            && target.is_none_or(|target| entry.timestamp.stop <= target.time.as_second())
    };
    let entries = stanzas.into_iter().flat_map(|stanza| stanza.backup);
    let mut candidates: Vec<Entry> = entries.filter(is_candidate).collect();
    candidates.sort_by_key(Entry::finished);
    let Some(chosen) = candidates.into_iter().rev().nth(source.skipped) else { return Ok(None) };

    let (own, spans_generations) = (all.select(chosen.key()), all.are_several());
    let with_wal = if spans_generations { vec![all.option] } else { own.clone() };
    Ok(Some(Found {
        label: chosen.label,
        bytes: chosen.info.size,
        own,
        with_wal,
        spans_generations,
    }))
}

/// Fails if a repository cannot be read and the others have no backups.
fn require_readable(stanzas: &[Stanza]) -> Result<(), ComponentError> {
    let mut repositories = stanzas.iter().flat_map(|stanza| &stanza.repo);
    match repositories.find(|it| it.status.code == UNREADABLE) {
        Some(Repository { status, .. }) if stanzas.iter().all(|it| it.backup.is_empty()) => {
            let why = status.message.lines().next().unwrap_or_default();
            let what = format!(
                "no backup can be read: {why} `ennead backup repair` recovers destroyed backups; only \
                 the secrets of the platform that made them can decrypt them"
            );
            Err(failure(what))
        }
        _ => Ok(()),
    }
}

fn backups(stanzas: Vec<Stanza>) -> Vec<Backup> {
    let backup = |entry: Entry| Backup {
        label: entry.label,
        kind: entry.kind,
        finished: Timestamp::from_second(entry.timestamp.stop).unwrap_or_default(),
        database_bytes: entry.info.size,
        stored_bytes: entry.info.repository.delta,
    };
    stanzas.into_iter().flat_map(|stanza| stanza.backup).map(backup).collect()
}

/// Returns the backups with the current passphrase in the node's own repository, the oldest first.
///
/// # Errors
/// The node does not answer, or pgBackRest cannot read the repository.
pub async fn all_backups(host: &dyn Host) -> Result<Vec<Backup>, ComponentError> {
    Ok(backups(stanzas(host, Store::Disk, None).await?))
}

/// Returns whether the repository that pgBackRest's options select has a readable backup.
pub(super) async fn has_backup(
    host: &dyn Host,
    stanza: &str,
    options: [&str; 2],
) -> Result<bool, ComponentError> {
    let info = Command::new("pgbackrest").arg(format!("--stanza={stanza}"));
    let info = info.args(options).arg("--output=json");

    // As root, because nobody else has access to the directory.
    let output = host.run(&info.arg("info")).await?.stdout_text().replace(char::is_control, " ");
    let stanzas: Vec<Stanza> = serde_json::from_str(&output).unwrap_or_default();
    Ok(stanzas.iter().any(|stanza| !stanza.backup.is_empty()))
}

/// Returns what can be restored from a repository of the node.
///
/// # Errors
/// Fails if [`all_backups`] does.
pub async fn contents(
    host: &dyn Host,
    stanza: &str,
    store: Store,
) -> Result<Contents, ComponentError> {
    let all = Generations::of(host, store.config(), None).await?;
    let mut stanzas = all.info(host, stanza).await?;
    require_readable(&stanzas)?;
    if all.are_several() {
        stanzas.iter_mut().for_each(Stanza::name_by_system);
    }

    let files = WalFiles::of(host, stanza, &all).await?;
    let gaps = files.gaps(stanzas.iter().flat_map(|stanza| &stanza.backup));
    Ok(Contents { backups: backups(stanzas), changes_until: files.until(), gaps })
}

/// Returns the backups with the current passphrase in a repository of the node, the oldest first.
pub(super) async fn backups_in(
    host: &dyn Host,
    stanza: &str,
    store: Store,
) -> Result<Vec<Backup>, ComponentError> {
    Ok(backups(stanzas(host, store, Some(stanza)).await?))
}

/// Returns when the newest backup with the current passphrase ended, and whether WAL is missing
/// since. Unlike [`contents`], it does not list the WAL of earlier backups.
pub(super) async fn newest(
    host: &dyn Host,
    stanza: &str,
    store: Store,
) -> Result<(Option<Timestamp>, bool), ComponentError> {
    let stanzas = stanzas(host, store, Some(stanza)).await?;
    require_readable(&stanzas)?;
    let entries = || stanzas.iter().flat_map(|stanza| &stanza.backup);
    let Some(newest) = entries().next_back() else { return Ok((None, false)) };

    let mut has_gap = false;
    let archives = stanzas.iter().flat_map(|stanza| &stanza.archive);
    for Archived { id, .. } in archives.filter(|archive| newest.is_of(&archive.id)) {
        let files = WalFiles::since(host, stanza, store, id, newest.first_segment()).await?;
        has_gap |= files.gaps(entries()).iter().any(|gap| gap.until.is_none());
    }
    Ok((Some(Timestamp::from_second(newest.finished()).unwrap_or_default()), has_gap))
}

/// Removes database nodes that do not answer from pgBackRest's settings for the next [`back_up`]:
/// it would wait minutes for each. Returns their names.
///
/// # Errors
/// The node does not answer.
pub async fn leave_out_silent(
    host: &dyn Host,
    store: Store,
) -> Result<Vec<String>, ComponentError> {
    let leave_out = ["-c", LEAVE_OUT, "sh", store.config(), store.reachable_config()];
    let output = host.run_ok(&Command::new("sh").args(leave_out)).await?.stdout_text();
    Ok(output.lines().map(str::to_owned).collect())
}

/// Makes a full or a differential backup into the repository on the node's disk, with the settings
/// that [`leave_out_silent`] has written. Waits for a backup that is already running. `tell` gets
/// what the operator should know.
///
/// # Errors
/// pgBackRest's error message.
pub async fn back_up(
    host: &dyn Host,
    stanza: &str,
    full: bool,
    tell: fn(&str),
) -> Result<(), ComponentError> {
    if full {
        // The repository may belong to another database, from an earlier platform with the same
        // name.
        apply::adopt(host, stanza, Store::Disk).await?;
    }

    let kind = if full { "full" } else { "diff" };
    let result = wait_until(DEADLINE, PAUSE, || async {
        match make::run_with_repeats(host, stanza, Store::Disk, kind, tell).await {
            Err(error) if make::is_locked(&error) => Err(error.to_string()),
            result => Ok(result),
        }
    });
    result.await.map_err(|late| failure(late.to_string()))?
}

/// Like [`back_up`], into the bucket. The node must have this version of ennead. It does the work
/// in a unit, which keeps the bucket's lease even if the connection is lost.
///
/// # Errors
/// pgBackRest's error message.
pub async fn back_up_to_bucket(
    host: &dyn Host,
    stanza: &str,
    full: bool,
) -> Result<(), ComponentError> {
    let action = Action::BackUpToBucket { stanza: stanza.to_owned(), full };
    let run = Command::new("systemd-run").args(["--quiet", "--collect", "--wait", "--pipe"]);
    let output =
        host.run(&run.args(action.argv("/usr/local/bin/ennead")).deadline(DEADLINE)).await?;
    if output.success() {
        return Ok(());
    }

    // The node's log comes before its error.
    let log = output.stderr_tail();
    let why = log.lines().find_map(|line| line.strip_prefix("error: "));
    let why = why.map_or_else(|| gist(&log), str::to_owned);
    Err(failure(format!("{} cannot back up to the bucket: {why}", host.name())))
}

/// Reads one of the node's repositories completely and verifies its checksums. Returns one line for
/// each problem.
///
/// # Errors
/// The repository cannot be read at all.
pub async fn verify(
    host: &dyn Host,
    stanza: &str,
    store: Store,
) -> Result<Vec<String>, ComponentError> {
    let mut problems = Vec::new();
    for options in Generations::of(host, store.config(), None).await?.each(host, stanza).await? {
        // pgBackRest reads neither copy of a segment that it finds twice, and reports an error.
        remove_spares(host, stanza, &options).await?;
        problems.extend(verify_generation(host, stanza, options).await?);
    }
    Ok(problems)
}

async fn verify_generation(
    host: &dyn Host,
    stanza: &str,
    options: Vec<String>,
) -> Result<Vec<String>, ComponentError> {
    let command = pgbackrest(stanza).args(options).args(["--output=text", "--verbose", "verify"]);
    let output = stall::run_ok(host, &command.clone().deadline(DEADLINE)).await?.stdout_text();

    let mut lines = output.lines().map(str::trim).skip_while(|line| !line.starts_with("status:"));
    match lines.next() {
        Some("status: ok") => Ok(Vec::new()),
        Some(_) => Ok(lines.filter(|line| !is_fine(line)).map(str::to_owned).collect()),
        None => {
            Err(failure(format!("`{}` reported no status: {}", command.brief(), gist(&output))))
        }
    }
}

/// Returns whether a line of a report describes no problem.
fn is_fine(line: &str) -> bool {
    line.contains("status: valid")
        || line == "missing: 0, checksum invalid: 0, size invalid: 0, other: 0"
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;

    use super::*;

    #[tokio::test]
    async fn damage_is_reported_even_if_pgbackrest_exits_with_0() {
        let report = "stanza: shop\nstatus: error\n  backup: 20261217-182850F, status: invalid, total \
                    files checked: 967, total valid files: 966\n    missing: 0, checksum invalid: 1, \
                    size invalid: 0, other: 0\n";
        let listed = || FakeHost::new("n1").answer("pgbackrest", 0, "{}");
        let host = listed().answer("pgbackrest", 0, report);
        let problems = verify(&host, "shop", Store::Disk).await.unwrap();
        assert_eq!(problems.len(), 2, "{problems:?}");
        assert!(problems.iter().any(|line| line.contains("checksum invalid: 1")), "{problems:?}");

        let host = listed().answer("pgbackrest", 0, "stanza: shop\nstatus: ok\n");
        assert_eq!(verify(&host, "shop", Store::Disk).await.unwrap(), Vec::<String>::new());
    }
}
