//! What a repository holds: lists and verifies its backups, and finds one to restore from.

use std::collections::BTreeMap;

use ennead_components::backup::arguments::Target;
use ennead_components::backup::disk_or_bucket::Store;
use ennead_components::backup::names::COPY_CONFIG_PATH;
use ennead_components::component::ComponentError;
use ennead_components::stall;
use ennead_host::{Command, Host, gist};
use jiff::Timestamp;
use serde::Serialize;

use super::generations::Generations;
use super::info::{Archived, Database, Entry, Repository, Stanza, UNREADABLE, info};
use crate::failure;
use crate::pgbackrest::{LONG, pgbackrest};
use crate::wal::archive::{Gap, WalFiles, remove_spares};

/// How many backups a restore tries: those of a week. The newest may be damaged, or belong to a
/// state that an earlier restore has undone. An older backup leads to the same time, with more WAL
/// to replay.
pub const TRIES: usize = 7;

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
pub(crate) struct Source {
    /// The number of the repository; `None` for the node's own.
    pub(crate) repository: Option<usize>,
    /// How many newer backups to skip.
    pub(crate) skipped: usize,
}

/// A backup that can be restored.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) label: String,
    /// Size of its database in bytes.
    pub(crate) bytes: u64,
    /// pgBackRest's options to read its files.
    pub(crate) own: Vec<String>,
    /// The options to restore it, with which its WAL is fetched too.
    pub(crate) with_wal: Vec<String>,
    /// Whether that WAL may be in several generations.
    pub(crate) spans_generations: bool,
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

/// Reads the state of one database, or of all. Only the repository's own node may read all.
async fn stanzas(
    host: &dyn Host,
    store: Store,
    stanza: Option<&str>,
) -> Result<Vec<Stanza>, ComponentError> {
    let stanza = stanza.map(|name| format!("--stanza={name}"));
    info(host, stanza.into_iter().chain([store.option()]).collect()).await
}

/// What all repositories of a database node hold.
#[derive(Default)]
pub(crate) struct Overview {
    /// The databases with backups or WAL.
    pub(crate) databases: Vec<Database>,
    /// The newest WAL by the repository's number: the generation, the database's number in it, and
    /// the name of its last segment.
    pub(crate) newest_wal: BTreeMap<usize, (u32, u64, String)>,
    /// Why a repository cannot be read.
    pub(crate) unreadable: Option<String>,
}

impl Overview {
    pub(crate) async fn of(host: &dyn Host, stanza: &str) -> Result<Self, ComponentError> {
        let all = Generations::of(host, Store::Disk.config(), None).await?;
        let stanzas = all.info(host, stanza).await?;
        let unreadable = why_unreadable(&stanzas).map(str::to_owned);
        let mut overview = Self { unreadable, ..Self::default() };

        for Stanza { db, archive, .. } in stanzas {
            for database in db {
                let repository = all.part(database.repository).repository;
                overview.databases.push(Database { repository, ..database });
            }
            for Archived { database, max, .. } in archive {
                let Some(segment) = max else { continue };
                let part = all.part(database.repository);
                let latest = overview.newest_wal.entry(part.repository).or_default();
                *latest = (part.generation, database.id, segment).max(std::mem::take(latest));
            }
        }
        Ok(overview)
    }
}

/// Returns the name of the newest WAL segment of a cluster, in one of the repositories of a
/// database node. `system` is the cluster's system identifier.
pub(crate) async fn newest_segment(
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
pub(crate) async fn find(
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

fn why_unreadable(stanzas: &[Stanza]) -> Option<&str> {
    let mut repositories = stanzas.iter().flat_map(|stanza| &stanza.repo);
    let unreadable = repositories.find(|it| it.status.code == UNREADABLE)?;
    Some(unreadable.status.message.trim())
}

/// Returns the error for a repository that cannot be read. pgBackRest has one status for all
/// causes, so it must not guess.
pub(crate) fn unreadable(why: &str) -> ComponentError {
    failure(format!(
        "a list of backups cannot be read: {why:.300}; if the repository is slow or down, try again, \
         and otherwise see docs/guide/restore.md#the-list-cannot-be-read"
    ))
}

/// Fails if a repository cannot be read and the others have no backups.
fn require_readable(stanzas: &[Stanza]) -> Result<(), ComponentError> {
    match why_unreadable(stanzas) {
        Some(why) if stanzas.iter().all(|it| it.backup.is_empty()) => Err(unreadable(why)),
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
pub(crate) async fn has_backup(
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
pub(crate) async fn backups_in(
    host: &dyn Host,
    stanza: &str,
    store: Store,
) -> Result<Vec<Backup>, ComponentError> {
    Ok(backups(stanzas(host, store, Some(stanza)).await?))
}

/// Returns when the newest backup with the current passphrase ended, and whether WAL is missing
/// since. Unlike [`contents`], it does not list the WAL of earlier backups.
pub(crate) async fn newest(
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
    let output = stall::run_ok(host, &command.clone().deadline(LONG)).await?.stdout_text();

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
