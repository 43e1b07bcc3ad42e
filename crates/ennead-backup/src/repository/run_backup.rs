//! Makes backups on the repository's side: for timers, and into the bucket for an operator.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_components::backup::disk_or_bucket::Store;
use ennead_components::component::ComponentError;
use ennead_components::postgres::USER;
use ennead_components::stall;
use ennead_host::clock::{Stopwatch, now, pause_for};
use ennead_host::{Command, Host, HostError};
use jiff::{SignedDuration, Timestamp};

use super::contents::backups_in;
use super::setup::adopting;
use super::{bucket_lease, generations};
use crate::failure;
use crate::pgbackrest::{LONG, short};

/// pgBackRest's status while another backup runs.
const LOCKED: i32 = 50;
/// Its status if no instance is the primary.
const NO_PRIMARY: i32 = 56;
/// Its status after a signal to stop.
const TERMINATED: i32 = 63;
/// Its statuses for a replica that is on an earlier timeline, and for one that does not advance.
const REPLICA_BEHIND: [i32; 2] = [58, 82];
/// Its status if a database node has closed the connection.
const DISCONNECTED: i32 = 101;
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
        run(host, stanza, store.config(), kind, log).await?;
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
            let adopt = adopting(host, stanza, Store::S3).await?;
            host.run_ok(&short(host, stanza, &[Store::S3.option()]).await?.arg(adopt)).await?;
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
    run_with_repeats(host, stanza, Store::S3, kind, log).await?;
    note_end(host, now()).await
}

fn log(text: &str) {
    tracing::warn!("{text}");
}

/// Records the time of the newest backup in the bucket, for the metrics.
pub(crate) async fn note_end(host: &dyn Host, time: Timestamp) -> Result<(), ComponentError> {
    let date = format!("--date=@{}", time.as_second());
    host.run_ok(&Command::new("touch").args([&date, S3_END_PATH]).user(USER)).await?;
    Ok(())
}

/// Makes a backup with the settings that [`leave_out_silent`] has written. If it fails, repeats it
/// with the instances that answer then. `tell` gets what the operator should know.
pub(super) async fn run_with_repeats(
    host: &dyn Host,
    stanza: &str,
    store: Store,
    kind: &str,
    tell: fn(&str),
) -> Result<(), ComponentError> {
    let mut repeats: BTreeMap<i32, u64> = BTreeMap::new();
    loop {
        let result = run(host, stanza, store.reachable_config(), kind, tell).await;
        let Err(HostError::Status { status, .. }) = result else { return Ok(result?) };
        let done = repeats.get(&status).copied().unwrap_or(0);
        if done == repeats_max(status) {
            return Ok(result?);
        }

        if repeats.is_empty() {
            tell("the backup has failed; trying again with the database nodes that answer");
        }
        repeats.insert(status, done + 1);
        pause_for(Duration::from_secs(done)).await;
        leave_out_silent(host, store).await?;
    }
}

/// Returns how often a backup is repeated that has ended with this status.
fn repeats_max(status: i32) -> u64 {
    match status {
        LOCKED | TERMINATED | stall::STATUS => 0,
        // The pauses add up to three minutes, for a failover.
        NO_PRIMARY => 20,
        // If this node lost power during a backup, a replica holds that backup's lock until it next
        // sends something: within two minutes, which is what these pauses add up to.
        DISCONNECTED => 16,
        // A lost instance has no status of its own: that depends on what pgBackRest was doing.
        _ => 2,
    }
}

/// Runs pgBackRest's backup with the settings in a file. Reads from the primary if the replica is
/// not following it.
async fn run(
    host: &dyn Host,
    stanza: &str,
    config: &str,
    kind: &str,
    tell: fn(&str),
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
        Err(HostError::Status { status, .. })
            if REPLICA_BEHIND.contains(&status) && watch.elapsed() < BEGINNING =>
        {
            tell("the replica may be behind; trying the primary instead");
            stall::run_ok(host, &backup.arg("--backup-standby=n")).await?
        }
        result => result?,
    };

    for line in output.stderr_tail().lines() {
        if let Some((_, warning)) = line.split_once("WARN: ") {
            tell(&format!("pgBackRest warns: {warning}"));
        }
    }
    Ok(())
}

/// Returns whether a backup has failed only because another one is running.
pub(super) fn is_locked(error: &ComponentError) -> bool {
    matches!(error, ComponentError::Host(HostError::Status { status: LOCKED, .. }))
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;

    use super::*;

    /// Returns whether a backup is made if pgBackRest ends like this, and the programs that ran.
    async fn back_up(statuses: &[i32]) -> (bool, String) {
        let mut host = FakeHost::new("n1").answer("sh", 0, "");
        for status in statuses {
            host = host.answer("pgbackrest", *status, "");
        }
        let made = run_with_repeats(&host, "shop", Store::Disk, "full", log).await;

        let lines = host.lines();
        let programs: Vec<&str> = lines.iter().filter_map(|it| it.split(' ').next()).collect();
        (made.is_ok(), programs.join(" "))
    }

    #[tokio::test]
    async fn a_backup_that_loses_its_instance_is_repeated_with_those_that_answer() {
        let thrice = "pgbackrest sh pgbackrest sh pgbackrest".to_owned();
        assert_eq!(back_up(&[42, NO_PRIMARY, 0]).await, (true, thrice.clone()));
        assert_eq!(back_up(&[42]).await, (false, thrice));
        assert_eq!(back_up(&[LOCKED]).await, (false, "pgbackrest".to_owned()));
    }
}
