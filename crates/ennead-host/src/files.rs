//! Access to files of the machine on which this program runs: specs, secrets and evidence on the
//! operator's machine, and the files of the daemons on nodes.
//!
//! These functions block the calling thread. [`crate::Host`] does not block, and also accesses
//! files of other machines.

use std::io::Read as _;

use camino::{Utf8Path, Utf8PathBuf};
use sha2::{Digest as _, Sha256};
use tokio::io::AsyncBufReadExt as _;

pub use crate::disk::FileLock;
use crate::disk::{self, failed};
use crate::host::HostError;

/// The machine's name in errors.
const THIS_MACHINE: &str = "this machine";

/// Opens a file that is too large to read at once.
pub async fn open_to_stream(
    path: &Utf8Path,
) -> std::io::Result<impl tokio::io::AsyncBufRead + use<>> {
    let file = tokio::fs::File::open(path).await?;
    Ok(tokio::io::BufReader::with_capacity(1 << 20, file))
}

/// Reads a file; `None` if it does not exist.
pub fn read(path: &Utf8Path) -> Result<Option<Vec<u8>>, HostError> {
    disk::read(path).map_err(failed(THIS_MACHINE, "read", path))
}

/// Reads at most the first `count` bytes of a file.
#[expect(clippy::disallowed_methods, reason = "this is the access to files")]
pub fn read_start(path: &Utf8Path, count: u64) -> Result<Vec<u8>, HostError> {
    let mut start = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(count).read_to_end(&mut start));
    read.map(|_| start).map_err(failed(THIS_MACHINE, "read", path))
}

/// Returns the SHA-256 of a file of any size, in hexadecimal.
pub async fn sha256(path: &Utf8Path) -> Result<String, HostError> {
    let hash = async {
        let (mut file, mut digest) = (open_to_stream(path).await?, Sha256::new());
        while let chunk @ [_, ..] = file.fill_buf().await? {
            digest.update(chunk);
            let length = chunk.len();
            file.consume(length);
        }
        Ok(ennead_model::digest::hex(&digest.finalize()))
    };
    hash.await.map_err(failed(THIS_MACHINE, "read", path))
}

/// Returns whether a file of any size contains these bytes.
pub async fn contains(path: &Utf8Path, needle: &[u8]) -> Result<bool, HostError> {
    let search = async {
        let (mut file, mut window) = (open_to_stream(path).await?, Vec::new());
        while let chunk @ [_, ..] = file.fill_buf().await? {
            window.extend_from_slice(chunk);
            let length = chunk.len();
            file.consume(length);
            if memchr::memmem::find(&window, needle).is_some() {
                return Ok(true);
            }

            // A match may begin in this chunk and end in the next.
            window.drain(..window.len().saturating_sub(needle.len()));
        }
        Ok(false)
    };
    search.await.map_err(failed(THIS_MACHINE, "read", path))
}

/// Writes a byte through to the disk of a directory. The file has no name, so nothing stays.
#[cfg(target_os = "linux")]
pub fn test_write(directory: &Utf8Path) -> std::io::Result<()> {
    use rustix::fs::{Mode, OFlags};
    let flags = OFlags::TMPFILE | OFlags::WRONLY | OFlags::CLOEXEC;
    let file = rustix::fs::open(directory.as_str(), flags, Mode::empty())?;
    rustix::io::write(&file, b"\n")?;
    Ok(rustix::fs::fdatasync(&file)?)
}

/// Creates `name` as a hard link to a file.
pub fn link(path: &Utf8Path, name: &Utf8Path) -> Result<(), HostError> {
    std::fs::hard_link(path, name).map_err(failed(THIS_MACHINE, "create the link", name))
}

/// Renames a file or a directory. Fails if `to` is a directory that has files.
#[expect(clippy::disallowed_methods, reason = "this is the access to files")]
pub fn rename(from: &Utf8Path, to: &Utf8Path) -> Result<(), HostError> {
    std::fs::rename(from, to).map_err(failed(THIS_MACHINE, "rename", from))
}

