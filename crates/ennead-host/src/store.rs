//! The operator's own files: the spec, the vault and the identity that opens it.
//!
//! Only their owner can read the files that this module writes and the directories that it creates.
//! Writes are atomic: after a crash, a file has either its old or its new content.

use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt as _;

use camino::Utf8Path;

pub use crate::files::read;
use crate::{HostError, files};

/// Writes a file, replacing an existing one.
pub fn replace(path: &Utf8Path, content: &[u8]) -> Result<(), HostError> {
    make_dir(path)?;
    files::write_private(path, content)
}

/// Creates a file. Returns false if it already exists.
pub fn create(path: &Utf8Path, content: &[u8]) -> Result<bool, HostError> {
    make_dir(path)?;
    let name = path.file_name().unwrap_or_default();
    let temporary = path.with_file_name(format!(".{name}.{}", std::process::id()));
    files::write_private(&temporary, content)?;

    // A link, unlike a rename, fails if the name is taken.
    let linked = std::fs::hard_link(&temporary, path);
    files::remove(&temporary)?;
    match linked {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(false),
        Err(error) => Err(failed("create", path)(error)),
    }
}

/// A lock on a directory, held until it is dropped.
#[derive(Debug)]
pub struct DirLock {
    _dir: std::fs::File,
}

/// Locks a file's directory, and waits while another process holds the lock. The kernel releases
/// the lock when that process exits, even after a crash. No lock file remains.
#[expect(
    clippy::disallowed_methods,
    reason = "a lock of the directory itself leaves no file behind"
)]
pub fn lock_dir(path: &Utf8Path) -> Result<DirLock, HostError> {
    let dir = std::fs::File::open(dir_of(path)).map_err(failed("lock the directory of", path))?;
    dir.lock().map_err(failed("lock the directory of", path))?;
    Ok(DirLock { _dir: dir })
}

fn make_dir(path: &Utf8Path) -> Result<(), HostError> {
    let created = std::fs::DirBuilder::new().recursive(true).mode(0o700).create(dir_of(path));
    created.map_err(failed("write", path))
}

fn dir_of(path: &Utf8Path) -> &Utf8Path {
    path.parent().filter(|dir| !dir.as_str().is_empty()).unwrap_or(Utf8Path::new("."))
}

fn failed(verb: &'static str, path: &Utf8Path) -> impl Fn(std::io::Error) -> HostError {
    move |source| HostError::File {
        host: "this machine".to_owned(),
        verb,
        path: path.to_owned(),
        source,
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use camino::Utf8PathBuf;

    use super::*;

    fn dir() -> (tempfile::TempDir, Utf8PathBuf) {
        let dir = tempfile::tempdir().unwrap();
        let path = Utf8PathBuf::from_path_buf(dir.path().join("a/b/file")).unwrap();
        (dir, path)
    }

    #[test]
    fn files_are_private_and_replaced_whole() {
        let (_dir, path) = dir();
        assert_eq!(read(&path).unwrap(), None);

        replace(&path, b"one").unwrap();
        replace(&path, b"two").unwrap();
        assert_eq!(read(&path).unwrap().unwrap(), b"two");

        let mode = |path: &Utf8Path| path.metadata().unwrap().permissions().mode() & 0o777;
        assert_eq!((mode(&path), mode(path.parent().unwrap())), (0o600, 0o700));
        assert_eq!(path.parent().unwrap().read_dir().unwrap().count(), 1);
    }

    #[test]
    fn creating_keeps_an_existing_file() {
        let (_dir, path) = dir();
        assert!(create(&path, b"one").unwrap());
        assert!(!create(&path, b"two").unwrap());
        assert_eq!(read(&path).unwrap().unwrap(), b"one");
        assert_eq!(path.parent().unwrap().read_dir().unwrap().count(), 1);
    }

    #[test]
    fn an_error_names_the_file() {
        let (_dir, path) = dir();
        replace(&path, b"one").unwrap();
        let below = path.join("below");
        assert_eq!(
            replace(&below, b"x").unwrap_err().to_string(),
            format!("this machine: cannot write {below}")
        );
    }
}
