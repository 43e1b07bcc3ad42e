//! Blocking access to this machine's files, for the other modules of this crate.
//!
//! To replace a file, a hidden temporary file is written in the same directory, synced and renamed.
//! So a crash leaves either the old or the new content. The temporary name ends in `.ennead-new`,
//! so that programs that load `*.conf` ignore it.
#![expect(clippy::disallowed_methods, reason = "local files are accessed here")]

use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::{
    DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _,
};
use std::sync::atomic::{AtomicU64, Ordering};

use camino::{Utf8Path, Utf8PathBuf};
use nix::unistd::{Gid, Group, Uid, User};

use crate::host::{FileFacts, HostError};

/// Owner and group of a new file; the caller's own if `None`.
pub(crate) type Owner = Option<(Uid, Gid)>;

static TEMPORARY_COUNT: AtomicU64 = AtomicU64::new(0);

/// Returns a function that converts an I/O error to [`HostError::File`].
pub(crate) fn failed(
    host: &str,
    verb: &'static str,
    path: &Utf8Path,
) -> impl FnOnce(io::Error) -> HostError {
    let (host, path) = (host.to_owned(), path.to_owned());
    move |source| HostError::File { host, verb, path, source }
}

/// Converts "not found" and "not a directory" to `None`.
pub(crate) fn optional<T>(answer: io::Result<T>) -> io::Result<Option<T>> {
    match answer {
        Ok(value) => Ok(Some(value)),
        Err(error)
            if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) =>
        {
            Ok(None)
        }
        Err(error) => Err(error),
    }
}

/// Reads a file; `None` if it does not exist.
pub(crate) fn read(path: &Utf8Path) -> io::Result<Option<Vec<u8>>> {
    optional(fs::read(path))
}

/// Replaces a file atomically. The parent must exist.
pub(crate) fn write(path: &Utf8Path, content: &[u8], mode: u32, owner: Owner) -> io::Result<()> {
    let temporary = temporary_path(path)?;
    let written = write_temporary(&temporary, content, mode, owner)
        .and_then(|()| fs::rename(&temporary, path));
    if let Err(error) = written {
        // Report the first error. A leftover temporary file is harmless.
        let _ = fs::remove_file(&temporary);
        return Err(error);
    }

    sync_parent(path)
}

fn temporary_path(path: &Utf8Path) -> io::Result<Utf8PathBuf> {
    let name = path
        .file_name()
        .ok_or_else(|| io::Error::new(io::ErrorKind::InvalidInput, "the path has no file name"))?;
    let number = TEMPORARY_COUNT.fetch_add(1, Ordering::Relaxed);
    Ok(path.with_file_name(format!(".{name}.{}-{number}.ennead-new", std::process::id())))
}

fn write_temporary(path: &Utf8Path, content: &[u8], mode: u32, owner: Owner) -> io::Result<()> {
    // Mode 0600 until owner and mode are set, so that others can never read a secret.
    let mut file = fs::OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(content)?;

    if let Some((uid, gid)) = owner {
        nix::unistd::fchown(&file, Some(uid), Some(gid))?;
    }
    file.set_permissions(fs::Permissions::from_mode(mode))?;
    file.sync_all()
}

pub(crate) fn sync_parent(path: &Utf8Path) -> io::Result<()> {
    match path.parent() {
        Some(parent) if !parent.as_str().is_empty() => fs::File::open(parent)?.sync_all(),
        _ => Ok(()),
    }
}

/// Creates a directory and its missing parents (mode 0755), then sets the owner and mode of the
/// directory itself, even if it already existed.
pub(crate) fn make_directory(path: &Utf8Path, mode: u32, owner: Owner) -> io::Result<()> {
    if let Some(parent) = path.parent()
        && !parent.as_str().is_empty()
    {
        fs::DirBuilder::new().recursive(true).mode(0o755).create(parent)?;
    }
    match fs::DirBuilder::new().mode(0o700).create(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => {}
        other => other?,
    }

    // Anyone who can write to the parent could put a link there and be given the link's target, so
    // links are not followed in such a parent.
    let parent = path.parent().and_then(|parent| fs::metadata(parent).ok());
    let is_foreign = parent.is_some_and(|parent| {
        ![0, Uid::effective().as_raw()].contains(&parent.uid()) || parent.mode() & 0o022 != 0
    });
    let flags = if is_foreign { nix::libc::O_NOFOLLOW } else { 0 } | nix::libc::O_DIRECTORY;
    let directory = fs::OpenOptions::new().read(true).custom_flags(flags).open(path)?;

    if let Some((uid, gid)) = owner {
        std::os::unix::fs::fchown(&directory, Some(uid.as_raw()), Some(gid.as_raw()))?;
    }
    directory.set_permissions(fs::Permissions::from_mode(mode))
}

