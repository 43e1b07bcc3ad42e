//! The status of a PostgreSQL instance, with its warnings and metrics.

use std::collections::BTreeMap;

use ennead_database::superuser::{Risks, Surveyed};
use ennead_model::Role;
use serde::{Deserialize, Serialize};

use super::catch_up::{NEAR, describe};
use super::checksums::Failures;
use super::{RunningShare, survey};
use crate::status::{InstanceStatus, Metrics};

/// From this many bytes of WAL for a replica that is away, `status` warns.
const KEPT_WARNING: i64 = 64 << 20;
/// From this share of a database's own limit of connections, `status` warns, in percent.
const SHARE_WARNING: u32 = 80;
/// How long a crash is reported, in seconds.
const CRASH_RECENT_S: i64 = 900;

/// Mostly the row of `observe.sql`. A replica that cannot be queried yet has only `copy` or
/// `lag_bytes`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    pub version: Option<String>,
    pub timeline: Option<u32>,
    pub connections: Option<u32>,
    /// The connections of each database.
    pub shares: BTreeMap<String, RunningShare>,
    /// The sessions for whose locks others have waited for ten seconds.
    pub blockers: Vec<Blocker>,
    /// Seconds since one of its processes crashed, and it recovered; `None` if none has.
    pub since_crash_s: Option<i64>,
    /// The names of the settings from `ALTER SYSTEM`. Their values may be secret.
    pub overridden: Vec<String>,
    /// A line for each setting that waits for a restart.
    pub pending: Vec<String>,
    /// The age of the oldest transaction ID that is not frozen.
    pub xid_age: Option<u64>,
    pub slots: Vec<Slot>,
    /// How much WAL a slot may keep.
    pub slot_limit_bytes: Option<i64>,
    pub checksums: Failures,
    /// The result of the last hourly survey.
    pub survey: Vec<Surveyed<Risks>>,
    /// The directories with the database as it was when the node's site was given up.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<String>,

    /// How many replicas stream from it; `None` unless it is the primary.
    pub replicas: Option<usize>,
    /// The replicas that may confirm a commit.
    pub synchronous: Vec<String>,
    /// What it does if it is a primary that should have a replica, and has none.
    pub alone: Option<Alone>,
    /// The WAL segment that could not be archived, if the last attempt failed.
    pub unarchived: Option<String>,
    pub following: Vec<Subscription>,

    /// Whether it streams from the primary; `None` unless it is a replica.
    pub streaming: Option<bool>,
    pub lag_bytes: Option<u64>,
    /// Whether it is a replica that has not asked the primary for WAL yet.
    pub replays_own_wal: bool,
    /// Describes how far it is in copying the database.
    pub copy: Option<String>,
}

/// What a primary without a replica does with writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Alone {
    Waits,
    Commits,
}

impl Alone {
    fn describe(self) -> &'static str {
        match self {
            Self::Waits => {
                "writes wait until a replica is back; `ennead database write-alone` lets them go on \
                 without one"
            }
            Self::Commits => "it commits without a replica, so only its disk has the last writes",
        }
    }
}

/// A session that others wait for.
#[derive(Debug, Serialize, Deserialize)]
pub struct Blocker {
    pid: u32,
    database: String,
    /// The age of its transaction.
    open_s: i64,
}

/// A replication slot.
#[derive(Debug, Serialize, Deserialize)]
pub struct Slot {
    name: String,
    is_logical: bool,
    is_active: bool,
    is_lost: bool,
    /// How much WAL it keeps.
    bytes: Option<i64>,
}

/// How a database follows the source of its import.
#[derive(Debug, Serialize, Deserialize)]
pub struct Subscription {
    pub(super) name: String,
    database: String,
    is_paused: bool,
    is_copying: bool,
    /// The age of the source's last message; `None` while it is not connected.
    silent_s: Option<i64>,
    pub(super) error: Option<String>,
}

const PAUSED: &str = "it was paused because the disk was nearly full";

impl Subscription {
    fn describe(&self) -> String {
        let state = match self.silent_s {
            _ if self.is_paused => format!("{PAUSED}; see docs/guide/database.md#disk-space"),
            None => "it is not connected".to_owned(),
            _ if self.is_copying => "tables are being copied".to_owned(),
            Some(seconds) => format!("the last message from there is {seconds} s old"),
        };
        let error = self.error.as_ref().map(|error| format!("; it fails: {error}"));
        format!("{} follows its source: {state}{}", self.database, error.unwrap_or_default())
    }
}

impl Status {
    fn has_crashed(&self) -> bool {
        self.since_crash_s.is_some_and(|seconds| seconds < CRASH_RECENT_S)
    }

