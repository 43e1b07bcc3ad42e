//! One volume on a worker: its device, its mount, and what is stored on it.
//!
//! ```text
//! /mnt/ennead-volumes/NAME/encrypted/data         what applications see; missing on a new volume
//!                                    backup-key
//!                                    backed-up    when
//!                                    found-empty  when
//!                                    too-slow     since when hourly backups do not freeze it
//!                                    restoring    exists until a restore has ended
//! /run/ennead-volumes/NAME.*                      what only this worker knows, until it reboots
//! ```
//! Running platforms have these files: keep their names.

use std::os::unix::fs::{MetadataExt as _, symlink};

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::kubernetes::pod_volumes::LINKS;
use ennead_components::volume_backup::BackupKey;
use ennead_components::volumes::{KEY_PATH, Settings, State, Status, VolumeSettings, WAIT_PATH};
use ennead_host::files::FileLock;
use ennead_host::{Host as _, clock, files};
use ennead_model::VolumeName;
use rustix::fs::{Mode, OFlags, StatVfsMountFlags};

use super::waiting::Waiting;
use super::{Result, VolumeError, call, flush, host, read_json, read_secret};
use crate::disks::{
    EncryptedDir, allow_encryption, device_path, grow_file_system, own_device, space,
};

pub(super) const MOUNTS: &str = "/mnt/ennead-volumes";
pub(super) const RUNTIME: &str = "/run/ennead-volumes";
const RESTORE_MARK: &str = "encrypted/restoring";

/// A volume of the spec, which may be attached to this worker.
pub(super) struct Volume<'a> {
    pub(super) name: &'a VolumeName,
    settings: &'a VolumeSettings,
    /// The mount point.
    pub(super) root: Utf8PathBuf,
}

impl<'a> Volume<'a> {
    pub(super) fn all(settings: &'a Settings) -> impl Iterator<Item = Self> {
        settings.volumes.iter().map(|(name, settings)| Self {
            name,
            settings,
            root: Utf8Path::new(MOUNTS).join(name.as_str()),
        })
    }

    pub(super) fn named(settings: &'a Settings, name: &VolumeName) -> Result<Self> {
        Self::all(settings).find(|volume| volume.name == name).ok_or_else(|| {
            VolumeError(format!("this worker does not know the volume {name}: run `ennead up`"))
        })
    }

    fn stored(&self, name: &str) -> Utf8PathBuf {
        self.root.join("encrypted").join(name)
    }

    fn runtime(&self, extension: &str) -> Utf8PathBuf {
        format!("{RUNTIME}/{}.{extension}", self.name).into()
    }

    /// Returns the directory that applications mount.
    pub(super) fn data(&self) -> Utf8PathBuf {
        self.stored("data")
    }

    pub(super) fn restore_mark(&self) -> Utf8PathBuf {
        self.root.join(RESTORE_MARK)
    }

    pub(super) fn release_mark(&self) -> Utf8PathBuf {
        self.runtime("released")
    }

    /// Returns the mark with which the daemon says that no operator has asked for the next backup.
    pub(super) fn unattended_mark(&self) -> Utf8PathBuf {
        self.runtime("unattended")
    }

    /// Returns the file that says when a frozen pass last took too long.
    pub(super) fn rest_path(&self) -> Utf8PathBuf {
        self.stored("too-slow")
    }

