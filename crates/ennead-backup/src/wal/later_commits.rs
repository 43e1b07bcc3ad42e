//! Finds commits that a replica lacks, but a repository has, before the replica is promoted.
//!
//! Their WAL is first fetched to a directory beside the data, so that looking changes nothing.

use std::time::Duration;

use ennead_components::backup::disk_or_bucket::Store;
use ennead_components::component::ComponentError;
use ennead_components::postgres::{USER, program_directory, query};
use ennead_host::{Command, Host, gist};
use jiff::Timestamp;
use serde::Deserialize;

use super::archive::SEGMENTS;
use super::former_primary::MISSING;
use crate::failure;
use crate::pgbackrest::short;

const FETCHED: &str = "/var/lib/postgresql/fetched";
/// A segment has 16 MiB.
const SEGMENT_BITS: u32 = 24;
/// Timeout for one file. The platform is down meanwhile, so a slow repository is left out.
const FETCH_MAX: Duration = Duration::from_secs(20);

const POSITION: &str = "SELECT jsonb_build_object( \
    'timeline', (pg_control_checkpoint()).timeline_id, \
    'end', (greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) - '0/0')::bigint, \
    'last_commit', pg_last_xact_replay_timestamp()) WHERE pg_is_in_recovery()";

/// How far a replica is.
#[derive(Debug, Clone, Copy, Deserialize)]
pub struct Position {
    /// Of its last checkpoint. It may be on a later one.
    timeline: u32,
    /// The end of its WAL, in bytes.
    pub end: u64,
    /// `None` if it has replayed none since it started.
    pub last_commit: Option<Timestamp>,
}

/// What the repositories have beyond a replica's position.
#[derive(Debug, Default)]
pub struct Later {
    /// `None` if they have no later commit.
    pub last_commit: Option<Timestamp>,
    /// The names of the repositories that could not be read, each with the cause.
    pub unreadable: Vec<(String, String)>,
}

/// Returns the position of a node's instance; `None` if it is a primary.
///
/// # Errors
/// The instance does not answer.
pub async fn position(host: &dyn Host) -> Result<Option<Position>, ComponentError> {
    let answer = host.run_ok(&query(POSITION)).await?.stdout;
    let parsed = (!answer.is_empty()).then(|| serde_json::from_slice(&answer)).transpose();
    parsed.map_err(|error| failure(format!("the replica's position cannot be read: {error}")))
}

/// Fetches the WAL after a replica's position, from repositories with these numbers and names. It
/// adds to what was fetched since [`discard`], because a repository may be gone by now.
///
/// # Errors
/// The node does not answer.
pub async fn fetch(
    host: &dyn Host,
    stanza: &str,
    version: u32,
    repositories: Vec<(usize, String)>,
    from: Position,
) -> Result<Later, ComponentError> {
    host.run_ok(&Command::new("mkdir").args(["--parents", FETCHED]).user(USER)).await?;
    let mut archive = Archive { host, stanza, repositories, unreadable: Vec::new() };

    // The lost site may have had a failover that this replica has missed.
    let mut newest = from.timeline;
    while archive.get(&format!("{:08X}.history", newest + 1)).await? {
        newest += 1;
    }

    let mut segments = Vec::new();
    'segments: for number in from.end >> SEGMENT_BITS.. {
        for timeline in (from.timeline..=newest).rev() {
            let name = format!("{timeline:08X}{:08X}{:08X}", number / SEGMENTS, number % SEGMENTS);
            if archive.get(&name).await? {
                segments.push(name);
                continue 'segments;
            }
        }
        break;
    }

    let mut last_commit = None;
    for segment in segments.iter().rev() {
        let dump = Command::new(format!("{}/pg_waldump", program_directory(version)));
        let dump = dump.args(["--rmgr=Transaction", &format!("{FETCHED}/{segment}")]);
        // It fails where the WAL ends, after it has printed all records.
        let records = host.run(&dump.env("TZ", "UTC").user(USER)).await?.stdout_text();
        if let Some((at, time)) = records.lines().rev().find_map(commit) {
            last_commit = (at >= from.end).then_some(time);
            break;
        }
    }

    if last_commit.is_none() {
        host.run_ok(&discard()).await?;
    }
    Ok(Later { last_commit, unreadable: archive.unreadable })
}

/// Returns the command that removes what was fetched.
pub fn discard() -> Command {
    Command::new("rm").args(["--recursive", "--force", FETCHED]).user(USER)
}

/// Returns the position and the time of a commit in a line of `pg_waldump`.
fn commit(line: &str) -> Option<(u64, Timestamp)> {
    let (high, low) = line.split_once(" lsn: ")?.1.split_once(',')?.0.split_once('/')?;
    let at = u64::from_str_radix(high, 16).ok()? << 32 | u64::from_str_radix(low, 16).ok()?;
    let time = line.split_once(" desc: COMMIT ")?.1.split_once(" UTC")?.0;
    Some((at, format!("{time}Z").parse().ok()?))
}

struct Archive<'a> {
    host: &'a dyn Host,
    stanza: &'a str,
    repositories: Vec<(usize, String)>,
    unreadable: Vec<(String, String)>,
}

impl Archive<'_> {
    /// Fetches a file from the first repository that has it. Returns whether one has.
    async fn get(&mut self, file: &str) -> Result<bool, ComponentError> {
        let path = format!("{FETCHED}/{file}");
        if self.host.facts(path.as_str().into()).await?.is_some() {
            return Ok(true);
        }

        for (number, name) in &self.repositories {
            if self.unreadable.iter().any(|(other, _)| other == name) {
                continue;
            }

            let options = [Store::Disk.option(), format!("--repo={number}")];
            let get = short(self.host, self.stanza, &options).await?.deadline(FETCH_MAX);
            let get = get.args(["archive-get", file, &path]);
            let why = match self.host.run(&get).await {
                Ok(output) if output.success() => return Ok(true),
                Ok(output) if output.status == MISSING => continue,
                Ok(output) => gist(&output.stderr_tail()),
                Err(error) => error.to_string(),
            };
            self.unreadable.push((name.clone(), why));
            // A part of a segment would replace the replica's own.
            let remove = Command::new("rm").args(["--force", &path]);
            self.host.run_ok(&remove.user(USER)).await?;
        }
        Ok(false)
    }
}

/// Moves the fetched files into the replica's WAL, all of which it replays before a promotion.
pub(crate) async fn replay_fetched(host: &dyn Host, data: &str) -> Result<bool, ComponentError> {
    let mv = ["-exec", "mv", "--target-directory", &format!("{data}/pg_wal"), "{}", "+"];
    host.run_ok(&Command::new("find").args([FETCHED, "-type", "f"]).args(mv).user(USER)).await?;
    host.run_ok(&discard()).await?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_commit_is_read() {
        let line = |what| {
            format!(
                "rmgr: Transaction len (rec/tot):     34/    34, tx:        740, lsn: 1/0151D3A8, \
                 prev 1/0151D368, desc: {what} 2027-01-10 01:02:03.123456 UTC; inval msgs: catcache 7"
            )
        };
        let time = "2027-01-10T01:02:03.123456Z".parse().unwrap();
        assert_eq!(commit(&line("COMMIT")), Some((0x1_0151_D3A8, time)));
        assert_eq!(commit(&line("ABORT")), None);
    }
}
