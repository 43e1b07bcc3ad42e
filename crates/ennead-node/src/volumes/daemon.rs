//! The worker's daemon. It mounts the volumes that are attached, gets their pods from Kubernetes,
//! gives up those that are released, and starts backups.
//!
//! Each round reads the devices, mounts and marks again, so a crash at any step leaves nothing to
//! repair:
//!
//! 1. Mount and unlock each volume that is attached and not released, with or without `sync`.
//! 2. Label the worker for exactly the volumes that are ready, then stop the pods of all others.
//! 3. Unmount the volumes that are released, detached or no longer in the spec, once their pods
//!    have ended.
//! 4. Grow file systems, start the backups that are due, and forget the volumes that have left.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use camino::Utf8Path;
use ennead_components::volumes::{PORT, Settings, State, backup_unit};
use ennead_host::clock::{self, Stopwatch, pause_for};
use ennead_host::files;
use ennead_model::VolumeName;
use jiff::SignedDuration;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpListener;

use super::backup::CACHES;
use super::cluster::Cluster;
use super::volume::{MOUNTS, RUNTIME, Volume, mounted};
use super::{Result, VolumeError, call, settings};

const INTERVAL: Duration = Duration::from_millis(500);
/// Interval of the expensive checks while nothing changes.
const SELDOM: Duration = Duration::from_mins(1);
const BACKUP_EVERY: SignedDuration = SignedDuration::from_hours(1);
/// Long, because each attempt may make writes wait.
const BACKUP_RETRY: Duration = Duration::from_mins(30);

/// Runs until it is killed. Returns only if it cannot start, or cannot use new settings.
pub async fn run() -> Result<()> {
    let settings = settings()?;
    files::make_private_directory(MOUNTS.into())?;
    files::make_private_directory(RUNTIME.into())?;

    let listener = TcpListener::bind((settings.address, PORT)).await.map_err(|error| {
        VolumeError(format!("cannot listen on {}:{PORT}: {error}", settings.address))
    })?;
    tokio::spawn(answer_guards(listener));

    loop {
        serve_until_changed().await?;
    }
}

/// Serves the volumes until the settings change.
async fn serve_until_changed() -> Result<()> {
    let current = settings()?;
    for volume in Volume::all(&current) {
        volume.link()?;
    }

    let mut daemon = Daemon { settings: &current, synced: None, backups: BTreeMap::new() };
    while settings()? == current {
        if let Err(error) = daemon.converge().await {
            tracing::warn!("{error}");
            pause_for(INTERVAL * 4).await;
        }
        pause_for(INTERVAL).await;
    }
    Ok(())
}

/// Tells each client which volumes are attached. An answer also shows that this worker's processes
/// still run.
async fn answer_guards(listener: TcpListener) {
    loop {
        let Ok((mut stream, _)) = listener.accept().await else {
            pause_for(INTERVAL).await;
            continue;
        };
        let Ok(settings) = settings() else { continue };
        let attached = Volume::all(&settings).filter(Volume::is_attached);
        let names: Vec<&VolumeName> = attached.map(|volume| volume.name).collect();
        if let Err(error) = stream.write_all(serde_json::json!(names).to_string().as_bytes()).await
        {
            tracing::debug!(%error, "a guard did not wait for the answer");
        }
    }
}

struct Daemon<'a> {
    settings: &'a Settings,
    /// The served volumes when Kubernetes was last in sync with them, and when that was.
    synced: Option<(BTreeSet<VolumeName>, Stopwatch)>,
    /// When a backup of each volume was last started.
    backups: BTreeMap<VolumeName, Stopwatch>,
}

