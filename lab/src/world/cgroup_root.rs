//! The root of the version 2 hierarchy of control groups, which belongs to this machine.
//!
//! A lab's group gets only the controllers that the root enables, and systemd enables only those
//! that it needs itself. Labs enable the others, note them, and disable them after the last lab.

use std::collections::BTreeSet;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::files::{self, FileLock};

use super::cause::Cause;
use super::cgroup::write;
use super::place::RUNTIME;

/// The root, while no other lab can change it.
pub(super) struct Root {
    dir: Utf8PathBuf,
    _lock: FileLock,
}

impl Root {
    pub(super) fn lock(dir: &Utf8Path) -> Result<Self, Cause> {
        files::make_directory(Utf8Path::new(RUNTIME))?;
        let lock = files::lock(&Utf8Path::new(RUNTIME).join("controllers.lock"))?;
        Ok(Self { dir: dir.to_owned(), _lock: lock })
    }

    /// Enables all controllers that can be enabled.
    pub(super) fn enable_controllers(&self) -> Result<(), Cause> {
        let control = self.dir.join("cgroup.subtree_control");
        let missing = &words(&self.dir.join("cgroup.controllers"))? - &words(&control)?;
        if missing.is_empty() {
            return Ok(());
        }

        self.vacate()?;
        note(&(&words(&note_path())? | &missing))?;
        for controller in missing {
            // Some cannot be enabled, for example `cpu` while real-time processes run.
            let _ = write(&control, &format!("+{controller}"));
        }
        Ok(())
    }

    /// In a container, the root is an ordinary group, which can have either processes or
    /// controllers for its children. So this moves the processes into a child, as Docker in Docker
    /// does. Source: Documentation/admin-guide/cgroup-v2.rst, "No Internal Process Constraint".
    fn vacate(&self) -> Result<(), Cause> {
        let is_real_root = !files::exists(&self.dir.join("cgroup.type"))?;
        if is_real_root {
            return Ok(());
        }

        let child = self.dir.join("init");
        for process in words(&self.dir.join("cgroup.procs"))? {
            files::make_directory(&child)?;
            // It may have ended in the meantime.
            let _ = write(&child.join("cgroup.procs"), &process);
        }
        Ok(())
    }

    /// Disables the controllers that labs have enabled. The kernel refuses that while another lab
    /// uses them, and then they stay noted.
    pub(super) fn restore(dir: &Utf8Path) -> Result<(), Cause> {
        if !ennead_host::environment::is_root() || !files::exists(&note_path())? {
            return Ok(());
        }

        let root = Self::lock(dir)?;
        let control = root.dir.join("cgroup.subtree_control");
        let mut in_use = words(&note_path())?;
        in_use.retain(|controller| write(&control, &format!("-{controller}")).is_err());
        note(&in_use)
    }
}

fn note_path() -> Utf8PathBuf {
    Utf8Path::new(RUNTIME).join("controllers")
}

fn note(controllers: &BTreeSet<String>) -> Result<(), Cause> {
    Ok(files::write(&note_path(), controllers.iter().cloned().collect::<Vec<_>>().join(" "))?)
}

/// Returns the words in a file; none if it is missing.
fn words(path: &Utf8Path) -> Result<BTreeSet<String>, Cause> {
    let text = files::read_text(path)?.unwrap_or_default();
    Ok(text.split_whitespace().map(str::to_owned).collect())
}
