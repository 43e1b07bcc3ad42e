//! Observes a repository: its newest backup, missing WAL, and restore tests. On a database node,
//! observes the progress of a restore instead, and whether commits reach the repositories.

use std::collections::BTreeMap;

use ennead_host::Host;
use ennead_host::clock::now;
use ennead_model::Role;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::pgbackrest::SPOOL_DIRECTORY;
use super::repository::contents::all_backups;
use super::repository::disk_or_bucket::Store;
use super::repository::run_backup::S3_END_PATH;
use super::repository::schedule::FULL_TIMER_PATH;
use super::restore::restore_test::{Outcome, doubt, last_proof};
use super::restore::{cluster, partial, scratch_space};
use super::wal::archive_lag;
use crate::component::ComponentError;
use crate::status::{InstanceStatus, Metrics};

/// Contains the [`Duties`], as JSON.
pub(super) const DUTIES_PATH: &str = "/etc/ennead/backup-duties.json";

/// What the spec asks of a node. Other files may be left from an earlier spec.
#[derive(Serialize, Deserialize)]
pub(super) struct Duties {
    /// Where it makes backups.
    pub stores: Vec<Store>,
    /// The repositories to which it sends WAL.
    pub archives: Vec<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    pub is_repository: bool,
    /// When the newest backup on its disk ended.
    pub newest_backup: Option<Timestamp>,
    pub stores: Vec<StoreStatus>,
    /// Whether the last restore test failed; `None` before the first.
    pub test_failed: Option<bool>,
    /// Why the backups may be unusable.
    pub unproved: Option<String>,
    /// By repository, the time of the oldest commit that has not been seen there.
    pub missing_since: BTreeMap<String, Timestamp>,
    /// By repository, when WAL for it was last dropped, in seconds since 1970.
    pub dropped_s: BTreeMap<String, i64>,
    /// The goal of a restore while the old database is still in place.
    pub restoring_to: Option<String>,
    /// The goal of an unfinished restore whose database has replaced the old one.
    pub restored_to: Option<String>,
    /// Describes a restore of a database or a table.
    pub partial_restore: Option<String>,
}

/// A store in which the node makes backups.
#[derive(Debug, Serialize, Deserialize)]
pub struct StoreStatus {
    store: Store,
    /// When the newest backup ended, or else when the store was set up, in seconds since 1970.
    end_s: Option<i64>,
    /// Whether WAL since the newest backup is missing.
    has_gap: bool,
}

pub(super) async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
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

    if is_repository || host.facts(scratch_space::SETTINGS_PATH.into()).await?.is_some() {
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

/// From this age of the newest backup, `status` warns, as the alert does.
const OLD_H: i64 = 30;

impl InstanceStatus for Status {
    fn role(&self) -> Option<Role> {
        Some(if self.is_repository { Role::Repository } else { Role::Source })
    }

    fn warnings(&self, node: &str) -> Vec<String> {
        let mut warnings = Vec::new();
        if let Some(why) = &self.unproved {
            warnings.push(format!("backup on {node}: {why}; run `ennead backup test`"));
        }
        for StoreStatus { store, end_s, has_gap } in &self.stores {
            let name = if *store == Store::Disk { "its repository" } else { "the bucket" };
            if let Some(hours @ OLD_H..) = end_s.map(|end| (now().as_second() - end) / 3600) {
                warnings.push(format!(
                    "backup on {node}: {name} has had no backup for {hours} hours; run `ennead \
                     backup create`"
                ));
            }
            if *has_gap {
                warnings.push(format!(
                    "backup on {node}: WAL is missing in {name} until its next backup, which is \
                     being made; see `ennead backup list`"
                ));
            }
        }
        for (name, since) in &self.missing_since {
            if now().duration_since(*since) > archive_lag::LATE {
                warnings.push(format!(
                    "a restore would lose commits: they are missing in the repository {name} since \
                     {since:.0}; is it down, or is a setting overridden? `ennead ssh {node} -- \
                     journalctl -u ennead-archive-watch -u patroni` may show why"
                ));
            }
        }
        warnings.extend(self.partial_restore.iter().map(|it| format!("restore on {node}: {it}")));
        warnings
    }

    fn metrics(&self, to: &mut Metrics) {
        to.add_some("ennead_backup_proof_failed", &[], self.test_failed.map(u8::from));
        for StoreStatus { store, end_s, has_gap } in &self.stores {
            let label = (*store == Store::S3).then_some(("repository", "S3"));
            to.add_some("ennead_backup_end_seconds", label.as_slice(), *end_s);
            to.add("ennead_backup_gap", label.as_slice(), u8::from(*has_gap));
        }
        for (name, since) in &self.missing_since {
            let since = since.as_second();
            to.add("ennead_backup_missing_since_seconds", &[("repository", name)], since);
        }
        for (name, time) in &self.dropped_s {
            to.add("ennead_backup_dropped_seconds", &[("repository", name)], time);
        }
    }
}
