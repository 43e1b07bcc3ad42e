//! `ennead backup repair`: returns repositories to an earlier, protected state, which database
//! nodes cannot change.

use ennead_backup::repository::protected_snapshots::revert;
use ennead_components::backup::{Repository, Store};
use ennead_platform::backups::host;
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use jiff::Timestamp;

use crate::error::{CommandError, chain};
use crate::exit_code::Exit;
use crate::ui;

/// Reverts one repository after another, so that the others remain available for a restore.
pub(super) async fn run(
    session: &Session,
    repositories: &[Repository<'_>],
    before: Option<Timestamp>,
) -> Result<Exit, CommandError> {
    let (mut done, mut failed) = (0, Vec::new());
    for repository in repositories {
        let name = repository.name;
        if repository.store == Store::S3 {
            ui::say(
                "S3: the bucket keeps its own versions; see \"Backups were destroyed\" in the guide",
            );
            continue;
        }

        say_with_time(&format!("looking for an earlier state on {name}"));
        let reverted = match host(session.pool(), &repository.node.name).await {
            Ok(host) => revert(&host, &session.spec().platform, repository, before)
                .await
                .map_err(|error| chain(&error)),
            Err(error) => Err(error),
        };
        match reverted {
            Ok(state) => {
                done += 1;
                say_with_time(&format!("{name} is back at its state of {state}"));
            }
            Err(error) => failed.push(error),
        }
    }

    if failed.is_empty() {
        ui::say(
            "`ennead backup list` shows what can be restored; `ennead restore --to TIME` restores it.",
        );
        ui::say("If a restore finds damage, go back further: ennead backup repair --to TIME");
        return Ok(Exit::Done);
    }
    Err(CommandError::failed(failed.join("; "))
        .hint(format!("{done} repositories are repaired; `ennead status` shows every node")))
}
