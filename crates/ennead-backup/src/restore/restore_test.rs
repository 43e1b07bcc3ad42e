//! Restore tests: restores a repository's newest backup on its own node, reads it completely, and
//! removes it.

use std::time::Duration;

use ennead_components::backup::arguments::Prove;
use ennead_components::backup::names::{COPY_DIR, TEST_DIR, TEST_LATER, TEST_SERVICE};
use ennead_components::component::ComponentError;
use ennead_components::postgres::USER;
use ennead_components::stall::Job;
use ennead_host::clock::{Stopwatch, now};
use ennead_host::{Command, FileWrite, Host};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::integrity::{Inspected, inspect};
use super::scratch_database::Scratch;
use super::scratch_space::{self, NEWEST_PATH};
use crate::failure;
use crate::pgbackrest::LONG;
use crate::repository::contents::{Backup, Source, all_backups};

/// The report. It is in the repositories' directory, so that it outlives the server if they are on
/// a volume.
pub(crate) const REPORT_PATH: &str = "/var/lib/pgbackrest/proof.json";
const EARLIER_PATH: &str = "/var/lib/pgbackrest/earlier-proofs.json";
/// Years of weekly tests.
const EARLIER_MAX: usize = 300;
/// Age at which a weekly test counts as overdue.
const AGE_MAX: Duration = Duration::from_hours(8 * 24);

/// Lists the databases that may contain users' tables.
pub const DATABASES: &str = "SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2 AND datname NOT IN ('template1', 'ennead-platform') ORDER BY datname";

/// The report of a restore test.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Proof {
    /// When it ended.
    pub at: Timestamp,
    /// The restored backup.
    pub backup: String,
    pub outcome: Outcome,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Outcome {
    /// PostgreSQL started with the restored data and found no damage in any table or index.
    Whole {
        /// Users' tables in all databases.
        tables: u64,
        rows: u64,
        /// Seconds to copy the backup.
        copy_s: f64,
        /// Seconds to replay the WAL after the backup.
        replay_s: f64,
        /// Seconds to check and count.
        check_s: f64,
        /// The indexes that could not be compared with their tables, because their functions
        /// failed or took too long. One entry for each database.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        unchecked: Vec<String>,
    },
    /// The backup could not be restored, or is damaged.
    Failed {
        /// What was wrong.
        why: String,
    },
}

/// Tests the node's repository and stores the report. [`TEST_SERVICE`] removes [`TEST_DIR`]
/// afterwards, even if this process was killed.
pub(crate) async fn prove(host: &dyn Host, order: Prove) -> Result<(), ComponentError> {
    let newest = all_backups(host).await?.pop();
    let newest = newest.ok_or_else(|| failure("there is no backup to test yet".to_owned()))?;

    if is_copy_in_the_way(host, &newest).await? {
        tracing::warn!("a copy of the database needs the room: trying again in an hour");
        return start_later(host).await;
    }

    let outcome = restore_and_read(host, order).await;
    let outcome = outcome.unwrap_or_else(|error| Outcome::Failed { why: error.to_string() });
    let failed = match &outcome {
        Outcome::Whole { .. } => None,
        Outcome::Failed { why } => {
            Some(failure(format!("the restore test of {} failed: {why}", newest.label)))
        }
    };

    keep(host, Proof { at: now(), backup: newest.label, outcome }).await?;
    failed.map_or(Ok(()), Err)
}

async fn keep(host: &dyn Host, proof: Proof) -> Result<(), ComponentError> {
    // A damaged list must not hide the newest result.
    let mut earlier = all_proofs(host).await.unwrap_or_default();
    earlier.drain(..earlier.len().saturating_sub(EARLIER_MAX));
    for (path, content) in [(EARLIER_PATH, json!(earlier)), (REPORT_PATH, json!(proof))] {
        let (content, owner, group) = (content.to_string().into(), USER.into(), USER.into());
        host.write(&FileWrite { path: path.into(), content, owner, group, mode: 0o644 }).await?;
    }
    Ok(())
}

/// Returns the reports of a node's restore tests, oldest first.
pub async fn all_proofs(host: &dyn Host) -> Result<Vec<Proof>, ComponentError> {
    let earlier = host.read(EARLIER_PATH.into()).await?.unwrap_or_else(|| b"[]".into());
    let mut all: Vec<Proof> = serde_json::from_slice(&earlier)
        .map_err(|error| failure(format!("{EARLIER_PATH} is damaged: {error}")))?;
    all.extend(last_proof(host).await?);
    all.dedup();
    Ok(all)
}

/// Returns whether a copy is being made, or leaves too little room for the test of a backup.
async fn is_copy_in_the_way(host: &dyn Host, backup: &Backup) -> Result<bool, ComponentError> {
    if host.facts(COPY_DIR.into()).await?.is_none() {
        return Ok(false);
    }
    let is_complete = host.facts(NEWEST_PATH.into()).await?.is_some();
    Ok(!is_complete || !scratch_space::fits(host, COPY_DIR, backup.database_bytes).await?)
}

