//! Restores the database to an earlier time.
//!
//! The restored database is created beside the running one, on the same node, and recovers to the
//! requested time there. It replaces the running one only after that has succeeded, so an
//! unreachable time or a damaged backup does no harm.
//!
//! A report on that node records the progress, so that running the same command again continues the
//! restore. The planner orders these steps:
//!
//! 1. **Begin:** start a unit that restores and recovers. It may take hours, and does not need the
//!    operator's connection. A crash leaves the running database untouched. The next run waits for
//!    the unit if it still runs, and otherwise starts it again unless its result can be used.
//! 2. **Finish:** check the unit's result, and store the restored database's identifier in etcd.
//! 3. **Stop** the database on the other nodes, and delete their data if it is from another
//!    cluster. A crash leaves the old database with fewer replicas, or none.
//! 4. **Replace:** stop Patroni, rename the old data directory and then the restored one, and
//!    record that in the report. Then delete the cluster's state from etcd, and start Patroni. A
//!    crash may leave the database down, but loses neither directory. The next run starts at step 1
//!    if the report lacks the renaming, and at step 3 if the node is not the primary yet.
//! 5. **Start** the database on the other nodes, which then follow the restored one.
//! 6. **Clean up,** which removes the report. Until then, the next run repeats step 5. The old data
//!    directory is kept.

use std::cmp::Reverse;
use std::time::Duration;

use ennead_components::backup::NAME;
use ennead_components::backup::arguments::{Restore, Target, goal};
use ennead_components::backup::names::RESTORE_UNIT;
use ennead_components::component::ComponentError;
use ennead_components::postgres::{PATRONI, USER, query, query_in};
use ennead_components::{ComponentAction, etcd, stall};
use ennead_database::Identifier;
use ennead_database::superuser::Request;
use ennead_host::clock::{now, wait_until};
use ennead_host::{Command, FileWrite, Host, environment};
use futures::future::select_ok;
use serde::{Deserialize, Serialize};

use super::restore_test::DATABASES;
use super::scratch_database::{Restored, Scratch};
use crate::failure;
use crate::pgbackrest::{LONG, one_by_one, short};
use crate::repository::contents::{Overview, Source, TRIES, unreadable};

/// Where a node stores the report of its restore until the restore is finished.
const REPORT_PATH: &str = "/var/lib/ennead/restore.json";
const PATRONI_UNIT: &str = "patroni.service";

/// How long the last WAL may take to arrive in a repository.
const ARCHIVED: Duration = Duration::from_mins(5);
/// How long a node's database may take to stop or start.
const SWITCHED: Duration = Duration::from_mins(5);
/// How long a started database may take to become the primary.
const LEADS: Duration = Duration::from_mins(3);
/// Initial pause between checks.
const PAUSE: Duration = Duration::from_millis(250);

/// The key in etcd with the system identifier of the restored database, for the other nodes. It
/// belongs to ennead, but is stored beside Patroni's keys.
const RESTORED: &str = "restored";
/// The keys to delete before the restored database starts: Patroni's keys with the state of the
/// cluster, but not those with its settings, and [`RESTORED`].
const KEYS: [&str; 7] = ["initialize", "leader", "status", "sync", "history", "failsafe", RESTORED];

/// Statements that remove the settings for recovery. With them, a later replica would stop
/// replaying at the same time.
const RECOVERY_SETTINGS: &str = include_str!("../scripts/reset-recovery.sql");

/// Disables all subscriptions: their sources no longer have the changes since the restored time, so
/// they would continue with a gap. This updates the catalog directly, because `ALTER SUBSCRIPTION`
/// needs a connection to each database, which its owner can prevent.
const STOP_FOLLOWING: &str = "UPDATE pg_subscription SET subenabled = false WHERE subenabled";

/// Drops the slots that hold more than 1 GiB for replicas that are away. Patroni creates new ones.
const DROP_KEPT_WAL: &str = "SELECT slot_name, pg_drop_replication_slot(slot_name) \
    FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT active \
    AND pg_current_wal_lsn() - restart_lsn > 2 ^ 30";

