//! The scratch space of restore tests and copies, and the free space that every restore needs.
//!
//! Each of the two has a directory that the kernel encrypts with a new key, which is stored
//! nowhere. `ennead-node/src/disks/scratch.rs` mounts it.

use std::time::Duration;

use ennead_components::backup::arguments::Settings;
use ennead_components::backup::names::{COPY_DIR, SCRATCH_SETTINGS_PATH, TEST_DIR};
use ennead_components::component::ComponentError;
use ennead_host::clock::pause_for;
use ennead_host::{Agent, Command, Host};

use crate::failure;
use crate::pgbackrest::LONG;

/// Exists once the copy is complete.
pub(crate) const NEWEST_PATH: &str = "/var/lib/ennead-scratch/copy.newest";
/// Where the encrypted directories are mounted.
pub const DIRS: [&str; 2] = [COPY_DIR, TEST_DIR];

/// Free space that is needed for WAL, besides the database itself.
const WAL_BYTES: u64 = 1 << 30;
/// Pause between two looks at the free space.
const PAUSE: Duration = Duration::from_secs(2);
const MORE_ROOM: &str = "raise `expected_gb` in [components.postgres], and run `ennead up`";

/// Mounts an empty encrypted directory at one of [`DIRS`]. Nothing may run there.
pub(crate) async fn open(host: &dyn Host, dir: &str) -> Result<(), ComponentError> {
    host.run_ok(&Agent::DisksOpenScratch.command().arg(dir).deadline(LONG)).await?;
    Ok(())
}

/// Removes that directory and its key, if there is one.
pub(crate) async fn close(host: &dyn Host, dir: &str) -> Result<(), ComponentError> {
    host.run_ok(&Agent::DisksCloseScratch.command().arg(dir).deadline(LONG)).await?;
    Ok(())
}

/// Returns whether a database of this size fits on the file system of a directory.
pub(crate) async fn fits(host: &dyn Host, dir: &str, bytes: u64) -> Result<bool, ComponentError> {
    Ok(usable(host, dir, spare_percent(host, dir).await?).await? >= bytes + WAL_BYTES)
}

/// Fails unless it fits: a full disk would stop everything else on the node.
pub(crate) async fn require(host: &dyn Host, dir: &str, bytes: u64) -> Result<(), ComponentError> {
    let free = usable(host, dir, spare_percent(host, dir).await?).await?;
    let needed = bytes + WAL_BYTES;
    if free >= needed {
        return Ok(());
    }

    let advice = if DIRS.contains(&dir) { MORE_ROOM } else { "free some space, or add a disk" };
    Err(failure(format!(
        "a copy of the database needs {} MiB in {dir}, but only {} MiB are available: {advice}",
        needed >> 20,
        free >> 20
    )))
}

/// Waits until one of [`DIRS`] has used up its room, and returns the error for that. No estimate
/// can tell how much a database grows while its WAL is replayed.
pub(crate) async fn until_full(host: &dyn Host, dir: &str) -> ComponentError {
    let percent = match spare_percent(host, dir).await {
        Ok(percent) => percent,
        Err(error) => return error,
    };

    loop {
        pause_for(PAUSE).await;
        // If the node does not answer, the restore itself fails.
        if usable(host, dir, percent).await.is_ok_and(|bytes| bytes == 0) {
            return failure(format!(
                "the restore into {dir} was stopped before it filled the disk: {MORE_ROOM}"
            ));
        }
    }
}

/// A restore of the whole platform may use all the space that there is.
async fn spare_percent(host: &dyn Host, dir: &str) -> Result<u64, ComponentError> {
    let content =
        if DIRS.contains(&dir) { host.read(SCRATCH_SETTINGS_PATH.into()).await? } else { None };
    let settings = content.map(|it| serde_json::from_slice::<Settings>(&it)).transpose();
    let settings =
        settings.map_err(|error| failure(format!("{SCRATCH_SETTINGS_PATH}: {error}")))?;
    Ok(settings.unwrap_or_default().spare_percent)
}

/// Returns the free bytes of a directory's file system, without those that have to stay free.
async fn usable(host: &dyn Host, dir: &str, spare_percent: u64) -> Result<u64, ComponentError> {
    let df = Command::new("df").args(["--output=avail,size", "--block-size=1", dir]);
    let output = host.run_ok(&df).await?.stdout_text();

    let mut numbers = output.split_whitespace().filter_map(|word| word.parse::<u64>().ok());
    let (Some(free), Some(size)) = (numbers.next(), numbers.next()) else {
        return Err(failure(format!("df did not report the free space of {dir}")));
    };
    Ok(free.saturating_sub(size / 100 * spare_percent))
}