/// Stops a running test, which starts again later. A copy goes first: somebody waits for it.
pub(crate) async fn make_way(host: &dyn Host) -> Result<(), ComponentError> {
    let systemctl = |verb| Command::new("systemctl").args([verb, TEST_SERVICE]);
    if host.run(&systemctl("is-active")).await?.stdout_text().trim() != "activating" {
        return Ok(());
    }

    start_later(host).await?;
    host.run_ok(&systemctl("stop").deadline(LONG)).await?;
    // Being stopped is no reason for an alert. This fails if systemd has forgotten the unit.
    host.run(&systemctl("reset-failed")).await?;
    Ok(())
}

async fn start_later(host: &dyn Host) -> Result<(), ComponentError> {
    host.run_ok(&Command::new("systemctl").args(["restart", "--no-block", TEST_LATER])).await?;
    Ok(())
}

async fn restore_and_read(host: &dyn Host, order: Prove) -> Result<Outcome, ComponentError> {
    let Prove { stanza, version, jobs } = order;
    let copy = Scratch {
        stanza,
        version,
        dir: TEST_DIR.to_owned(),
        is_confined: true,
        needs_limits: false,
    };
    let newest = Source { repository: None, skipped: 0 };
    let restored = copy.restore_temporary(host, newest, None, None).await?;
    let restored =
        restored.ok_or_else(|| failure("the backup was deleted meanwhile".to_owned()))?;

    let watch = Stopwatch::start();
    // Not ended if it stalls: an owner's function that only waits must not fail the test.
    let inspected = Job::sessions(&copy.dir).report(host, inspect(host, &copy, jobs.max(1))).await;
    let Inspected { tables, rows, unchecked } = inspected?;

    Ok(Outcome::Whole {
        tables,
        rows,
        copy_s: restored.copy.as_secs_f64(),
        replay_s: restored.replay.as_secs_f64(),
        check_s: watch.elapsed().as_secs_f64(),
        unchecked,
    })
}

/// Tests the node's repository now, and returns the report. If a test is already running, waits for
/// that one.
///
/// # Errors
/// The node does not answer, there is no backup yet, a copy is in the way, or the test wrote no
/// report.
pub async fn prove_now(host: &dyn Host) -> Result<Proof, ComponentError> {
    let newest = all_backups(host).await?.pop();
    let newest = newest.ok_or_else(|| failure("there is no backup to test yet".to_owned()))?;
    if is_copy_in_the_way(host, &newest).await? {
        let why = "a copy of the database needs the room; `ennead backup remove-copy` removes it";
        return Err(failure(why.to_owned()));
    }

    let before = last_proof(host).await?;
    // The status is ignored, because the report says more.
    host.run(&Command::new("systemctl").args(["start", TEST_SERVICE]).deadline(LONG)).await?;

    let proof = last_proof(host).await?.filter(|proof| Some(proof) != before.as_ref());
    proof.ok_or_else(|| {
        failure(format!("the restore test wrote no report: see `journalctl --unit {TEST_SERVICE}`"))
    })
}

/// Returns the report of the repository's last restore test.
///
/// # Errors
/// The node does not answer, or its report cannot be read.
pub async fn last_proof(host: &dyn Host) -> Result<Option<Proof>, ComponentError> {
    let Some(content) = host.read(REPORT_PATH.into()).await? else { return Ok(None) };
    let proof = serde_json::from_slice(&content);
    proof.map(Some).map_err(|error| {
        failure(format!("{REPORT_PATH} is damaged: {error}; delete it, and test again"))
    })
}

/// Returns why backups may be unusable: the last restore test failed, or there has been none for
/// more than a week.
pub(crate) fn doubt(proof: Option<&Proof>, backups: &[Backup], now: Timestamp) -> Option<String> {
    if let Some(Proof { at, backup, outcome: Outcome::Failed { why } }) = proof {
        return Some(format!("restoring {backup} failed at {at}: {why}"));
    }

    let last = proof.map(|proof| proof.at).or(backups.first().map(|backup| backup.finished))?;
    let age = now.duration_since(last);
    let is_old = age.unsigned_abs() > AGE_MAX;
    is_old.then(|| format!("no restore test for {} days", age.as_hours() / 24))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(day: i64) -> Timestamp {
        Timestamp::from_second(day * 86_400).unwrap()
    }

    fn proof(day: i64, outcome: Outcome) -> Proof {
        Proof { at: at(day), backup: "20261217-182850F".to_owned(), outcome }
    }

    #[test]
    fn a_new_platform_has_a_week_for_its_first_restore_test() {
        let backup = Backup {
            label: "20261217-182850F".to_owned(),
            kind: "full".to_owned(),
            finished: at(1),
            database_bytes: 0,
            stored_bytes: 0,
        };
        let backups = [backup];
        let whole = Outcome::Whole {
            tables: 1,
            rows: 1,
            copy_s: 1.0,
            replay_s: 1.0,
            check_s: 1.0,
            unchecked: Vec::new(),
        };

        assert_eq!(doubt(None, &[], at(100)), None, "without a backup, there is nothing to test");
        assert_eq!(doubt(None, &backups, at(8)), None);
        assert!(doubt(None, &backups, at(10)).unwrap().contains("9 days"));

        assert_eq!(doubt(Some(&proof(9, whole.clone())), &backups, at(10)), None);
        assert!(doubt(Some(&proof(9, whole)), &backups, at(18)).is_some());

        let failed = Outcome::Failed { why: "checksum".to_owned() };
        assert!(doubt(Some(&proof(9, failed)), &backups, at(9)).unwrap().contains("checksum"));
    }
}
