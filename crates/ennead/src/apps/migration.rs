//! Runs a migration while the old version serves requests.

use std::future::pending;
use std::time::Duration;

use ennead_components::kubernetes::apps::{self, Release};
use ennead_host::{Command, clock, one_line};
use ennead_model::App;
use ennead_node::migration::{Request, Task};
use serde_json::{Value, json};

use super::cluster::{Cluster, Failure};
use super::objects::Kind;

use super::rollout::of_job;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::progress::{say_with_time, tell_while};

const MIGRATION_MAX: Duration = Duration::from_mins(30);
/// Maximum number of attempts at a migration that holds up queries.
const TRIES_MAX: u32 = 8;
/// The default of [`App::lock_timeout_s`].
const LOCK_TIMEOUT_S: u32 = 3;
/// Timeout for one request to the node, which may wait for open transactions.
const REQUEST_MAX: Duration = Duration::from_secs(45);

struct Migration<'a> {
    cluster: &'a Cluster,
    app: &'a App,
    /// `None` unless the database is the platform's.
    url: Option<String>,
}

/// Runs a release's migration job. If users' queries queue up behind it, it is cancelled and tried again.
pub(super) async fn migrate(
    cluster: &Cluster,
    release: &Release<'_>,
    job: &Value,
) -> Result<(), CommandError> {
    let app = release.app;
    let has_own_url = app.secrets.iter().any(|name| name == apps::DIRECT_URL);
    let url = apps::migration_url(release).filter(|_| !has_own_url);
    let migration = Migration { cluster, app, url };
    let mut tries = 1;
    loop {
        let (ended, was_cancelled) = migration.attempt(job).await?;
        let Err(failure) = ended else { return migration.require_valid_indexes().await };
        if !was_cancelled || tries == TRIES_MAX {
            return Err(migration.give_up(&failure, was_cancelled || tries > 1).await);
        }
        say_with_time(&format!(
            "{}: queries queued up while the migration waited for a table; trying again",
            app.name
        ));
        clock::pause_for(cluster.timing.retry * tries).await;
        tries += 1;
    }
}

impl Migration<'_> {
    /// Runs the job once. Returns how it ended, and whether a statement of it was cancelled.
    async fn attempt(&self, job: &Value) -> Result<(Result<(), Failure>, bool), CommandError> {
        let Self { cluster, app, .. } = self;
        let name = apps::migration_name(app);
        cluster.kubectl(&["delete", "job", &name, "--ignore-not-found", "--wait"]).await?;
        let waiting = format!("{}: waiting for open transactions", app.name);
        if !tell_while(&waiting, self.ask(Task::WaitForTransactions)).await?.is_empty() {
            say_with_time(&format!("{}: a transaction stays open; migrating anyway", app.name));
        }
        cluster.apply(job).await?;
        let selector = format!("job-name={name}");
        let ended =
            cluster.follow(&app.name, &[Kind::Job, Kind::Pod], &selector, MIGRATION_MAX, of_job);
        let mut was_cancelled = false;
        let ended = tokio::select! {
            biased;
            never = self.watch(&mut was_cancelled) => never,
            ended = ended => ended,
        };
        Ok((ended, was_cancelled))
    }

    /// Cancels statements that hold up queries. Never returns.
    async fn watch<T>(&self, was_cancelled: &mut bool) -> T {
        let lock_timeout_s = self.app.lock_timeout_s.unwrap_or(LOCK_TIMEOUT_S);
        while lock_timeout_s > 0 && self.url.is_some() {
            match self.ask(Task::Watch { lock_timeout_s }).await {
                Ok(cancelled) => *was_cancelled |= !cancelled.is_empty(),
                // The primary may be moving.
                Err(_) => clock::pause_for(self.cluster.timing.retry).await,
            }
            tokio::task::yield_now().await;
        }
        pending().await
    }

    /// `CREATE INDEX CONCURRENTLY IF NOT EXISTS` takes what a failed attempt has left for the index.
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
                "an earlier build has failed, perhaps for duplicates; run `REINDEX INDEX CONCURRENTLY {first}` in `ennead psql -d {database}`"
            ))
            .hint("the previous version still runs, if there is one"))
    }

    async fn give_up(&self, failure: &Failure, was_cancelled: bool) -> CommandError {
        let Self { cluster, app, .. } = self;
        cluster.show_log(&app.name, &failure.pod).await;
        // Delete the job, or Kubernetes could retry it later.
        let name = apps::migration_name(app);
        if let Err(error) = cluster.kubectl(&["delete", "job", &name, "--wait=false"]).await {
            return error;
        }
        let message = format!("{}: the migration failed: {}", app.name, failure.why);
        let error =
            CommandError::failed(message).hint("the previous version still runs, if there is one");
        if !was_cancelled {
            return error;
        }
        error.hint(format!(
            "it was cancelled while it waited for a long transaction. golang-migrate and Prisma must then be told \
             to forget that attempt; `lock_timeout_s = 0` in [apps.{}] lets queries wait instead",
            app.name
        ))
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
