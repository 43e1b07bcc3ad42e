//! Finds the ennead that runs on the nodes: a build of the same code for Linux on x86-64.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_executor::nodes::cache_about;
use ennead_host::files;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use crate::{Build, paths};

/// Whether this binary could run on the nodes.
const FITS_NODES: bool = cfg!(all(target_os = "linux", target_arch = "x86_64"));

/// Returns the binary's path below a directory of artifacts.
pub(crate) fn artifact(build: Build) -> String {
    format!("ennead-{}/ennead", build.source)
}

/// Returns the path of the nodes' binary that comes with a release. A build from source for Linux
/// on x86-64 needs none, and uses itself.
///
/// # Errors
/// There is none, or it was built from other code.
pub fn find(build: Build) -> Result<Utf8PathBuf, CommandError> {
    let directories = paths::ready_artifacts().into_iter().chain([paths::artifacts()]);
    if let Some(path) = directories.map(|it| it.join(artifact(build))).find(|path| path.is_file()) {
        return require_same_code(&path, build.version).map(|()| path);
    }
    if FITS_NODES {
        // This stays the running binary, even if an upgrade or a build replaces its file.
        return Ok(format!("/proc/{}/exe", std::process::id()).into());
    }

    let wanted = paths::artifacts().join(artifact(build));
    Err(CommandError::usage(format!("the nodes' binary for ennead {} is missing", build.version))
        .hint("keep `bin` and `lib` of a release's archive side by side")
        .hint(format!("or build the same code on Debian for x86-64, and copy it to {wanted}")))
}

fn require_same_code(path: &Utf8Path, version: &str) -> Result<(), CommandError> {
    // Every command asks this, and reading the binary would take most of its memory.
    let cache = cache_about(path, "version");
    let cached = cache.as_deref().and_then(|cache| files::read_text(cache).ok().flatten());
    if cached.as_deref() == Some(version) {
        return Ok(());
    }

    let binary = files::read(path).or_exit(Exit::Usage)?.unwrap_or_default();
    if memchr::memmem::find(&binary, version.as_bytes()).is_some() {
        if let Some(Err(error)) = cache.map(|cache| files::write(&cache, version)) {
            tracing::debug!(%error, "the binary's version is not cached");
        }
        return Ok(());
    }

    Err(CommandError::usage(format!("{path} is not ennead {version}, so the nodes cannot run it"))
        .hint("install the release again, or replace the file with a build of the same code"))
}
