//! Applies one migration, and records it as Supabase's CLI does. This runs on the primary's node,
//! in the sandbox of the owner's `psql`, and goes on if the operator's connection breaks.

use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use camino::Utf8PathBuf;
use ennead_host::clock::pause_for;
use ennead_host::local::read_lines;
use ennead_host::{Command, HostError, Output, files, with_causes};
use serde::{Deserialize, Serialize};

use super::failure::{Failure, has_code};

const ATTEMPTS: u64 = 8;
/// Error codes. The first is for statements such as `CREATE INDEX CONCURRENTLY`.
const NOT_IN_TRANSACTION: &str = "25001";
const LOCK_NOT_AVAILABLE: &str = "55P03";

/// After `\restrict KEY`, psql refuses its own commands, such as `\!` and `\connect`.
const BEFORE: &str = r"SET client_min_messages = error;
-- Older migrations delete buckets, which newer versions of storage refuse by default.
SET storage.allow_delete_query = true;
SELECT pg_current_xact_id() \g transaction
-- A killed deploy may still be applying this file. The INSERT fails if it has finished meanwhile.
SELECT pg_advisory_lock(hashtext('supabase_migrations')) \g /dev/null
INSERT INTO supabase_migrations.schema_migrations
SELECT * FROM supabase_migrations.schema_migrations WHERE version = :'ennead_version';
SELECT coalesce(array_agg(nspname), '{}') AS ennead_served FROM pg_namespace
WHERE nspname = ANY (string_to_array(:'ennead_schemas', ',')) \gset
\set QUIET off
\set ennead_text `cat original`
\restrict";
const AFTER: &str = "RESET ROLE; RESET ALL;
SET ennead.served = :'ennead_served';
DO $$ DECLARE lost name; BEGIN
    FOR lost IN SELECT unnest(current_setting('ennead.served')::name[]) EXCEPT SELECT nspname FROM pg_namespace LOOP
        RAISE 'without the schema %, the whole API would stop: remove it from [api], and deploy that before you add this migration', lost;
    END LOOP;
END $$;
INSERT INTO supabase_migrations.schema_migrations (version, name, statements)
VALUES (:'ennead_version', :'ennead_name', ARRAY[:'ennead_text']);
COMMIT;";
/// Ends a migration that waits for a lock, because queries queue up behind it. It could catch the
/// error of `lock_timeout`, and go on.
const WATCH: &str = r"SET ROLE NONE;
SELECT pg_terminate_backend(pid) FROM pg_stat_activity JOIN pg_locks USING (pid)
WHERE usename = session_user AND application_name = :'ennead_session' AND locktype <> 'advisory'
AND waitstart < now() - interval '3 s' \watch 0.25";
/// Ends a migration that holds a lock for which another role's query has waited. That is before
/// the timeout of `anon`, so that the query still succeeds.
const WATCH_HELD: &str = r"SET ROLE NONE;
SELECT pg_terminate_backend(pid) FROM pg_stat_activity own
WHERE usename = session_user AND application_name = :'ennead_session' AND CASE WHEN wait_event_type IS DISTINCT FROM 'Lock' THEN pid IN (
    SELECT unnest(pg_blocking_pids(pid)) FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE usename <> session_user
    AND locktype <> 'advisory' AND mode <> 'ShareUpdateExclusiveLock' AND waitstart < now() - interval '2.5 s') END \watch 0.25";

#[derive(Serialize, Deserialize)]
pub struct Order {
    pub(super) file: String,
    /// The text that is recorded, and the one that runs in its place.
    pub(super) original: String,
    pub(super) adapted: String,
    /// Whether queries may queue up behind it.
    #[serde(default)]
    pub(super) may_block: bool,
    /// The schemas that the API needs. The migration may remove none of them.
    pub(super) schemas: Vec<String>,
}

impl From<HostError> for Failure {
    fn from(error: HostError) -> Self {
        Self::Unknown(with_causes(&error))
    }
}

/// Applies a migration. `login` has the options with which `psql` connects.
pub async fn run(order: &Order, login: &[String]) -> Result<(), Failure> {
    let client = Client::prepare(order, login);
    let client = client.map_err(|error| Failure::RolledBack(with_causes(&error)))?;

    let (cancelled, has_blocked) = (AtomicBool::new(false), AtomicBool::new(false));
    let watch = async {
        if !order.may_block {
            // If a watcher fails, the migration must not be cut off.
            let _ = tokio::join!(
                client.psql(&["--file=watch"], b"t\n", &cancelled),
                client.psql(&["--file=watch-held"], b"t\n", &has_blocked)
            );
        }
        std::future::pending().await
    };
    let result = tokio::select! {
        biased;
        never = watch => never,
        result = client.retry(&cancelled) => result,
    };

    match result {
        Err(Failure::RolledBack(error)) if has_blocked.into_inner() => Err(Failure::Blocks(error)),
        result => result,
    }
}

