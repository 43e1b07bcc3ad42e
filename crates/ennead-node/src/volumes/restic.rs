//! Runs restic. Passwords are in its environment, which only its own user and root can read.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::time::Duration;

use camino::Utf8Path;
use ennead_components::volume_backup::BackupKey;
use ennead_components::{COPY_DEADLINE_S, stall};
use ennead_host::local::read_lines;
use ennead_host::{Command, HostError, Output, clock, one_line, procfs};
use futures::future::join_all;
use jiff::SignedDuration;
use serde::Deserialize;

use super::snapshot::{Entry, Snapshot};
use super::waiting::{self, Waiting};
use super::{Result, VolumeError, host};

/// Timeout for listing backups. Without it, restic would retry a dead server for minutes.
const LIST_MAX: Duration = Duration::from_secs(30);
/// The same for a bucket, where that takes six requests in a row, and each may be slow.
const BUCKET_LIST_MAX: Duration = Duration::from_mins(3);
/// Runs a command in a directory below which the kernel follows no symbolic link. An application
/// could replace any of its directories with a link at any time.
const WITHOUT_LINKS: &str =
    r#"mount --bind -o nosymfollow,nodev,nosuid "$0" "$0" && cd "$0" && exec "$@""#;
/// Exit codes of restic. Source: its manual, "Scripting".
pub(super) const SOME_FILES_UNREADABLE: i32 = 3;
const NO_REPOSITORY: i32 = 10;
const LOCKED: i32 = 11;
/// The status after `SIGKILL`.
const KILLED: i32 = 128 + 9;

/// Why restic did not succeed.
pub(super) struct Failure {
    pub(super) cause: Cause,
    pub(super) error: VolumeError,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    Locked,
    TooSlow,
    Other,
}

pub(super) type Attempt<T> = std::result::Result<T, Failure>;

impl From<Failure> for VolumeError {
    fn from(failure: Failure) -> Self {
        failure.error
    }
}

impl From<VolumeError> for Failure {
    fn from(error: VolumeError) -> Self {
        Self { cause: Cause::Other, error }
    }
}

/// The repository of one volume, on a node or in the bucket.
pub(super) struct Repository<'a> {
    /// What messages call it.
    pub(super) name: &'a str,
    /// Its path or URL, without a login.
    pub(super) location: String,
    /// restic, with the options and the environment that all repositories of this volume need.
    pub(super) restic: &'a Command,
}

/// Returns restic with a volume's password.
pub(super) fn program(key: &BackupKey) -> Command {
    let passwords = ["RESTIC_PASSWORD", "RESTIC_FROM_PASSWORD"];
    let restic = Command::new("restic").deadline(Duration::from_secs(COPY_DEADLINE_S.into()));
    // Otherwise, Go lets the heap grow to twice what is in use, also beyond the unit's limit.
    let restic = match procfs::memory() {
        Some(memory) => restic.env("GOMEMLIMIT", format!("{}KiB", memory.mem_total / 1024 / 3)),
        None => restic,
    };
    passwords.into_iter().fold(restic, |restic, name| restic.env(name, key.password()))
}

/// Makes a command run in a directory, and follow no symbolic link there.
pub(super) fn inside(directory: &Utf8Path, command: Command) -> Command {
    // With private mounts, the command would keep volumes mounted that the worker gives up in the
    // meantime.
    let enter = [
        "--mount",
        "--propagation=slave",
        "sh",
        "-c",
        WITHOUT_LINKS,
        directory.as_str(),
        &command.program,
    ];
    let args = enter.map(str::to_owned).into_iter().chain(command.args.clone()).collect();
    Command { program: "unshare".to_owned(), args, ..command }
}