/// Reads a file as UTF-8 text; `None` if it does not exist.
///
/// # Errors
/// [`HostError::File`], also if it is not UTF-8.
pub fn read_text(path: &Utf8Path) -> Result<Option<String>, HostError> {
    let Some(bytes) = read(path)? else { return Ok(None) };
    let not_text = |_| std::io::Error::new(std::io::ErrorKind::InvalidData, "it is not UTF-8 text");
    String::from_utf8(bytes).map(Some).map_err(not_text).map_err(failed(THIS_MACHINE, "read", path))
}

/// Replaces a file atomically, with mode 0644. The parent must exist.
pub fn write(path: &Utf8Path, content: impl AsRef<[u8]>) -> Result<(), HostError> {
    disk::write(path, content.as_ref(), 0o644, None).map_err(failed(THIS_MACHINE, "write", path))
}

/// Replaces a file atomically, with mode 0600, so that only its owner can read it. The parent must
/// exist.
pub fn write_private(path: &Utf8Path, content: impl AsRef<[u8]>) -> Result<(), HostError> {
    disk::write(path, content.as_ref(), 0o600, None).map_err(failed(THIS_MACHINE, "write", path))
}

/// Creates a directory and its missing parents, mode 0755. A directory that already exists gets
/// this mode too.
pub fn make_directory(path: &Utf8Path) -> Result<(), HostError> {
    if path.as_str().is_empty() {
        return Ok(());
    }
    let made = disk::make_directory(path, 0o755, None);
    made.map_err(failed(THIS_MACHINE, "create the directory", path))
}

/// Creates a directory that only its owner can enter, mode 0700, and its missing parents,
/// mode 0755.
pub fn make_private_directory(path: &Utf8Path) -> Result<(), HostError> {
    let made = disk::make_directory(path, 0o700, None);
    made.map_err(failed(THIS_MACHINE, "create the directory", path))
}

/// Returns whether a path exists; links are followed.
pub fn exists(path: &Utf8Path) -> Result<bool, HostError> {
    Ok(facts(path)?.is_some())
}

/// Returns the metadata of a path; links are followed.
pub fn facts(path: &Utf8Path) -> Result<Option<crate::FileFacts>, HostError> {
    disk::facts(path).map_err(failed(THIS_MACHINE, "inspect", path))
}

/// Returns the names in a directory, sorted; empty if the directory does not exist.
pub fn list(path: &Utf8Path) -> Result<Vec<String>, HostError> {
    disk::list(path).map_err(failed(THIS_MACHINE, "list", path))
}

/// Removes a file, link or empty directory. Returns whether it existed.
pub fn remove(path: &Utf8Path) -> Result<bool, HostError> {
    disk::remove(path).map_err(failed(THIS_MACHINE, "remove", path))
}

/// Removes a directory with everything in it. Returns whether it existed.
pub fn remove_all(path: &Utf8Path) -> Result<bool, HostError> {
    disk::remove_all(path).map_err(failed(THIS_MACHINE, "remove", path))
}

/// Removes everything in a directory. Links are not followed.
pub fn empty_directory(path: &Utf8Path) -> Result<(), HostError> {
    disk::empty_directory(path).map_err(failed(THIS_MACHINE, "empty", path))
}

/// Waits until no other process holds the lock on a file, then locks the file. The file is created
/// if it does not exist, and is not deleted. The lock is released when the returned value is
/// dropped, and by the kernel if the process dies.
pub fn lock(path: &Utf8Path) -> Result<FileLock, HostError> {
    disk::lock(path).map_err(failed(THIS_MACHINE, "lock", path))
}

/// Like [`lock`], but returns `None` immediately if another process holds the lock.
pub fn try_lock(path: &Utf8Path) -> Result<Option<FileLock>, HostError> {
    disk::try_lock(path).map_err(failed(THIS_MACHINE, "lock", path))
}

/// Returns the first symbolic link in `path`, which is relative to `directory`. Links in
/// `directory` itself are ignored.
pub fn first_link(directory: &Utf8Path, path: &Utf8Path) -> Option<Utf8PathBuf> {
    // By components, because a trailing `/` or `/.` would make the kernel follow the last link.
    let mut walked = directory.to_owned();
    path.components().find_map(|component| {
        walked.push(component);
        walked.is_symlink().then(|| walked.clone())
    })
}
