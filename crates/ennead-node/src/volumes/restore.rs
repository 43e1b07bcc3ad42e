//! Restores a volume, or one path of it, in place.
//!
//! A mark on the volume keeps its applications stopped from the first change to the last, also
//! across reboots and moves. What the restore replaces is backed up first.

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
    } else if files::read_text(&volume.restore_mark())?.is_some_and(|it| it.starts_with(BEGUN)) {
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

    let copies = listing.answers.iter().filter_map(|(repository, snapshots)| {
        Some((*repository, snapshots.iter().find(|it| it.backup_id() == backup)?.id.as_str()))
    });
    let copies: Vec<(&Repository<'_>, &str)> = copies.collect();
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
    match files::read_text(&volume.restore_mark())?.filter(|mark| mark.starts_with(BEGUN)) {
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

    let mut failure = None;
    for (repository, id) in &copies {
        let args = ["restore", id, "--target=.", "--delete", "--sparse", "--verify", "--quiet"];
        let mut restore = repository.patient(&args);
        if path != "/" {
            restore = restore.arg(format!("--include={}", literal(&path)));
        }
        match repository.run(&restic::inside(&volume.data(), restore), &[]).await {
            Ok(_) => return Ok(()),
            Err(error) => failure = Some(error),
        }
    }

    let why = failure.map(|error| error.0).unwrap_or_default();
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

    let saved = async {
        wait_until_stopped(settings, volume).await?;
        if !volume.is_empty()? {
            let save = pass(repository, volume, Kind::BeforeRestore);
            repository.run(&save, &[SOME_FILES_UNREADABLE]).await?;
        }
        Ok(())
    };
    let saved: Result<()> = saved.await;

    if saved.is_err() && !was_stopped {
        set_mark(volume, None).await?;
    }
    saved.map_err(|error| VolumeError(format!("nothing was changed: {error}")))
}

async fn wait_until_stopped(settings: &Settings, volume: &Volume<'_>) -> Result<()> {
    let cluster = Cluster::of(settings);
    let has_stopped = || async {
        // Once the label is gone, no new pod can arrive, so the list below is complete.
        if cluster.labelled().await?.contains(volume.name) {
            return Err("the worker still takes its pods".to_owned());
        }
        let pods = cluster.pods().await?;
        let user = pods.iter().find(|pod| pod.volumes.contains(volume.name));
        user.map_or(Ok(()), |pod| Err(format!("the pod {} still runs", pod.name)))
    };
    wait(volume, "is still in use", has_stopped).await
}

/// Writes or removes the mark between two syncs, so that it stays consistent with the files after a
/// power cut.
async fn set_mark(volume: &Volume<'_>, content: Option<&str>) -> Result<()> {
    let sync = ["--file-system", volume.root.as_str()];
    call("sync", &sync).await?;
    match content {
        Some(content) => files::write(&volume.restore_mark(), content)?,
        None => drop(files::remove(&volume.restore_mark())?),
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
    let has_path = |line: &str| serde_json::from_str::<Entry>(line).is_ok_and(|it| it.path == path);
    Ok(listed.stdout_text().lines().any(has_path))
}

/// Returns the pattern that matches only this path.
fn literal(path: &str) -> String {
    let escape =
        |c: char| ['*', '?', '[', ']', '\\'].contains(&c).then_some('\\').into_iter().chain([c]);
    path.chars().flat_map(escape).collect()
}