impl Repository<'_> {
    pub(super) fn command(&self, args: &[&str]) -> Command {
        self.restic.clone().args(["--repo", &self.location]).args(args.iter().copied())
    }

    /// Returns the command that reads a file or directory of a snapshot, and discards it.
    pub(super) fn read(&self, id: &str, path: &str) -> Command {
        self.command(&["dump", "--no-lock", "--quiet", "--target=/dev/null", id, path])
    }

    /// Runs a command. The exit codes in `accepted` count as success.
    pub(super) async fn run(&self, command: &Command, accepted: &[i32]) -> Attempt<Output> {
        match stall::run(&host(), command).await {
            Ok(output) if output.success() || accepted.contains(&output.status) => Ok(output),
            Ok(output) => Err(self.failure(&output)),
            Err(HostError::Deadline { .. }) => Err(self.too_slow(command)),
            Err(other) => Err(VolumeError::from(other).into()),
        }
    }

    fn too_slow(&self, command: &Command) -> Failure {
        let (name, seconds) = (self.name, command.deadline.as_secs());
        let error = VolumeError(format!("{name}: restic did not end within {seconds} s"));
        Failure { cause: Cause::TooSlow, error }
    }

    fn failure(&self, output: &Output) -> Failure {
        /// The last line of a command with `--json`.
        #[derive(Deserialize)]
        struct Exit {
            message: String,
        }

        let text = output.stderr_tail();
        let exit = text.lines().last().and_then(|line| serde_json::from_str::<Exit>(line).ok());
        let text = exit.map_or(text, |exit| exit.message);

        let (cause, why) = match output.status {
            LOCKED => {
                // The other lines advise `restic unlock`, and change every second.
                let holder = text.lines().find_map(|line| line.split_once(" by "));
                let holder = holder.map_or("another process", |(_, holder)| holder);
                (Cause::Locked, format!("the repository is locked by {holder}"))
            }
            KILLED => {
                let why = "restic was killed, probably because it needs more than half of the \
                           node's memory; split the volume's largest directory, or use a larger \
                           server";
                (Cause::Other, why.to_owned())
            }
            _ => (Cause::Other, one_line(&text)),
        };
        Failure { cause, error: VolumeError(format!("{}: {why}", self.name)) }
    }

    /// Passes on each entry of a snapshot, or only a path and what is directly in it. Returns the
    /// snapshot.
    pub(super) async fn list(
        &self,
        id: &str,
        path: Option<&str>,
        mut report: impl FnMut(Entry),
    ) -> Attempt<Snapshot> {
        let mut snapshot = None;
        let job = stall::Job::marked();
        let command = job.marking(&self.command(&["ls", "--json", "--no-lock", id]).args(path));
        let listed = read_lines(&command, |line| {
            if let Ok(entry) = serde_json::from_slice(line) {
                report(entry);
            } else if snapshot.is_none() {
                snapshot = serde_json::from_slice(line).ok();
            }
            ControlFlow::Continue(())
        });

        let output = job.watch(&host(), clock::timeout(command.deadline, listed)).await;
        let stalled = || VolumeError(format!("{}: restic {}", self.name, stall::STALLED));
        let output = output.ok_or_else(stalled)?;
        let output = output.ok_or_else(|| self.too_slow(&command))?.map_err(VolumeError::from)?;
        if !output.success() {
            return Err(self.failure(&output));
        }
        Ok(snapshot
            .ok_or_else(|| VolumeError(format!("{}: restic did not list {id}", self.name)))?)
    }

    /// Returns the timeout for reading a few small files.
    pub(super) fn list_max(&self) -> Duration {
        if self.location.starts_with("s3:") { BUCKET_LIST_MAX } else { LIST_MAX }
    }

    pub(super) async fn exists(&self) -> Result<bool> {
        let config = self.command(&["cat", "config", "--no-lock"]).deadline(self.list_max());
        Ok(self.run(&config, &[NO_REPOSITORY]).await?.status != NO_REPOSITORY)
    }

    pub(super) async fn create_if_missing(&self) -> Result<()> {
        if !self.exists().await? {
            self.run(&self.command(&["init"]), &[]).await?;
        }
        Ok(())
    }

    pub(super) async fn snapshots(&self) -> Result<Vec<Snapshot>> {
        let list = self.command(&["snapshots", "--json", "--no-lock"]).deadline(self.list_max());
        serde_json::from_slice(&self.run(&list, &[]).await?.stdout).map_err(|error| {
            VolumeError(format!("{}: restic's list of backups is malformed: {error}", self.name))
        })
    }
}

/// The repositories that answer, with their backups, and the errors of the others.
pub(super) struct Listing<'r> {
    pub(super) answers: Vec<(&'r Repository<'r>, Vec<Snapshot>)>,
    pub(super) errors: Vec<VolumeError>,
}

impl<'r> Listing<'r> {
    /// Asks all repositories. Fails if none answers.
    pub(super) async fn of(repositories: &'r [Repository<'r>]) -> Result<Self> {
        let mut listing = Self { answers: Vec::new(), errors: Vec::new() };
        let listed = join_all(repositories.iter().map(Repository::snapshots)).await;
        for (repository, snapshots) in repositories.iter().zip(listed) {
            match snapshots {
                Ok(snapshots) => listing.answers.push((repository, snapshots)),
                Err(error) => listing.errors.push(error),
            }
        }

        if listing.answers.is_empty() {
            let first = listing.errors.into_iter().next();
            return Err(
                first.unwrap_or_else(|| VolumeError("the platform has no backups".to_owned()))
            );
        }
        Ok(listing)
    }

    /// Copies to each repository the backups that only others have. Skips backups that are about to
    /// expire, which would otherwise be copied back and forth forever. Returns the first error.
    pub(super) async fn replicate(&self, retention_days: u32, waiting: &Waiting<'_>) -> Result<()> {
        let times = self.answers.iter().flat_map(|(_, all)| all).map(|snapshot| snapshot.time);
        let now = clock::now();
        let Some(newest) = times.filter(|time| *time <= now).max() else { return Ok(()) };
        let retention = SignedDuration::from_hours(24 * i64::from(retention_days));

        let mut result = Ok(());
        for (target, existing) in &self.answers {
            let mut present: BTreeSet<String> = existing.iter().map(Snapshot::backup_id).collect();
            for (source, snapshots) in &self.answers {
                let mut ids = Vec::new();
                for snapshot in snapshots {
                    let is_retained = newest.duration_since(snapshot.time) < retention;
                    if is_retained && present.insert(snapshot.backup_id()) {
                        ids.push(snapshot.id.as_str());
                    }
                }

                if !ids.is_empty() {
                    // Only the target is locked, so that no lock keeps a backup from a new node.
                    let copy = ["copy", "--quiet", "--no-lock", "--from-repo", &source.location];
                    let copy = target.command(&copy).args(ids);
                    let copied = waiting.until_unlocked(waiting::SHORT, || target.run(&copy, &[]));
                    result = result.and(copied.await.map(drop));
                }
            }
        }
        Ok(result?)
    }
}