impl Daemon<'_> {
    async fn converge(&mut self) -> Result<()> {
        let mut served = BTreeSet::new();
        // This includes volumes that are no longer in the spec.
        let mut unwanted = mounted()?;

        for volume in Volume::all(self.settings) {
            if !volume.is_attached() {
                files::remove(&volume.release_mark())?;
                files::remove(&volume.problem_path())?;
                files::remove(&volume.backup_error_path())?;
            } else if !volume.is_stale() && volume.state()? != State::Released {
                unwanted.retain(|name| name != volume.name.as_str());
                let mut opened = volume.open().await;
                if volume.state()? == State::Mounted {
                    served.insert(volume.name.clone());
                }
                // After the state was read, so that a restore cannot end between the two, and
                // leave its applications without `sync`.
                if opened.is_ok() {
                    opened = volume.remount().await;
                }
                report(&volume, opened)?;
            }
        }

        if let Some((synced, since)) = &self.synced
            && *synced == served
            && since.elapsed() < SELDOM
            && unwanted.is_empty()
        {
            return Ok(());
        }

        let in_use = self.sync_kubernetes(&served).await.map_err(VolumeError);
        for name in &unwanted {
            let closed = close(name, &in_use).await;
            match Volume::all(self.settings).find(|volume| volume.name.as_str() == name) {
                Some(volume) => report(&volume, closed)?,
                None => closed?,
            }
        }

        if in_use?.is_subset(&served) {
            self.maintain(&served).await;
            self.synced = Some((served, Stopwatch::start()));
            remove_former_caches(self.settings).await?;
        }
        Ok(())
    }

    /// Gets pods for these volumes only, and stops those of others. Returns the volumes that still
    /// have pods.
    async fn sync_kubernetes(
        &self,
        served: &BTreeSet<VolumeName>,
    ) -> std::result::Result<BTreeSet<VolumeName>, String> {
        let cluster = Cluster::of(self.settings);
        // The labels come first, or the replacement of a stopped pod would be scheduled here too.
        cluster.label(served).await?;

        let pods = cluster.pods().await?;
        for pod in &pods {
            if pod.ends.is_some() || pod.volumes.is_subset(served) {
                continue;
            }
            tracing::info!(pod = pod.name, "stopping it, because this worker gives up its volume");
            cluster.stop(pod).await?;
        }
        Ok(pods.into_iter().flat_map(|pod| pod.volumes).collect())
    }

    /// Grows file systems, and starts the backups that are due. Neither affects other volumes.
    async fn maintain(&mut self, served: &BTreeSet<VolumeName>) {
        for volume in Volume::all(self.settings).filter(Volume::is_mounted) {
            // This includes a volume that is being restored, which may have run out of space.
            if let Err(error) = volume.grow().await {
                tracing::warn!(volume = %volume.name, "{error}");
            }
            if served.contains(volume.name)
                && let Err(error) = self.start_backup(&volume).await
            {
                tracing::warn!(volume = %volume.name, "{error}");
            }
        }
    }

    async fn start_backup(&mut self, volume: &Volume<'_>) -> Result<()> {
        let is_due = volume
            .covered()?
            .is_none_or(|at| clock::now().duration_since(at).abs() >= BACKUP_EVERY);
        let has_tried = self.backups.get(volume.name).is_some_and(|at| at.elapsed() < BACKUP_RETRY);
        if !is_due || has_tried || self.settings.repositories.is_empty() {
            return Ok(());
        }

        self.backups.insert(volume.name.clone(), Stopwatch::start());
        files::write(&volume.unattended_mark(), "")?;
        call("systemctl", &["start", "--no-block", &backup_unit(volume.name)]).await
    }
}

/// Removes all that a volume leaves on a worker: restic's cache, with the encrypted names of its
/// files. The key to its backups is on the volume, and the kernel drops its own at the unmount.
async fn remove_former_caches(settings: &Settings) -> Result<()> {
    for name in files::list(CACHES.into())? {
        if !Volume::all(settings).any(|it| it.name.as_str() == name && it.is_attached()) {
            // In a process of its own, so that the daemon goes on answering the guards.
            call("rm", &["-rf", Utf8Path::new(CACHES).join(name).as_str()]).await?;
        }
    }
    Ok(())
}

/// Unmounts a volume once its pods have ended. This fails during a flush, until the next round.
async fn close(name: &str, in_use: &Result<BTreeSet<VolumeName>>) -> Result<()> {
    match in_use {
        Err(error) => Err(VolumeError(error.to_string())),
        Ok(in_use) if in_use.contains(name) => Err(VolumeError("its pods are stopping".to_owned())),
        Ok(_) => call("umount", &[&format!("{MOUNTS}/{name}")]).await,
    }
}

/// Records why a volume has not reached its state, for the commands that wait for it. Logs each
/// reason once.
fn report(volume: &Volume<'_>, result: Result<()>) -> Result<()> {
    let path = volume.problem_path();
    let Err(VolumeError(why)) = result else {
        files::remove(&path)?;
        return Ok(());
    };

    if files::read_text(&path)?.as_ref() != Some(&why) {
        tracing::warn!(volume = %volume.name, "{why}");
        files::write(&path, why)?;
    }
    Ok(())
}
