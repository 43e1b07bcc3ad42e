//! What a node reports about backups, with its warnings and metrics.

use std::collections::BTreeMap;

use ennead_host::clock::now;
use ennead_model::Role;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use super::disk_or_bucket::Store;
use crate::status::{InstanceStatus, Metrics};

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
    pub store: Store,
    /// When the newest backup ended, or else when the store was set up, in seconds since 1970.
    pub end_s: Option<i64>,
    /// Whether WAL since the newest backup is missing.
    pub has_gap: bool,
}

/// A probe that has not arrived after this time is late. The alert has the same number.
const LATE: SignedDuration = SignedDuration::from_mins(10);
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
            if now().duration_since(*since) > LATE {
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
