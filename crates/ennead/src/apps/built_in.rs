//! The source of the application that sends webhooks, which is part of this program.

use camino::Utf8PathBuf;
use ennead_host::environment::state_directory;
use ennead_host::files;

use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;

/// The `source` of `supabase-webhooks`.
pub(super) const WEBHOOKS: &str = "ennead:webhooks";
const FILES: [(&str, &str); 2] = [
    ("Dockerfile", include_str!("webhooks/Dockerfile")),
    ("send.py", include_str!("webhooks/send.py")),
];

/// Writes its files, and returns their folder. That is always the same, so that builds find their cache.
pub(super) fn unpack() -> Result<Utf8PathBuf, CommandError> {
    let folder = state_directory().join("supabase-webhooks");
    files::make_directory(&folder).or_exit(Exit::Internal)?;
    for (name, text) in FILES {
        files::write(&folder.join(name), text).or_exit(Exit::Internal)?;
    }
    Ok(folder)
}