    pub(super) fn waiting(&self) -> Waiting<'a> {
        Waiting { volume: self.name, note: WAIT_PATH.into() }
    }

    /// Takes the lock that backups and restores hold.
    pub(super) async fn lock(&self) -> Result<FileLock> {
        self.waiting().lock(&self.runtime("lock"), "another backup or restore of it runs").await
    }

    /// Returns the file in which the daemon says what it waits for.
    pub(super) fn problem_path(&self) -> Utf8PathBuf {
        self.runtime("problem")
    }

    pub(super) fn backup_error_path(&self) -> Utf8PathBuf {
        self.runtime("backup-error")
    }

    pub(super) fn problem(&self) -> String {
        let fallback = if self.is_attached() {
            "ennead-volumes.service has not got to it"
        } else {
            "it is not attached"
        };
        files::read_text(&self.problem_path()).ok().flatten().unwrap_or_else(|| fallback.to_owned())
    }

    pub(super) fn is_attached(&self) -> bool {
        Utf8Path::new(&device_path(&self.settings.id)).exists()
    }

    pub(super) fn is_mounted(&self) -> bool {
        mounted_device(&self.root).is_some()
    }

    /// Returns whether the mount is left over from a device that was detached.
    pub(super) fn is_stale(&self) -> bool {
        let attached = Utf8Path::new(&device_path(&self.settings.id)).metadata().ok();
        let attached = attached.map(|device| device.rdev());
        mounted_device(&self.root).is_some_and(|mounted| Some(mounted) != attached)
    }

    /// Returns whether nothing has mounted it, not even a container.
    pub(super) fn is_unused(&self) -> bool {
        // The kernel refuses this for a device that is mounted in any namespace.
        let flags = OFlags::RDONLY | OFlags::EXCL | OFlags::CLOEXEC;
        !self.is_attached()
            || rustix::fs::open(device_path(&self.settings.id), flags, Mode::empty()).is_ok()
    }

    pub(super) fn state(&self) -> Result<State> {
        let state = if files::exists(&self.release_mark())? {
            State::Released
        } else if !self.is_mounted() || self.is_stale() || self.is_locked()? {
            State::Unavailable(self.problem())
        } else if !files::exists(&self.data())? {
            State::New
        } else if files::exists(&self.restore_mark())? {
            State::Restoring
        } else {
            State::Mounted
        };
        Ok(state)
    }

    /// Returns whether it has an encrypted directory whose key the kernel lacks.
    fn is_locked(&self) -> Result<bool> {
        let host = host();
        let dir = EncryptedDir::new(&host, self.root.as_str());
        Ok(dir.exists()? && !dir.is_unlocked())
    }

    pub(super) fn status(&self) -> Result<Status> {
        let mut status = Status {
            name: self.name.clone(),
            state: self.state()?,
            space: None,
            is_empty: false,
            backup_repository: None,
            backed_up: None,
            covered: None,
            backup_error: None,
            unflushed_s: None,
            write_error: flush::write_error(self.name.as_str())?,
        };

        if matches!(status.state, State::Mounted | State::Restoring) {
            let space = space(&self.root)?;
            status.space = Some((space.used, space.free));
            status.is_empty = self.is_empty()?;
            status.backup_repository = self.backup_key().ok().map(|key| key.repository(self.name));
            status.backed_up = self.time_in("backed-up")?;
            status.covered = self.covered()?;
            status.unflushed_s = flush::unflushed_s(self.name.as_str())?;
        }
        status.backup_error = files::read_text(&self.backup_error_path())?;
        Ok(status)
    }

    pub(super) fn is_empty(&self) -> Result<bool> {
        match self.data().read_dir() {
            Ok(mut entries) => Ok(entries.next().is_none()),
            Err(error) => {
                Err(VolumeError(format!("cannot list the volume {}: {error}", self.name)))
            }
        }
    }

    pub(super) fn backup_key(&self) -> Result<BackupKey> {
        read_json(self.stored("backup-key").as_str())?.ok_or_else(|| {
            VolumeError(format!("the volume {} has no key for backups: run `ennead up`", self.name))
        })
    }

    fn time_in(&self, name: &str) -> Result<Option<jiff::Timestamp>> {
        Ok(files::read_text(&self.stored(name))?.and_then(|text| text.parse().ok()))
    }

    /// Returns when it was last backed up, or found empty.
    pub(super) fn covered(&self) -> Result<Option<jiff::Timestamp>> {
        Ok(self.time_in("backed-up")?.max(self.time_in("found-empty")?))
    }

    pub(super) fn note_backup(&self) -> Result<()> {
        Ok(files::write(&self.stored("backed-up"), clock::now().to_string())?)
    }

    pub(super) fn note_empty(&self) -> Result<()> {
        Ok(files::write(&self.stored("found-empty"), clock::now().to_string())?)
    }

    /// Creates the link that pods mount.
    pub(super) fn link(&self) -> Result<()> {
        let link = Utf8Path::new(LINKS).join(self.name.as_str());
        if link.is_symlink() {
            return Ok(());
        }
        symlink(self.data(), &link)
            .map_err(|error| VolumeError(format!("cannot create {link}: {error}")))
    }

    /// Mounts and unlocks it.
    pub(super) async fn open(&self) -> Result<()> {
        let host = host();
        if !self.is_mounted() {
            let device = own_device(&self.settings.id)?;
            files::make_private_directory(&self.root)?;
            allow_encryption(&host, &device).await?;
            let options = format!("discard,nodev,nosuid,{}", sync_option(self.settings.sync));
            call("mount", &["-o", &options, &device, self.root.as_str()]).await?;
        }

        if self.is_locked()? {
            let dir = EncryptedDir::new(&host, self.root.as_str());
            dir.unlock_with_recovery_key(&read_secret(KEY_PATH)?).await.map_err(|cause| {
                VolumeError(format!(
                    "cannot unlock it: {cause}; if the secret volumes-key has changed, use the \
                     secrets that the volume was made with"
                ))
            })?;
        }
        Ok(())
    }

    /// Returns the option `sync` or `async`, if the mounted volume should have it and does not.
    pub(super) fn missing_option(&self) -> Result<Option<&'static str>> {
        let mount = rustix::fs::statvfs(self.root.as_str()).map_err(|error| {
            VolumeError(format!("cannot inspect the volume {}: {error}", self.name))
        })?;
        // A restore syncs once, at its end.
        let wanted = self.settings.sync && !is_being_replaced(&self.root);
        let has = mount.f_flag.contains(StatVfsMountFlags::SYNCHRONOUS);
        Ok((has != wanted).then_some(sync_option(wanted)))
    }

    /// Gives it its missing option, also for the files that are open. Fails while it is frozen.
    pub(super) async fn remount(&self) -> Result<()> {
        let Some(option) = self.missing_option()? else { return Ok(()) };
        call("mount", &["-o", &format!("remount,{option}"), self.root.as_str()]).await
    }

    /// Lets the file system fill the volume.
    pub(super) async fn grow(&self) -> Result<()> {
        Ok(grow_file_system(&host(), &device_path(&self.settings.id), self.settings.size_gb)
            .await?)
    }

    /// Adds what a mounted volume lacks. The applications' directory comes last, because the volume
    /// is handed to them as soon as it exists.
    pub(super) async fn initialize(
        &self,
        key: Option<&BackupKey>,
        awaits_restore: bool,
    ) -> Result<()> {
        let host = host();
        let secret = read_secret(KEY_PATH)?;
        let dir = EncryptedDir::new(&host, self.root.as_str());
        if !dir.exists()? {
            dir.create(&secret).await?;
        }
        self.open().await?;

        if let Some(key) = key {
            files::write_private(&self.stored("backup-key"), serde_json::json!(key).to_string())?;
        }
        let is_new = !files::exists(&self.data())?;
        if awaits_restore && (is_new || self.is_empty()?) {
            files::write(&self.restore_mark(), "")?;
        }

        if is_new {
            self.note_empty()?;
            // The mode is 0777, because images have users of their own. On the worker, only root
            // can reach this directory.
            let staged = self.stored("data.new");
            host.make_directory(&staged, "root", "root", 0o777).await?;
            call("mv", &["--no-target-directory", staged.as_str(), self.data().as_str()]).await?;
        }
        call("sync", &["--file-system", self.root.as_str()]).await
    }
}

fn sync_option(is_sync: bool) -> &'static str {
    if is_sync { "sync" } else { "async" }
}

/// Returns whether a restore has stopped the applications of the volume at this mount point, and
/// begun to change its files. Until then, the mark is empty.
pub(super) fn is_being_replaced(root: &Utf8Path) -> bool {
    root.join(RESTORE_MARK).metadata().is_ok_and(|mark| mark.len() > 0)
}

/// Returns the names of the mounted volumes, including those that are no longer in the spec.
pub(super) fn mounted() -> Result<Vec<String>> {
    let mut names = files::list(MOUNTS.into())?;
    names.retain(|name| mounted_device(&Utf8Path::new(MOUNTS).join(name)).is_some());
    Ok(names)
}

/// Returns the number of the device that is mounted at a directory, if any.
fn mounted_device(directory: &Utf8Path) -> Option<u64> {
    let device = directory.metadata().ok()?.dev();
    let is_parents = Utf8Path::new(MOUNTS).metadata().is_ok_and(|parent| parent.dev() == device);
    if is_parents { None } else { Some(device) }
}