/// Returns the metadata of a path; links are followed.
pub(crate) fn facts(path: &Utf8Path) -> io::Result<Option<FileFacts>> {
    let Some(meta) = optional(fs::metadata(path))? else { return Ok(None) };
    Ok(Some(FileFacts {
        is_directory: meta.is_dir(),
        owner: user_name(meta.uid()),
        group: group_name(meta.gid()),
        mode: meta.mode() & 0o7777,
        len: meta.len(),
        modified_s: meta.mtime(),
    }))
}

fn user_name(uid: u32) -> String {
    match User::from_uid(Uid::from_raw(uid)) {
        Ok(Some(user)) => user.name,
        _ => uid.to_string(),
    }
}

fn group_name(gid: u32) -> String {
    match Group::from_gid(Gid::from_raw(gid)) {
        Ok(Some(group)) => group.name,
        _ => gid.to_string(),
    }
}

/// Removes a file, link or empty directory. Returns whether it existed.
pub(crate) fn remove(path: &Utf8Path) -> io::Result<bool> {
    let Some(meta) = optional(fs::symlink_metadata(path))? else { return Ok(false) };
    let removed = if meta.is_dir() { fs::remove_dir(path) } else { fs::remove_file(path) };
    Ok(optional(removed)?.is_some())
}

/// Removes a directory with everything in it. Returns whether it existed.
pub(crate) fn remove_all(path: &Utf8Path) -> io::Result<bool> {
    Ok(optional(fs::remove_dir_all(path))?.is_some())
}

pub(crate) fn empty_directory(path: &Utf8Path) -> io::Result<()> {
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

/// Returns the names in a directory, sorted; empty if the directory does not exist.
pub(crate) fn list(path: &Utf8Path) -> io::Result<Vec<String>> {
    let Some(entries) = optional(fs::read_dir(path))? else { return Ok(Vec::new()) };
    let mut names = Vec::new();
    for entry in entries {
        names.extend(entry?.file_name().into_string());
    }
    names.sort();
    Ok(names)
}

/// Returns the IDs of a user and a group.
pub(crate) fn owner(host: &str, user: &str, group: &str) -> Result<(Uid, Gid), HostError> {
    let uid = account(host, user)?.uid;
    let missing =
        || HostError::Account { host: host.to_owned(), kind: "group", name: group.to_owned() };
    Ok((uid, Group::from_name(group).ok().flatten().ok_or_else(missing)?.gid))
}

/// Returns a user's account.
pub(crate) fn account(host: &str, user: &str) -> Result<User, HostError> {
    User::from_name(user).ok().flatten().ok_or_else(|| HostError::Account {
        host: host.to_owned(),
        kind: "user",
        name: user.to_owned(),
    })
}

/// A lock between processes, held until it is dropped.
#[derive(Debug)]
pub struct FileLock {
    _file: nix::fcntl::Flock<fs::File>,
}

/// Locks a file, which is created if it does not exist. Returns `None` if another process holds the
/// lock.
pub(crate) fn try_lock(path: &Utf8Path) -> io::Result<Option<FileLock>> {
    match nix::fcntl::Flock::lock(open_lock(path)?, nix::fcntl::FlockArg::LockExclusiveNonblock) {
        Ok(file) => Ok(Some(FileLock { _file: file })),
        Err((_, nix::errno::Errno::EWOULDBLOCK)) => Ok(None),
        Err((_, errno)) => Err(errno.into()),
    }
}

/// Like [`try_lock`], but waits until the lock is free.
pub(crate) fn lock(path: &Utf8Path) -> io::Result<FileLock> {
    let locked = nix::fcntl::Flock::lock(open_lock(path)?, nix::fcntl::FlockArg::LockExclusive);
    locked.map(|file| FileLock { _file: file }).map_err(|(_, errno)| errno.into())
}

fn open_lock(path: &Utf8Path) -> io::Result<fs::File> {
    fs::OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)
}
