//! The lab's mounts on this machine, identified by their paths.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::files;
use ennead_host::procfs::{self, MountInfo};
use rustix::mount::{MountFlags, MountPropagationFlags, UnmountFlags};

use super::cause::Cause;

/// Returns all mounts of this machine.
pub(crate) fn all() -> Result<Vec<MountInfo>, Cause> {
    procfs::mounts("self").ok_or_else(|| Cause("cannot read /proc/self/mountinfo".to_owned()))
}

/// Returns the mount points at or below a directory, innermost first.
pub(crate) fn mounts_below(dir: &Utf8Path) -> Result<Vec<Utf8PathBuf>, Cause> {
    let points = all()?.into_iter().rev().map(|mount| mount.mount_point);
    Ok(points.filter(|point| point.starts_with(dir)).flat_map(Utf8PathBuf::try_from).collect())
}

/// Mounts an overlay: reads fall through to `lower`, writes go to `upper`. No-op if something is
/// already mounted there.
pub(crate) fn mount_overlay(
    lower: &Utf8Path,
    upper: &Utf8Path,
    work: &Utf8Path,
    target: &Utf8Path,
) -> Result<(), Cause> {
    if mounts_below(target)?.iter().any(|point| point == target) {
        return Ok(());
    }

    let data = format!("lowerdir={lower},upperdir={upper},workdir={work}");
    let data = std::ffi::CString::new(data).map_err(|error| Cause::of(&error))?;
    rustix::mount::mount(
        "overlay",
        target.as_str(),
        "overlay",
        MountFlags::empty(),
        Some(data.as_c_str()),
    )
    .map_err(|error| Cause(format!("mount overlay {target}: {error}")))
}

/// Makes unmounts below a directory propagate to all other mount namespaces. Every new container
/// gets a copy of all mounts, and a copy of a disk's mount would otherwise keep that disk in use.
/// No-op if the directory is already a mount.
pub(crate) fn share(dir: &Utf8Path) -> Result<(), Cause> {
    if mounts_below(dir)?.iter().any(|point| point == dir) {
        return Ok(());
    }

    let failed = |error| Cause(format!("make {dir} a shared mount: {error}"));
    rustix::mount::mount_bind(dir.as_str(), dir.as_str()).map_err(failed)?;
    // Below a shared mount, which systemd makes of `/`, the new one is its parent's peer. Whatever
    // is mounted in it would then appear twice.
    for propagation in [MountPropagationFlags::PRIVATE, MountPropagationFlags::SHARED] {
        rustix::mount::mount_change(dir.as_str(), propagation).map_err(failed)?;
    }
    Ok(())
}

/// Unmounts everything at or below a directory. A mount in use disappears after its last user.
pub(crate) fn unmount_below(dir: &Utf8Path) -> Result<(), Cause> {
    // One unmount can remove several entries of the table, so it is read again each time.
    while let Some(point) = mounts_below(dir)?.first() {
        rustix::mount::unmount(point.as_str(), UnmountFlags::empty())
            .or_else(|_| rustix::mount::unmount(point.as_str(), UnmountFlags::DETACH))
            .map_err(|error| Cause(format!("unmount {point}: {error}")))?;
    }
    Ok(())
}

/// Returns whether an overlay reads from a directory below this one, as a running server does from
/// its image.
pub(crate) fn has_overlay_on(dir: &Utf8Path) -> Result<bool, Cause> {
    let mut lower = all()?.into_iter().filter_map(|mut it| it.super_options.remove("lowerdir")?);
    Ok(lower.any(|lower| Utf8Path::new(&lower).starts_with(dir)))
}

/// Unmounts the copies of an earlier mount in private mount namespaces, such as those that
/// `unshare --mount` creates. Unmounts do not propagate to them, but removing the mount point does.
/// Source: `mount_namespaces(7)`, "Restrictions on mount namespaces".
pub(crate) fn unmount_copies(point: &Utf8Path) -> Result<(), Cause> {
    if rustix::fs::rmdir(point.as_str()).is_ok() {
        files::make_directory(point)?;
    }
    Ok(())
}