const HAS_TABLES: &str = "SELECT EXISTS (SELECT FROM pg_class WHERE relkind IN ('r', 'p') AND \
    relnamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace))";

const UNCHANGED: &str = "the database is unchanged; `ennead backup list` shows what can be restored. If a repository \
    was slow or down, try again. Backups that somebody has deleted or damaged need `ennead backup repair`";

/// The progress of a restore, on its node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Report {
    /// What was requested, as [`goal`] returns it.
    pub(crate) to: String,
    /// The time of the last transaction in the restored database, as PostgreSQL writes it, or an
    /// error. `None` until the restore has ended.
    pub newest: Option<Result<String, String>>,
    /// The directory with the old data, once the restored database has replaced it.
    pub old: Option<String>,
}

fn systemctl(verb: &str, unit: &str) -> Command {
    Command::new("systemctl").args([verb, unit]).deadline(SWITCHED)
}

/// Frees the room of the WAL that the primary keeps for replicas that are away. They cannot use it
/// after a restore, and it would stay in the old data directory.
async fn drop_kept_wal(host: &dyn Host) -> Result<(), ComponentError> {
    if !host.run_ok(&query(DROP_KEPT_WAL)).await?.stdout.is_empty() {
        // Only a checkpoint deletes WAL.
        host.run_ok(&query("CHECKPOINT").deadline(SWITCHED)).await?;
    }
    Ok(())
}

pub(crate) async fn start_database(host: &dyn Host) -> Result<bool, ComponentError> {
    host.run_ok(&systemctl("start", PATRONI_UNIT)).await?;
    Ok(true)
}

/// Returns the report of a node's unfinished restore.
///
/// # Errors
/// The node does not answer, or its report cannot be read.
pub async fn report(host: &dyn Host) -> Result<Option<Report>, ComponentError> {
    let Some(content) = host.read(REPORT_PATH.into()).await? else { return Ok(None) };
    let report = serde_json::from_slice(&content);
    report.map(Some).map_err(|error| {
        failure(format!("{REPORT_PATH} is damaged: {error}; delete it to start the restore again"))
    })
}

/// Archives the running primary's last WAL, so that the database can be restored to any time until
/// now.
///
/// # Errors
/// No repository receives it in time.
pub async fn archive_last_changes(primary: &dyn Host, stanza: &str) -> Result<(), ComponentError> {
    // Recovery stops at the first commit after the requested time, so there has to be one.
    primary.run_ok(&query("SELECT pg_current_xact_id()")).await?;
    let switch = query("SELECT pg_walfile_name(pg_switch_wal())");
    let segment = primary.run_ok(&switch).await?.stdout_text().trim().to_owned();

    let each = one_by_one(primary, &[]).await?;
    let waits = each.iter().map(|options| Box::pin(wait_for(primary, stanza, options, &segment)));
    select_ok(waits).await.map(drop)
}

/// Waits until one of the repositories that `options` select has a segment.
async fn wait_for(
    primary: &dyn Host,
    stanza: &str,
    options: &[String],
    segment: &str,
) -> Result<(), ComponentError> {
    let get = short(primary, stanza, options).await?.args(["archive-get", segment, "/dev/null"]);
    let is_archived = wait_until(ARCHIVED, PAUSE, || async {
        let output = primary.run(&get).await.map_err(|error| error.to_string())?;
        let message = output.stderr_tail();
        // The repositories belong to other databases, so none will accept this WAL.
        let is_hopeless = message.contains("unable to find a valid repository");
        if output.success() || is_hopeless {
            Ok(output.success())
        } else {
            Err(ennead_host::gist(&message))
        }
    })
    .await
    .map_err(|error| failure(format!("no repository has received the last WAL: {error}")))?;

    if !is_archived {
        return Err(failure("no repository can be read".to_owned()));
    }
    Ok(())
}

