//! A database restored into a separate directory, beside whatever runs on the node.
//!
//! It is isolated: no network, no replicas, no background workers, and none of its WAL reaches a
//! repository. Connections use a socket in its directory. A database that is going to be read runs
//! under an account of its own, because reading may run functions of applications.

use std::time::Duration;

use ennead_components::backup::arguments::Target;
use ennead_components::backup::names::SCRATCH_ACCOUNT;
use ennead_components::component::ComponentError;
use ennead_components::limits::limited;
use ennead_components::postgres::{OWN_FUNCTIONS_ONLY, USER, data_directory};
use ennead_components::stall::{self, Job, STALLED};
use ennead_database::Identifier;
use ennead_database::superuser::Request;
use ennead_host::clock::{Stopwatch, wait_until};
use ennead_host::{Command, Host};
use serde::{Deserialize, Serialize};

use super::one_database::{LeftOut, Selection, TOLERATE_EMPTY_PAGES};
use super::scratch_space;
use crate::failure;
use crate::pgbackrest::{LONG, pgbackrest, restore_timeout};
use crate::repository::contents::{Source, find};
use crate::wal::archive::segment_number;
use crate::wal::drop_database;

/// Initial pause between checks.
const PAUSE: Duration = Duration::from_millis(250);
/// A copy's share of the node's memory. The unit of the restore test has the same.
const MEMORY_PERCENT: u8 = 25;

const START: &str = include_str!("../scripts/start-scratch.sh");

/// PostgreSQL's message if no transaction was committed after the requested time.
const NO_LATER_COMMIT: &str = "recovery ended before configured recovery target was reached";

/// Where to restore a database, and with which binaries.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[expect(clippy::unsafe_derive_deserialize, reason = "only `tokio::select!` has unsafe code")]
pub(crate) struct Scratch {
    pub(crate) stanza: String,
    /// PostgreSQL's major version.
    pub(crate) version: u32,
    pub(crate) dir: String,
    /// Whether it runs as [`SCRATCH_ACCOUNT`] once it is restored.
    #[serde(skip)]
    pub(crate) is_confined: bool,
    /// Whether it then gets limits of its own, because no unit with limits starts it.
    #[serde(skip)]
    pub(crate) needs_limits: bool,
}

/// How a restore went.
#[derive(Debug, Clone)]
pub(crate) struct Restored {
    /// How long it took to copy the backup, and to replay the WAL after it.
    pub(crate) copy: Duration,
    pub(crate) replay: Duration,
    /// The time of its last transaction, for display.
    pub(crate) newest: String,
}

/// Where recovery stops.
#[derive(Clone, Copy)]
enum Stop<'a> {
    /// At the first commit after the target's time; without one, at the end of the WAL.
    AtTarget,
    /// Before this position in the WAL.
    Before(&'a str),
}

impl Scratch {
    /// Returns the command for a PostgreSQL binary of this database's version.
    pub(crate) fn program(&self, name: &str) -> Command {
        let program = Command::new(format!("{}/{name}", self.bin_dir()));
        program.user(self.account()).env("PGUSER", USER)
    }

    fn bin_dir(&self) -> String {
        format!("/usr/lib/postgresql/{}/bin", self.version)
    }

