//! The daemon's status, in a file that is replaced every second. `ennead status` and alerts read
//! it.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use camino::Utf8Path;
use ennead_host::clock::{now, pause_for};
use ennead_host::{HostError, files};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use thiserror::Error;
use tokio::time::timeout;

use crate::notify;
use sd_notify::NotifyState;

/// Path of the file.
pub const STATUS_FILE: &str = "/run/ennead/entry.json";
const WRITE_EVERY: Duration = Duration::from_secs(1);
/// Age in seconds after which the file is stale, because the daemon hangs or is dead.
const AGE_MAX_S: i64 = 10;
/// Seconds for which a task may fail, for example during an election in etcd or a restart of the
/// cloud's API.
const FAILURE_MAX_S: i64 = 60;

/// The daemon's state.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Status {
    /// When this was written.
    at: Timestamp,
    /// Whether this node should hold the site's floating IPs: it is Keepalived's master, or no
    /// other load balancer can hold them.
    pub(super) is_master: bool,
    /// Why this node cannot serve users well.
    pub(super) fault: Option<String>,
    /// The addresses of other sites that this node holds as a standby.
    #[serde(default)]
    pub(super) borrowed: Vec<Ipv4Addr>,
    /// Tasks that fail, and since when.
    #[serde(default)]
    pub(super) failures: BTreeMap<String, Failure>,
    /// Remaining fraction of the lifetime of each name's certificate, from 1 to 0.
    pub(super) life_left: BTreeMap<String, f64>,
    /// Names whose certificate could not be ordered, with the reason. Empty unless this node leads.
    pub(super) failed_orders: BTreeMap<String, String>,
}

/// Why a task fails.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Failure {
    since: Timestamp,
    why: String,
}

/// Why this node cannot serve users as it should.
#[derive(Debug, Error)]
pub enum StatusError {
    /// The file cannot be read.
    #[error(transparent)]
    Host(#[from] HostError),
    /// The file is missing, stale or malformed.
    #[error(
        "{path} is missing, stale or malformed: the daemon hangs or is dead; see `journalctl -u ennead-entry`"
    )]
    Silent {
        /// The file.
        path: String,
    },
    /// A task keeps failing.
    #[error("{0}")]
    Troubled(String),
}

impl Status {
    /// Returns the last status that the daemon wrote, unless it is stale.
    pub fn read(path: &Utf8Path, now: Timestamp) -> Result<Self, StatusError> {
        let text = files::read_text(path)?.unwrap_or_default();
        let status: Option<Self> = serde_json::from_str(&text).ok();
        let is_fresh = |status: &Self| (now.as_second() - status.at.as_second()).abs() <= AGE_MAX_S;
        status.filter(is_fresh).ok_or_else(|| StatusError::Silent { path: path.to_string() })
    }

    /// Checks that the daemon's tasks succeed.
    ///
    /// # Errors
    /// [`StatusError::Troubled`] if a task has failed for too long.
    pub fn require_health(&self) -> Result<(), StatusError> {
        let lasts =
            |failure: &&Failure| self.at.as_second() - failure.since.as_second() > FAILURE_MAX_S;
        let lasting = self.failures.values().filter(lasts).map(|it| it.why.as_str());
        let reasons: Vec<&str> = lasting.collect();
        if reasons.is_empty() { Ok(()) } else { Err(StatusError::Troubled(reasons.join("; "))) }
    }
}

/// The status, as the daemon's tasks update it.
#[derive(Debug)]
pub(crate) struct Board(Mutex<Status>);

impl Board {
    pub(crate) fn new() -> Self {
        Self(Mutex::new(Status {
            at: now(),
            is_master: false,
            fault: None,
            borrowed: Vec::new(),
            failures: BTreeMap::new(),
            life_left: BTreeMap::new(),
            failed_orders: BTreeMap::new(),
        }))
    }

    pub(super) fn change(&self, change: impl FnOnce(&mut Status)) {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// Runs one round of a task, with a timeout, and records whether it failed.
    pub(super) async fn round<T>(
        &self,
        task: &str,
        limit: Duration,
        round: impl Future<Output = Result<T, String>>,
    ) -> Option<T> {
        let late = || Err(format!("not done within {} s", limit.as_secs()));
        let result = timeout(limit, round).await.unwrap_or_else(|_| late());

        self.change(|status| match &result {
            Ok(_) => drop(status.failures.remove(task)),
            Err(why) => {
                tracing::warn!(why, "{task}");
                let why = format!("{task}: {why}");
                let new = Failure { since: now(), why: why.clone() };
                status.failures.entry(task.to_owned()).or_insert(new).why = why;
            }
        });
        result.ok()
    }

    /// Writes the file, and tells systemd that the daemon is alive. Never returns.
    pub(super) async fn publish(&self, path: &Utf8Path) {
        notify(NotifyState::Ready);
        loop {
            let mut text = String::new();
            self.change(|status| {
                status.at = now();
                text = serde_json::to_string(status).unwrap_or_default();
            });

            if let Err(error) = files::write(path, text + "\n") {
                tracing::warn!(%error, "the status was not written");
            }
            notify(NotifyState::Watchdog);
            pause_for(WRITE_EVERY).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_that_fails_or_hangs_for_a_minute_is_reported() {
        let (board, limit) = (Board::new(), Duration::from_millis(10));
        assert_eq!(board.round("a task", limit, async { Ok(7) }).await, Some(7));
        board.round::<()>("a task", limit, std::future::pending()).await;
        board.round::<()>("another", limit, async { Err("no token".to_owned()) }).await;

        let mut status = board.0.into_inner().unwrap();
        status.require_health().unwrap();
        let begun = now().as_second();
        let later = |s| Timestamp::from_second(begun + s).unwrap();
        status.at = later(70);
        let error = status.require_health().unwrap_err().to_string();
        assert_eq!(error, "a task: not done within 0 s; another: no token");

        let dir = tempfile::tempdir().unwrap();
        let path = camino::Utf8PathBuf::from_path_buf(dir.path().join("entry.json")).unwrap();
        assert!(Status::read(&path, later(70)).is_err(), "it does not exist");
        files::write(&path, serde_json::to_string(&status).unwrap()).unwrap();
        Status::read(&path, later(80)).unwrap();
        assert!(Status::read(&path, later(82)).is_err(), "the daemon hangs");
    }
}
