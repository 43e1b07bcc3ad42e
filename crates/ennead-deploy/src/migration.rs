//! Runs a migration while the old version serves requests.
//!
//! A migration is never repeated: PostgreSQL does not tell whether a role has committed anything.

pub mod watcher;

use std::future::pending;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ennead_components::kubernetes::apps::{self, Release};
use ennead_host::{Command, clock, one_line};
use ennead_model::AppName;
use ennead_node::migration::{Request, Task};
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use serde_json::{Value, json};

use super::cluster::{Awaited, Cluster, Failure};
use super::objects::{Kind, Objects, Workload};
use super::rollout::{Rollout, of_job};

const MIGRATION: Awaited =
    Awaited { name: "the migration", max: Duration::from_mins(30), is_urgent: false };
/// Annotation that marks a job as cancelled, so that the next deploy knows even if this one is
/// killed.
const CANCELLED: &str = "ennead/cancelled";
/// Annotation of a job with the database that it migrates.
const DATABASE: &str = "ennead/database";
/// The default of [`ennead_model::App::lock_timeout_s`].
const LOCK_TIMEOUT_S: u32 = 3;
/// Timeout for one request to the node, which may wait for open transactions.
const REQUEST_MAX: Duration = Duration::from_secs(45);
const NOT_REPLACED: &str = "the previous version, if there is one, was not stopped";