    fn account(&self) -> &'static str {
        if self.is_confined { SCRATCH_ACCOUNT } else { USER }
    }

    /// Returns the unconfined form of this database, for use during the restore: pgBackRest needs
    /// keys that only `postgres` can read. No session opens an application's database during that
    /// time.
    fn unconfined(&self) -> Self {
        Self { is_confined: false, ..self.clone() }
    }

    fn pg_ctl(&self, arguments: &[&str]) -> Command {
        self.program("pg_ctl").args(["-D", &self.dir]).args(arguments.iter().copied())
    }

    /// Returns the command that runs fixed SQL in one of its databases.
    pub(crate) fn query(&self, database: &str, sql: &'static str) -> Command {
        let command = self.program("psql").args(["--no-psqlrc", "--quiet", "--tuples-only"]);
        let command = command.args(["--no-align", "--set", "ON_ERROR_STOP=1", "--host"]);
        let command = command.arg(&self.dir).stdin(sql);
        // In `--dbname`, a name with `=` would be taken for options.
        command.env("PGDATABASE", database).env("PGOPTIONS", OWN_FUNCTIONS_ONLY)
    }

    /// Returns the command that runs a request as its superuser.
    pub(crate) fn request(&self, request: &Request) -> Command {
        request.command(&self.dir).user(self.account())
    }

    /// Restores a backup and recovers to a time, or to the end of the repository's WAL. Returns
    /// `None` if no backup is old enough, or all have been skipped.
    pub(crate) async fn restore(
        &self,
        host: &dyn Host,
        source: Source,
        target: Option<Target>,
    ) -> Result<Option<Restored>, ComponentError> {
        self.restore_selected(host, source, target, None).await
    }

    /// Like [`Scratch::restore`], for a test or a copy: into the encrypted scratch space, and
    /// confined afterwards. With a `database`, the backup's other databases are not unpacked.
    pub(crate) async fn restore_temporary(
        &self,
        host: &dyn Host,
        source: Source,
        target: Option<Target>,
        database: Option<&Identifier>,
    ) -> Result<Option<Restored>, ComponentError> {
        self.refuse_tablespaces(host).await?;
        self.end_programs(host).await?;
        scratch_space::open(host, &self.dir).await?;

        let restore = async {
            match database {
                Some(name) => self.restore_database(host, source, target, name).await,
                None => self.restore(host, source, target).await,
            }
        };
        let restored = tokio::select! {
            restored = Box::pin(restore) => restored?,
            error = Box::pin(scratch_space::until_full(host, &self.dir)) => {
                self.clear(host).await?;
                return Err(error);
            }
        };

        if restored.is_some() {
            self.confine(host).await?;
        }
        Ok(restored)
    }

    /// Fails beside a database with tablespaces. Replay would write into their directories.
    async fn refuse_tablespaces(&self, host: &dyn Host) -> Result<(), ComponentError> {
        let list = Command::new("ls").arg(format!("{}/pg_tblspc", data_directory(self.version)));
        // Fails on a node without a database.
        if host.run(&list.user(USER)).await?.stdout.is_empty() {
            return Ok(());
        }
        let why = "this node's database has tablespaces, which a copy beside it would overwrite: \
                   move their tables to pg_default, and drop them";
        Err(failure(why.to_owned()))
    }

    async fn restore_database(
        &self,
        host: &dyn Host,
        source: Source,
        target: Option<Target>,
        name: &Identifier,
    ) -> Result<Option<Restored>, ComponentError> {
        let (unconfined, mut selection) = (self.unconfined(), Selection { name, origin: None });
        loop {
            let restored = self.restore_selected(host, source, target, Some(selection)).await?;
            let Some(mut restored) = restored else { return Ok(None) };

            let Some(origin) = selection.missing_origin(host, &unconfined).await? else {
                unconfined.query_text(host, include_str!("../scripts/drop-left-out.sql")).await?;
                restored.newest = format!("{}; only {name} was unpacked", restored.newest);
                return Ok(Some(restored));
            };
            if selection.origin.replace(origin).is_some() {
                return Err(failure(format!("the files of {name} were not found in the backup")));
            }
        }
    }

    async fn restore_selected(
        &self,
        host: &dyn Host,
        source: Source,
        target: Option<Target>,
        selection: Option<Selection<'_>>,
    ) -> Result<Option<Restored>, ComponentError> {
        self.clear(host).await?;

        let unconfined = self.unconfined();
        let Some(mut restored) =
            unconfined.copy_and_replay(host, source, target, Stop::AtTarget, selection).await?
        else {
            return Ok(None);
        };

        let invalid = unconfined.query_text(host, drop_database::INVALID).await?.lines().count();
        if invalid > 0 {
            let end = unconfined.query_text(host, "SELECT pg_last_wal_replay_lsn()").await?;
            let dirs = (&*self.bin_dir(), &*format!("{}/pg_wal", self.dir));
            if let Some(position) = drop_database::beginning(host, dirs, &end, invalid).await? {
                self.clear(host).await?;
                let again = unconfined
                    .copy_and_replay(host, source, target, Stop::Before(&position), selection)
                    .await?;
                restored =
                    again.ok_or_else(|| failure("the backup was deleted meanwhile".to_owned()))?;
            }
        }

        // These drops had begun by the target time, and their databases can no longer be read.
        let invalid =
            unconfined.query_text(host, drop_database::INVALID).await?.replace('\n', ", ");
        if !invalid.is_empty() {
            unconfined.query_text(host, drop_database::DROP_INVALID).await?;
            restored.newest = format!(
                "{}; these databases are missing, because they were being dropped at that time: \
                 {invalid}",
                restored.newest
            );
        }

        Ok(Some(restored))
    }

    pub(crate) async fn query_text(
        &self,
        host: &dyn Host,
        sql: &'static str,
    ) -> Result<String, ComponentError> {
        let output = host.run_ok(&self.query("postgres", sql).deadline(LONG)).await?;
        Ok(output.stdout_text().trim().to_owned())
    }

    /// Starts the restored database again, as [`SCRATCH_ACCOUNT`] and without a network.
    async fn confine(&self, host: &dyn Host) -> Result<(), ComponentError> {
        self.unconfined().stop(host).await?;
        // pgBackRest may still fetch WAL in advance.
        self.end_programs(host).await?;
        self.start_confined(host).await?;
        host.run_ok(&self.query("postgres", include_str!("../scripts/unlimit.sql"))).await?;
        Ok(())
    }

    /// Ends all sessions of a confined database, whatever they do, and starts it again.
    pub(crate) async fn restart(&self, host: &dyn Host) -> Result<(), ComponentError> {
        // Fails if it has died, which is fine.
        host.run(&self.pg_ctl(&["-s", "-w", "-m", "immediate", "stop"]).deadline(LONG)).await?;
        self.while_replaying(host, async {
            self.start_confined(host).await?;
            // Without `hot_standby`, `pg_ctl` returns as soon as the replay of WAL begins.
            self.wait_until_recovered(host).await
        })
        .await
    }

    /// Waits for a start of the database, unless its replay of WAL stalls.
    async fn while_replaying(
        &self,
        host: &dyn Host,
        start: impl Future<Output = Result<(), ComponentError>>,
    ) -> Result<(), ComponentError> {
        let started = Job::replay(&self.dir).watch(host, start).await;
        started.unwrap_or_else(|| Err(failure(format!("the replay of WAL {STALLED}"))))
    }

    async fn start_confined(&self, host: &dyn Host) -> Result<(), ComponentError> {
        let confine = Command::new("sh").args(["-c", include_str!("../scripts/confine.sh"), "sh"]);
        let mut confine = confine.args([SCRATCH_ACCOUNT, &self.dir, START, &self.bin_dir()]);
        if self.needs_limits {
            confine = limited("A copy of the database", MEMORY_PERCENT, confine);
        }

        if !host.run(&confine.deadline(LONG)).await?.success() {
            return Err(self.failure_from_log(host).await?);
        }
        Ok(())
    }

    async fn copy_and_replay(
        &self,
        host: &dyn Host,
        source: Source,
        target: Option<Target>,
        stop: Stop<'_>,
        selection: Option<Selection<'_>>,
    ) -> Result<Option<Restored>, ComponentError> {
        let backup = find(host, &self.stanza, source, target).await?;
        let Some(backup) = backup else { return Ok(None) };

        let left_out = match selection {
            Some(it) => it.left_out(host, &self.stanza, &backup).await?,
            None => LeftOut::default(),
        };
        host.make_directory(self.dir.as_str().into(), USER, USER, 0o700).await?;
        scratch_space::require(host, &self.dir, backup.bytes.saturating_sub(left_out.bytes))
            .await?;

        let watch = Stopwatch::start();
        let mut restore = self
            .apart(pgbackrest(&self.stanza))
            .args(&backup.with_wal)
            .args([format!("--set={}", backup.label), format!("--pg1-path={}", self.dir)])
            .args(left_out.options())
            .arg(restore_timeout(host, &backup.own).await?);
        match (stop, target) {
            (Stop::Before(position), _) => {
                restore = restore
                    .arg("--type=lsn")
                    .arg(format!("--target={position}"))
                    .args(["--target-exclusive", "--target-action=promote"]);
            }
            (Stop::AtTarget, Some(Target { time, .. })) => {
                restore = restore
                    .arg("--type=time")
                    .arg(format!("--target={}", time.strftime("%Y-%m-%d %H:%M:%S%.f+00")))
                    .arg("--target-action=promote");
            }
            (Stop::AtTarget, None) => {}
        }
        let tolerance = if left_out.oids.is_empty() { "" } else { TOLERATE_EMPTY_PAGES };
        let mut options = tolerance.to_owned();
        match target {
            // pgBackRest would look for the timeline's history only in the backup's generation.
            Some(Target { timeline, .. }) if backup.spans_generations => {
                restore = restore.arg("--target-timeline=current");
                options = format!("{options} -c recovery_target_timeline={timeline}");
            }
            Some(target) => restore = restore.arg(format!("--target-timeline={}", target.timeline)),
            None => {}
        }

        let output = stall::run(host, &restore.arg("restore").deadline(LONG)).await?;
        if !output.success() {
            let message = output.stderr_tail();
            // Further lines are about retries.
            let first = message.lines().next().unwrap_or("it was interrupted");
            return Err(failure(format!("pgBackRest cannot restore: {first}")));
        }
        let copy = watch.elapsed();

        left_out.mark(host, &self.dir).await?;
        match (self.recover(host, &options).await, target) {
            (Err(error), Some(target)) if error.to_string().contains(NO_LATER_COMMIT) => {
                self.recover(host, &format!("{options} -c recovery_target_time=''")).await?;
                self.require_end(host, target).await?;
            }
            (recovered, _) => recovered?,
        }
        let replay = watch.elapsed().saturating_sub(copy);

        // Read now, because a restart forgets this time.
        let newest = "SELECT coalesce(pg_last_xact_replay_timestamp()::text, 'the backup itself')";
        let newest = self.query_text(host, newest).await?;
        Ok(Some(Restored { copy, replay, newest }))
    }

    /// Gives pgBackRest its own spool and locks in a test or a copy, because a restore empties the
    /// spool, and others may run on the node. As options, these would reach `archive-get`, which
    /// refuses a spool that it does not need.
    fn apart(&self, command: Command) -> Command {
        if !scratch_space::DIRS.contains(&self.dir.as_str()) {
            return command;
        }
        let spool = format!("{}/ennead-spool", self.dir);
        command.env("PGBACKREST_SPOOL_PATH", &spool).env("PGBACKREST_LOCK_PATH", &spool)
    }

    /// Starts PostgreSQL with additional options to replay WAL, and waits until it accepts queries.
    async fn recover(&self, host: &dyn Host, options: &str) -> Result<(), ComponentError> {
        let bin_dir = self.bin_dir();
        let start = Command::new("sh").args(["-c", START, "sh", &bin_dir, &self.dir, options]);
        self.while_replaying(host, async {
            if !host.run(&start.user(USER).deadline(LONG)).await?.success() {
                return Err(self.failure_from_log(host).await?);
            }
            self.wait_until_recovered(host).await
        })
        .await
    }

    /// Fails if WAL was missing before the timeline's end.
    async fn require_end(&self, host: &dyn Host, target: Target) -> Result<(), ComponentError> {
        let query = self.query("postgres", "SELECT pg_walfile_name(pg_last_wal_replay_lsn())");
        let last = host.run_ok(&query).await?.stdout_text().trim().to_owned();
        if segment_number(&last).is_some_and(|number| number >= target.end) {
            return Ok(());
        }
        Err(failure("WAL is missing before that time: see `ennead backup list`".to_owned()))
    }

    async fn wait_until_recovered(&self, host: &dyn Host) -> Result<(), ComponentError> {
        let query = self.query("postgres", "SELECT pg_is_in_recovery()");
        let recovered = wait_until(LONG, PAUSE, || async {
            let output = host.run(&query).await.map_err(|error| error.to_string())?;
            if output.stdout_text().trim() == "f" {
                return Ok(true);
            }

            match host.run(&self.pg_ctl(&["status"])).await {
                // PostgreSQL has given up and will not come back.
                Ok(output) if !output.success() => Ok(false),
                _ => Err("it is still replaying WAL".to_owned()),
            }
        });

        match recovered.await {
            Ok(true) => Ok(()),
            Ok(false) => Err(self.failure_from_log(host).await?),
            Err(late) => Err(failure(format!("PostgreSQL did not recover: {late}"))),
        }
    }

    pub(crate) fn log_path(&self) -> String {
        format!("{}/restore.log", self.dir)
    }

    async fn failure_from_log(&self, host: &dyn Host) -> Result<ComponentError, ComponentError> {
        // Not as root: the account could have replaced the file with a link.
        let read = Command::new("cat").arg(self.log_path());
        let log = host.run(&read.user(self.account())).await?.stdout_text();

        // During recovery, PostgreSQL logs rejected connections as `FATAL` too.
        let is_cause = |line: &&str| {
            (line.contains("FATAL") || line.contains("PANIC"))
                && !line.contains("accepting connections")
        };
        // Some causes, for example a killed process, have a lower severity.
        let why = log.lines().rev().find(is_cause).or_else(|| log.lines().last());
        let why = why.unwrap_or("it wrote no log");
        Ok(failure(format!("PostgreSQL did not recover: {why}")))
    }

    /// Stops the database, but keeps its directory.
    pub(crate) async fn stop(&self, host: &dyn Host) -> Result<(), ComponentError> {
        let stop =
            self.pg_ctl(&["-s", "-w", "-t", &LONG.as_secs().to_string(), "-m", "fast", "stop"]);
        Job::replay(&self.dir).report(host, host.run_ok(&stop.deadline(LONG))).await?;
        Ok(())
    }

    /// Ends whatever runs in the directory.
    pub(crate) async fn end_programs(&self, host: &dyn Host) -> Result<(), ComponentError> {
        // Only as the directory's owner, who could name any process in the server's PID file.
        let owner = host.facts(self.dir.as_str().into()).await?.map(|facts| facts.owner);
        let server =
            Self { is_confined: owner.as_deref() == Some(SCRATCH_ACCOUNT), ..self.clone() };
        // Fails if nothing runs there, which is fine.
        host.run(&server.pg_ctl(&["-s", "-w", "-m", "immediate", "stop"])).await?;

        // pgBackRest keeps running if the operator's connection breaks. The brackets keep the
        // pattern from matching the command that contains it. A pod can match it too, and never
        // end, so only this PID namespace counts.
        let writes = format!("[-]-pg1-path={}", self.dir);
        let end = "while pkill --ns $$ --nslist pid --full -- \"$1\"; do sleep 0.1; done";
        host.run_ok(&Command::new("sh").args(["-c", end, "sh", &writes])).await?;
        Ok(())
    }

    /// Removes the database, or what an earlier attempt left of it. The scratch space must be open,
    /// and stays so.
    pub(crate) async fn clear(&self, host: &dyn Host) -> Result<(), ComponentError> {
        self.end_programs(host).await?;

        let remove = if self.is_confined {
            Command::new("find").args([&self.dir, "-mindepth", "1", "-delete"])
        } else {
            // Beside the running database, the path leads through directories of `postgres`.
            Command::new("rm").args(["--recursive", "--force", "--", &self.dir]).user(USER)
        };
        stall::run_ok(host, &remove.deadline(LONG)).await?;
        Ok(())
    }
}
