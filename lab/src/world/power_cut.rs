//! Makes a server's file systems lose what was not synced, as a power cut does, or stalls them.
//!
//! The ioctls that do this stop a whole file system. On the wrong file system, they
//! would stop this machine. So they are only used on an open directory that is known to be on the
//! expected loop device.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::procfs::{self, MountInfo};
use rustix::fd::OwnedFd;
use rustix::fs::{Mode, OFlags};
use rustix::ioctl::{NoArg, Opcode, Setter, opcode};

use super::cause::Cause;
use super::loops;
use super::process::Process;

/// `EXT4_IOC_SHUTDOWN`, which is also `XFS_IOC_GOINGDOWN`. Source: Linux, `uapi/linux/ext4.h`.
const SHUTDOWN: Opcode = opcode::read::<u32>(b'X', 125);

/// `EXT4_GOING_FLAGS_NOLOGFLUSH`: write neither the journal nor the data. XFS has the same number.
const WITHOUT_FLUSH: u32 = 2;

/// `FIFREEZE`. Source: Linux, `uapi/linux/fs.h`.
const FREEZE: Opcode = opcode::read_write::<i32>(b'X', 119);

/// `FITHAW`. Source: Linux, `uapi/linux/fs.h`.
const THAW: Opcode = opcode::read_write::<i32>(b'X', 120);

/// An open directory of the file system that is stored in a file of the lab.
///
/// While it is open, the file system stays mounted, so its loop device cannot get another file.
#[derive(Debug)]
pub(crate) struct FileSystem {
    directory: OwnedFd,
    image: Utf8PathBuf,
}

impl FileSystem {
    /// Opens `directory`, if it is on a loop device of the file `image`.
    ///
    /// # Errors
    /// If it cannot be opened, or is on any other device.
    pub(crate) fn open(directory: &Utf8Path, image: &Utf8Path) -> Result<Self, Cause> {
        let failed = |error| Cause(format!("open {directory}: {error}"));
        let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let opened = rustix::fs::open(directory.as_str(), flags, Mode::empty()).map_err(failed)?;

        let device = rustix::fs::fstat(&opened).map_err(failed)?.st_dev;
        let device = format!("{}:{}", rustix::fs::major(device), rustix::fs::minor(device));
        if !devices_of(image)?.contains(&device) {
            return Err(Cause(format!("{directory} is on device {device}, not on {image}")));
        }

        Ok(Self { directory: opened, image: image.to_owned() })
    }

    /// Opens the file system in `image` at its mount point in a running server; `None` if the
    /// server has not mounted it.
    pub(crate) fn mounted_by(init: &Process, image: &Utf8Path) -> Result<Option<Self>, Cause> {
        let devices = devices_of(image)?;
        let mut mounts = procfs::mounts(init.id()).unwrap_or_default();
        mounts.retain(|mount| devices.contains(&mount.majmin));

        // The server controls where its paths lead: another mount or a link may hide this mount.
        let open = |mount: &MountInfo| {
            let path = format!("/proc/{}/root{}", init.id(), mount.mount_point.display());
            Self::open(Utf8Path::new(&path), image).ok()
        };
        Ok(mounts.iter().find_map(open))
    }

    /// Syncs the file system, and lets every later write wait.
    #[expect(unsafe_code, reason = "no library wraps this ioctl")]
    pub(crate) fn freeze(&self) -> Result<(), Cause> {
        // SAFETY: the request ignores its argument.
        let frozen = unsafe { rustix::ioctl::ioctl(&self.directory, NoArg::<FREEZE>::new()) };
        frozen.map_err(|error| Cause(format!("freeze the file system in {}: {error}", self.image)))
    }

    /// Lets writes go on. Processes that wait for a frozen file system cannot be killed.
    #[expect(unsafe_code, reason = "no library wraps this ioctl")]
    pub(crate) fn thaw(&self) {
        // Thawing fails if it is not frozen. SAFETY: the request ignores its argument.
        let _ = unsafe { rustix::ioctl::ioctl(&self.directory, NoArg::<THAW>::new()) };
    }

    /// Stops all writing to the file. The next mount finds what a power cut would have left.
    #[expect(unsafe_code, reason = "no library wraps this ioctl")]
    pub(crate) fn lose_power(self) -> Result<(), Cause> {
        // SAFETY: the request reads one 32-bit number, although its code says that it writes one.
        let stopped = unsafe {
            rustix::ioctl::ioctl(&self.directory, Setter::<SHUTDOWN, u32>::new(WITHOUT_FLUSH))
        };
        self.thaw();

        stopped.map_err(|error| Cause(format!("stop the file system in {}: {error}", self.image)))
    }
}

/// Returns the numbers of the loop devices of exactly this file, for example `7:3`.
fn devices_of(image: &Utf8Path) -> Result<Vec<String>, Cause> {
    let Ok(image) = image.canonicalize_utf8() else { return Ok(Vec::new()) };
    let devices = loops::below(&image)?;
    devices.iter().filter(|device| device.file == image).map(loops::Loop::numbers).collect()
}

/// Flushes the file system that a directory is on.
pub(crate) fn sync(directory: &Utf8Path) -> Result<(), Cause> {
    // A server that starts meanwhile must not inherit the descriptor, or this disk could never be
    // released.
    let opened =
        rustix::fs::open(directory.as_str(), OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty());
    opened.and_then(rustix::fs::syncfs).map_err(|error| Cause(format!("sync {directory}: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A server's mount point is a directory of this machine whenever its disk is not mounted.
    #[test]
    fn a_directory_of_this_machine_is_never_taken_for_a_disk() {
        let temporary = tempfile::tempdir().unwrap();
        let directory: &Utf8Path = temporary.path().try_into().unwrap();
        let image = directory.join("disk.img");
        ennead_host::files::write(&image, "").unwrap();

        for image in [&image, &directory.join("missing.img"), directory, Utf8Path::new("/")] {
            let refused = FileSystem::open(directory, image).unwrap_err();
            assert!(refused.0.ends_with(&format!("not on {image}")), "{refused}");
        }
    }
}