#[derive(Clone)]
struct Migration<'a> {
    cluster: &'a Cluster,
    app: &'a AppName,
    database: Option<&'a str>,
    /// The name of its job.
    name: String,
    /// `None` unless the database is the platform's.
    url: Option<String>,
    /// How long queries may queue up behind it, in seconds; 0 for no limit.
    lock_timeout_s: u32,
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
    let migration = Migration {
        cluster,
        app: &app.name,
        database: app.database_name(),
        name: apps::migration_name(&app.name),
        url,
        lock_timeout_s: app.lock_timeout_s.unwrap_or(LOCK_TIMEOUT_S),
    };

    Box::pin(migration.finish_earlier()).await?;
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

    async fn job(&self) -> Result<Option<Workload>, CommandError> {
        Ok(self.cluster.get(&[Kind::Job], &self.selector()).await?.jobs.pop())
    }

    /// Fails unless the jobs of earlier deploys succeed: this application's, and those of others
    /// with the same database. A deploy deletes a job after reporting its failure, so if a failed
    /// job still exists, nobody has checked what it left behind.
    async fn finish_earlier(&self) -> Result<(), CommandError> {
        for job in self.cluster.get(&[Kind::Job], "").await?.jobs {
            let (name, annotations) = (job.metadata.name, job.metadata.annotations);
            let database = annotations.get(DATABASE).map(String::as_str);
            let subject = if name == self.name {
                "the migration of an interrupted deploy".to_owned()
            } else if database.is_some() && database == self.database {
                format!("the migration of an interrupted deploy (job {name})")
            } else {
                continue;
            };

            let earlier = Self { name, ..self.clone() };
            let ended = if annotations.contains_key(CANCELLED) {
                Err(Stop::Cancelled)
            } else if job.status.succeeded > 0 {
                Ok(())
            } else {
                say_with_time(&format!("{}: waiting for {subject}", self.app));
                earlier.follow().await
            };
            if let Err(stop) = ended {
                return Err(earlier.give_up(&subject, &stop).await);
            }
        }
        Ok(())
    }

    /// Starts the job, which is the last item of `objects`.
    async fn start(&self, objects: &Value) -> Result<(), CommandError> {
        let Self { cluster, app, name, .. } = self;
        cluster.kubectl(&["delete", "job", name, "--ignore-not-found", "--wait"]).await?;

        let waiting = format!("{app}: waiting for open transactions");
        if !tell_while(&waiting, self.ask(Task::WaitForTransactions)).await?.is_empty() {
            say_with_time(&format!("{app}: a transaction stays open; migrating anyway"));
        }

        if self.is_watched() {
            let unit = watcher::unit(app, self.lock_timeout_s);
            cluster.host.run_ok(&unit).await.or_exit(Exit::ApplyFailed)?;
        }

        let mut objects = objects.clone();
        let job = objects["items"].as_array_mut().and_then(|items| items.last_mut());
        if let Some((job, database)) = job.zip(self.database) {
            job["metadata"]["annotations"][DATABASE] = database.into();
        }
        cluster.apply(&objects).await
    }

    fn is_watched(&self) -> bool {
        self.lock_timeout_s > 0 && self.url.is_some()
    }

    /// Waits until the job ends or must be cancelled. This only reads, so a lost answer cannot hide
    /// a cancellation.
    async fn follow(&self) -> Result<(), Stop> {
        let (kinds, selector) = ([Kind::Job, Kind::Pod], self.selector());
        // A job that the node's watcher has cancelled can end with any status.
        let was_cancelled = AtomicBool::new(false);
        let judge = |objects: &Objects| {
            if objects.jobs.iter().any(|job| job.metadata.annotations.contains_key(CANCELLED)) {
                was_cancelled.store(true, Ordering::Relaxed);
                return Rollout::Done;
            }
            of_job(objects)
        };

        let ended = self.cluster.follow(self.app, &kinds, &selector, MIGRATION, judge);
        let ended = tokio::select! {
            biased;
            () = self.until_queries_queue_up() => return Err(Stop::Cancelled),
            ended = ended => ended,
        };
        if was_cancelled.load(Ordering::Relaxed) {
            Err(Stop::Cancelled)
        } else {
            ended.map_err(Stop::Failed)
        }
    }

    async fn until_queries_queue_up(&self) {
        while self.is_watched() {
            match self.ask(Task::Watch { lock_timeout_s: self.lock_timeout_s }).await {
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

        let (name, database) = (self.app, self.database.unwrap_or_default());
        let message = format!(
            "{name}: after the migration, these indexes are invalid: {}",
            invalid.join(", ")
        );
        Err(CommandError::failed(message)
            .hint(format!(
                "an earlier attempt to build the index failed, perhaps because of duplicate \
                 values; run `REINDEX INDEX CONCURRENTLY {first}` in `ennead psql -d {database}`"
            ))
            .hint(NOT_REPLACED))
    }

    /// Ends the migration, and says what the user must check.
    async fn give_up(&self, subject: &str, stop: &Stop) -> CommandError {
        let (app, database) = (self.app, self.database);
        let about_tls = match stop {
            Stop::Failed(failure) => super::tls_hint::of(self.cluster, app, &failure.pod).await,
            Stop::Cancelled => String::new(),
        };
        let has_ended = self.end(stop).await;

        let mut error = CommandError::failed(match stop {
            Stop::Failed(failure) => format!("{app}: {subject} failed: {}", failure.why),
            Stop::Cancelled => format!(
                "{app}: {subject} was cancelled: queries queued up while it waited for a lock"
            ),
        });
        error = error.hint(about_tls);
        if !has_ended {
            error = error.hint(format!(
                "it may still be running, so the next deploy stops here too: see `ennead status` \
                 and `pg_stat_activity`; if it has ended, run `ennead kubectl delete job {}`",
                self.name
            ));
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
        error.hint(NOT_REPLACED)
    }

    /// Shows the log, and removes the job and its sessions. Returns whether they are gone.
    async fn end(&self, stop: &Stop) -> bool {
        let Self { cluster, app, name, .. } = self;
        match stop {
            Stop::Failed(failure) => cluster.show_log(app, &failure.pod).await,
            Stop::Cancelled => {
                self.cancel().await;
                cluster.show_log(app, &format!("job/{name}")).await;
            }
        }

        // While the job exists, the next deploy starts no other migration.
        let delete = ["delete", "job", name, "--ignore-not-found", "--wait=false"];
        self.stop().await && cluster.kubectl(&delete).await.is_ok()
    }

    /// Marks the job as cancelled, and lets the queries pass. Returns whether it is marked.
    async fn cancel(&self) -> bool {
        let is_marked = self.mark().await;
        // After a failure, `stop` tries again.
        let _ = self.ask(Task::EndSessions).await;
        is_marked
    }

    async fn mark(&self) -> bool {
        let mark = format!("{CANCELLED}=true");
        self.cluster.kubectl(&["annotate", "job", &self.name, &mark, "--overwrite"]).await.is_ok()
    }

    /// Ends the job's pod and its sessions. Returns whether they are gone.
    async fn stop(&self) -> bool {
        // The client may reconnect, and a statement outlives its client, so the sessions are ended
        // last.
        let pods =
            ["delete", "pod", "-l", &self.selector(), "--grace-period=1", "--ignore-not-found"];
        let pods = self.cluster.kubectl(&pods).await;
        let sessions = self.ask(Task::EndSessions).await;
        pods.is_ok() && sessions.is_ok_and(|open| open.is_empty())
    }

    async fn ask(&self, task: Task) -> Result<Vec<String>, CommandError> {
        let Some(url) = self.url.clone() else { return Ok(Vec::new()) };

        let command = Command::new("/usr/local/bin/ennead").args(["node", "migration"]);
        let command = command.stdin(json!(Request { url, task }).to_string()).deadline(REQUEST_MAX);
        let output = self.cluster.host.run(&command).await.or_exit(Exit::ApplyFailed)?;

        serde_json::from_slice(&output.stdout).map_err(|_| {
            let (app, node) = (self.app, &self.cluster.server.name);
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
