//! Restores a volume, or one path of it, in place.
//!
//! A mark on the volume keeps its applications stopped from the first change to the last, also
//! across reboots and moves.
//!
//! 1. **Check** that a repository has the backup and is not locked, that the backup has the path,
//!    and that its files can be read. This changes nothing.
//! 2. **Stop and save:** write an empty mark, wait until the applications have stopped, and back up
//!    what they leave. After an error they start again, unless they were stopped before. A crash
//!    leaves them stopped, with their files intact.
//! 3. **Replace the files,** after writing `begun PATH` into the mark. An error or a crash leaves
//!    the applications stopped, and a mix of old and new files. Only a restore of the same path or
//!    of the whole volume continues from there. It skips step 2, so the mix is never backed up.
//! 4. **Remove the mark,** whereupon the daemon starts the applications. A request without a backup
//!    takes only this step, and is refused once step 3 has begun.

use std::os::unix::fs::MetadataExt as _;
use std::time::Duration;

use camino::{Utf8Component, Utf8Path};
use ennead_components::volume_backup::{Kind, Restore};
use ennead_components::volumes::{Settings, State};
use ennead_host::files;

use super::backup::{pass, repositories, restic_for};
use super::cluster::Cluster;
use super::restic::{self, Attempt, Cause, Listing, Repository, SOME_FILES_UNREADABLE};
use super::snapshot::{Entry, EntryKind, Stored};
use super::volume::Volume;
use super::waiting::{LONG, SHORT};
use super::{Result, VolumeError, call, mount, settings, wait};

/// How long each part of a backup is read before the applications stop. To read all of a large one
/// would take as long as the restore itself.
const READ_AHEAD: Duration = Duration::from_mins(1);
/// The content of the mark once files have begun to change.
const BEGUN: &str = "begun";

/// A backup, and a repository that has it.
type Source<'a> = (&'a Repository<'a>, Stored<'a>);

/// Stops the volume's applications, restores its files and verifies them, and starts the
/// applications again.
pub async fn restore(request: &Restore) -> Result<()> {
    let settings = settings()?;
    let volume = Volume::named(&settings, &request.volume)?;
    let lock = volume.lock().await?;

    let state = volume.state()?;
    if !matches!(state, State::Mounted | State::Restoring) {
        return Err(VolumeError(format!("the volume {} is {state}: run `ennead up`", volume.name)));
    }

    if let Some(backup) = &request.backup {
        replace_files(&settings, &volume, backup, &request.path).await?;
    } else if begun_mark(&volume)?.is_some() {
        return Err(VolumeError(format!(
            "the volume {} is half restored: finish that",
            volume.name
        )));
    }
    set_mark(&volume, None).await?;

    drop(lock);
    mount(std::slice::from_ref(volume.name)).await
}

async fn replace_files(
    settings: &Settings,
    volume: &Volume<'_>,
    backup: &str,
    path: &[String],
) -> Result<()> {
    let restic = restic_for(volume)?;
    let repositories = repositories(settings, volume, &restic)?;
    let listing = Listing::of(&repositories).await?;

    let mut sources: Vec<Source<'_>> = Vec::new();
    for (repository, snapshots) in &listing.answers {
        let stored = Stored::all(snapshots).into_iter().find(|it| it.last.backup_id() == backup);
        sources.extend(stored.map(|stored| (*repository, stored)));
    }
    if sources.is_empty() {
        return Err(VolumeError(format!("no repository that answers has the backup {backup}")));
    }

    let path = format!("/{}", path.join("/"));
    let is_running = volume.state()? == State::Mounted;
    let waiting = volume.waiting();
    let checked = waiting.first_that_works(LONG, &sources, |it| check(it, &path, is_running)).await;
    let checked = checked.map_err(|error| VolumeError(format!("{error}; nothing was changed")))?;
    let readable = checked.0.0.name;
    sources.sort_by_key(|(repository, _)| repository.name != readable);

    // Switching to another path would leave the previous one half restored.
    let begun = format!("{BEGUN} {path}");
    match begun_mark(volume)? {
        Some(mark) if path != "/" && mark != begun => {
            let previous = mark.trim_start_matches(BEGUN).trim();
            return Err(VolumeError(format!(
                "the restore of {previous} has not ended: repeat it, or restore the whole volume"
            )));
        }
        Some(_) => {}
        None => stop_and_save(settings, volume, &sources).await?,
    }

    set_mark(volume, Some(&begun)).await?;
    // After a move, the daemon may not have seen the mark yet.
    wait_until_stopped(settings, volume).await?;

    let restored = waiting.first_that_works(LONG, &sources, |it| write_files(it, volume, &path));
    restored.await.map(drop).map_err(|why| {
        VolumeError(format!(
            "{why}; its applications stay stopped until a restore succeeds. If the volume is full, \
             raise its `size_gb` and run `ennead up` first"
        ))
    })
}