/// Returns a database that contains users' tables, if there is one.
///
/// # Errors
/// The primary does not answer.
pub async fn in_use(primary: &dyn Host) -> Result<Option<String>, ComponentError> {
    for database in primary.run_ok(&query(DATABASES)).await?.stdout_text().lines() {
        let name = Identifier::new(database).map_err(|error| failure(error.to_string()))?;
        if primary.run_ok(&query_in(&name, HAS_TABLES)).await?.stdout_text().trim() == "t" {
            return Ok(Some(database.to_owned()));
        }
    }
    Ok(None)
}

/// The steps of a restore on a database node.
pub struct ClusterRestore {
    stanza: String,
    repositories: usize,
    data: String,
    restored: Scratch,
    etcd: Vec<String>,
    target: Option<Target>,
}

impl From<Restore> for ClusterRestore {
    fn from(Restore { stanza, repositories, data, restored, etcd, target }: Restore) -> Self {
        let restored = Scratch {
            stanza: restored.stanza,
            version: restored.version,
            dir: restored.dir,
            is_confined: false,
            needs_limits: false,
        };
        Self { stanza, repositories, data, restored, etcd, target }
    }
}

impl ClusterRestore {
    /// Starts the unit that runs `make`, unless it is already running or has finished this restore.
    pub(crate) async fn begin(
        &self,
        host: &dyn Host,
        make: &(impl ComponentAction + Sync),
    ) -> Result<bool, ComponentError> {
        if self.has_begun(host).await? {
            return Ok(false);
        }

        // Fails if the unit is not running, which is fine.
        host.run(&systemctl("stop", RESTORE_UNIT)).await?;
        self.write_report(host, None, None).await?;

        let binary = environment::executable().map_err(|error| failure(error.to_string()))?;
        let run =
            Command::new("systemd-run").args(["--quiet", "--collect", "--unit", RESTORE_UNIT]);
        host.run_ok(&run.arg(binary.as_str()).args(make.command().args)).await?;
        Ok(true)
    }

    /// Returns whether the unit is working on this restore, or has left a result that can be used.
    async fn has_begun(&self, host: &dyn Host) -> Result<bool, ComponentError> {
        let Some(last) = report(host).await? else { return Ok(false) };
        if last.to != goal(self.target) || last.old.is_some() {
            return Ok(false);
        }

        match last.newest {
            None => Ok(host.run(&systemctl("is-active", RESTORE_UNIT)).await?.success()),
            Some(Ok(_)) if self.target.is_some() => {
                Ok(host.facts(self.restored.dir.as_str().into()).await?.is_some())
            }
            // Without a target, even a restore that has succeeded is repeated: there may be newer
            // WAL by now.
            Some(_) => Ok(false),
        }
    }

    async fn write_report(
        &self,
        host: &dyn Host,
        newest: Option<Result<String, String>>,
        old: Option<String>,
    ) -> Result<(), ComponentError> {
        let report = Report { to: goal(self.target), newest, old };
        let content = serde_json::to_vec(&report).map_err(|error| failure(error.to_string()))?;
        let file = FileWrite {
            path: REPORT_PATH.into(),
            content,
            owner: "root".to_owned(),
            group: "root".to_owned(),
            mode: 0o644,
        };
        host.write(&file).await?;
        Ok(())
    }

    /// Does the work of [`RESTORE_UNIT`]: creates the restored database and reports the result.
    pub(crate) async fn make(&self, host: &dyn Host) -> Result<bool, ComponentError> {
        // The old database may be down.
        if let Err(error) = drop_kept_wal(host).await {
            tracing::info!("cannot drop the WAL that is kept for replicas: {error}");
        }

        let result = self.prepare(host).await;
        let newest = result.as_ref().map(String::clone).map_err(ToString::to_string);
        self.write_report(host, Some(newest), None).await?;
        result.map(|_| true)
    }

