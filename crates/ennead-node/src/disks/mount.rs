//! Mounts backing directories, and deletes the data that they replace.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};

use camino::Utf8Path;
use ennead_host::files;
use nix::sched::{CloneFlags, unshare};
use rustix::mount::{MountPropagationFlags, UnmountFlags, mount_change, unmount};

use super::backing::Backing;
use super::{Disks, cannot};
use crate::problem::Problem;

impl Disks<'_> {
    /// Makes a directory show its data: the backing directory if the copy is complete, and
    /// otherwise the previous one.
    pub(super) async fn mount(&self, dir: &Utf8Path, backing: &Backing) -> Result<(), Problem> {
        let path = &backing.path;
        let current = if files::exists(path)? { Some(path) } else { backing.previous.as_ref() };
        let Some(current) = current else {
            return Err(Problem::new(format!(
                "{path} is gone, and with it the data of {dir}: `ennead node replace` gives the node a new server"
            )));
        };

        if is_mounted(dir, current)? {
            return Ok(());
        }

        if backing.previous.as_deref() != Some(dir) && backing.shows_previous(dir)? {
            self.run("umount", &["--lazy", dir.as_str()]).await?;
        }
        self.run("mount", &["--bind", current.as_str(), dir.as_str()]).await?;
        Ok(())
    }

    /// Ends a move by deleting the old data. Does nothing unless the directory shows its new
    /// backing directory.
    pub(super) async fn delete_previous(
        &self,
        dir: &Utf8Path,
        backing: &Backing,
    ) -> Result<(), Problem> {
        let Some(previous) = &backing.previous else { return Ok(()) };
        if !is_mounted(dir, &backing.path)? {
            return Ok(());
        }

        if previous == dir {
            in_private_mounts(|| empty_mount_point(dir, &backing.path))?;
        } else {
            self.run("rm", &["--recursive", "--force", "--", previous.as_str()]).await?;
        }

        self.record(dir, &Backing { path: backing.path.clone(), previous: None }).await
    }
}

/// Returns whether both paths exist, and are the same directory.
pub(super) fn is_mounted(dir: &Utf8Path, backing: &Utf8Path) -> Result<bool, Problem> {
    let inode = |path: &Utf8Path| match path.metadata() {
        Ok(metadata) => Ok(Some((metadata.dev(), metadata.ino()))),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(cannot("inspect", path, error)),
    };
    let shown = inode(dir)?;
    Ok(shown.is_some() && shown == inode(backing)?)
}

/// Runs `work` in a thread with its own mount namespace, so that its mounts and unmounts are
/// invisible elsewhere.
pub(super) fn in_private_mounts(
    work: impl FnOnce() -> Result<(), Problem> + Send,
) -> Result<(), Problem> {
    let isolated = || {
        let root = Utf8Path::new("/");
        unshare(CloneFlags::CLONE_NEWNS).map_err(|error| cannot("isolate", root, error))?;
        mount_change("/", MountPropagationFlags::PRIVATE | MountPropagationFlags::REC)
            .map_err(|error| cannot("isolate", root, error))?;
        work()
    };

    let joined = std::thread::scope(|scope| scope.spawn(isolated).join());
    joined.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Unmounts a backing directory, and deletes what it covered.
fn empty_mount_point(dir: &Utf8Path, backing: &Utf8Path) -> Result<(), Problem> {
    while is_mounted(dir, backing)? {
        unmount(dir.as_std_path(), UnmountFlags::DETACH)
            .map_err(|error| cannot("unmount", dir, error))?;
    }

    // This keeps a service from starting with empty data while the backing directory is not
    // mounted.
    chown(dir, Some(0), Some(0))
        .and_then(|()| std::fs::set_permissions(dir, Permissions::from_mode(0o000)))
        .map_err(|error| cannot("close", dir, error))?;
    Ok(files::empty_directory(dir)?)
}
