//! Backs up a volume, in two passes. A backup is what a power cut would have left, from which
//! databases such as SQLite recover.
//!
//! 1. **The live pass** copies nearly everything while applications write, to the first repository
//!    that takes it. A crash after it leaves only a [`Kind::Live`] backup, whose files may not be
//!    from the same moment.
//! 2. **The frozen pass** copies what has changed since, while the file system is frozen: writes
//!    wait, reads continue. If the process is killed, its unit runs [`thaw`]. See [`frozen`].
//! 3. **Copy** the backups to the other repositories. What a crash leaves out is copied along with
//!    the next backup.
//! 4. **Note the time** on the volume, if the frozen pass has succeeded. Until then, the backup
//!    counts as due.

use std::collections::BTreeMap;

use ennead_components::leaf::CA_PATH;
use ennead_components::volume_backup::PORT;
use ennead_components::volume_backup::{Backup, Kind};
use ennead_components::volumes::{Settings, State};
use ennead_host::{Command, Host as _, files};
use ennead_model::VolumeName;

use super::restic::{self, Listing, Repository, SOME_FILES_UNREADABLE};
use super::snapshot::Stored;
use super::volume::Volume;
use super::waiting::LONG;
use super::{Result, VolumeError, frozen, host, settings};

/// Contains restic's cache for each volume, whose content it encrypts.
pub(super) const CACHES: &str = "/var/cache/ennead-volumes";

/// Backs up a mounted volume to every repository that answers, and records the result.
pub async fn back_up(name: &VolumeName) -> Result<()> {
    let settings = settings()?;
    let volume = Volume::named(&settings, name)?;
    let is_unattended = files::remove(&volume.unattended_mark())?;
    let _lock = volume.lock().await?;

    let result = back_up_everywhere(&settings, &volume, is_unattended).await;
    // If the daemon has asked for a backup meanwhile, it was this one.
    files::remove(&volume.unattended_mark())?;
    match &result {
        Ok(()) => {
            files::remove(&volume.backup_error_path())?;
        }
        Err(error) => files::write(&volume.backup_error_path(), error.to_string())?,
    }
    result
}

async fn back_up_everywhere(
    settings: &Settings,
    volume: &Volume<'_>,
    is_unattended: bool,
) -> Result<()> {
    let state = volume.state()?;
    if state != State::Mounted {
        return Err(VolumeError(format!("it is {state}")));
    }
    // After a loss, a backup of the new, empty volume must not become the newest.
    if volume.is_empty()? {
        return volume.note_empty();
    }

    let restic = restic_for(volume)?;
    let repositories = repositories(settings, volume, &restic)?;
    let listing = Listing::of(&repositories).await?;

    let waiting = volume.waiting();
    let live = waiting.first_that_works(LONG, &listing.answers, |(repository, _)| async move {
        // Files may vanish while applications run.
        let live = pass(repository, volume, Kind::Live).arg("--json");
        repository.run(&live, &[SOME_FILES_UNREADABLE]).await
    });
    let ((first, _), live) = live.await?;

    // Not retried after a failure, because writes wait while it runs.
    let frozen = frozen::complete(first, volume, &live, is_unattended).await;
    let mut errors = listing.errors;
    if listing.answers.len() > 1 {
        let updated = Listing::of(&repositories).await?;
        errors.extend(updated.replicate(settings.retention_days, &waiting).await.err());
        errors.extend(updated.errors);
    }
    frozen?;

    // A repository that is down has its own alerts, and catches up with the next backup.
    volume.note_backup()?;
    match errors.first() {
        Some(error) => Err(VolumeError(format!("one copy is missing: {error}"))),
        None => Ok(()),
    }
}

/// Returns the command that copies a volume's files once.
pub(super) fn pass(repository: &Repository<'_>, volume: &Volume<'_>, kind: Kind) -> Command {
    // With the worker's name as the host, restic would read everything again after a move.
    let backup = ["backup", "--quiet", "--no-scan", "--host=volume", "--tag", kind.tag(), "."];
    restic::inside(&volume.data(), repository.command(&backup))
}

/// Unfreezes a volume, if it is frozen.
pub async fn thaw(name: &VolumeName) -> Result<()> {
    let settings = settings()?;
    let volume = Volume::named(&settings, name)?;
    if volume.is_mounted() {
        // This fails if it is not frozen, which is the usual case.
        host().run(&Command::new("fsfreeze").args(["--unfreeze", volume.root.as_str()])).await?;
    }
    Ok(())
}

/// Returns the backups of a mounted volume, oldest first, and why repositories did not answer.
pub async fn backups(name: &VolumeName) -> Result<(Vec<Backup>, Vec<String>)> {
    let settings = settings()?;
    let volume = Volume::named(&settings, name)?;
    let restic = restic_for(&volume)?;
    let repositories = repositories(&settings, &volume, &restic)?;
    let listing = Listing::of(&repositories).await?;

    let mut backups = BTreeMap::new();
    for (repository, snapshots) in &listing.answers {
        for stored in Stored::all(snapshots) {
            let snapshot = stored.last;
            let id = snapshot.backup_id();
            let backup = backups.entry((snapshot.time, id.clone())).or_insert_with(|| Backup {
                id,
                time: snapshot.time,
                kind: snapshot.kind(),
                bytes: stored.bytes(),
                repositories: Vec::new(),
            });
            backup.repositories.push(repository.name.to_owned());
        }
    }

    let backups = backups.into_values().collect();
    Ok((backups, listing.errors.iter().map(ToString::to_string).collect()))
}

/// Returns restic with the login that is stored on the volume.
pub(super) fn restic_for(volume: &Volume<'_>) -> Result<Command> {
    let key = volume.backup_key()?;
    let cache = format!("{CACHES}/{}", volume.name);
    let restic = restic::program(&key).args(["--cacert", CA_PATH, "--cache-dir", &cache]);
    Ok(restic
        .env("RESTIC_REST_USERNAME", key.repository(volume.name))
        .env("RESTIC_REST_PASSWORD", key.login()))
}

pub(super) fn repositories<'a>(
    settings: &'a Settings,
    volume: &Volume<'_>,
    restic: &'a Command,
) -> Result<Vec<Repository<'a>>> {
    let name = volume.backup_key()?.repository(volume.name);
    let nodes = settings.repositories.iter();
    let repositories = nodes.map(|(node, address)| {
        let location = format!("rest:https://{address}:{PORT}/{name}/");
        Repository { name: node.as_str(), location, restic }
    });
    Ok(repositories.collect())
}
