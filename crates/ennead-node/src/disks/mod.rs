//! `ennead node disks`: keeps directories encrypted, or on the volume. The README of the component
//! `disks` has the design.
//!
//! A protected directory is a bind mount of its *backing directory*, which is in the encrypted
//! directory or on the volume. Each command can be killed at any point: the next one continues.

mod backing;
mod copy;
mod encrypted;
mod fscrypt;
mod mount;
mod relocate;
mod scratch;
mod serial;
mod users;
mod volume;

use std::collections::BTreeSet;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::COPY_DEADLINE_S;
use ennead_components::disks::{PROBLEM_PATH, SETTINGS_PATH, Settings, Status};
use ennead_host::clock::pause_for;
use ennead_host::{Command, Host, HostError, files};

pub(crate) use self::encrypted::EncryptedDir;
pub use self::scratch::{close_scratch, open_scratch};
pub(crate) use self::serial::own_device;
pub(crate) use self::volume::{allow_encryption, device_path, grow_file_system, space};
use crate::problem::Problem;

/// Where the backing directories are, on the server's own disk and on the volume.
const DISK: &str = "/var/lib/ennead-disk";
const VOLUME: &str = "/mnt/ennead-postgres";
const DATABASE: &str = "/var/lib/postgresql";
const JOURNAL: &str = "/var/log/journal";
const SCRATCH: &str = "/var/lib/ennead-scratch";
const LOCK: &str = "/run/ennead-disks.lock";
/// Pause between two attempts to unlock.
const PAUSE: Duration = Duration::from_secs(2);

/// Why a command failed: a sentence for the operator.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct DisksError(String);

impl From<Problem> for DisksError {
    fn from(problem: Problem) -> Self {
        Self(problem.error)
    }
}

/// Mounts and grows the volume, creates or unlocks the encrypted directories, and seals their keys.
pub async fn prepare(host: &dyn Host, recovery_key: &str) -> Result<(), DisksError> {
    Ok(exclusively(host, async |disks| disks.prepare(recovery_key).await).await?)
}

/// Waits until all directories are mounted, for as long as that takes. [`PROBLEM_PATH`] says what
/// it waits for.
pub async fn open(host: &dyn Host) {
    let mut reported = String::new();
    while let Err(problem) = exclusively(host, async |disks| disks.open(None).await).await {
        if problem.error != reported {
            tracing::warn!("{}", problem.error);
            reported = problem.error;
        }
        // The log has the problem too, and the next attempt writes the file again.
        let _ = files::write(PROBLEM_PATH.into(), &reported);
        pause_for(PAUSE).await;
    }
}

/// Moves the data of directories to where it belongs, and restarts the services that use them.
pub async fn move_dirs(host: &dyn Host, dirs: &[Utf8PathBuf]) -> Result<(), DisksError> {
    let work = async |disks: &Disks<'_>| {
        disks.open(None).await?;
        for dir in dirs {
            disks.relocate(dir).await?;
        }
        Ok(())
    };
    Ok(exclusively(host, work).await?)
}