/// Fails if a path could not be restored from a source. Reads its files only if that may spare
/// running applications a stop.
async fn check((repository, stored): &Source<'_>, path: &str, is_running: bool) -> Attempt<()> {
    // This takes a lock, and gives it back.
    repository
        .run(&repository.command(&["cat", "config"]).deadline(repository.list_max() * 2), &[])
        .await?;

    for part in stored.parts() {
        let mut kind = (path == "/").then_some(EntryKind::Dir);
        if kind.is_none() {
            let find = |entry: Entry| kind = kind.or((entry.path == path).then_some(entry.kind));
            repository.list(&part.id, Some(path), find).await?;
        }

        // Restoring a path that the backup lacks would delete that path.
        if kind.is_none() && stored.part_with(path).id == part.id {
            let backup = stored.last.backup_id();
            return Err(VolumeError(format!("the backup {backup} does not have {path}")).into());
        }

        if is_running && matches!(kind, Some(EntryKind::File | EntryKind::Dir)) {
            let read = repository.read(&part.id, path).deadline(READ_AHEAD);
            if let Err(failure) = repository.run(&read, &[]).await
                && failure.cause != Cause::TooSlow
            {
                return Err(failure);
            }
        }
    }
    Ok(())
}

async fn write_files(
    (repository, stored): &Source<'_>,
    volume: &Volume<'_>,
    path: &str,
) -> Attempt<()> {
    let paths = if path == "/" { Vec::new() } else { vec![path] };
    for (part, step) in stored.parts().zip(stored.restore_steps(&paths, ".")) {
        let restore = restic::inside(&volume.data(), repository.command(&[]).args(step));
        if let Err(failure) = repository.run(&restore, &[]).await {
            if failure.cause != Cause::Other
                || !make_way(repository, &part.id, volume, path).await?
            {
                return Err(failure);
            }
            repository.run(&restore, &[]).await?;
        }
    }
    Ok(())
}

/// Removes what restic cannot overwrite below `path`, and returns whether there was any. It fails
/// to replace a directory with a link. And it empties a file with several names, but then writes
/// only the pieces that differed.
async fn make_way(
    repository: &Repository<'_>,
    id: &str,
    volume: &Volume<'_>,
    path: &str,
) -> Attempt<bool> {
    let (data, mut obstacles) = (volume.data(), Vec::new());
    let note = |entry: Entry| {
        // The snapshot may be forged. No application runs, so no link appears after this check.
        let relative = Utf8Path::new(entry.path.trim_start_matches('/'));
        if entry.kind != EntryKind::Dir
            && Utf8Path::new(&entry.path).starts_with(path)
            && relative.file_name().is_some()
            && relative.components().all(|part| matches!(part, Utf8Component::Normal(_)))
            && data.join(relative).symlink_metadata().is_ok_and(|it| it.is_dir() || it.nlink() > 1)
            && files::first_link(&data, relative).is_none()
        {
            obstacles.push(data.join(relative));
        }
    };
    repository.list(id, None, note).await?;

    for obstacle in &obstacles {
        let removed =
            if obstacle.is_dir() { files::remove_all(obstacle) } else { files::remove(obstacle) };
        removed.map_err(VolumeError::from)?;
    }
    Ok(!obstacles.is_empty())
}

/// Stops the applications, and backs up what they leave. After a failure, they start again.
async fn stop_and_save(
    settings: &Settings,
    volume: &Volume<'_>,
    sources: &[Source<'_>],
) -> Result<()> {
    let was_stopped = volume.state()? == State::Restoring;
    set_mark(volume, Some("")).await?;

    if let Err(error) = save_once_stopped(settings, volume, sources).await {
        if !was_stopped {
            set_mark(volume, None).await?;
        }
        return Err(VolumeError(format!("nothing was changed: {error}")));
    }
    Ok(())
}

async fn save_once_stopped(
    settings: &Settings,
    volume: &Volume<'_>,
    sources: &[Source<'_>],
) -> Result<()> {
    wait_until_stopped(settings, volume).await?;
    if !volume.is_empty()? {
        let waiting = volume.waiting();
        let saved = waiting.first_that_works(SHORT, sources, |(repository, _)| async move {
            let save = pass(repository, volume, Kind::BeforeRestore);
            repository.run(&save, &[SOME_FILES_UNREADABLE]).await
        });
        saved.await?;
    }
    Ok(())
}

async fn wait_until_stopped(settings: &Settings, volume: &Volume<'_>) -> Result<()> {
    let cluster = Cluster::of(settings);
    wait(volume, "is still in use", || async {
        // Once the label is gone, no new pod can arrive, so the list below is complete.
        if cluster.labelled().await?.contains(volume.name) {
            return Err("the worker still takes its pods".to_owned());
        }
        let pods = cluster.pods().await?;
        match pods.iter().find(|pod| pod.volumes.contains(volume.name)) {
            Some(pod) => Err(format!("the pod {} still runs", pod.name)),
            None => Ok(()),
        }
    })
    .await
}

/// Returns the content of the mark, if a restore has begun to change files.
fn begun_mark(volume: &Volume<'_>) -> Result<Option<String>> {
    let mark = files::read_text(&volume.restore_mark())?;
    Ok(mark.filter(|mark| mark.starts_with(BEGUN)))
}

/// Writes or removes the mark between two syncs, so that it stays consistent with the files after a
/// power cut.
async fn set_mark(volume: &Volume<'_>, content: Option<&str>) -> Result<()> {
    let sync = ["--file-system", volume.root.as_str()];
    call("sync", &sync).await?;
    if let Some(content) = content {
        files::write(&volume.restore_mark(), content)?;
    } else {
        files::remove(&volume.restore_mark())?;
    }
    call("sync", &sync).await
}