    /// Fails if the unit did not restore the database. Otherwise, stores the restored database's
    /// system identifier for the other nodes.
    pub(crate) async fn finish(&self, host: &dyn Host) -> Result<bool, ComponentError> {
        let what = match report(host).await?.and_then(|report| report.newest) {
            Some(Ok(_)) => None,
            Some(Err(why)) => Some(why),
            None => {
                Some(format!("the restore was interrupted: see `journalctl --unit {RESTORE_UNIT}`"))
            }
        };
        if let Some(what) = what {
            return Err(ComponentError::Advice { component: NAME, what, hint: UNCHANGED });
        }

        let identifier = self.identifier(host, &self.restored.dir).await?;
        // Without the identifier, every replica would appear to belong to another cluster.
        if identifier.is_empty() {
            return Err(failure(format!("{} contains no database", self.restored.dir)));
        }

        host.run_ok(&self.etcd(&["put", &self.key(RESTORED), &identifier])).await?;
        Ok(true)
    }

    fn key(&self, name: &str) -> String {
        format!("/service/{}/{name}", self.stanza)
    }

    fn etcd(&self, arguments: &[&str]) -> Command {
        let certificate = PATRONI.cert_path();
        let private = PATRONI.key_path();
        let client = etcd::client(&self.etcd, certificate.as_str(), private.as_str());
        client.args(["--write-out", "simple"]).args(arguments.iter().copied())
    }

    /// Restores beside the node's own database and recovers to a time, or to the end of the
    /// archived WAL. If one repository fails, tries the next, then older backups. Returns the time
    /// of the last transaction in the restored database, as PostgreSQL writes it.
    ///
    /// # Errors
    /// The problem with each repository. The running database is unchanged.
    async fn prepare(&self, host: &dyn Host) -> Result<String, ComponentError> {
        let mut problems = Vec::new();
        let overview = Overview::of(host, &self.stanza).await?;
        let mut repositories = self.survivors(host, &overview).await?;
        if repositories.is_empty() {
            // The others would only have the backups of a new, empty database.
            if let (None, Some(why)) = (self.target, &overview.unreadable)
                && matches!(in_use(host).await, Ok(None))
            {
                return Err(unreadable(why));
            }
            repositories = (1..=self.repositories).collect();
        }
        if self.target.is_none() {
            // Some repositories may lack the last WAL.
            repositories.sort_by_key(|number| Reverse(overview.newest_wal.get(number)));
        }

        for skipped in 0..TRIES {
            for number in &repositories {
                let source = Source { repository: Some(*number), skipped };
                match self.prepare_from(host, source).await {
                    Ok(Some(newest)) => return Ok(newest),
                    Ok(None) => {}
                    Err(error) => problems.push(format!("repository {number}: {error}")),
                }
            }
        }

        if problems.is_empty() {
            problems.push("there is no backup from before that time".to_owned());
        }
        self.restored.clear(host).await?;
        Err(failure(format!("nothing was restored: {}", problems.join("; "))))
    }

    /// Returns whether a repository has survived the loss of all servers.
    ///
    /// # Errors
    /// No such repository is known, but one cannot be read.
    pub async fn has_survivor(&self, host: &dyn Host) -> Result<bool, ComponentError> {
        let overview = Overview::of(host, &self.stanza).await?;
        let has_one = !self.survivors(host, &overview).await?.is_empty();
        match &overview.unreadable {
            Some(why) if !has_one => Err(unreadable(why)),
            _ => Ok(has_one),
        }
    }

    /// Returns the numbers of the repositories whose data all belongs to databases other than the
    /// node's own. After the loss of all servers, these repositories still have the old data.
    async fn survivors(
        &self,
        host: &dyn Host,
        Overview { databases, .. }: &Overview,
    ) -> Result<Vec<usize>, ComponentError> {
        let own_system = self.identifier(host, &self.data).await?;

        let mut survivors = Vec::new();
        for repository in 1..=self.repositories {
            let systems: Vec<String> = databases
                .iter()
                .filter(|database| database.repository == repository)
                .map(|database| database.system.to_string())
                .collect();
            if !systems.is_empty() && !systems.contains(&own_system) {
                survivors.push(repository);
            }
        }
        Ok(survivors)
    }

