//! Checks and messages that restores of a database and of a table share.

use ennead_database::{Identifier, Text};

use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui::{self, Tone};

/// Returns the role that loads the data, given the answer to `Request::StandIn`. Returns `None`,
/// which means the superuser, only with `--superuser`.
pub(super) fn loader(
    stand_in: Option<Identifier>,
    is_superuser: bool,
) -> Result<Option<Identifier>, CommandError> {
    if stand_in.is_none() && !is_superuser {
        return Err(CommandError::usage("the database belongs to the superuser")
            .hint("if you trust all functions in it, add --superuser"));
    }
    Ok(stand_in.filter(|_| !is_superuser))
}

/// Lists what a restore did not bring back. Any gap changes the exit code, so that scripts do not
/// mistake the restore for complete.
pub(super) fn report_gaps(gaps: &[Text]) -> Exit {
    for gap in gaps {
        ui::say(format!("{}: {gap}", ui::paint("warning", Tone::Warn)));
    }
    if gaps.is_empty() { Exit::Done } else { Exit::Findings }
}
