//! The image of the services that are part of ennead itself, such as Realtime.

use camino::Utf8PathBuf;
use ennead_host::environment::state_directory;
use ennead_host::files;
use ennead_platform::{Build, node_binary};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

/// The `source` of these applications.
pub(super) const SOURCE: &str = "ennead:services";

/// Writes the build's context, and returns its directory. Unchanged files are not rewritten, so
/// that the build can use its cache.
pub(super) fn unpack(build: Build) -> Result<Utf8PathBuf, CommandError> {
    let directory = state_directory().join("services");
    files::make_directory(&directory).or_exit(Exit::Internal)?;

    let binary = files::read(&node_binary::find(build)?).or_exit(Exit::Internal)?;
    let dockerfile = include_bytes!("built_in.Dockerfile").to_vec();
    for (name, content) in [("Dockerfile", dockerfile), ("ennead", binary.unwrap_or_default())] {
        let path = directory.join(name);
        if files::read(&path).or_exit(Exit::Internal)?.as_ref() != Some(&content) {
            files::write(&path, content).or_exit(Exit::Internal)?;
        }
    }
    Ok(directory)
}
