//! `ennead node volumes`: the persistent volumes of applications. The README of the component
//! `volumes` has the design.
//!
//! Only the daemon mounts, unmounts and updates Kubernetes. Commands leave a mark for it, and wait
//! for the state that they asked for. So each command can be killed at any point.

mod backup;
mod cluster;
mod daemon;
mod flush;
mod frozen;
mod locks;
mod old_passphrase;
mod repository;
mod restic;
mod restore;
mod restore_test;
mod snapshot;
mod unchanged;
mod volume;
mod waiting;

use std::time::Duration;

use ennead_components::volume_backup::Prepare;
use ennead_components::volumes::{SETTINGS_PATH, Settings, State, Status, backup_unit};
use ennead_host::clock::wait_until;
use ennead_host::{Command, Host as _, HostError, LocalHost, files};
use ennead_model::VolumeName;

pub use self::backup::{back_up, backups, thaw};
use self::cluster::Cluster;
pub use self::daemon::run;
pub use self::flush::flush;
pub use self::repository::run_task;
pub use self::restore::restore;
use self::volume::Volume;
use crate::disks::read_json;
use crate::problem::Problem;

/// Timeout for the daemon to follow a mark. It starts again while an application has time to stop.
const FOLLOW_MAX: Duration = Duration::from_mins(4);
const PAUSE: Duration = Duration::from_millis(200);

/// Why a command failed: a sentence for the operator.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct VolumeError(String);

type Result<T> = std::result::Result<T, VolumeError>;

impl From<Problem> for VolumeError {
    fn from(problem: Problem) -> Self {
        Self(problem.error)
    }
}

impl From<HostError> for VolumeError {
    fn from(error: HostError) -> Self {
        Problem::from(error).into()
    }
}

/// Returns the volumes that are attached to this worker.
pub fn statuses() -> Result<Vec<Status>> {
    // The settings are missing if the component is still being installed.
    let Some(settings) = read_json::<Settings>(SETTINGS_PATH)? else { return Ok(Vec::new()) };
    Volume::all(&settings).filter(Volume::is_attached).map(|volume| volume.status()).collect()
}

/// Fails while a volume that has left the spec is mounted, so that `up` does not delete it yet, and
/// while applications have one whose `sync` differs from the spec.
pub fn check() -> Result<()> {
    let settings = settings()?;
    for name in volume::mounted()? {
        if !settings.volumes.contains_key(name.as_str()) {
            return Err(VolumeError(format!("the volume {name} is still mounted")));
        }
    }

    for volume in Volume::all(&settings) {
        // `status` reports a volume whose state cannot be read.
        if matches!(volume.state(), Ok(State::Mounted))
            && let Some(option) = volume.missing_option()?
        {
            let (name, why) = (volume.name, volume.problem());
            return Err(VolumeError(format!(
                "the volume {name} is not mounted with `{option}`: {why}"
            )));
        }
    }
    Ok(())
}

/// Makes an attached volume usable: encrypts a new one, and stores the key to its backups on it.
/// Never changes the applications' files.
pub async fn prepare(request: &Prepare) -> Result<()> {
    let settings = settings()?;
    let volume = Volume::named(&settings, &request.volume)?;

    files::remove(&volume.release_mark())?;
    wait(&volume, "is not mounted", || async {
        if volume.is_mounted() { Ok(()) } else { Err(volume.problem()) }
    })
    .await?;

    volume.initialize(request.backup_key.as_ref(), request.awaits_restore).await?;
    mount(std::slice::from_ref(&request.volume)).await
}

/// Waits until the volumes are attached and mounted, and Kubernetes knows that. A volume that is
/// new or half restored does not have to be known to Kubernetes.
pub async fn mount(names: &[VolumeName]) -> Result<()> {
    let settings = settings()?;
    let cluster = Cluster::of(&settings);

    for name in names {
        let volume = Volume::named(&settings, name)?;
        files::remove(&volume.release_mark())?;

        wait(&volume, "is not mounted", || async {
            match volume.state().map_err(|error| error.0)? {
                State::Unavailable(why) => Err(why),
                State::Mounted if !cluster.labelled().await?.contains(name) => {
                    Err("Kubernetes does not know it yet".to_owned())
                }
                _ => Ok(()),
            }
        })
        .await?;
    }
    Ok(())
}

/// Stops the applications of those volumes that are attached, and unmounts them. They stay
/// unmounted until they are detached, or until [`mount`].
pub async fn release(names: &[VolumeName]) -> Result<()> {
    let settings = settings()?;
    let mut volumes = Vec::new();
    for name in names {
        volumes.push(Volume::named(&settings, name)?);
    }
    volumes.retain(Volume::is_attached);

    for volume in &volumes {
        files::write(&volume.release_mark(), "")?;
        call("systemctl", &["stop", &backup_unit(volume.name)]).await?;
    }

    for volume in &volumes {
        let unused = wait(volume, "is still in use", || async {
            if volume.is_unused() { Ok(()) } else { Err(volume.problem()) }
        });
        unused.await.map_err(|error| {
            let name = volume.name;
            VolumeError(format!(
                "{error}. `ennead volume move {name} --power-off` does not wait for it"
            ))
        })?;
    }
    Ok(())
}

/// Waits until `check` succeeds. `failure` says what is wrong with the volume if it never does.
async fn wait<F: Future<Output = std::result::Result<(), String>>>(
    volume: &Volume<'_>,
    failure: &str,
    mut check: impl FnMut() -> F,
) -> Result<()> {
    let waited = loop {
        let begun = ennead_host::clock::now();
        let waited = wait_until(FOLLOW_MAX, PAUSE, &mut check).await;
        if waited.is_ok() {
            break waited;
        }

        let pods = Cluster::of(&settings()?).pods().await.unwrap_or_default();
        if !pods.iter().any(|pod| pod.volumes.contains(volume.name) && pod.ends > Some(begun)) {
            break waited;
        }
    };

    waited.map_err(|late| {
        VolumeError(format!(
            "the volume {} {failure}: {}; see `journalctl -u ennead-volumes` on the worker",
            volume.name, late.last_seen
        ))
    })
}

fn host() -> LocalHost {
    LocalHost::new("this node")
}

/// Runs a command that ends within minutes.
async fn call(program: &str, args: &[&str]) -> Result<()> {
    let command = Command::new(program).args(args.iter().copied()).deadline(FOLLOW_MAX);
    host().run_ok(&command).await?;
    Ok(())
}

fn settings() -> Result<Settings> {
    read_json(SETTINGS_PATH)?.ok_or_else(|| missing(SETTINGS_PATH))
}

fn read_secret(path: &str) -> Result<String> {
    files::read_text(path.into())?.ok_or_else(|| missing(path))
}

fn missing(path: &str) -> VolumeError {
    VolumeError(format!("{path} is missing: `ennead up` writes it"))
}
