//! Runs restic. Passwords are in its environment, which only its own user and root can read.

use std::collections::BTreeSet;
use std::time::Duration;

use camino::Utf8Path;
use ennead_components::COPY_DEADLINE_S;
use ennead_components::volume_backup::{BackupKey, Kind};
use ennead_host::{Command, Host as _, Output, files};
use ennead_model::sha256_hex;
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};
use serde::Deserialize;

use super::{Result, VolumeError, host};

/// Timeout for listing backups. Without it, restic would retry a dead server for minutes.
const LIST_MAX: Duration = Duration::from_secs(30);
/// Runs a command in a directory below which the kernel follows no symbolic link. An application
/// could replace any of its directories with a link at any time.
const WITHOUT_LINKS: &str =
    r#"mount --bind -o nosymfollow,nodev,nosuid "$0" "$0" && cd "$0" && exec "$@""#;
/// Exit codes of restic. Source: its manual, "Scripting".
pub(super) const SOME_FILES_UNREADABLE: i32 = 3;
const NO_REPOSITORY: i32 = 10;
/// The status after `SIGKILL`.
const KILLED: i32 = 128 + 9;

/// Length of a backup's ID: 64 bits, too many to find another backup with the same.
const ID_DIGITS: usize = 16;

/// A backup in one repository, as restic lists it.
#[derive(Debug, Deserialize)]
pub(super) struct Snapshot {
    pub(super) id: String,
    pub(super) time: Timestamp,
    /// The digest of all its files.
    tree: String,
    #[serde(default)]
    tags: Vec<String>,
    #[serde(default)]
    pub(super) summary: Summary,
}

#[derive(Debug, Default, Deserialize)]
pub(super) struct Summary {
    pub(super) total_bytes_processed: u64,
}

impl Snapshot {
    /// Returns the ID that operators see. restic's own differs between repositories, and the time
    /// alone is whatever the sender chose.
    pub(super) fn backup_id(&self) -> String {
        let mut id = sha256_hex(format!("{} {} {}", self.time, self.kind().tag(), self.tree));
        id.truncate(ID_DIGITS);
        id
    }

    pub(super) fn kind(&self) -> Kind {
        let is_tagged = |kind: &Kind| self.tags.iter().any(|tag| tag == kind.tag());
        [Kind::Frozen, Kind::BeforeRestore].into_iter().find(is_tagged).unwrap_or(Kind::Live)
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
    let restic = match memory_kib() {
        Some(kib) => restic.env("GOMEMLIMIT", format!("{}KiB", kib / 3)),
        None => restic,
    };
    passwords.into_iter().fold(restic, |restic, name| restic.env(name, key.password()))
}

fn memory_kib() -> Option<u64> {
    let text = files::read_text("/proc/meminfo".into()).ok()??;
    text.strip_prefix("MemTotal:")?.split_whitespace().next()?.parse().ok()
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

    /// Like [`Self::command`], but waits for maintenance of the repository to end.
    pub(super) fn patient(&self, args: &[&str]) -> Command {
        self.command(args).arg("--retry-lock=30m")
    }

    /// Runs a command. The exit codes in `accepted` count as success.
    pub(super) async fn run(&self, command: &Command, accepted: &[i32]) -> Result<Output> {
        let name = self.name;
        let output = host().run(command).await.map_err(|error| match error {
            ennead_host::HostError::Deadline { .. } => VolumeError(format!(
                "{name}: restic did not end within {} s",
                command.deadline.as_secs()
            )),
            other => other.into(),
        })?;

        if output.success() || accepted.contains(&output.status) {
            return Ok(output);
        }
        if output.status == KILLED {
            return Err(VolumeError(format!(
                "{name}: restic was killed, probably because it needs more than half of the \
                 node's memory; split the volume's largest directory, or use a larger server"
            )));
        }
        Err(VolumeError(format!("{name}: {}", ennead_host::one_line(&output.stderr_tail()))))
    }

    pub(super) async fn create_if_missing(&self) -> Result<()> {
        let config = self.command(&["cat", "config", "--no-lock"]).deadline(LIST_MAX);
        if self.run(&config, &[NO_REPOSITORY]).await?.status == NO_REPOSITORY {
            self.run(&self.command(&["init"]), &[]).await?;
        }
        Ok(())
    }

    pub(super) async fn snapshots(&self) -> Result<Vec<Snapshot>> {
        let list = self.command(&["snapshots", "--json", "--no-lock"]).deadline(LIST_MAX);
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
    /// expire, which would otherwise be copied back and forth forever.
    pub(super) async fn replicate(&self, retention_days: u32) -> Result<()> {
        let times = self.answers.iter().flat_map(|(_, all)| all).map(|snapshot| snapshot.time);
        let now = ennead_host::clock::now();
        let Some(newest) = times.filter(|time| *time <= now).max() else { return Ok(()) };
        let retention = SignedDuration::from_hours(24 * i64::from(retention_days));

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
                    let copy =
                        target.patient(&["copy", "--quiet", "--from-repo", &source.location]);
                    target.run(&copy.args(ids), &[]).await?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copies_share_an_id_and_a_forgery_of_the_same_time_has_another() {
        let id = |id: &str, tree: &str| {
            let listed =
                serde_json::json!({ "id": id, "time": "2026-12-01T10:00:00Z", "tree": tree });
            serde_json::from_value::<Snapshot>(listed).unwrap().backup_id()
        };

        assert_eq!(id("here", "real"), id("there", "real"));
        assert_ne!(id("here", "real"), id("here", "forged"));
    }
}
