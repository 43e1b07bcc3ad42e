//! Earlier states of a repository that only root on its node can change.
//!
//! A database node can replace and delete everything in a repository, because pgBackRest has no
//! append-only access. So every few minutes, root hard-links new files into a separate directory
//! and takes ownership of them. That takes no space. pgBackRest never writes to a complete file: it
//! replaces or removes it, and the link stays.

use ennead_components::backup::Passphrase;
use ennead_components::backup::arguments::Keep;
use ennead_components::backup::disk_or_bucket::Store;
use ennead_components::backup::placement::{REPOSITORY_DIRECTORY, Repository};
use ennead_components::component::ComponentError;
use ennead_components::stall;
use ennead_host::{Command, Host, clock};
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::contents::{self, has_backup};
use super::generations::{Generations, passphrases};
use super::{run_backup, setup};
use crate::failure;
use crate::pgbackrest::LONG;

/// The directory of the kept states. The dot sets it apart from the repositories, because no node's
/// name begins with one.
const DIR: &str = "/var/lib/pgbackrest/.kept";
/// If the newest backup is older than this, the daily backup is missing and not just slow.
const OVERDUE: SignedDuration = SignedDuration::from_hours(26);
/// An age that no state reaches.
const FOREVER_DAYS: &str = "10000";
/// Format of a state's name: the time (UTC) when the state began.
const TIME: &str = "%Y%m%dT%H%M%SZ";

/// Begins a new state if there is a new backup, otherwise adds new WAL segments to the newest
/// state. Skips names that pgBackRest does not use, and second versions of a segment, which would
/// make the first one useless. Then removes each state whose successor began more than `days` ago.
const KEEP: &str = include_str!("../scripts/keep.sh");

/// Replaces the repository with a state. pgBackRest owns the directories again, root still owns the
/// files.
const REVERT: &str = include_str!("../scripts/revert.sh");

/// Records whether WAL has been missing since the newest backup, for the metrics and for
/// `ennead status`.
const MARK: &str = r#"echo "$2" > "$1""#;

/// Returns the command that runs a script with the directories of a repository and of its states.
/// The kernel follows no symbolic link below them, because `postgres` could replace any directory
/// of the repository with one, at any time.
fn without_links(script: &str, repository: &str) -> Command {
    let enter = r#"mount --bind -o nosymfollow "$0" "$0" && exec "$@""#;
    let command =
        Command::new("unshare").args(["--mount", "sh", "-c", enter, REPOSITORY_DIRECTORY]);
    command.args(["sh", "-c", script, "sh", &format!("{REPOSITORY_DIRECTORY}/{repository}"), DIR])
}

/// Keeps the new files of the node's repository (see [`KEEP`]). Starts a backup into each store
/// that needs one now.
pub(crate) async fn keep(host: &dyn Host, order: &Keep) -> Result<(), ComponentError> {
    let directory = current_directory(&passphrases(host).await?);
    let keep = without_links(KEEP, &order.repository);
    let keep = keep.args([&order.stanza, &order.days.to_string(), &directory]);
    stall::run_ok(host, &keep.deadline(LONG)).await?;

    for store in &order.stores {
        let (newest, has_gap) = contents::newest(host, &order.stanza, *store).await?;
        let mark = ["-c", MARK, "sh", store.gap_path(), if has_gap { "1" } else { "0" }];
        host.run_ok(&Command::new("sh").args(mark)).await?;

        if let (Store::S3, Some(newest)) = (store, newest) {
            // Another node may have made it.
            run_backup::note_end(host, newest).await?;
        }
        if newest.is_none() && *store == Store::Disk && has_kept_a_backup(host, &directory).await? {
            // Somebody has removed the backups. A new backup would become the state that `revert`
            // chooses.
            continue;
        }
        if let Some(kind) = needed_backup(newest, has_gap, clock::now()) {
            let start = ["start", "--no-block", &store.service(kind)];
            host.run_ok(&Command::new("systemctl").args(start)).await?;
        }
    }
    Ok(())
}

fn current_directory(passphrases: &[Passphrase]) -> String {
    passphrases.first().map_or_default(Passphrase::directory)
}

