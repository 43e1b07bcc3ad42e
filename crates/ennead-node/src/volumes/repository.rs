//! Maintains the repositories on a node that keeps backups. This runs without privileges.

use std::fmt::Write as _;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use camino::Utf8Path;
use ennead_components::leaf::CA_PATH;
use ennead_components::volume_backup::{
    BUCKET_SECRET_PATH, BackupKey, PASSPHRASE_PATH, REPOSITORIES, Report, SETTINGS_PATH, Settings,
    Task,
};
use ennead_host::{Command, clock, files};
use ennead_model::VolumeName;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};

use super::restic::{self, Listing, Repository};
use super::{Result, VolumeError, host, missing, read_json, read_secret};

/// Carries out a task for every volume, and records how it ended.
pub async fn run_task(task: Task) -> Result<()> {
    let settings: Settings = read_json(SETTINGS_PATH)?.ok_or_else(|| missing(SETTINGS_PATH))?;
    let passphrase = read_secret(PASSPHRASE_PATH)?;
    let directory = Utf8Path::new(REPOSITORIES);

    let mut logins = Vec::new();
    let mut errors = Vec::new();
    for volume in &settings.volumes {
        let key = BackupKey::derive(&passphrase, volume);
        logins.push(login(volume, &key));
        if let Err(error) = execute(task, &settings, volume, &key).await {
            errors.push(format!("the volume {volume}: {error}"));
        }
    }
    if task == Task::Prepare {
        files::write_private(&directory.join(".htpasswd"), logins.concat())?;
    }

    let report = Report { at: clock::now(), errors };
    files::write(&directory.join(task.report_name()), serde_json::json!(report).to_string())?;
    match report.errors.first() {
        Some(error) => Err(VolumeError(error.clone())),
        None => Ok(()),
    }
}

/// Returns metrics about the last run of each task, in the text format of Prometheus.
pub async fn repository_metrics() -> Result<String> {
    let mut text = String::new();
    for task in Task::ALL {
        if let Some(report) =
            task.report(&host()).await.map_err(|error| VolumeError(error.to_string()))?
        {
            let task = task.name();
            let failed = report.errors.len();
            // Writing to a String cannot fail.
            let _ = writeln!(text, "ennead_volume_repository_failed{{task=\"{task}\"}} {failed}");
        }
    }
    Ok(text)
}

async fn execute(
    task: Task,
    settings: &Settings,
    volume: &VolumeName,
    key: &BackupKey,
) -> Result<()> {
    let restic = restic_for(settings, key)?;
    let on_disk = Repository {
        name: "on disk",
        location: format!("{REPOSITORIES}/{volume}"),
        restic: &restic,
    };
    let mut all = vec![on_disk];
    if let Some(bucket) = &settings.bucket {
        all.push(Repository {
            name: "in the bucket",
            location: format!("s3:{}/{volume}", bucket.url),
            restic: &restic,
        });
    }

    match task {
        Task::Prepare => all[0].create_if_missing().await,
        Task::Copy => {
            let Some(bucket) = all.get(1) else { return Ok(()) };
            bucket.create_if_missing().await?;
            let listing = Listing::of(&all).await?;
            listing.replicate(settings.retention_days).await?;
            match listing.errors.into_iter().next() {
                Some(error) => Err(error),
                None => Ok(()),
            }
        }
        Task::Expire => {
            // By age, not by number: otherwise a worker could add backups until the real ones
            // expire.
            let keep = format!("--keep-within={}d", settings.retention_days);
            exclusively(&all, &["forget", "--group-by=tags", &keep, "--prune", "--quiet"]).await
        }
        Task::Prove => exclusively(&all, &["check", "--read-data", "--quiet"]).await,
    }
}

/// Runs a command that needs a repository to itself, in each of them.
async fn exclusively(repositories: &[Repository<'_>], args: &[&str]) -> Result<()> {
    for repository in repositories {
        repository.create_if_missing().await?;
        // A worker that lost power has left its lock. This removes only those that are stale.
        repository.run(&repository.command(&["unlock", "--quiet"]), &[]).await?;
        repository.run(&repository.patient(args), &[]).await?;
    }
    Ok(())
}

fn restic_for(settings: &Settings, key: &BackupKey) -> Result<Command> {
    let restic = restic::program(key).args(["--cache-dir", &format!("{REPOSITORIES}/.cache")]);
    let Some(bucket) = &settings.bucket else { return Ok(restic) };

    let restic = if bucket.is_in_lab { restic.args(["--cacert", CA_PATH]) } else { restic };
    Ok(restic
        .env("AWS_ACCESS_KEY_ID", &bucket.key)
        .env("AWS_SECRET_ACCESS_KEY", read_secret(BUCKET_SECRET_PATH)?)
        .env("AWS_DEFAULT_REGION", &bucket.region))
}

/// Returns a line of `.htpasswd`. The password is 256 random bits, so a fast digest is enough.
fn login(volume: &VolumeName, key: &BackupKey) -> String {
    let hash = digest(&SHA1_FOR_LEGACY_USE_ONLY, key.login().as_bytes());
    format!("{volume}:{{SHA}}{}\n", BASE64_STANDARD.encode(hash))
}