/// Returns whether [`move_dirs`] has nothing to do.
pub fn are_moved(host: &dyn Host, dirs: &[Utf8PathBuf]) -> Result<bool, DisksError> {
    let disks = Disks::load(host)?;
    for dir in dirs {
        if disks.pending_target(dir)?.is_some() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns the component's facts and drift.
pub async fn observe(host: &dyn Host) -> Result<Status, DisksError> {
    Ok(Disks::load(host)?.observe().await?)
}

/// Runs `work` while no other command changes the disks. After a success, removes the recorded
/// problem.
async fn exclusively(
    host: &dyn Host,
    work: impl AsyncFnOnce(&Disks<'_>) -> Result<(), Problem>,
) -> Result<(), Problem> {
    let _lock = files::lock(LOCK.into())?;
    work(&Disks::load(host)?).await?;
    files::remove(PROBLEM_PATH.into())?;
    Ok(())
}

/// The disks of this node.
struct Disks<'a> {
    host: &'a dyn Host,
    settings: Settings,
}

impl<'a> Disks<'a> {
    fn load(host: &'a dyn Host) -> Result<Self, Problem> {
        let missing = || Problem::new(format!("{SETTINGS_PATH} is missing: `ennead up` writes it"));
        Ok(Self { host, settings: read_json(SETTINGS_PATH)?.ok_or_else(missing)? })
    }

    async fn run(&self, program: &str, args: &[&str]) -> Result<String, Problem> {
        run(self.host, program, args).await
    }

    fn encrypted_dirs(&self) -> Result<Vec<EncryptedDir<'a>>, Problem> {
        let roots: &[&str] = match (self.settings.encrypted, self.has_volume()?) {
            (false, _) => &[],
            (true, false) => &[DISK],
            (true, true) => &[DISK, VOLUME],
        };
        Ok(roots.iter().map(|root| EncryptedDir::new(self.host, root)).collect())
    }

    async fn prepare(&self, recovery_key: &str) -> Result<(), Problem> {
        files::make_private_directory(DISK.into())?;
        self.mount_volume().await?;

        for dir in self.encrypted_dirs()? {
            if !dir.exists()? {
                allow_encryption(self.host, &volume::device_of(self.host, dir.root).await?).await?;
                dir.create(recovery_key).await?;
            }
        }

        self.open(Some(recovery_key)).await?;
        for dir in self.encrypted_dirs()? {
            dir.seal(&self.settings.helpers, recovery_key).await?;
        }

        if self.pending_target(JOURNAL.into())?.is_some() {
            // Until the node is unlocked, the journal stays in memory.
            let condition = format!("ConditionPathIsMountPoint={JOURNAL}");
            drop_in("systemd-journal-flush.service", &condition)?;
            self.relocate(JOURNAL.into()).await?;
        }

        self.grow_volume().await
    }

    /// Unlocks what is encrypted, and mounts all directories.
    async fn open(&self, recovery_key: Option<&str>) -> Result<(), Problem> {
        self.mount_volume().await?;
        for dir in self.encrypted_dirs()? {
            if dir.exists()? {
                dir.unlock(&self.settings.helpers, recovery_key).await?;
            }
        }

        let backings = self.backings()?;
        let is_scratch_hidden = match backings.get(Utf8Path::new(SCRATCH)) {
            Some(backing) => !mount::is_mounted(SCRATCH.into(), &backing.path)?,
            None => false,
        };

        for (dir, backing) in &backings {
            self.mount(dir, backing).await?;
            // Old data that cannot be deleted must not keep the node from starting. The next move
            // reports it.
            if let Err(problem) = self.delete_previous(dir, backing).await {
                tracing::warn!("{}", problem.error);
            }
        }

        if is_scratch_hidden && files::exists("/etc/tmpfiles.d/ennead-backup.conf".into())? {
            // Restored copies are deleted at each boot.
            self.run("systemd-tmpfiles", &["--remove", "--boot", "ennead-backup.conf"]).await?;
        }

        if backings.contains_key(Utf8Path::new(JOURNAL)) {
            self.run("systemctl", &["start", "--no-block", "systemd-journal-flush.service"])
                .await?;
        }
        Ok(())
    }

    async fn observe(&self) -> Result<Status, Problem> {
        let backings = self.backings()?;
        let encrypted = backings.iter().filter(|(_, backing)| backing.is_encrypted());
        let mut observed = Status {
            folders: backings.len(),
            encrypted: encrypted.map(|(dir, _)| dir.to_string()).collect(),
            volume_used_percent: volume::used_percent()?,
            drift: Vec::new(),
        };

        let mut unsealed = BTreeSet::new();
        for dir in self.encrypted_dirs()?.iter().filter(|dir| dir.is_unlocked()) {
            let helpers = dir.helpers_without_seal(&self.settings.helpers).await;
            unsealed.extend(helpers.into_iter().map(|helper| &helper.name));
        }
        observed.drift.extend(unsealed.iter().map(|name| format!("{name} cannot unlock it yet")));

        if !files::exists(PROBLEM_PATH.into())? {
            for (dir, backing) in &backings {
                if !mount::is_mounted(dir, &backing.path)? && !backing.shows_previous(dir)? {
                    observed.drift.push(format!("{dir} is not mounted"));
                }
            }
        }

        Ok(observed)
    }
}

/// Runs a command, and returns its output. Most commands take longer with more data, so the
/// deadline here is generous and the order sets the effective one.
async fn run(host: &dyn Host, program: &str, args: &[&str]) -> Result<String, Problem> {
    let deadline = Duration::from_secs(COPY_DEADLINE_S.into());
    let command = Command::new(program).args(args.iter().copied()).deadline(deadline);
    Ok(host.run_ok(&command).await?.stdout_text())
}

/// Adds a setting to the section `[Unit]` of a unit.
fn drop_in(unit: &str, setting: &str) -> Result<(), HostError> {
    let dir = Utf8PathBuf::from(format!("/etc/systemd/system/{unit}.d"));
    files::make_directory(&dir)?;
    let content = format!("# Written by ennead.\n[Unit]\n{setting}\n");
    files::write(&dir.join("ennead-disks.conf"), content)
}

/// Reads a file of JSON; `None` if it does not exist.
pub(crate) fn read_json<T: serde::de::DeserializeOwned>(path: &str) -> Result<Option<T>, Problem> {
    let parsed = files::read(path.into())?.map(|bytes| serde_json::from_slice(&bytes));
    parsed.transpose().map_err(|error| Problem::new(format!("{path} is damaged: {error}")))
}

/// Describes a failed system call, such as "cannot inspect /mnt: permission denied".
fn cannot(verb: &str, path: &Utf8Path, error: impl Into<std::io::Error>) -> Problem {
    Problem::new(format!("cannot {verb} {path}: {}", error.into()))
}

/// Returns the device of the volume with this ID in the cloud.
///
/// # Errors
/// It is not attached, or its link leads to another device.
pub fn volume_device(id: &str) -> Result<String, DisksError> {
    Ok(own_device(id)?)
}

#[cfg(test)]
mod tests;
