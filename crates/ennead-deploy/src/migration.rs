//! Runs a migration while the old version serves requests.
//!
//! One that fails is never repeated: PostgreSQL does not tell what a role has committed.
//! One that succeeds leaves a stamp in the database, and is skipped while that matches.

pub mod watcher;

use std::future::pending;
use std::sync::OnceLock;
use std::time::Duration;

use ennead_components::kubernetes::apps;
use ennead_host::{Agent, clock, one_line};
use ennead_kubernetes::objects::annotate;
use ennead_model::{App, AppName, sha256_hex};
use ennead_node::migration::{Contents, Request, Task};
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use jiff::Timestamp;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::json;

use super::app_objects::manifest::{Item, Manifest};
use super::app_objects::{self, Release};
use super::cluster::{Awaited, Cluster, Failure};
use super::objects::prelude::*;
use super::objects::{Job, Kind, Objects};
use super::rollout::{Rollout, of_job};

const MIGRATION: Awaited =
    Awaited { name: "the migration", max: Duration::from_mins(30), is_urgent: false };
/// Annotation that marks a job as cancelled, with the reason, so that the next deploy knows even if
/// this one is killed.
const CANCELLED: &str = "ennead/cancelled";
/// Annotation of a job with the database that it migrates.
const DATABASE: &str = "ennead/database";
/// The default of [`ennead_model::App::lock_timeout_s`].
const LOCK_TIMEOUT_S: u32 = 3;
/// Timeout for one request to the node, which may wait for open transactions.
const REQUEST_MAX: Duration = Duration::from_secs(45);
/// Timeout for Kubernetes to list its applications.
const LISTED_MAX: Duration = Duration::from_secs(15);
const STOPPED: &str = "the deploy was stopped";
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
    /// It was cancelled for this reason, so its exit status no longer counts.
    Cancelled(String),
}

/// Returns whether a release needs no migration. Returns `None` unless its database, if it has one,
/// admits its replicas and its migrations, and has its extensions.
pub(super) async fn is_done(cluster: &Cluster, release: &Release<'_>) -> Option<bool> {
    let (app, job) = (release.app, app_objects::migration(release));
    // Nobody knows whether another database has been restored.
    let Some(database) = &app.database else { return Some(job.is_none()) };
    url_of(release)?;

    let url = release.secrets.get(apps::DIRECT_URL)?;
    let found: Contents = ask(cluster, &app.name, url, Task::Describe).await.ok()?;
    let has_extension = |name: &String| found.extensions.contains(name);
    let has_login = found.logins.contains(&format!("{:.63}", apps::migration_role(database)));
    let is_migrated = job.is_none_or(|job| has_stamp(&found, &app.name, &job));
    (has_login && app.extensions.iter().all(has_extension)).then_some(is_migrated)
}

/// Returns the migration's URL; `None` unless the database is the platform's.
fn url_of(release: &Release<'_>) -> Option<String> {
    let has_own_url = release.app.secrets.iter().any(|name| name == apps::DIRECT_URL);
    app_objects::migration_url(release).filter(|_| !has_own_url)
}

/// Returns a digest of a migration's image, command and settings. Its password keeps anybody from
/// guessing the others.
fn digest(job: &Manifest) -> String {
    format!("{:.32}", sha256_hex(json!(job).to_string()))
}

/// Returns whether this job is an application's last successful migration.
fn has_stamp(found: &Contents, app: &AppName, job: &Manifest) -> bool {
    found.stamps.get(app.as_str()) == Some(&digest(job))
}

/// Runs a release's migration, unless the database's last one was the same. If users' queries queue
/// up behind it, it is cancelled.
pub(super) async fn migrate(
    cluster: &Cluster,
    release: &Release<'_>,
    is_forced: bool,
) -> Result<(), CommandError> {
    let (app, url) = (release.app, url_of(release));
    let Some(job) = &app_objects::migration(release) else { return Ok(()) };
    let migration = Migration {
        cluster,
        app: &app.name,
        database: app.database_name(),
        name: apps::migration_name(&app.name),
        url,
        lock_timeout_s: app.lock_timeout_s.unwrap_or(LOCK_TIMEOUT_S),
    };

    // If this fails, so do the next requests, which say why.
    if !is_forced
        && let Some(url) = &migration.url
        && let Ok(found) = ask::<Contents>(cluster, &app.name, url, Task::Describe).await
        && has_stamp(&found, &app.name, job)
    {
        say_with_time(&format!("{}: the database has had this migration", app.name));
        return Ok(());
    }

    say_with_time(&format!("{}: migrating the database", app.name));
    Box::pin(migration.finish_earlier()).await?;
    migration.start(job).await?;
    if let Err(stop) = migration.follow().await {
        return Err(migration.give_up("the migration", &stop).await);
    }
    migration.require_valid_indexes().await?;

    let record = Task::Stamp { app: app.name.to_string(), digest: Some(digest(job)) };
    if let Err(error) = migration.ask(record).await {
        say_with_time(&format!("{}; the next deploy migrates again", error.message));
    }
    Ok(())
}

