//! Restores a volume, or one path of it, in place.
//!
//! A mark on the volume keeps its applications stopped from the first change to the last, also
//! across reboots and moves.
//!
//! 1. **Check** that a repository has the backup, and the backup has the path. This changes
//!    nothing.
//! 2. **Stop and save:** write an empty mark, wait until the applications have stopped, and back up
//!    what they leave. After an error they start again, unless they were stopped before. A crash
//!    leaves them stopped, with their files intact.
//! 3. **Replace the files,** after writing `begun PATH` into the mark. An error or a crash leaves
//!    the applications stopped, and a mix of old and new files. Only a restore of the same path or
//!    of the whole volume continues from there. It skips step 2, so the mix is never backed up.
//! 4. **Remove the mark,** whereupon the daemon starts the applications. A request without a backup
//!    takes only this step, and is refused once step 3 has begun.

use ennead_components::volume_backup::{Kind, Restore};
use ennead_components::volumes::{Settings, State};
use ennead_host::files;
use serde::Deserialize;

use super::backup::{pass, repositories, restic_for};
use super::cluster::Cluster;
use super::restic::{self, Listing, Repository, SOME_FILES_UNREADABLE};
use super::volume::Volume;
use super::{Result, VolumeError, call, mount, settings, wait};

/// The content of the mark once files have begun to change.
const BEGUN: &str = "begun";

/// Stops the volume's applications, restores its files and verifies them, and starts the
/// applications again.
pub async fn restore(request: &Restore) -> Result<()> {
    let settings = settings()?;
    let volume = Volume::named(&settings, &request.volume)?;
    let lock = files::lock(&volume.lock_path())?;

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
    let repositories = repositories(settings, volume, &restic);
    let listing = Listing::of(&repositories).await?;

    let mut copies = Vec::new();
    for (repository, snapshots) in &listing.answers {
        if let Some(snapshot) = snapshots.iter().find(|snapshot| snapshot.backup_id() == backup) {
            copies.push((*repository, snapshot.id.as_str()));
        }
    }
    let Some((first, id)) = copies.first() else {
        return Err(VolumeError(format!("no repository that answers has the backup {backup}")));
    };

    let path = format!("/{}", path.join("/"));
    if path != "/" && !contains(first, id, &path).await? {
        return Err(VolumeError(format!(
            "the backup {backup} does not have {path}; nothing was changed"
        )));
    }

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
        None => stop_and_save(settings, volume, first).await?,
    }

    set_mark(volume, Some(&begun)).await?;
    // After a move, the daemon may not have seen the mark yet.
    wait_until_stopped(settings, volume).await?;

    let mut why = String::new();
    for (repository, id) in &copies {
        let args = ["restore", id, "--target=.", "--delete", "--sparse", "--verify", "--quiet"];
        let mut restore = repository.patient(&args);
        if path != "/" {
            restore = restore.arg(format!("--include={}", literal(&path)));
        }
        match repository.run(&restic::inside(&volume.data(), restore), &[]).await {
            Ok(_) => return Ok(()),
            Err(error) => why = error.0,
        }
    }

    Err(VolumeError(format!(
        "{why}; its applications stay stopped until a restore succeeds. If the volume is full, raise \
         its `size_gb` and run `ennead up` first"
    )))
}

/// Stops the applications, and backs up what they leave. After a failure, they start again.
async fn stop_and_save(
    settings: &Settings,
    volume: &Volume<'_>,
    repository: &Repository<'_>,
) -> Result<()> {
    let was_stopped = volume.state()? == State::Restoring;
    set_mark(volume, Some("")).await?;

    if let Err(error) = save_once_stopped(settings, volume, repository).await {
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
    repository: &Repository<'_>,
) -> Result<()> {
    wait_until_stopped(settings, volume).await?;
    if !volume.is_empty()? {
        let save = pass(repository, volume, Kind::BeforeRestore);
        repository.run(&save, &[SOME_FILES_UNREADABLE]).await?;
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

/// Returns whether a backup has a path. Restoring a path that the backup lacks would delete that
/// path.
async fn contains(repository: &Repository<'_>, id: &str, path: &str) -> Result<bool> {
    #[derive(Deserialize)]
    struct Entry {
        path: String,
    }

    let listed =
        repository.run(&repository.command(&["ls", "--json", "--no-lock", id, path]), &[]).await?;
    for line in listed.stdout_text().lines() {
        if serde_json::from_str::<Entry>(line).is_ok_and(|entry| entry.path == path) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the pattern that matches only this path.
fn literal(path: &str) -> String {
    let mut pattern = String::new();
    for character in path.chars() {
        if matches!(character, '*' | '?' | '[' | ']' | '\\') {
            pattern.push('\\');
        }
        pattern.push(character);
    }
    pattern
}
