//! The weekly trial restore. A whole volume may not fit on the node, so it restores a random sample
//! of the newest backup.

use camino::Utf8Path;
use ennead_components::volume_backup::{Kind, SCRATCH, SCRATCH_MIB};
use ennead_host::{clock, files};

use super::restic::Repository;
use super::snapshot::{Entry, EntryKind, Stored};
use super::{Result, call};

/// Files from each part of a backup.
const FILES_MAX: usize = 100;
/// Their size together: a quarter of the room, which two parts share.
const BYTES_MAX: u64 = (SCRATCH_MIB << 20) / 4;

/// Restores and verifies some files of the newest backup, and deletes them.
pub(super) async fn restore_sample(repository: &Repository<'_>) -> Result<()> {
    let (snapshots, now) = (repository.snapshots().await?, clock::now());
    let all = Stored::all(&snapshots);
    let candidates = all.iter().filter(|it| it.last.time <= now);
    let candidates = candidates.filter(|it| it.last.kind() != Kind::BeforeRestore);
    let Some(newest) = candidates.max_by_key(|it| it.last.time) else { return Ok(()) };

    let (mut small, mut large) = (Vec::new(), Vec::new());
    for part in newest.parts() {
        let mut sample = Sample::default();
        // A file that has changed may have any size in the other part.
        let offer = |entry: Entry| {
            let is_own = newest.part_with(&entry.path).id == part.id;
            sample.offer(entry, is_own);
        };
        repository.list(&part.id, None, offer).await?;

        large.extend(sample.large.take().map(|(_, path)| (part, path)));
        small.push(sample.within_limits());
    }

    // This reads a file from its first byte to its last, without storing it.
    for (part, path) in large {
        repository.run(&repository.read(&part.id, &path), &[]).await?;
    }

    let target = Utf8Path::new(SCRATCH).join("trial");
    let restored = restore(repository, newest, &small, &target).await;
    // Restored directories may be read-only.
    call("chmod", &["-R", "u+rwX", target.as_str()]).await?;
    files::remove_all(&target)?;
    restored
}

/// Restores from each part the paths that were chosen from it.
async fn restore(
    repository: &Repository<'_>,
    backup: &Stored<'_>,
    paths: &[Vec<String>],
    target: &Utf8Path,
) -> Result<()> {
    files::make_private_directory(target)?;
    for (index, paths) in paths.iter().enumerate().filter(|(_, paths)| !paths.is_empty()) {
        let paths: Vec<&str> = paths.iter().map(String::as_str).collect();
        let step =
            backup.restore_steps(&paths, target.join(index.to_string()).as_str()).remove(index);
        // Only root may set some attributes.
        let command = repository.command(&["--no-lock"]).args(step).arg("--exclude-xattr=*");
        repository.run(&command, &[]).await?;
    }
    Ok(())
}

/// Files with a random rank each. Those of the lowest ranks are kept.
#[derive(Default)]
struct Sample {
    small: Vec<(u64, String, u64)>,
    large: Option<(u64, String)>,
    /// The last directory that its owner may not enter, with a slash.
    closed: Option<String>,
}

impl Sample {
    /// Takes the entries in restic's order: a directory, then all that is in it.
    fn offer(&mut self, entry: Entry, is_wanted: bool) {
        // Without privileges, restic cannot verify what its owner may not read.
        if self.closed.as_ref().is_some_and(|closed| entry.path.starts_with(closed)) {
            return;
        }
        if entry.kind == EntryKind::Dir && entry.mode & 0o500 != 0o500 {
            self.closed = Some(format!("{}/", entry.path));
        }
        let is_readable = entry.kind == EntryKind::File && entry.mode & 0o400 != 0;
        if !is_wanted || !is_readable || entry.path.contains(char::REPLACEMENT_CHARACTER) {
            return;
        }

        let rank: u64 = rand::random();
        if entry.size <= BYTES_MAX {
            let place = self.small.partition_point(|(other, ..)| *other < rank);
            self.small.insert(place, (rank, entry.path, entry.size));
            self.small.truncate(FILES_MAX);
        } else if self.large.as_ref().is_none_or(|(other, _)| rank < *other) {
            self.large = Some((rank, entry.path));
        }
    }

    fn within_limits(self) -> Vec<String> {
        let (mut paths, mut bytes) = (Vec::new(), 0);
        for (_, path, size) in self.small {
            if bytes + size <= BYTES_MAX {
                bytes += size;
                paths.push(path);
            }
        }
        paths
    }
}
