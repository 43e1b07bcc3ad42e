//! The directories of restore tests and copies. The kernel encrypts each with a new key that is
//! stored nowhere, so nothing readable outlives the directory or a reboot.
//!
//! A scratch volume is mounted only while it is in use. So it can grow or be deleted at other times
//! without a step on the node.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_backup::restore::scratch_space::DIRS;
use ennead_components::backup::arguments::{ScratchVolume, Settings};
use ennead_components::backup::names::{SCRATCH_ON_OWN_DISK, SCRATCH_SETTINGS_PATH};
use ennead_host::{Command, Host, files};
use rustix::io::Errno;

use super::fscrypt::{self, Key, KeyId};
use super::volume::{allow_encryption, device_of, device_path, grow_file_system};
use super::{DISK, DisksError, cannot, own_device, read_json, run};
use crate::problem::Problem;

/// Below `/run`, where no alert watches it: a restore is meant to fill it.
const VOLUME: &str = "/run/ennead-scratch";
const LOCK: &str = "/run/ennead-scratch.lock";

/// Mounts an empty encrypted directory at `dir`, in place of an earlier one. It belongs to root.
///
/// # Errors
/// `dir` is not for restore tests or copies, or the node's scratch volume is not attached.
pub async fn open_scratch(host: &dyn Host, dir: &Utf8Path) -> Result<(), DisksError> {
    let _lock = files::lock(LOCK.into()).map_err(Problem::from)?;
    close(host, dir).await?;
    Ok(open(host, dir).await?)
}

/// Removes such a directory and its key. Does nothing if there is none.
///
/// # Errors
/// `dir` is not for restore tests or copies, or its files cannot be removed.
pub async fn close_scratch(host: &dyn Host, dir: &Utf8Path) -> Result<(), DisksError> {
    let _lock = files::lock(LOCK.into()).map_err(Problem::from)?;
    Ok(close(host, dir).await?)
}

async fn open(host: &dyn Host, dir: &Utf8Path) -> Result<(), Problem> {
    let volume = read_json::<Settings>(SCRATCH_SETTINGS_PATH)?.and_then(|settings| settings.volume);
    let root = Utf8Path::new(if volume.is_some() { VOLUME } else { SCRATCH_ON_OWN_DISK });
    if let Some(volume) = &volume {
        mount_volume(host, volume).await?;
    } else {
        files::make_private_directory(DISK.into())?;
        files::make_private_directory(root)?;
        allow_encryption(host, &device_of(host, root).await?).await?;
    }

    // After a reboot, the volume still has files that nobody can read.
    for unused in DIRS {
        if !is_mount_point(host, unused).await? {
            discard(root, unused.into())?;
        }
    }

    let (backing, id_path) = paths(root, dir);
    files::make_directory(dir)?;
    files::make_private_directory(&backing)?;

    let key: Key = rand::random();
    match fscrypt::add_key(root, &key) {
        Ok(id) => {
            files::write_private(&id_path, id.0)?;
            fscrypt::encrypt(&backing, id).map_err(|error| cannot("encrypt", &backing, error))?;
        }
        // As in a lab whose servers share the machine's disk. Nothing is encrypted there.
        Err(Errno::OPNOTSUPP | Errno::NOTTY) if volume.is_none() => {
            tracing::warn!("{dir} is not encrypted, because its file system is not ext4");
        }
        Err(error) => return Err(cannot("encrypt", &backing, error)),
    }

    run(host, "mount", &["--bind", backing.as_str(), dir.as_str()]).await?;
    Ok(())
}

async fn mount_volume(host: &dyn Host, volume: &ScratchVolume) -> Result<(), Problem> {
    if !files::exists(device_path(&volume.id).as_str().into())? {
        return Err(Problem::new("the scratch volume is not attached: `ennead up` attaches it"));
    }
    let device = own_device(&volume.id)?;

    if !is_mount_point(host, VOLUME).await? {
        files::make_private_directory(VOLUME.into())?;
        allow_encryption(host, &device).await?;
        run(host, "mount", &["-o", "discard,nodev,nosuid", &device, VOLUME]).await?;
    }

    // A volume is known by its name, which a disk with data may have had before.
    if let Some(name) = files::list(VOLUME.into())?.iter().find(|name| !is_own(name)) {
        run(host, "umount", &["--lazy", VOLUME]).await?;
        return Err(Problem::new(format!(
            "the volume with ID {} is meant for scratch space, but has other files, such as \
             {name:?}: save them, delete the volume, and run `ennead up`",
            volume.id
        )));
    }

    files::make_private_directory(VOLUME.into())?;
    grow_file_system(host, &device, volume.size_gb).await
}

/// Returns whether a scratch volume can have this name in its top directory.
fn is_own(name: &str) -> bool {
    let backing = name.strip_suffix(".key-id").unwrap_or(name);
    let is_backing = DIRS.iter().any(|dir| Utf8Path::new(dir).file_name() == Some(backing));
    is_backing || name == "lost+found" || Utf8Path::new(name).extension() == Some("ennead-new")
}

async fn close(host: &dyn Host, dir: &Utf8Path) -> Result<(), Problem> {
    if !DIRS.contains(&dir.as_str()) {
        return Err(Problem::new(format!("{dir} is not one of {}", DIRS.join(", "))));
    }

    if is_mount_point(host, dir.as_str()).await? {
        run(host, "umount", &["--lazy", dir.as_str()]).await?;
    }
    files::remove_all(dir)?;
    discard(SCRATCH_ON_OWN_DISK.into(), dir)?;

    if !is_mount_point(host, VOLUME).await? {
        return Ok(());
    }
    // The volume may have been deleted while it was in use, and still has to be unmounted.
    if let Err(problem) = discard(VOLUME.into(), dir) {
        tracing::warn!("{}", problem.error);
    }

    for other in DIRS {
        if is_mount_point(host, other).await? {
            return Ok(());
        }
    }
    run(host, "umount", &["--lazy", VOLUME]).await?;
    Ok(())
}

/// Removes the files of a directory from the file system at `root`, and its key from the kernel.
fn discard(root: &Utf8Path, dir: &Utf8Path) -> Result<(), Problem> {
    let (backing, id_path) = paths(root, dir);
    files::remove_all(&backing)?;

    if let Some(id) = files::read(&id_path)?.and_then(|bytes| bytes.try_into().ok()) {
        match fscrypt::remove_key(root, KeyId(id)) {
            // A reboot has removed it.
            Ok(()) | Err(Errno::NOKEY) => {}
            Err(error) => return Err(cannot("remove the key of", &backing, error)),
        }
    }
    files::remove(&id_path)?;
    Ok(())
}

/// Returns the backing directory of `dir`, and the file with the kernel's name for its key.
fn paths(root: &Utf8Path, dir: &Utf8Path) -> (Utf8PathBuf, Utf8PathBuf) {
    let backing = root.join(dir.file_name().expect("a scratch directory has a name"));
    let id_path = backing.with_extension("key-id");
    (backing, id_path)
}

async fn is_mount_point(host: &dyn Host, dir: &str) -> Result<bool, Problem> {
    Ok(host.run(&Command::new("mountpoint").args(["--quiet", dir])).await?.success())
}
