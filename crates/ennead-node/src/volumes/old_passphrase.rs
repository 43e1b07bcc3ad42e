//! Moves backups out of the repository of an earlier passphrase. restic could change a repository's
//! password, but not the key behind it, which whoever had the password may have read.

use std::collections::BTreeSet;

use super::repository::FORGET_MAX;
use super::restic::Repository;
use super::snapshot::Snapshot;
use super::waiting::{SHORT, Waiting};
use super::{Result, VolumeError};

/// Copies all backups, and then empties the source. The target's restic must know both passwords.
pub(super) async fn move_all(
    source: &Repository<'_>,
    target: &Repository<'_>,
    waiting: &Waiting<'_>,
) -> Result<()> {
    let packs = source.command(&["list", "packs", "--quiet", "--no-lock"]);
    if !source.exists().await? || source.run(&packs, &[]).await?.stdout.is_empty() {
        return Ok(());
    }

    target.create_if_missing().await?;
    let snapshots = source.snapshots().await?;
    for ids in lacking(target, &snapshots).await?.chunks(FORGET_MAX) {
        let copy = ["copy", "--quiet", "--no-lock", "--from-repo", &source.location];
        let copy = target.command(&copy).args(ids.iter().copied());
        waiting.until_unlocked(SHORT, || target.run(&copy, &[])).await?;
    }
    if let Some(id) = lacking(target, &snapshots).await?.first() {
        return Err(VolumeError(format!("{}: restic has not copied {id}", source.name)));
    }
    // A worker can add to the target. A snapshot that only names the same files, or false data
    // under their checksums, would pass for a copy.
    let check = target.command(&["check", "--read-data", "--quiet", "--no-lock"]);
    target.run(&check, &[]).await?;

    // No login opens it now, so its locks are those of processes that were cut off.
    source.run(&source.command(&["unlock", "--quiet", "--remove-all"]), &[]).await?;
    for some in snapshots.chunks(FORGET_MAX) {
        let ids = some.iter().map(|snapshot| snapshot.id.as_str());
        source.run(&source.command(&["forget", "--quiet"]).args(ids), &[]).await?;
    }
    source.run(&source.command(&["prune", "--quiet"]), &[]).await?;
    Ok(())
}

/// Returns the IDs of the snapshots of which a repository has no copy.
async fn lacking<'a>(target: &Repository<'_>, all: &'a [Snapshot]) -> Result<Vec<&'a str>> {
    let present: BTreeSet<String> =
        target.snapshots().await?.iter().map(Snapshot::backup_id).collect();
    let lacking = all.iter().filter(|snapshot| !present.contains(&snapshot.backup_id()));
    Ok(lacking.map(|snapshot| snapshot.id.as_str()).collect())
}
