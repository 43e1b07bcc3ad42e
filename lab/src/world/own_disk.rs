//! Separate disks: a sparse file for each server, with an ext4 file system as large as its type's
//! disk.
//!
//! The file is mounted through a loop device while its server runs, and during copies from or to
//! it. A stopped server has only the file, which can grow.

use std::fs::File;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::{Command, Host as _, LocalHost, files};
use rustix::fs::FallocateFlags;
use rustix::io::Errno;
use rustix::mount::MountFlags;

use super::cause::Cause;
use super::place::ServerPlace;
use super::power_cut::FileSystem;
use super::{loops, mounts, run, volume};

/// Timeout for creating, checking or growing a file system. All of them take seconds at most.
const DEADLINE: Duration = Duration::from_mins(5);

/// Options for `mkfs.ext4`. No blocks are reserved for root, so that a full disk is full for
/// everyone. There is a journal, so that a disk survives a crash of this machine, but a small one:
/// the default for the largest disks is 1 GiB. Nothing writes zeros into the sparse file.
const MKFS_OPTIONS: [&str; 8] = [
    "-q",
    "-F",
    "-m0",
    "-Oencrypt",
    "-Jsize=64",
    "-E",
    "lazy_itable_init=1,lazy_journal_init=1,nodiscard",
    "--",
];

/// Mount options: do not write zeros to inode tables later either, and return the space of deleted
/// files to this machine.
const OPTIONS: &std::ffi::CStr = c"noinit_itable,discard";

/// Maximum number of attempts to allocate a disk's last free bytes, while its server still writes
/// and deletes files.
const ROUNDS: usize = 200;

/// The file that fills a disk. The server cannot see it, only the directories beside it.
fn filler(place: &ServerPlace) -> Utf8PathBuf {
    place.own_mount().join("full")
}

/// Creates an empty disk for a stopped server, or replaces the existing one.
pub(crate) async fn make(place: &ServerPlace, size_gb: u64) -> Result<(), Cause> {
    unmount(place).await?;
    files::make_directory(&place.own_mount())?;

    let draft = place.dir.join("disk.new");
    files::remove(&draft)?;
    volume::set_size(&draft, size_gb)?;
    run_tool(Command::new("mkfs.ext4").args(MKFS_OPTIONS).arg(draft.as_str()), &[0]).await?;
    Ok(run::rename(&draft, &place.own_disk())?)
}

/// Mounts a server's disk; no-op if it is already mounted. A newly mounted disk is never filled.
pub(crate) async fn mount(place: &ServerPlace) -> Result<(), Cause> {
    let (file, target) = (place.own_disk(), place.own_mount());
    if mounts::mounts_below(&target)?.contains(&target) {
        return Ok(());
    }

    // Sets up the device before the directory is mounted. Devices are identified by the file's
    // path, and the kernel reports the path on the mount through which the file was opened.
    mounts::unmount_below(&place.dir)?;
    let device = loops::ensure(&file).await?.device();
    mounts::share(&place.dir)?;

    let mounted = rustix::mount::mount(
        device.as_str(),
        target.as_str(),
        "ext4",
        MountFlags::empty(),
        Some(OPTIONS),
    );
    mounted.map_err(|error| Cause(format!("mount {file} at {target}: {error}")))?;
    empty(place)
}

/// Unmounts the disk of a stopped server and frees its device; no-op if it has none.
pub(crate) async fn unmount(place: &ServerPlace) -> Result<(), Cause> {
    loops::end_limits(&place.own_disk())?;
    mounts::unmount_below(&place.dir)?;
    mounts::unmount_copies(&place.root())?;
    mounts::unmount_copies(&place.own_mount())?;
    loops::release(&place.own_disk()).await
}

