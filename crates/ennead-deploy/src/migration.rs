//! Runs a migration while the old version serves requests.
//!
//! A migration is never repeated: PostgreSQL does not tell whether a role has committed anything.

use std::future::pending;
use std::time::Duration;

use ennead_components::kubernetes::apps::{self, Release};
use ennead_host::{Command, clock, one_line};
use ennead_model::App;
use ennead_node::migration::{Request, Task};
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use serde_json::{Value, json};

use super::cluster::{Cluster, Failure};
use super::objects::Kind;
use super::rollout::of_job;

const MIGRATION_MAX: Duration = Duration::from_mins(30);
/// Annotation that marks a job as cancelled, so that the next deploy knows even if this one is
/// killed.
const CANCELLED: &str = "ennead/cancelled";
/// The default of [`App::lock_timeout_s`].
const LOCK_TIMEOUT_S: u32 = 3;
/// Timeout for one request to the node, which may wait for open transactions.
const REQUEST_MAX: Duration = Duration::from_secs(45);

struct Migration<'a> {
    cluster: &'a Cluster,
    app: &'a App,
    /// The name of its job.
    name: String,
    /// `None` unless the database is the platform's.
    url: Option<String>,
}

/// Why a migration did not succeed.
enum Stop {
    Failed(Failure),
    /// Queries have queued up behind it. Its exit status no longer counts.
    Cancelled,
}

/// Runs a release's migration job once. If users' queries queue up behind it, it is cancelled.
pub(super) async fn migrate(
    cluster: &Cluster,
    release: &Release<'_>,
    job: &Value,
) -> Result<(), CommandError> {
    let app = release.app;
    let has_own_url = app.secrets.iter().any(|name| name == apps::DIRECT_URL);
    let url = apps::migration_url(release).filter(|_| !has_own_url);
    let migration = Migration { cluster, app, name: apps::migration_name(&app.name), url };

    migration.finish_earlier().await?;
    migration.start(job).await?;
    if let Err(stop) = migration.follow().await {
        return Err(migration.give_up("the migration", &stop).await);
    }
    migration.require_valid_indexes().await
}