struct Client {
    /// Has the scripts, and ends with the sandbox. Its path also names the migration's session.
    directory: Utf8PathBuf,
    psql: Command,
}

impl Client {
    fn prepare(order: &Order, login: &[String]) -> Result<Self, HostError> {
        let directory = Utf8PathBuf::from(format!("/tmp/migration-{:x}", rand::random::<u64>()));
        files::make_private_directory(&directory)?;
        // The migration cannot know the key.
        files::write(&directory.join("before"), format!("{BEFORE} {:x}", rand::random::<u128>()))?;
        files::write(&directory.join("original"), &order.original)?;
        files::write(&directory.join("migration"), &order.adapted)?;
        files::write(&directory.join("after"), AFTER)?;
        files::write(&directory.join("watch"), WATCH)?;
        files::write(&directory.join("watch-held"), WATCH_HELD)?;

        let stem = order.file.strip_suffix(".sql").unwrap_or(&order.file);
        let (version, name) = stem.split_once('_').unwrap_or((stem, stem));
        let psql = Command::new("env")
            .args(["--chdir", directory.as_str(), "psql", "--no-psqlrc", "--quiet", "--no-align"])
            .args(["--tuples-only", "--set=ON_ERROR_STOP=1", "--set=VERBOSITY=verbose"])
            .args([format!("--set=ennead_version={version}"), format!("--set=ennead_name={name}")])
            .arg(format!("--set=ennead_schemas={}", order.schemas.join(",")))
            .arg(format!("--set=ennead_session={directory}"));
        Ok(Self { directory, psql: psql.args(login) })
    }

    async fn retry(&self, cancelled: &AtomicBool) -> Result<(), Failure> {
        let begin = format!("BEGIN; SET LOCAL application_name = '{}'", self.directory);
        let rolled_back = AtomicBool::new(false);

        for attempt in 0..ATTEMPTS {
            pause_for(Duration::from_secs(attempt)).await;
            cancelled.store(false, Ordering::Relaxed);
            let Some(error) = self.apply(&begin, &rolled_back).await? else { return Ok(()) };

            // What a migration has committed must not run twice. It may contain COMMIT, and after
            // a ROLLBACK, each statement commits.
            if rolled_back.load(Ordering::Relaxed) || !self.is_aborted().await? {
                return Err(Failure::Unknown(error));
            }
            if has_code(&error, NOT_IN_TRANSACTION) {
                let Some(error) = self.apply("", &rolled_back).await? else { return Ok(()) };
                return Err(Failure::Unknown(error));
            }
            if !cancelled.load(Ordering::Relaxed) && !has_code(&error, LOCK_NOT_AVAILABLE) {
                return Err(Failure::RolledBack(error));
            }
        }
        Err(Failure::StaysLocked)
    }

    /// Runs the migration once, after the statements `first`. Returns its error, if it fails.
    async fn apply(
        &self,
        first: &str,
        rolled_back: &AtomicBool,
    ) -> Result<Option<String>, HostError> {
        let scripts = ["--command", first, "--file=before", "--file=migration", "--file=after"];
        let output = self.psql(&scripts, b"ROLLBACK\n", rolled_back).await?;

        // Printing would escape these control characters in a way that JSON does not know.
        let error = String::from_utf8_lossy(&output.stderr);
        let error = error.replace(|c: char| c > '~' && c.is_control(), " ");
        Ok((!output.success()).then_some(error))
    }

    /// Returns whether the migration's transaction is known to be aborted, or has never begun.
    async fn is_aborted(&self) -> Result<bool, HostError> {
        let id = files::read_text(&self.directory.join("transaction"))?.unwrap_or_default();
        let Ok(id) = id.trim().parse::<u64>() else { return Ok(id.is_empty()) };

        // The lock is free once its session has ended.
        let status = format!(
            "SELECT pg_xact_status('{id}') FROM pg_advisory_lock(hashtext('supabase_migrations'))"
        );
        let aborted = AtomicBool::new(false);
        self.psql(&["--command", &status], b"aborted\n", &aborted).await?;
        Ok(aborted.into_inner())
    }

    /// Runs `psql` without a deadline, and sets `seen` as soon as it prints `line`.
    async fn psql(
        &self,
        args: &[&str],
        line: &[u8],
        seen: &AtomicBool,
    ) -> Result<Output, HostError> {
        let look = |printed: &[u8]| {
            seen.fetch_or(printed == line, Ordering::Relaxed);
            ControlFlow::Continue(())
        };
        let command = self.psql.clone().args(args.iter().copied());
        Box::pin(read_lines(&command, look)).await
    }
}