/// Returns whether a state has a backup in the directory of a generation.
async fn has_kept_a_backup(host: &dyn Host, directory: &str) -> Result<bool, ComponentError> {
    let manifest = format!("{DIR}/[^/]*{directory}/backup/[^/]*/[^/]*/backup.manifest");
    let find = [DIR, "-maxdepth", "6", "-regex", &manifest, "-print", "-quit"];
    // `find` fails if nothing has been kept yet.
    Ok(!host.run(&Command::new("find").args(find)).await?.stdout.is_empty())
}

/// Returns the kind of backup that has to start now instead of waiting for its timer. If a reboot
/// interrupts a backup, neither `up` nor a timer restarts it.
fn needed_backup(newest: Option<Timestamp>, has_gap: bool, now: Timestamp) -> Option<&'static str> {
    match newest {
        None => Some("full"),
        // A differential backup is enough to restore to later times.
        Some(newest) => (has_gap || now.duration_since(newest) > OVERDUE).then_some("diff"),
    }
}

/// Returns the times when the kept states of the node's repository began, oldest first. A state
/// contains everything that arrived before the next one began.
///
/// # Errors
/// The node does not answer.
pub async fn kept_states(host: &dyn Host) -> Result<Vec<Timestamp>, ComponentError> {
    if host.facts(DIR.into()).await?.is_none() {
        return Ok(Vec::new());
    }
    let names = host.run_ok(&Command::new("ls").arg(DIR)).await?.stdout_text();

    let time = |name: &str| {
        let time = DateTime::strptime(TIME, name).ok()?.to_zoned_datetime(TimeZone::UTC).ok()?;
        Some(time.timestamp())
    };
    Ok(names.lines().filter_map(time).collect())
}

/// Reverts a repository on a node's disk to the newest kept state with a readable backup. With
/// `before`, only considers states up to that time. Keeps the current state first. Returns when the
/// restored state began. A backup with an earlier passphrase counts only if no such state has one
/// with a later passphrase.
///
/// # Errors
/// There is no such state, or a file cannot be changed.
pub async fn revert(
    host: &dyn Host,
    stanza: &str,
    repository: &Repository<'_>,
    before: Option<Timestamp>,
) -> Result<Timestamp, ComponentError> {
    let passphrases = passphrases(host).await?;
    let directory = current_directory(&passphrases);
    // Not through the unit, which fails if the repository cannot be read.
    let keep = without_links(KEEP, repository.name).args([stanza, FOREVER_DAYS, &directory]);
    host.run_ok(&keep.deadline(LONG)).await?;
    // No backup may write into the reverted repository.
    setup::stop_backups(host, Store::Disk).await?;

    let states = kept_states(host).await?;
    for index in 0..passphrases.len() {
        let (config, suffix) = match passphrases.get(index..=index).filter(|_| index > 0) {
            Some(earlier) => {
                let one = Generations::with(host, Store::Disk.config(), None, earlier).await?;
                (one.option, current_directory(earlier))
            }
            None => (Store::Disk.option(), directory.clone()),
        };

        for state in states.iter().rev().filter(|it| before.is_none_or(|time| **it <= time)) {
            let name = state.strftime(TIME).to_string();
            let path = format!("--repo{}-path={DIR}/{name}{suffix}", repository.number);
            if !has_backup(host, stanza, [&config, &path]).await? {
                continue;
            }

            let revert = without_links(REVERT, repository.name).arg(name);
            stall::run_ok(host, &revert.deadline(LONG)).await?;
            // The state may be older than the current generation, which has to take new WAL.
            if index > 0
                && let Err(error) = setup::create_stanza(host, stanza, Store::Disk).await
            {
                tracing::warn!("run `ennead backup create --full` once the database runs: {error}");
            }
            return Ok(*state);
        }
    }

    let oldest = states.first().map_or_else(
        || "the repository has none yet".to_owned(),
        |oldest| format!("the oldest state is from {oldest}"),
    );
    Err(failure(format!("no earlier state of the repository has a readable backup; {oldest}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_backup_that_a_reboot_interrupted_is_repeated() {
        let now = Timestamp::UNIX_EPOCH + SignedDuration::from_hours(100);
        let after =
            |hours| needed_backup(Some(now - SignedDuration::from_hours(hours)), false, now);

        assert_eq!(needed_backup(None, false, now), Some("full"));
        assert_eq!([after(25), after(27)], [None, Some("diff")]);
    }
}