/// Records that a deploy has left out the migration on purpose, so that `status` does not ask for
/// it. The next deploy migrates.
pub(super) async fn note_skipped(
    cluster: &Cluster,
    release: &Release<'_>,
) -> Result<(), CommandError> {
    let (app, Some(url)) = (&release.app.name, url_of(release)) else { return Ok(()) };
    let record = Task::Stamp { app: app.to_string(), digest: Some("skipped".to_owned()) };
    ask::<IgnoredAny>(cluster, app, &url, record).await.map(drop)
}

/// Says which applications have migrated since the time that a restore returns to, of those that
/// `is_affected` picks.
pub async fn name_those_since(
    session: &Session,
    time: Option<Timestamp>,
    is_affected: impl Fn(&App) -> bool,
) {
    let apps = session.spec().fleet.apps.values();
    let apps: Vec<&App> = apps.filter(|app| app.migrate.is_some() && is_affected(app)).collect();
    let Some(time) = time.filter(|_| !apps.is_empty()) else { return };

    // A restore must not depend on Kubernetes. Without its answer, all may have migrated.
    let running = async {
        let cluster = Cluster::open(session).await.ok()?;
        cluster.get(&[Kind::Deployment, Kind::CronJob, Kind::Job], "").await.ok()
    };
    let running = clock::timeout(LISTED_MAX, Box::pin(running)).await.flatten();
    let since = app_objects::version_at(time);
    let is_newer = |name: &&AppName| {
        let Some(running) = &running else { return true };
        let mut own = running.workloads().filter(|it| it.app() == Some(name.as_str()));
        // A changed `migrate` runs without a new version. Kubernetes keeps whole seconds.
        let job = running.jobs.iter().find(|job| job.name() == apps::migration_name(name));
        let began = job.and_then(|job| job.metadata.creation_timestamp.as_ref());
        own.any(|it| it.version() > Some(since.as_str()))
            || began.is_some_and(|it| it.0.as_second() >= time.as_second())
    };

    let names = apps.iter().map(|app| &app.name).filter(is_newer);
    let names: Vec<&str> = names.map(AppName::as_str).collect();
    if !names.is_empty() {
        let names = names.join(" ");
        ui::say(format!(
            "These applications may have migrated since that time: {names}. After the restore, \
             they need `ennead deploy {names}`."
        ));
    }
}

/// Has the node carry out a task in a database.
async fn ask<A: DeserializeOwned>(
    cluster: &Cluster,
    app: &AppName,
    url: &str,
    task: Task,
) -> Result<A, CommandError> {
    let request = json!(Request { url: url.to_owned(), task }).to_string();
    let command = Agent::Migration.command().stdin(request).deadline(REQUEST_MAX);
    let output = cluster.host.run(&command).await.or_exit(Exit::ApplyFailed)?;

    serde_json::from_slice(&output.stdout).map_err(|_| {
        let (node, why) = (&cluster.server.name, one_line(&output.stderr_tail()));
        CommandError::failed(format!("{app}: {node} cannot watch the migration: {why}"))
            .hint("see `ennead status`")
    })
}