/// Grows the disk of a stopped server, with its file system.
pub(crate) async fn grow(place: &ServerPlace, size_gb: u64) -> Result<(), Cause> {
    unmount(place).await?;

    let file = place.own_disk();
    let facts = files::facts(&file)?.ok_or_else(|| Cause(format!("{file} is missing")))?;
    let has_gb = facts.len / volume::GB;
    if size_gb < has_gb {
        return Err(Cause(format!("its disk has {has_gb} GB and cannot shrink")));
    }

    volume::set_size(&file, size_gb)?;
    // resize2fs requires a check first. Status 1 means that errors were corrected.
    run_tool(Command::new("e2fsck").args(["-f", "-p", file.as_str()]), &[0, 1]).await?;
    run_tool(Command::new("resize2fs").arg(file.as_str()), &[0]).await
}

/// Lets all writes to a mounted disk hang, also those of the lab itself.
pub(crate) async fn stall(place: &ServerPlace) -> Result<(), Cause> {
    let file_system = FileSystem::open(&place.own_mount(), &place.own_disk())?;
    let frozen = tokio::task::spawn_blocking(move || file_system.freeze()).await;
    frozen.map_err(|error| Cause::of(&error))?
}

/// Ends the stalls of all disks below a directory.
pub(crate) fn end_stalls(dir: &Utf8Path) -> Result<(), Cause> {
    for device in loops::below(dir)? {
        let place = ServerPlace { dir: device.file.with_file_name("") };
        // This fails for a volume, and for a disk that is not mounted. Neither is stalled.
        if let Ok(file_system) = FileSystem::open(&place.own_mount(), &device.file) {
            file_system.thaw();
        }
    }
    Ok(())
}

/// Fills a mounted disk completely.
pub(crate) async fn fill(place: &ServerPlace) -> Result<(), Cause> {
    let path = filler(place);
    let filled = tokio::task::spawn_blocking(move || fill_with(&path)).await;
    filled.map_err(|error| Cause::of(&error))?
}

/// Removes the file that fills a disk; no-op if the disk is not mounted.
pub(crate) fn empty(place: &ServerPlace) -> Result<(), Cause> {
    files::remove(&filler(place))?;
    Ok(())
}

/// Allocates all free blocks of a file system to a file. The blocks are only reserved, so the file
/// takes no space on the underlying disk. The file's own metadata needs blocks too, and a running
/// server keeps writing. So this takes several rounds, and the last ones allocate single blocks.
fn fill_with(path: &Utf8Path) -> Result<(), Cause> {
    let failed = |what: &str, error: Errno| Cause(format!("{what} {path}: {error}"));
    let mut options = File::options();
    let file = options.create(true).append(true).open(path);
    let file = file.map_err(|error| Cause(format!("open {path}: {error}")))?;

    let mut divisor = 1;
    for _ in 0..ROUNDS {
        // This allocates the blocks of delayed writes.
        rustix::fs::syncfs(&file).map_err(|error| failed("sync the disk of", error))?;
        let space = rustix::fs::fstatvfs(&file).map_err(|error| failed("stat", error))?;
        if space.f_bavail == 0 {
            return Ok(());
        }

        let end = rustix::fs::fstat(&file).map_err(|error| failed("stat", error))?.st_size;
        let end = u64::try_from(end).map_err(|error| Cause::of(&error))?;
        let bytes = (space.f_bavail / divisor).max(1) * space.f_frsize;
        match rustix::fs::fallocate(&file, FallocateFlags::empty(), end, bytes) {
            Ok(()) => divisor = 1,
            // Not even a single block can be allocated, so the disk is full.
            Err(Errno::NOSPC) if divisor >= space.f_bavail => return Ok(()),
            Err(Errno::NOSPC) => divisor *= 2,
            Err(error) => return Err(failed("fill the disk with", error)),
        }
    }
    Err(Cause(format!("fill the disk with {path}: space is still free after {ROUNDS} attempts")))
}

async fn run_tool(command: Command, success: &[i32]) -> Result<(), Cause> {
    let command = command.deadline(DEADLINE);
    let output = LocalHost::new("lab").run(&command).await?;
    if success.contains(&output.status) {
        return Ok(());
    }
    Err(Cause(format!("{command}: {}", output.stderr_tail())))
}
