//! Paths that no other account can redirect.
//!
//! Root works in directories that belong to services. A service that has been taken over could put
//! a link there, and so make root read or replace any file. So root opens each directory of a path
//! itself, and follows links only in those that nobody else can change.

use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};

use camino::{Utf8Path, Utf8PathBuf};
use rustix::fs::{CWD, Mode, OFlags, fstat, mkdirat, openat};
use rustix::io::Errno;

/// A path whose directory is held open.
pub(crate) struct Pinned {
    /// Leads through the open directory, whatever happens to the names above it.
    pub(crate) path: Utf8PathBuf,
    /// Whether another account can change that directory.
    is_foreign: bool,
    _directory: Option<OwnedFd>,
}

/// Opens the directory of a path. With `creates`, missing directories are created, with mode 0755.
pub(crate) fn pin(path: &Utf8Path, creates: bool) -> io::Result<Pinned> {
    let is_root = cfg!(target_os = "linux") && rustix::process::geteuid().is_root();
    let Some((parent, name)) = path.parent().zip(path.file_name()).filter(|_| is_root) else {
        return Ok(Pinned { path: path.to_owned(), is_foreign: false, _directory: None });
    };

    let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC;
    let mut directory =
        openat(CWD, if path.is_absolute() { "/" } else { "." }, flags, Mode::empty())?;
    for part in parent {
        let flags = if is_foreign(&directory)? { flags | OFlags::NOFOLLOW } else { flags };
        let open = || openat(&directory, part, flags, Mode::empty());

        let mut opened = open();
        if creates && matches!(opened, Err(Errno::NOENT)) {
            opened = match mkdirat(&directory, part, Mode::from_raw_mode(0o755)) {
                Ok(()) | Err(Errno::EXIST) => open(),
                Err(error) => Err(error),
            };
        }
        if opened.is_err()
            && flags.contains(OFlags::NOFOLLOW)
            && through(&directory, part).is_symlink()
        {
            return Err(refusal(part));
        }
        directory = opened?;
    }

    let (path, is_foreign) = (through(&directory, name), is_foreign(&directory)?);
    Ok(Pinned { path, is_foreign, _directory: Some(directory) })
}

impl Pinned {
    /// Reads the file.
    pub(crate) fn read(&self) -> io::Result<Vec<u8>> {
        // Without waiting, in case it is a pipe.
        let distrust =
            if self.is_foreign { OFlags::NOFOLLOW | OFlags::NONBLOCK } else { OFlags::empty() };
        let flags = OFlags::RDONLY | OFlags::CLOEXEC | distrust;
        let file = match openat(CWD, self.path.as_str(), flags, Mode::empty()) {
            Err(Errno::LOOP) if self.is_foreign => return Err(refusal("it")),
            opened => opened?,
        };

        let mut content = Vec::new();
        io::Read::read_to_end(&mut std::fs::File::from(file), &mut content)?;
        Ok(content)
    }
}

fn is_foreign(directory: &OwnedFd) -> io::Result<bool> {
    let facts = fstat(directory)?;
    Ok(facts.st_uid != 0 || facts.st_mode & 0o022 != 0)
}

fn through(directory: &OwnedFd, name: &str) -> Utf8PathBuf {
    format!("/proc/self/fd/{}/{name}", directory.as_raw_fd()).into()
}

fn refusal(name: &str) -> io::Error {
    io::Error::other(format!(
        "{name} is a link in a directory that another account can change; find out who made it, \
         then remove it"
    ))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{chown, symlink};

    use crate::{FileWrite, Host as _, LocalHost};

    use super::*;

    #[tokio::test]
    async fn root_follows_only_its_own_links() {
        let is_root = cfg!(target_os = "linux") && rustix::process::geteuid().is_root();
        assert!(is_root, "NOT RUN: needs root on Linux");
        let (host, scratch) = (LocalHost::new("node"), tempfile::tempdir().unwrap());
        let at = |name: &str| Utf8Path::from_path(scratch.path()).unwrap().join(name);
        let write = async |name: &str| {
            let (owner, group) = ("root".to_owned(), "root".to_owned());
            host.write(&FileWrite {
                path: at(name),
                content: b"x".into(),
                owner,
                group,
                mode: 0o600,
            })
            .await
        };

        for name in ["", "precious", "service"] {
            host.make_directory(&at(name), "root", "root", 0o755).await.unwrap();
        }
        chown(at("service"), Some(65534), None).unwrap();
        symlink(at("precious"), at("own")).unwrap();
        symlink(at("precious"), at("service/cache")).unwrap();
        symlink(at("precious/key"), at("service/state")).unwrap();
        write("own/key").await.unwrap();

        assert!(write("service/cache/role.conf").await.unwrap_err().to_string().contains("cache"));
        assert!(
            host.make_directory(&at("service/cache/a/b"), "root", "root", 0o755).await.is_err()
        );
        assert!(host.read(&at("service/cache/key")).await.is_err());
        assert!(host.read(&at("service/state")).await.is_err());
        assert!(host.remove(&at("service/cache/key")).await.is_err());
        assert_eq!(crate::files::list(&at("precious")).unwrap(), ["key"]);

        assert_eq!(host.read(&at("service/none/key")).await.unwrap(), None);
        assert!(!host.remove(&at("service/none/key")).await.unwrap());
    }
}
