//! Maintains the repositories on a node that keeps backups. This runs without privileges.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use camino::Utf8Path;
use ennead_components::backup::Passphrase;
use ennead_components::leaf::CA_PATH;
use ennead_components::volume_backup::{
    BUCKET_SECRET_PATH, BackupKey, PASSPHRASE_PATH, REPOSITORIES, Report, SETTINGS_PATH, Settings,
    Task,
};
use ennead_host::{Command, clock, files};
use ennead_model::VolumeName;
use jiff::SignedDuration;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};

use super::restic::{self, Listing, Repository};
use super::waiting::{LONG, Waiting};
use super::{
    Result, VolumeError, host, locks, missing, old_passphrase, read_json, read_secret,
    restore_test, snapshot,
};
use crate::condition;

/// Snapshots that one command removes. More may not fit in its arguments.
pub(super) const FORGET_MAX: usize = 10_000;

/// Carries out a task for every volume, and records how it ended.
pub async fn run_task(task: Task) -> Result<()> {
    let mut settings: Settings = read_json(SETTINGS_PATH)?.ok_or_else(|| missing(SETTINGS_PATH))?;
    let has_left_bucket = leaves_bucket(task, &settings).await;
    if has_left_bucket {
        settings.bucket = None;
    }

    let passphrases = Passphrase::list(&read_secret(PASSPHRASE_PATH)?);
    let (current, former) = passphrases.split_first().ok_or_else(|| missing(PASSPHRASE_PATH))?;
    let directory = Utf8Path::new(REPOSITORIES);

    let mut logins = Vec::new();
    let mut errors = Vec::new();
    for volume in &settings.volumes {
        let key = BackupKey::derive(current, volume);
        logins.push(login(volume, &key));
        for passphrase in former.iter().filter(|_| task == Task::Copy) {
            let old = BackupKey::derive(passphrase, volume);
            if let Err(error) = move_backups(&settings, volume, &old, &key).await {
                let name = old.repository(volume);
                errors.push(format!(
                    "the volume {volume}, from its former repository {name}: {error}"
                ));
            }
        }
        if let Err(error) = execute(task, &settings, volume, &key).await {
            errors.push(format!("the volume {volume}: {error}"));
        }
    }
    if task == Task::Prepare {
        files::write_private(&directory.join(".htpasswd"), logins.concat())?;
    }

    let report = Report { at: clock::now(), errors, has_left_bucket };
    files::write(&directory.join(task.report_name()), serde_json::json!(report).to_string())?;
    match report.errors.first() {
        Some(error) => Err(VolumeError(error.clone())),
        None => Ok(()),
    }
}

/// Returns whether an earlier node answers, and so does this task in the bucket.
async fn leaves_bucket(task: Task, settings: &Settings) -> bool {
    let needs_bucket = !matches!(task, Task::Prepare | Task::Unlock);
    let Some(bucket) = settings.bucket.as_ref().filter(|_| needs_bucket) else { return false };
    for answers in &bucket.earlier_nodes {
        if condition::test(&host(), answers).await.holds {
            return true;
        }
    }
    false
}

/// Returns the repositories that a key opens: on the disk, and then in the bucket.
fn repositories<'a>(
    settings: &Settings,
    volume: &VolumeName,
    key: &BackupKey,
    restic: &'a Command,
) -> Vec<Repository<'a>> {
    let name = key.repository(volume);
    let location = format!("{REPOSITORIES}/{name}");
    let mut all = vec![Repository { name: "on disk", location, restic }];
    if let Some(bucket) = &settings.bucket {
        let location = format!("s3:{}/{name}", bucket.url);
        all.push(Repository { name: "in the bucket", location, restic });
    }
    all
}

/// Moves a volume's backups from the repositories of one key to those of another.
async fn move_backups(
    settings: &Settings,
    volume: &VolumeName,
    from: &BackupKey,
    to: &BackupKey,
) -> Result<()> {
    let old = restic_for(settings, from)?;
    let new = restic_for(settings, to)?.env("RESTIC_FROM_PASSWORD", from.password());
    let note = Utf8Path::new(REPOSITORIES).join(Task::Copy.wait_name());
    let waiting = Waiting { volume, note: &note };

    let mut result = Ok(());
    let sources = repositories(settings, volume, from, &old);
    for (source, target) in sources.iter().zip(repositories(settings, volume, to, &new)) {
        result = result.and(old_passphrase::move_all(source, &target, &waiting).await);
    }
    result
}

async fn execute(
    task: Task,
    settings: &Settings,
    volume: &VolumeName,
    key: &BackupKey,
) -> Result<()> {
    let restic = restic_for(settings, key)?;
    let all = repositories(settings, volume, key, &restic);

    let note = Utf8Path::new(REPOSITORIES).join(task.wait_name());
    let waiting = Waiting { volume, note: &note };
    match task {
        Task::Prepare => {
            all[0].create_if_missing().await?;
            unlock(&all[0]).await
        }
        Task::Unlock => unlock(&all[0]).await,
        Task::Copy => {
            let Some(bucket) = all.get(1) else { return Ok(()) };
            bucket.create_if_missing().await?;
            for repository in &all {
                unlock(repository).await?;
            }

            let listing = Listing::of(&all).await?;
            listing.replicate(settings.retention_days, &waiting).await?;
            match listing.errors.into_iter().next() {
                Some(error) => Err(error),
                None => Ok(()),
            }
        }
        Task::Expire | Task::Prove => {
            // The test takes none of restic's locks, so this keeps the removal out of its way.
            let lock = Utf8Path::new(REPOSITORIES).join(format!(".{volume}.lock"));
            let _lock =
                waiting.lock(&lock, "its backups are being tested, or old ones removed").await?;

            for repository in &all {
                repository.create_if_missing().await?;
                if task == Task::Expire {
                    expire(repository, settings.retention_days, &waiting).await?;
                } else {
                    prove(repository).await?;
                }
            }
            Ok(())
        }
    }
}

async fn expire(repository: &Repository<'_>, days: u32, waiting: &Waiting<'_>) -> Result<()> {
    let snapshots = repository.snapshots().await?;
    let retention = SignedDuration::from_hours(24 * i64::from(days));

    for ids in snapshot::expired(&snapshots, clock::now(), retention).chunks(FORGET_MAX) {
        let forget = repository.command(&["forget", "--quiet", "--prune"]);
        let forget = forget.args(ids.iter().copied());
        let attempt = || async {
            unlock(repository).await?;
            repository.run(&forget, &[]).await
        };
        waiting.until_unlocked(LONG, attempt).await?;
    }
    Ok(())
}

/// Reads all data, and restores some. A lock would hold up backups and restores for as long. restic
/// reads the snapshots before the index, so what workers add meanwhile does not disturb it.
async fn prove(repository: &Repository<'_>) -> Result<()> {
    repository
        .run(&repository.command(&["check", "--read-data", "--quiet", "--no-lock"]), &[])
        .await?;
    restore_test::restore_sample(repository).await
}

/// Removes the locks of dead processes.
async fn unlock(repository: &Repository<'_>) -> Result<()> {
    if repository.location.starts_with(REPOSITORIES) {
        return locks::remove_dead(repository).await;
    }
    // Only this account locks the bucket, so restic can tell which of its processes live. The lock
    // of a node with another name expires after 30 minutes.
    repository.run(&repository.command(&["unlock", "--quiet"]), &[]).await?;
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
    format!("{}:{{SHA}}{}\n", key.repository(volume), BASE64_STANDARD.encode(hash))
}