impl Migration<'_> {
    fn selector(&self) -> String {
        format!("job-name={}", self.name)
    }

    /// Fails unless the job of the previous deploy succeeds. A deploy deletes a job after reporting
    /// its failure, so if a failed job still exists, nobody has checked what it left behind.
    async fn finish_earlier(&self) -> Result<(), CommandError> {
        let objects = self.cluster.get(&[Kind::Job], &self.selector()).await?;
        let Some(job) = objects.jobs.first() else { return Ok(()) };

        let ended = if job.metadata.annotations.contains_key(CANCELLED) {
            Err(Stop::Cancelled)
        } else if job.status.succeeded > 0 {
            Ok(())
        } else {
            let app = &self.app.name;
            say_with_time(&format!("{app}: waiting for the migration of an interrupted deploy"));
            self.follow().await
        };
        let Err(stop) = ended else { return Ok(()) };
        Err(self.give_up("the migration of an interrupted deploy", &stop).await)
    }

    async fn start(&self, job: &Value) -> Result<(), CommandError> {
        let Self { cluster, app, name, .. } = self;
        cluster.kubectl(&["delete", "job", name, "--ignore-not-found", "--wait"]).await?;

        let waiting = format!("{}: waiting for open transactions", app.name);
        if !tell_while(&waiting, self.ask(Task::WaitForTransactions)).await?.is_empty() {
            say_with_time(&format!("{}: a transaction stays open; migrating anyway", app.name));
        }
        cluster.apply(job).await
    }

    /// Waits until the job ends or must be cancelled. Both watchers only read, so neither a lost
    /// answer nor a race between them can hide a cancellation.
    async fn follow(&self) -> Result<(), Stop> {
        let (kinds, selector) = ([Kind::Job, Kind::Pod], self.selector());
        let ended = self.cluster.follow(&self.app.name, &kinds, &selector, MIGRATION_MAX, of_job);
        tokio::select! {
            biased;
            () = self.until_queries_queue_up() => Err(Stop::Cancelled),
            ended = ended => ended.map_err(Stop::Failed),
        }
    }

    async fn until_queries_queue_up(&self) {
        let lock_timeout_s = self.app.lock_timeout_s.unwrap_or(LOCK_TIMEOUT_S);
        while lock_timeout_s > 0 && self.url.is_some() {
            match self.ask(Task::Watch { lock_timeout_s }).await {
                Ok(blocking) if blocking.is_empty() => tokio::task::yield_now().await,
                Ok(_) => return,
                // The primary may be moving.
                Err(_) => clock::pause_for(self.cluster.timing.retry).await,
            }
        }
        pending::<()>().await;
    }

    /// Fails if an index is invalid: `CREATE INDEX CONCURRENTLY IF NOT EXISTS` mistakes the remains
    /// of a failed attempt for the index.
    async fn require_valid_indexes(&self) -> Result<(), CommandError> {
        let invalid = self.ask(Task::ListInvalidIndexes).await?;
        let Some(first) = invalid.first() else { return Ok(()) };

        let (name, database) = (&self.app.name, self.app.database_name().unwrap_or_default());
        let message = format!(
            "{name}: after the migration, these indexes are invalid: {}",
            invalid.join(", ")
        );
        Err(CommandError::failed(message)
            .hint(format!(
                "an earlier attempt to build the index failed, perhaps because of duplicate \
                 values; run `REINDEX INDEX CONCURRENTLY {first}` in `ennead psql -d {database}`"
            ))
            .hint("the previous version still runs, if there is one"))
    }

    /// Ends the migration, and says what the user must check.
    async fn give_up(&self, subject: &str, stop: &Stop) -> CommandError {
        let (app, database) = (&self.app.name, self.app.database_name());
        let has_ended = self.end(stop).await;

        let mut error = CommandError::failed(match stop {
            Stop::Failed(failure) => format!("{app}: {subject} failed: {}", failure.why),
            Stop::Cancelled => format!(
                "{app}: {subject} was cancelled: queries queued up while it waited for a lock"
            ),
        });
        if !has_ended {
            error =
                error.hint("it may still be running: see `ennead status`, and `pg_stat_activity`");
        }

        let place =
            database.map_or("its database".to_owned(), |it| format!("`ennead psql -d {it}`"));
        error = error.hint(format!(
            "the migration may be partly applied, and the next deploy will rerun it: first check \
             in {place} that the schema matches your migration tool's version table"
        ));
        if matches!(stop, Stop::Cancelled) {
            error = error.hint(format!(
                "golang-migrate and Prisma must be told to forget the attempt: see \
                 docs/guide/deploy.md; `lock_timeout_s = 0` in [apps.{app}] lets queries wait instead"
            ));
        }
        error.hint("the previous version still runs, if there is one")
    }

    /// Shows the log, and removes the job and its sessions. Returns whether they are gone.
    async fn end(&self, stop: &Stop) -> bool {
        let Self { cluster, app, name, .. } = self;
        match stop {
            Stop::Failed(failure) => cluster.show_log(&app.name, &failure.pod).await,
            Stop::Cancelled => {
                // Queries are waiting, so a failure here must not block the next step.
                let mark = format!("{CANCELLED}=true");
                let _ = cluster.kubectl(&["annotate", "job", name, &mark, "--overwrite"]).await;
                let _ = self.ask(Task::EndSessions).await;
                cluster.show_log(&app.name, &format!("job/{name}")).await;
            }
        }

        // The client may reconnect, and a statement outlives its client, so the sessions are ended
        // last.
        let pods =
            ["delete", "pod", "-l", &self.selector(), "--grace-period=1", "--ignore-not-found"];
        let job =
            cluster.kubectl(&["delete", "job", name, "--ignore-not-found", "--wait=false"]).await;
        let pods = cluster.kubectl(&pods).await;
        let sessions = self.ask(Task::EndSessions).await;
        job.is_ok() && pods.is_ok() && sessions.is_ok_and(|open| open.is_empty())
    }

    async fn ask(&self, task: Task) -> Result<Vec<String>, CommandError> {
        let Some(url) = self.url.clone() else { return Ok(Vec::new()) };

        let command = Command::new("/usr/local/bin/ennead").args(["node", "migration"]);
        let command = command.stdin(json!(Request { url, task }).to_string()).deadline(REQUEST_MAX);
        let output = self.cluster.host.run(&command).await.or_exit(Exit::ApplyFailed)?;

        serde_json::from_slice(&output.stdout).map_err(|_| {
            let (app, node) = (&self.app.name, &self.cluster.server.name);
            let message = format!(
                "{app}: {node} cannot watch the migration: {}",
                one_line(&output.stderr_tail())
            );
            CommandError::failed(message)
                .hint("see `ennead status`; after an upgrade of ennead, run `ennead up` first")
        })
    }
}

#[cfg(test)]
#[path = "migration_tests.rs"]
mod tests;
