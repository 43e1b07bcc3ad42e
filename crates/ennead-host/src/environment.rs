//! The only access to the process's environment.

use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};

use camino::{Utf8Path, Utf8PathBuf};

/// Returns an environment variable; `None` if it is unset, empty or not UTF-8.
#[expect(clippy::disallowed_methods, reason = "only this module reads the environment")]
pub fn read(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Returns the path of the running binary.
///
/// # Errors
/// If the system does not know the path, or it is not UTF-8.
pub fn executable() -> std::io::Result<Utf8PathBuf> {
    let path = std::env::current_exe()?;
    Utf8PathBuf::from_path_buf(path)
        .map_err(|_| std::io::Error::other("the binary's own path is not UTF-8"))
}

/// Returns the current directory.
///
/// # Errors
/// If it no longer exists, or is not UTF-8.
pub fn current_directory() -> std::io::Result<Utf8PathBuf> {
    let path = std::env::current_dir()?;
    Utf8PathBuf::from_path_buf(path)
        .map_err(|_| std::io::Error::other("the current directory is not UTF-8"))
}

/// Returns whether this process runs as root.
pub fn is_root() -> bool {
    nix::unistd::getuid().is_root()
}

/// Sends SIGTERM to this process's group. It starts no program, so a limit on tasks is fine.
pub fn end_process_group() -> std::io::Result<()> {
    Ok(rustix::process::kill_current_process_group(rustix::process::Signal::TERM)?)
}

/// Raises this process's limit of open files as far as its account allows.
pub fn allow_most_open_files() -> std::io::Result<()> {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

    // macOS reports no maximum, but refuses more than `OPEN_MAX`.
    let limit = getrlimit(Resource::Nofile);
    let current = limit.maximum.or(limit.current.max(Some(10_240)));
    Ok(setrlimit(Resource::Nofile, Rlimit { current, ..limit })?)
}

/// Returns who runs this process, as `account@machine`. With `sudo`, it is the account that called
/// `sudo`.
pub fn person() -> String {
    let uid = nix::unistd::getuid();
    let account = nix::unistd::User::from_uid(uid).ok().flatten();
    let account = account.map_or_else(|| uid.to_string(), |user| user.name);
    let account = read("SUDO_USER").filter(|_| uid.is_root()).unwrap_or(account);

    let machine = rustix::system::uname().nodename().to_string_lossy().into_owned();
    format!("{account}@{machine}")
}

/// Returns the directory for data that must not be lost: `$XDG_STATE_HOME/ennead`, or else
/// `~/.local/state/ennead`. It may not exist yet.
pub fn state_directory() -> Utf8PathBuf {
    let state = read("XDG_STATE_HOME").map(Utf8PathBuf::from);
    state.unwrap_or_else(|| home_directory().join(".local/state")).join("ennead")
}

/// Returns the directory for data that can be made again: `$XDG_CACHE_HOME/ennead`, or else
/// `~/.cache/ennead`. It may not exist yet.
pub fn cache_directory() -> Utf8PathBuf {
    let cache = read("XDG_CACHE_HOME").map(Utf8PathBuf::from);
    cache.unwrap_or_else(|| home_directory().join(".cache")).join("ennead")
}

/// Returns the user's home directory: `$HOME`, or `/root` if that is not set.
pub fn home_directory() -> Utf8PathBuf {
    read("HOME").map_or_else(|| Utf8PathBuf::from("/root"), Utf8PathBuf::from)
}

/// Returns a directory for this user's sockets, which is deleted at a reboot: below
/// `$XDG_RUNTIME_DIR`, or else `/run` for root and `/tmp` for other users. It may not exist yet.
pub fn runtime_directory() -> Utf8PathBuf {
    let uid = nix::unistd::getuid();
    match read("XDG_RUNTIME_DIR") {
        Some(directory) => Utf8PathBuf::from(directory).join("ennead"),
        None if uid.is_root() => Utf8PathBuf::from("/run/ennead"),
        None => {
            let shared = Utf8PathBuf::from(format!("/tmp/ennead-{uid}"));
            // Another user may have taken that name.
            if claim(&shared, uid.as_raw()) { shared } else { state_directory().join("run") }
        }
    }
}

/// Creates a directory unless its name is taken. Returns whether it is a directory that only this
/// user can change.
fn claim(path: &Utf8Path, uid: u32) -> bool {
    // Ignore errors: it may exist already, and the check below decides.
    let _ = std::fs::DirBuilder::new().mode(0o700).create(path);
    let facts = std::fs::symlink_metadata(path);
    facts.is_ok_and(|facts| facts.is_dir() && facts.uid() == uid && facts.mode() & 0o022 == 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_of_somebody_else_or_a_link_is_not_claimed() {
        let (dir, uid) = (tempfile::tempdir().unwrap(), nix::unistd::getuid().as_raw());
        let path = |name| Utf8Path::from_path(dir.path()).unwrap().join(name);
        assert!(claim(&path("own"), uid) && !claim(&path("own"), uid + 1));
        std::os::unix::fs::symlink(path("own"), path("link")).unwrap();
        assert!(!claim(&path("link"), uid));
    }
}