    /// Returns the warnings about what makes queries fail or wait.
    fn obstacles(&self, node: &str) -> Vec<String> {
        let mut found = Vec::new();
        for Blocker { pid, database, open_s } in &self.blockers {
            found.push(format!(
                "the session {pid} blocks queries in {database}, with a transaction that has been \
                 open for {open_s} s; `ennead database sessions --node {node}` shows it, and with \
                 `--end {pid}` ends it"
            ));
        }
        for (database, share) in &self.shares {
            if share.open * 100 >= share.limit * SHARE_WARNING {
                found.push(format!(
                    "{database} uses {} of its {} connections; fix the application if it leaks \
                     them, or raise `connections` in [components.postgres]",
                    share.open, share.limit
                ));
            }
        }
        if self.has_crashed() {
            found.push(format!(
                "a process has crashed, which ended all sessions; `ennead ssh {node} -- journalctl \
                 -u patroni --grep terminated` names it"
            ));
        }
        found
    }
}

impl InstanceStatus for Status {
    fn role(&self) -> Option<Role> {
        if self.replicas.is_some() {
            Some(Role::Primary)
        } else {
            self.streaming.map(|_| Role::Replica)
        }
    }

    fn drift(&self) -> Vec<String> {
        self.pending.clone()
    }

    fn warnings(&self, node: &str) -> Vec<String> {
        let mut own = self.obstacles(node);
        own.extend(self.alone.map(|it| it.describe().to_owned()));
        own.extend(self.copy.clone());
        own.extend(self.lag_bytes.filter(|lag| *lag > NEAR).map(describe));
        for slot in self.slots.iter().filter(|_| self.role() == Some(Role::Primary)) {
            let (name, bytes) = (&slot.name, slot.bytes.unwrap_or(0));
            if slot.is_logical && slot.is_lost {
                own.push(format!("the slot {name} is lost; its reader must copy the data again"));
            } else if !slot.is_logical && !slot.is_active && bytes > KEPT_WARNING {
                own.push(format!(
                    "it keeps {} MiB of WAL for {}, which is away; beyond {} MiB, that replica has \
                     to copy the database again",
                    bytes >> 20,
                    name.replace('_', "-"),
                    self.slot_limit_bytes.unwrap_or(0) >> 20
                ));
            }
        }
        for database in self.checksums.databases.values() {
            own.push(format!(
                "{} has damaged pages; see docs/guide/database.md#repair-damage",
                database.name
            ));
        }
        for kept in &self.kept {
            own.push(format!(
                "{kept} may have commits that were lost with the site; read or delete it: see \
                 docs/guide/restore.md#read-the-lost-commits"
            ));
        }
        if !self.overridden.is_empty() {
            own.push(format!(
                "ALTER SYSTEM overrides {}; in `ennead ssh {node}`, run `runuser -u postgres -- \
                 psql -c 'ALTER SYSTEM RESET NAME' -c 'SELECT pg_reload_conf()'`, and use \
                 `settings` in [components.postgres] instead",
                self.overridden.join(", ")
            ));
        }

        let mut warnings = survey::warnings(&self.survey);
        warnings.extend(own.iter().map(|text| format!("postgres on {node}: {text}")));
        warnings.extend(self.following.iter().map(Subscription::describe));
        if self.unarchived.is_some() {
            warnings.push(format!(
                "the newest WAL on {node} does not reach the backups; `ennead ssh {node} -- tail \
                 /var/log/pgbackrest/*` may show why"
            ));
        }
        warnings
    }

    fn metrics(&self, to: &mut Metrics) {
        to.add_some("ennead_database_xid_age", &[], self.xid_age);
        to.add("ennead_database_alone", &[], u8::from(self.alone.is_some()));
        to.add("ennead_database_crashed", &[], u8::from(self.has_crashed()));
        for (database, share) in &self.shares {
            let ratio = f64::from(share.open) / f64::from(share.limit);
            to.add("ennead_database_connections_used_ratio", &[("database", database)], ratio);
        }
        to.add_some("ennead_slot_limit_bytes", &[], self.slot_limit_bytes);
        for slot in self.slots.iter().filter(|slot| slot.is_logical) {
            to.add_some("ennead_slot_bytes", &[("slot", &slot.name)], slot.bytes);
            to.add_some("ennead_slot_lost", &[("slot", &slot.name)], slot.is_lost.then_some(1));
        }
        for Subscription { database, is_paused, error, .. } in &self.following {
            if let Some(error) = is_paused.then_some(PAUSED).or(error.as_deref()) {
                to.add("ennead_subscription_fails", &[("database", database), ("error", error)], 1);
            }
        }
        for setting in &self.overridden {
            to.add("ennead_setting_overridden", &[("setting", setting)], 1);
        }
        for database in self.checksums.databases.values() {
            to.add("ennead_checksum_failures", &[("database", &database.name)], database.failures);
        }
        survey::metrics(&self.survey, to);
    }
}
