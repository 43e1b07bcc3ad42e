//! Waits for a replica that copies the database or replays WAL, for as long as it advances.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ennead_host::clock::{Stopwatch, pause_for, wait_until, while_it_advances};
use ennead_host::{FileWrite, Host};

use super::NAME;
use super::apply::failure;
use super::client::query;
use super::copy::Copy;
use super::replay::Replay;
use crate::component::ComponentError;
use crate::{COPY_DEADLINE_S, PROGRESS_DIR};

/// A replica that lacks more bytes of WAL than this is catching up.
pub(super) const NEAR: u64 = 64 << 20;

/// How long an instance may neither lead nor follow, unless its copy or its replay advances.
const STALLED: Duration = Duration::from_secs(590);
/// How long a replica that follows may fail to get closer to the primary.
const NOT_GAINING: Duration = Duration::from_mins(1);
/// Initial pause between attempts.
const PAUSE: Duration = Duration::from_millis(250);
/// Pause between two checks of the progress.
const PROGRESS_PAUSE: Duration = Duration::from_secs(5);

const LAG: &str = "SELECT latest_end_lsn - pg_last_wal_replay_lsn() FROM pg_stat_wal_receiver";

/// Describes a replica that lacks this many bytes of WAL.
pub(super) fn describe(behind: u64) -> String {
    format!("it is catching up, and is {} MiB of WAL behind the primary", behind >> 20)
}

/// Repeats an attempt that succeeds once the instance leads or follows.
///
/// # Errors
/// It has not succeeded, and the instance has stopped advancing.
pub(super) async fn until_settled<T, F: Future<Output = Result<T, String>>>(
    host: &dyn Host,
    attempt: impl Fn() -> F,
) -> Result<T, ComponentError> {
    let last_error = Mutex::new(String::new());
    let settled = wait_until(Duration::from_secs(COPY_DEADLINE_S.into()), PAUSE, || async {
        attempt().await.inspect_err(|why: &String| {
            why.clone_into(&mut last_error.lock().unwrap_or_else(PoisonError::into_inner));
        })
    });

    let advances = AtomicUsize::new(0);
    let settled = tokio::select! {
        settled = while_it_advances(STALLED, &advances, settled) => settled,
        () = count_advances(host, &advances) => None,
    };

    settled.and_then(Result::ok).ok_or_else(|| {
        let why = last_error.lock().unwrap_or_else(PoisonError::into_inner);
        failure(format!(
            "it is neither the primary nor a replica, and is making no progress in copying the \
             database or replaying WAL; see `journalctl -u patroni -u ennead-rejoin`; last seen: \
             {why}"
        ))
    })
}

/// Counts and reports the progress of a copy, and of the replay after it. Never returns.
async fn count_advances(host: &dyn Host, advances: &AtomicUsize) {
    let (mut copied, mut replayed) = (0, 0);
    loop {
        pause_for(PROGRESS_PAUSE).await;

        let line = if let Some(copy) = Copy::find(host).await.filter(|it| it.done != copied) {
            // After a restore, the new copy may be earlier in the WAL than the old one.
            (copied, replayed) = (copy.done, 0);
            copy.describe()
        } else if let Some(replay) = Replay::find(host).await.filter(|it| it.segment > replayed) {
            replayed = replay.segment;
            replay.behind(host).await.map_or_else(|| "it replays WAL".to_owned(), describe)
        } else {
            continue;
        };

        advances.fetch_add(1, Ordering::Relaxed);
        report(host, line).await;
    }
}

/// Waits until a replica that follows is near the primary, so that it could take over quickly. One
/// that gets no closer does not fail: it works, and `ReplicaBehind` reports it.
pub(super) async fn until_near(host: &dyn Host) {
    let (mut least, mut since) = (u64::MAX, Stopwatch::start());
    while let Some(behind) = lag(host).await.filter(|behind| *behind > NEAR) {
        if behind < least {
            (least, since) = (behind, Stopwatch::start());
        } else if since.elapsed() > NOT_GAINING {
            return;
        }

        report(host, describe(behind)).await;
        pause_for(PROGRESS_PAUSE).await;
    }
}

/// Returns the bytes of WAL that a replica has not replayed; `None` unless it follows.
async fn lag(host: &dyn Host) -> Option<u64> {
    host.run_ok(&query(LAG)).await.ok()?.stdout_text().trim().parse().ok()
}

/// Leaves a line for the command that waits.
async fn report(host: &dyn Host, line: String) {
    let (path, root) = (format!("{PROGRESS_DIR}/{NAME}").into(), || "root".to_owned());
    let file = FileWrite { path, content: line.into(), owner: root(), group: root(), mode: 0o644 };
    // The work continues even if its progress cannot be reported.
    let _ = host.make_directory(PROGRESS_DIR.into(), "root", "root", 0o755).await;
    let _ = host.write(&file).await;
}
