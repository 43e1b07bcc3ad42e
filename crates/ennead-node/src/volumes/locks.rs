//! Removes the locks of dead processes from a repository on this node's disk.
//!
//! `restic unlock` is unfit for that. It takes a process that it may not signal for dead, such as
//! root's backup on a node that is also a worker. And it keeps a lock that is dated in the future,
//! or malformed, forever.

use std::os::unix::fs::MetadataExt as _;

use camino::Utf8Path;
use ennead_host::{clock, files};
use serde::Deserialize;

use super::Result;
use super::restic::Repository;

/// restic replaces its lock every five minutes, and stops if that fails for 22. Source: its manual,
/// "Locks".
const ABANDONED_S: i64 = 30 * 60;
/// Reading a lock takes about a second, and a worker can add any number.
const READ_MAX: usize = 16;

#[derive(Deserialize)]
struct Lock {
    exclusive: bool,
    pid: u32,
}

pub(super) async fn remove_dead(repository: &Repository<'_>) -> Result<()> {
    let directory = Utf8Path::new(&repository.location).join("locks");
    for (index, name) in files::list(&directory)?.iter().enumerate() {
        let path = directory.join(name);
        // Its holder may just have removed it.
        let Ok(facts) = path.symlink_metadata() else { continue };

        let is_abandoned = clock::now().as_second() - facts.mtime() > ABANDONED_S;
        if is_abandoned || (index < READ_MAX && is_of_dead_task(repository, name).await) {
            files::remove(&path)?;
        }
    }
    Ok(())
}

/// Only this node's tasks take exclusive locks, and only those hold up a worker. So the holder of
/// one is dead unless it runs here, whatever the node was called when it took the lock.
async fn is_of_dead_task(repository: &Repository<'_>, id: &str) -> bool {
    let read =
        repository.command(&["cat", "--no-lock", "--", "lock", id]).deadline(repository.list_max());
    let Ok(output) = repository.run(&read, &[]).await else { return false };
    serde_json::from_slice::<Lock>(&output.stdout)
        .is_ok_and(|lock| lock.exclusive && !is_restic(lock.pid))
}

fn is_restic(pid: u32) -> bool {
    match files::read(format!("/proc/{pid}/cmdline").as_str().into()) {
        Ok(Some(line)) => {
            line.split(|byte| *byte == 0).next().is_some_and(|it| it.ends_with(b"restic"))
        }
        Ok(None) => false,
        // In doubt, the lock stays.
        Err(_) => true,
    }
}
