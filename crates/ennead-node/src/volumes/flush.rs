//! The daemon that flushes the mounted volumes, because most applications never call `fsync`.
//!
//! It is a process of its own, because a process cannot end during a flush: a restart of the other
//! daemon would leave the guards without answers for that long. It needs no settings, so no change
//! of the spec restarts it.

use std::collections::BTreeSet;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::volumes::UNSYNCED_S;
use ennead_host::clock::{self, Stopwatch, pause_for};
use ennead_host::files;
use jiff::{SignedDuration, Timestamp};
use rustix::fs::{Mode, OFlags};

use super::volume::{MOUNTS, RUNTIME, is_being_replaced};
use super::{Result, VolumeError, read_json};

/// From the end of a flush to the next. Meanwhile, the volume can be unmounted or frozen.
const PAUSE: Duration = Duration::from_millis(500);
/// How long a failed flush is reported. The kernel reports it only once.
const ERROR_KEPT: SignedDuration = SignedDuration::from_hours(24);

/// Runs until it is killed, or cannot list the volumes.
pub async fn flush() -> Result<()> {
    files::make_private_directory(RUNTIME.into())?;
    let mut known = BTreeSet::new();
    loop {
        for name in files::list(MOUNTS.into())? {
            if known.insert(name.clone()) {
                tokio::spawn(keep_flushing(name));
            }
        }
        pause_for(PAUSE).await;
    }
}

/// Flushes one volume in a thread, so that it delays no other. Logs a lasting error once.
async fn keep_flushing(name: String) {
    let mut last_error = None;
    loop {
        let (volume, watch) = (name.clone(), Stopwatch::start());
        let error = match tokio::task::spawn_blocking(move || flush_once(&volume)).await {
            Ok(flushed) => flushed.err().map(|error| error.0),
            Err(error) => Some(error.to_string()),
        };

        if let Some(why) = &error
            && error != last_error
        {
            tracing::warn!(volume = name, "{why}");
        }
        last_error = error;

        let took = watch.elapsed();
        if took.as_secs() >= u64::from(UNSYNCED_S) {
            tracing::warn!(volume = name, "a flush took {took:.1?}");
        }
        pause_for(PAUSE).await;
    }
}

/// Flushes a volume, and notes the result for [`unflushed_s`] and [`write_error`].
fn flush_once(name: &str) -> Result<()> {
    let (root, begun) = (Utf8Path::new(MOUNTS).join(name), clock::now());

    // A restore syncs at its end. It would not hear of an error that a flush has seen before.
    if !is_being_replaced(&root)
        && let Err(error) = sync_if_mounted(&root)
    {
        let record = serde_json::json!([clock::now(), error.to_string()]);
        files::write(&error_path(name), record.to_string())?;
        return Err(VolumeError(format!("cannot write to the volume: {error}")));
    }
    Ok(files::write(&flushed_path(name), begun.to_string())?)
}

/// Opens the directory each time, because an open one keeps the volume from being unmounted.
fn sync_if_mounted(root: &Utf8Path) -> rustix::io::Result<()> {
    let flags = OFlags::DIRECTORY | OFlags::CLOEXEC;
    let directory = rustix::fs::open(root.as_str(), flags, Mode::empty())?;
    if rustix::fs::fstat(&directory)?.st_dev == rustix::fs::stat(MOUNTS)?.st_dev {
        return Ok(());
    }
    rustix::fs::syncfs(directory)
}

/// Returns the file that says when the last successful flush began.
fn flushed_path(name: &str) -> Utf8PathBuf {
    format!("{RUNTIME}/{name}.flushed").into()
}

fn error_path(name: &str) -> Utf8PathBuf {
    format!("{RUNTIME}/{name}.write-error").into()
}

/// Returns the seconds since the last successful flush began; `None` before the first.
pub(super) fn unflushed_s(name: &str) -> Result<Option<u64>> {
    let text = files::read_text(&flushed_path(name))?;
    let begun = text.and_then(|text| text.parse::<Timestamp>().ok());
    Ok(begun.map(|begun| u64::try_from(clock::now().duration_since(begun).as_secs()).unwrap_or(0)))
}

/// Returns when and why a flush last failed, if that was within [`ERROR_KEPT`].
pub(super) fn write_error(name: &str) -> Result<Option<(Timestamp, String)>> {
    let error: Option<(Timestamp, String)> = read_json(error_path(name).as_str())?;
    Ok(error.filter(|(time, _)| clock::now().duration_since(*time) < ERROR_KEPT))
}
