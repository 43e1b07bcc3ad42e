//! Prepares the volumes that `up` has created, or that an interrupted move has left behind.
//!
//! Applications get a new volume only once it is certain that it does not replace a volume with
//! backups.

use ennead_components::volume_backup::{self, BackupKey};
use ennead_components::volume_backup::{Kind, Prepare, Restore};
use ennead_components::volumes::State;
use ennead_host::Agent;
use ennead_model::{NodeName, VolumeName};
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;

use super::volumes::{self, Found};
use crate::progress::say_with_time;
use crate::session::Session;

/// Prepares every volume that needs it. With `restores`, the empty ones get their newest backup.
/// Returns how many have changed, and the first failure, because a failure must not hold up the
/// other restores.
pub async fn prepare_all(
    session: &Session,
    restores: bool,
) -> Result<(usize, Result<(), CommandError>), CommandError> {
    let (mut changed, mut failure) = (0, Ok(()));
    if session.spec().fleet.app_volumes().is_empty() {
        return Ok((changed, failure));
    }

    for found in volumes::find_all(session).await? {
        match prepare(session, &found, restores).await {
            Ok(has_changed) => changed += usize::from(has_changed),
            Err(error) if failure.is_ok() => failure = Err(error),
            Err(error) => ui::say(format!("also failed: {}", error.message)),
        }
    }
    if changed > 0
        && let Err(why) = volumes::move_to_current_passphrase(session).await
    {
        ui::say(format!("older backups of volumes are not moved yet, and nodes try again: {why}"));
    }
    Ok((changed, failure))
}

/// Returns whether there was something to do.
async fn prepare(session: &Session, found: &Found, restores: bool) -> Result<bool, CommandError> {
    if found.lost_site.is_some() {
        return Ok(false);
    }
    let name = &found.name;
    let Some((worker, status)) = found.worker.as_ref().zip(found.status.as_ref()) else {
        return Err(CommandError::failed(format!("no worker reports the volume {name}"))
            .hint("`ennead volume list` says where it is; then run the same command again"));
    };
    let has_backups = session.spec().fleet.running(volume_backup::NAME).next().is_some();

    let awaits_restore = has_backups
        && match status.state {
            State::New => true,
            State::Restoring => status.is_empty || restores,
            _ => status.is_empty && restores,
        };
    let is_open = matches!(status.state, State::Mounted | State::Restoring);
    // Only the worker that has the volume learns this key.
    let passphrase = session.vault().passphrases().into_iter().next().filter(|_| has_backups);
    let backup_key = passphrase.map(|passphrase| BackupKey::derive(&passphrase, name));
    let has_key = |key: &BackupKey| status.backup_repository == Some(key.repository(name));
    if is_open && !awaits_restore && backup_key.as_ref().is_none_or(has_key) {
        return Ok(false);
    }

    let request = Prepare { volume: name.clone(), backup_key, awaits_restore };

    let work = async {
        let prepare = Agent::VolumesPrepare.command().stdin(serde_json::json!(request).to_string());
        volumes::run(session, worker, prepare, &format!("preparing the volume {name}")).await?;
        if awaits_restore {
            fill_and_release(session, worker, name, restores).await?;
        }
        Ok(true)
    };
    session.audited(&format!("prepare volume {name}"), 1, Box::pin(work)).await
}

/// Releases a volume to its applications: empty if it has no backups, or with its newest backup if
/// `restores` is set.
async fn fill_and_release(
    session: &Session,
    worker: &NodeName,
    volume: &VolumeName,
    restores: bool,
) -> Result<(), CommandError> {
    let (backups, errors) = volumes::backups(session, worker, volume).await?;
    let hint = format!("`ennead restore --volume {volume}` fills it; with --skip, it stays empty");
    // A repository that does not answer may have a newer backup.
    if let Some(error) = errors.first() {
        let message = format!("cannot list all backups of the new volume {volume}: {error}");
        return Err(CommandError::failed(message).hint("run the same command again").hint(hint));
    }

    let newest = volumes::choose_one(volume, &backups, None)?;
    if let Some(backup) = newest.as_ref().filter(|_| !restores) {
        let time = backup.time;
        let message = format!(
            "the volume {volume} is empty, but has a backup of {time:.0}, so its applications wait"
        );
        return Err(CommandError::blocked(message).hint(hint));
    }

    let backup = newest.as_ref().map(|it| it.id.clone());
    let request = Restore { volume: volume.clone(), backup, path: Vec::new() };
    volumes::restore(session, worker, &request).await?;

    say_with_time(&match newest {
        Some(backup) if backup.kind == Kind::Live => format!(
            "the volume {volume} is restored to {:.0}; its applications were writing, so check their files",
            backup.time
        ),
        Some(backup) => format!("the volume {volume} is restored to {:.0}", backup.time),
        None => format!("the volume {volume} is ready, and empty"),
    });
    Ok(())
}
