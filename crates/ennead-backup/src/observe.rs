//! Observes a repository: its newest backup, missing WAL, and restore tests. On a database node,
//! observes the progress of a restore instead, and whether commits reach the repositories.

use ennead_components::backup::arguments::Duties;
use ennead_components::backup::disk_or_bucket::Store;
use ennead_components::backup::names::{DUTIES_PATH, SCRATCH_SETTINGS_PATH, SPOOL_DIRECTORY};
use ennead_components::backup::schedule::FULL_TIMER_PATH;
use ennead_components::backup::status::{Status, StoreStatus};
use ennead_components::component::ComponentError;
use ennead_host::Host;
use ennead_host::clock::now;
use jiff::Timestamp;

use crate::partial;
use crate::repository::contents::all_backups;
use crate::repository::run_backup::S3_END_PATH;
use crate::restore::cluster;
use crate::restore::restore_test::{Outcome, doubt, last_proof};
use crate::wal::archive_lag;

pub async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    let is_repository = host.facts(FULL_TIMER_PATH.into()).await?.is_some();
    // A list of the backups in the bucket would cost requests each time.
    let backups = if is_repository { all_backups(host).await? } else { Vec::new() };
    let mut status = Status {
        is_repository,
        newest_backup: backups.iter().map(|backup| backup.finished).max(),
        missing_since: archive_lag::missing_since(host).await?,
        partial_restore: partial::observe(host).await,
        ..Status::default()
    };

    match cluster::report(host).await? {
        Some(report) if report.old.is_some() => status.restored_to = Some(report.to),
        report => status.restoring_to = report.map(|it| it.to),
    }

    if is_repository || host.facts(SCRATCH_SETTINGS_PATH.into()).await?.is_some() {
        match last_proof(host).await {
            Ok(proof) => {
                status.unproved = doubt(proof.as_ref(), &backups, now());
                status.test_failed = proof.map(|it| matches!(it.outcome, Outcome::Failed { .. }));
            }
            Err(error) if is_repository => return Err(error),
            // A restore needs the status of a database node, so the test counts as failed.
            Err(error) => {
                (status.unproved, status.test_failed) = (Some(error.to_string()), Some(true));
            }
        }
    }

    // If the file is missing or damaged, that is drift, or an upgrade has yet to write it.
    let json = host.read(DUTIES_PATH.into()).await?.unwrap_or_default();
    let stores = Vec::from_iter(is_repository.then_some(Store::Disk));
    let duties = serde_json::from_slice(&json).unwrap_or(Duties { stores, archives: Vec::new() });
    for store in duties.stores {
        let newest = match store {
            Store::Disk => status.newest_backup.map(Timestamp::as_second),
            Store::S3 => modified_s(host, S3_END_PATH).await?,
        };
        let end_s = newest.or(modified_s(host, store.config()).await?);
        let mark = host.read(store.gap_path().into()).await?.unwrap_or_default();
        status.stores.push(StoreStatus { store, end_s, has_gap: mark.starts_with(b"1") });
    }
    for name in duties.archives {
        let dropped = modified_s(host, &format!("{SPOOL_DIRECTORY}/{name}/dropped")).await;
        // A broken spool must not block a restore, so it counts as dropping WAL.
        let dropped = dropped.unwrap_or(Some(now().as_second()));
        status.dropped_s.extend(dropped.map(|time| (name, time)));
    }
    Ok(status)
}

async fn modified_s(host: &dyn Host, path: &str) -> Result<Option<i64>, ComponentError> {
    Ok(host.facts(path.into()).await?.map(|file| file.modified_s))
}