impl Migration<'_> {
    fn selector(&self) -> String {
        format!("job-name={}", self.name)
    }

    /// In a box, to keep the futures that hold it small.
    async fn job(&self) -> Result<Option<Box<Job>>, CommandError> {
        Ok(self.cluster.get(&[Kind::Job], &self.selector()).await?.jobs.pop().map(Box::new))
    }

    /// Fails unless the jobs of earlier deploys succeed: this application's, and those of others
    /// with the same database. A deploy deletes a job after reporting its failure, so if a failed
    /// job still exists, nobody has checked what it left behind.
    async fn finish_earlier(&self) -> Result<(), CommandError> {
        let jobs = self.cluster.get(&[Kind::Job], "").await?.jobs;
        for job in &jobs {
            let (name, database) = (job.name().to_owned(), job.annotation(DATABASE));
            let subject = if name == self.name {
                "the migration of an interrupted deploy".to_owned()
            } else if database.is_some() && database == self.database {
                format!("the migration of an interrupted deploy (job {name})")
            } else {
                continue;
            };

            let earlier = Self { name, ..self.clone() };
            let ended = if let Some(why) = job.annotation(CANCELLED) {
                Err(Stop::Cancelled(why.to_owned()))
            } else if job.has_succeeded() {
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
    async fn start(&self, objects: &Manifest) -> Result<(), CommandError> {
        let Self { cluster, app, name, .. } = self;
        cluster.delete(Kind::Job, name).await?;

        let waiting = format!("{app}: waiting for open transactions");
        if !tell_while(&waiting, self.ask(Task::WaitForTransactions)).await?.is_empty() {
            say_with_time(&format!("{app}: a transaction stays open; migrating anyway"));
        }

        if cluster.cancel.is_cancelled() {
            return Err(CommandError::failed(format!("{app}: stopped before the migration"))
                .hint("run the same command again to continue"));
        }

        // If it fails halfway, the last migration no longer describes the database.
        self.ask(Task::Stamp { app: app.to_string(), digest: None }).await?;

        if self.is_watched() {
            let unit = watcher::unit(app, self.lock_timeout_s);
            cluster.host.run_ok(&unit).await.or_exit(Exit::ApplyFailed)?;
        }

        let mut objects = objects.clone();
        if let Some((Item::Job(job), database)) = objects.items.last_mut().zip(self.database) {
            annotate(&mut job.metadata, DATABASE, database);
        }
        cluster.apply(&json!(objects)).await
    }

    fn is_watched(&self) -> bool {
        self.lock_timeout_s > 0 && self.url.is_some()
    }

    /// Waits until the job ends or must be cancelled. This only reads, so a lost answer cannot hide
    /// a cancellation.
    async fn follow(&self) -> Result<(), Stop> {
        let (kinds, selector) = ([Kind::Job, Kind::Pod], self.selector());
        // A job that the node's watcher has cancelled can end with any status.
        let cancelled = OnceLock::new();
        let judge = |objects: &Objects| {
            if let Some(why) = objects.jobs.iter().find_map(|job| job.annotation(CANCELLED)) {
                cancelled.get_or_init(|| why.to_owned());
                return Rollout::Done;
            }
            of_job(objects)
        };

        let ended = self.cluster.follow(self.app, &kinds, &selector, MIGRATION, judge);
        let ended = tokio::select! {
            biased;
            why = self.until_queries_queue_up() => return Err(Stop::Cancelled(why)),
            () = self.cluster.cancel.cancelled() => return Err(Stop::Cancelled(STOPPED.into())),
            ended = ended => ended,
        };
        match cancelled.get() {
            Some(why) => Err(Stop::Cancelled(why.clone())),
            None => ended.map_err(Stop::Failed),
        }
    }

    /// Returns what they have queued up behind.
    async fn until_queries_queue_up(&self) -> String {
        while self.is_watched() {
            match self.ask(Task::Watch { lock_timeout_s: self.lock_timeout_s }).await {
                Ok(blocking) if blocking.is_empty() => tokio::task::yield_now().await,
                Ok(blocking) => return format!("queries queued up while {}", blocking.concat()),
                // The primary may be moving.
                Err(_) => clock::pause_for(self.cluster.timing.retry).await,
            }
        }
        pending().await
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
            Stop::Cancelled(_) => String::new(),
        };
        let has_ended = self.end(stop).await;

        let mut error = CommandError::failed(match stop {
            Stop::Failed(failure) => format!("{app}: {subject} failed: {}", failure.why),
            Stop::Cancelled(why) => format!("{app}: {subject} was cancelled: {why}"),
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
        let advice = match stop {
            Stop::Failed(_) => format!(
                "if this source is older than one that ran before, the database may be ahead of it: \
                 `ennead deploy {app} --no-migrate` deploys without migrating"
            ),
            Stop::Cancelled(why) if why == STOPPED => String::new(),
            Stop::Cancelled(_) => format!(
                "commit the change of the schema by itself, fill columns in small batches, and \
                 build indexes CONCURRENTLY: see docs/guide/applications.md#migrations; `ennead \
                 deploy {app} --allow-blocking` lets queries wait instead"
            ),
        };
        error = error.hint(advice);
        error.hint(NOT_REPLACED)
    }

    /// Shows the log, and ends the job's pod and sessions. Returns whether they are gone.
    async fn end(&self, stop: &Stop) -> bool {
        let Self { cluster, app, name, .. } = self;
        match stop {
            Stop::Failed(failure) => cluster.show_log(app, &failure.pod).await,
            Stop::Cancelled(why) => {
                self.cancel(why).await;
                cluster.show_log(app, &format!("job/{name}")).await;
            }
        }

        // While the job exists, the next deploy starts no other migration.
        let has_ended = self.stop().await;
        if has_ended {
            cluster.add_failed_job(name);
        }
        has_ended
    }

    /// Marks the job as cancelled, and lets the queries pass. Returns whether it is marked.
    async fn cancel(&self, why: &str) -> bool {
        let is_marked = self.mark(why).await;
        // After a failure, `stop` tries again.
        let _ = self.ask(Task::EndSessions).await;
        is_marked
    }

    async fn mark(&self, why: &str) -> bool {
        self.cluster.annotate(Kind::Job, &self.name, (CANCELLED, Some(why))).await.is_ok()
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
        let Some(url) = &self.url else { return Ok(Vec::new()) };
        ask(self.cluster, self.app, url, task).await
    }
}

#[cfg(test)]
#[path = "migration_tests.rs"]
mod tests;