    async fn prepare_from(
        &self,
        host: &dyn Host,
        source: Source,
    ) -> Result<Option<String>, ComponentError> {
        let restored = &self.restored;
        let Some(Restored { newest, .. }) = restored.restore(host, source, self.target).await?
        else {
            return Ok(None);
        };

        host.run_ok(&restored.query("postgres", RECOVERY_SETTINGS)).await?;
        host.run_ok(&restored.query("postgres", STOP_FOLLOWING)).await?;

        // Before any application can connect. A damaged database must not stop the restore of the
        // others, and a later step tries again and reports it.
        if let Err(error) = host.run_ok(&restored.request(&Request::Harden(None))).await {
            tracing::warn!("cannot remove old routines from the restored databases: {error}");
        }
        restored.stop(host).await?;
        Ok(Some(newest))
    }

    /// Returns the system identifier of a directory's data; empty if there is none.
    async fn identifier(&self, host: &dyn Host, dir: &str) -> Result<String, ComponentError> {
        let output = host.run(&self.restored.program("pg_controldata").arg(dir)).await?;
        let text = output.stdout_text();
        let line = text.lines().find_map(|line| line.strip_prefix("Database system identifier:"));
        Ok(line.unwrap_or_default().trim().to_owned())
    }

    /// Stops the database of a node that will follow the restored one. Removes its data if that is
    /// from another cluster, because Patroni would refuse it. Otherwise, Patroni rewinds the data
    /// or copies it again.
    pub(crate) async fn stop(&self, host: &dyn Host) -> Result<bool, ComponentError> {
        host.run_ok(&systemctl("stop", PATRONI_UNIT)).await?;

        let get = self.etcd(&["get", "--print-value-only", &self.key(RESTORED)]);
        let restored = host.run_ok(&get).await?.stdout_text().trim().to_owned();
        // Empty once the restored database is in place.
        if !restored.is_empty() && self.identifier(host, &self.data).await? != restored {
            let remove = ["--recursive", "--force", "--", &self.data];
            stall::run_ok(host, &Command::new("rm").args(remove).user(USER).deadline(LONG)).await?;
        }

        // An earlier restore may have been abandoned here.
        self.clean_up(host).await?;
        Ok(true)
    }

    /// Replaces the old database with the restored one, keeps the old data under another name, and
    /// waits until the node is the primary. Patroni must already be stopped on every other node.
    pub(crate) async fn replace(&self, host: &dyn Host) -> Result<bool, ComponentError> {
        host.run_ok(&systemctl("stop", PATRONI_UNIT)).await?;
        if host.facts(self.restored.dir.as_str().into()).await?.is_some() {
            let old = format!("{}.before-{}", self.data, now().strftime("%Y%m%dT%H%M%SZ"));
            // An interrupted run may already have done the first `mv`.
            let script = r#"if [ -e "$1" ]; then mv -T -- "$1" "$3"; fi && mv -T -- "$2" "$1""#;
            let names = [self.data.as_str(), &self.restored.dir, &old];
            host.run_ok(&Command::new("sh").args(["-c", script, "sh"]).args(names).user(USER))
                .await?;
            let newest = report(host).await?.and_then(|report| report.newest);
            self.write_report(host, newest, Some(old)).await?;
        }

        for key in KEYS {
            host.run_ok(&self.etcd(&["del", &self.key(key)])).await?;
        }
        host.run_ok(&systemctl("start", PATRONI_UNIT)).await?;

        // A healthy database is not enough: it could follow another node that continued with the
        // old data.
        let leads = wait_until(LEADS, PAUSE, || async {
            let role = host.run_ok(&query("SELECT pg_is_in_recovery()")).await;
            match role.map_err(|error| error.to_string())?.stdout_text().trim() {
                "f" => Ok(()),
                _ => Err("it follows another node".to_owned()),
            }
        });
        leads.await.map_err(|late| {
            failure(format!(
                "the restored database is not the primary: {late}; see `journalctl -u patroni`"
            ))
        })?;
        Ok(true)
    }

    /// Removes what a restore left on a node, except for the old data.
    pub(crate) async fn clean_up(&self, host: &dyn Host) -> Result<bool, ComponentError> {
        host.run(&systemctl("stop", RESTORE_UNIT)).await?;
        self.restored.clear(host).await?;
        Ok(host.remove(REPORT_PATH.into()).await?)
    }
}
