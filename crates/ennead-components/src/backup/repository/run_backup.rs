//! Makes backups on the repository's side: for timers, and into the bucket for an operator.

use std::time::Duration;

use ennead_host::clock::{Stopwatch, now, pause_for};
use ennead_host::{Command, Host, HostError};
use jiff::{SignedDuration, Timestamp};

use super::contents::backups_in;
use super::disk_or_bucket::Store;
use super::setup::adopting;
use super::{bucket_lease, generations};
use crate::backup::failure;
use crate::backup::pgbackrest::{IO_TIMEOUT, LONG, pgbackrest};
use crate::component::ComponentError;
use crate::postgres::USER;
use crate::stall;

/// pgBackRest's status while another backup runs.
const LOCKED: i32 = 50;
/// Its statuses for a replica that is on an earlier timeline, and for one that does not advance.
const REPLICA_BEHIND: [i32; 2] = [58, 82];
/// pgBackRest checks the replica before it copies anything, and gives up after a minute
/// without progress.
const BEGINNING: Duration = Duration::from_mins(5);
/// How much earlier the same timer may fire on another node.
const TIMERS_APART: SignedDuration = SignedDuration::from_secs(5);
/// A file whose modification time is that of the newest backup in the bucket. This avoids a request
/// to the S3 service.
pub(crate) const S3_END_PATH: &str = "/var/lib/pgbackrest/s3-end";

/// Script that writes pgBackRest's settings without the database nodes that do not answer, and
/// prints their names.
const LEAVE_OUT: &str = include_str!("../scripts/leave-out.sh");

/// Makes a backup of a `kind` for a timer. Its unit tries again if this fails.
pub(crate) async fn scheduled(
    host: &dyn Host,
    stanza: &str,
    store: Store,
    kind: &str,
) -> Result<(), ComponentError> {
    if store == Store::Disk {
        run(host, stanza, store.config(), kind).await?;
        expire_earlier(host, stanza, store).await;
        return Ok(());
    }

    // Several nodes have this timer. The first one makes the backup, and the others find it.
    let since = now() - TIMERS_APART;
    in_turn(host, stanza, || async {
        let backups = backups_in(host, stanza, store).await?;
        let mut new = backups.iter().filter(|it| it.finished >= since);
        if new.any(|it| it.kind == kind || it.kind == "full") {
            return Ok(());
        }
        into_bucket(host, stanza, kind).await?;
        expire_earlier(host, stanza, store).await;
        Ok(())
    })
    .await
}

/// Removes database nodes that do not answer from pgBackRest's settings for the next backup:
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

/// A failure is only logged: it is no reason to repeat the backup, and the next one tries again.
async fn expire_earlier(host: &dyn Host, stanza: &str, store: Store) {
    if let Err(error) = generations::expire(host, stanza, store).await {
        tracing::warn!("cannot remove backups with earlier passphrases: {error}");
    }
}

/// Makes a backup into the bucket for an operator, after any that is running.
pub(crate) async fn requested(
    host: &dyn Host,
    stanza: &str,
    full: bool,
) -> Result<(), ComponentError> {
    in_turn(host, stanza, || async {
        if full {
            // The repository may belong to an earlier platform with the same name.
            let adopt = [&Store::S3.option(), IO_TIMEOUT, adopting(host, stanza, Store::S3).await?];
            host.run_ok(&pgbackrest(stanza).args(adopt)).await?;
        }
        into_bucket(host, stanza, if full { "full" } else { "diff" }).await
    })
    .await
}

/// Does work as the bucket's only writer. Waits for other writers, and for other backups.
async fn in_turn<Work: Future<Output = Result<(), ComponentError>>>(
    host: &dyn Host,
    stanza: &str,
    work: impl Fn() -> Work,
) -> Result<(), ComponentError> {
    let waiting = Stopwatch::start();
    while waiting.elapsed() < LONG {
        match bucket_lease::holding(host, stanza, work()).await? {
            None | Some(Err(ComponentError::Host(HostError::Status { status: LOCKED, .. }))) => {}
            Some(result) => return result,
        }

        // Nodes that have tried at the same time must not do so again.
        let spread = Duration::from_millis(now().subsec_microsecond().unsigned_abs().into()) / 50;
        pause_for(spread + (waiting.elapsed() / 10).min(Duration::from_mins(2))).await;
    }
    Err(failure("other backups have been running for a week".to_owned()))
}

async fn into_bucket(host: &dyn Host, stanza: &str, kind: &str) -> Result<(), ComponentError> {
    for node in leave_out_silent(host, Store::S3).await? {
        tracing::warn!("continuing without {node}: no answer");
    }
    run(host, stanza, Store::S3.reachable_config(), kind).await?;
    note_end(host, now()).await
}

/// Records the time of the newest backup in the bucket, for the metrics.
pub(crate) async fn note_end(host: &dyn Host, time: Timestamp) -> Result<(), ComponentError> {
    let date = format!("--date=@{}", time.as_second());
    host.run_ok(&Command::new("touch").args([&date, S3_END_PATH]).user(USER)).await?;
    Ok(())
}

/// Runs pgBackRest's backup with the settings in a file. Reads from the primary if the replica is
/// not following it.
pub(crate) async fn run(
    host: &dyn Host,
    stanza: &str,
    config: &str,
    kind: &str,
) -> Result<(), HostError> {
    let options =
        [format!("--config={config}"), format!("--stanza={stanza}"), format!("--type={kind}")];
    let backup = Command::new("pgbackrest").args(options).user(USER).deadline(LONG);
    let logging = ["--log-level-console=off", "--log-level-stderr=warn", "--no-log-timestamp"];
    // Its processes read the settings again, and must not follow a new passphrase's path.
    let path = generations::first_path(host, config).await?;
    let path = path.map(|(number, path)| format!("--repo{number}-path={path}"));
    let backup = backup.args(logging).args(path).arg("backup");

    let watch = Stopwatch::start();
    let output = match stall::run_ok(host, &backup).await {
        Err(error @ HostError::Status { status, .. })
            if REPLICA_BEHIND.contains(&status) && watch.elapsed() < BEGINNING =>
        {
            tracing::warn!("trying the primary instead of a replica: {error}");
            stall::run_ok(host, &backup.arg("--backup-standby=n")).await?
        }
        result => result?,
    };

    for warning in output.stderr_tail().lines() {
        tracing::warn!("{warning}");
    }
    Ok(())
}

/// Returns whether a backup has failed only because another one is running.
pub(crate) fn is_locked(error: &HostError) -> bool {
    matches!(error, HostError::Status { status: LOCKED, .. })
}
