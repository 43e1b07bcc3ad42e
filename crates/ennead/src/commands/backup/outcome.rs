//! Shows how a partial restore has ended.

use ennead_backup::partial::{Cause, Done, End, Failure};
use ennead_platform::progress::say_with_time;
use ennead_platform::supabase::warn_of_unpublished;

use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui::{self, Tone};

/// Prints a success, or returns the error of a failure. What did not come back changes the exit
/// code, so that scripts do not mistake the restore for complete.
pub(super) fn show(end: End, has_loaded: bool) -> Result<Exit, CommandError> {
    let Done { notes, gaps, unpublished, .. } = end.map_err(error)?;
    if let [result, further @ ..] = notes.as_slice() {
        say_with_time(result.as_str());
        for note in further {
            ui::say(note.as_str());
        }
    }
    warn_of_unpublished(&unpublished);
    for gap in &gaps {
        ui::say(format!("{}: {gap}", ui::paint("warning", Tone::Warn)));
    }

    if !has_loaded {
        ui::say("To query the copy: ennead psql --copy --database NAME");
        ui::say("To restore from it: ennead restore --database NAME, or --table SCHEMA.TABLE");
    }
    ui::say("The copy is removed after a day, or with: ennead backup remove-copy");
    Ok(if gaps.is_empty() { Exit::Done } else { Exit::Findings })
}

fn error(Failure { cause, message, hints }: Failure) -> CommandError {
    let exit = match cause {
        Cause::Usage => Exit::Usage,
        Cause::NoRoom => Exit::Blocked,
        Cause::BadBackup | Cause::NoBackup | Cause::Stopped | Cause::Other => Exit::ApplyFailed,
    };
    hints.iter().fold(CommandError::new(exit, message), |error, hint| error.hint(hint.as_str()))
}
