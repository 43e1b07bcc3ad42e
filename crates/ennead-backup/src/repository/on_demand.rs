//! The backups that an operator asks for, with `ennead backup create`.

use std::time::Duration;

use ennead_components::ComponentAction as _;
use ennead_components::backup::Action;
use ennead_components::backup::disk_or_bucket::Store;
use ennead_components::component::ComponentError;
use ennead_host::clock::wait_until;
use ennead_host::{Command, Host};

use super::{run_backup, setup};
use crate::failure;
use crate::pgbackrest::LONG;

const PAUSE: Duration = Duration::from_secs(1);

/// Makes a full or a differential backup into the repository on the node's disk, with the settings
/// that `leave_out_silent` has written. Waits for a backup that is already running. `tell` gets
/// what the operator should know.
///
/// # Errors
/// pgBackRest's error message.
pub async fn back_up(
    host: &dyn Host,
    stanza: &str,
    full: bool,
    tell: fn(&str),
) -> Result<(), ComponentError> {
    if full {
        // The repository may belong to another database, from an earlier platform with the same
        // name.
        setup::adopt(host, stanza, Store::Disk).await?;
    }

    let kind = if full { "full" } else { "diff" };
    let result = wait_until(LONG, PAUSE, || async {
        match run_backup::run_with_repeats(host, stanza, Store::Disk, kind, tell).await {
            Err(error) if run_backup::is_locked(&error) => Err(error.to_string()),
            result => Ok(result),
        }
    });
    result.await.map_err(|late| failure(late.to_string()))?
}

/// Like [`back_up`], into the bucket. The node must have this version of ennead. It does the work
/// in a unit, which keeps the bucket's lease even if the connection is lost.
///
/// # Errors
/// pgBackRest's error message.
pub async fn back_up_to_bucket(
    host: &dyn Host,
    stanza: &str,
    full: bool,
) -> Result<(), ComponentError> {
    let action = Action::BackUpToBucket { stanza: stanza.to_owned(), full };
    let run = Command::new("systemd-run").args(["--quiet", "--collect", "--wait", "--pipe"]);
    let output = host.run(&run.args(action.command().into_argv()).deadline(LONG)).await?;
    if output.success() {
        return Ok(());
    }

    let why = output.ennead_error();
    Err(failure(format!("{} cannot back up to the bucket: {why}", host.name())))
}
