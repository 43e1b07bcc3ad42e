//! Watches a migration from a unit on a control plane node, which outlives the deploy.
//!
//! The deploy watches too, because the unit ends if its node does. Both cancel in the same way, and
//! mark the job first, so that whoever reports the result knows.

use std::time::Duration;

use ennead_components::kubernetes::apps::{DIRECT_URL, migration_name};
use ennead_host::clock::{self, pause_for, wait_until};
use ennead_host::{Agent, Command};
use ennead_model::AppName;
use ennead_node::migration::Task;
use ennead_terminal::error::CommandError;

use super::Migration;
use crate::cluster::{Cluster, open_here};
use crate::objects::prelude::*;
use crate::objects::{Job, Kind};
use crate::replaced_variables::COPY_PREFIX;

/// How long the deploy may take to create the job. It starts the watcher first, so that no kill
/// leaves a job without one.
const JOB_MAX: Duration = Duration::from_mins(2);
/// How long to keep trying to mark a cancelled job, if Kubernetes does not answer.
const MARK_MAX: Duration = Duration::from_hours(1);
const PAUSE: Duration = Duration::from_millis(200);

/// Returns the command that starts the watcher of an application's next migration.
pub(super) fn unit(app: &AppName, lock_timeout_s: u32) -> Command {
    let properties = ["Restart=on-failure", "RestartSec=1", "MemoryMax=512M", "TasksMax=512"];
    Command::new("systemd-run")
        .args(["--quiet", "--collect"])
        .arg(format!("--unit=ennead-migration-{app}-{}", clock::now().as_millisecond()))
        .args(properties.map(|property| format!("--property={property}")))
        .args(Agent::WatchMigration.command().arg(app.as_str()).into_argv())
        .arg(lock_timeout_s.to_string())
}

/// Cancels an application's migration once a query has queued up behind it for `lock_timeout_s`
/// seconds. Returns when the migration has ended, or has not begun in time.
///
/// # Errors
/// This node is not part of the control plane.
pub async fn run(app: &AppName, lock_timeout_s: u32) -> Result<(), CommandError> {
    Box::pin(watch(&open_here()?.1, app, lock_timeout_s)).await;
    Ok(())
}

pub(super) async fn watch(cluster: &Cluster, app: &AppName, lock_timeout_s: u32) {
    let name = migration_name(app);
    let mut migration = Migration { cluster, app, database: None, name, url: None, lock_timeout_s };

    let found = wait_until(JOB_MAX, PAUSE, || async {
        let job = migration.job().await.map_err(|error| error.message)?;
        let job = job.ok_or("there is no job")?;
        let url = url_of(cluster, app, &job).await.ok_or("its URL cannot be read")?;
        Ok((job.metadata.uid, url))
    });
    let (uid, url) = match found.await {
        Ok(found) => found,
        Err(error) => return tracing::warn!(%error, %app, "no migration to watch"),
    };
    migration.url = Some(url);

    // The job of a later deploy has the same name.
    let own_job = async || migration.job().await.map(|it| it.filter(|job| job.metadata.uid == uid));
    let until_ended = async {
        loop {
            match own_job().await {
                Ok(job) if job.as_deref().is_none_or(Job::has_ended) => return job,
                _ => pause_for(cluster.timing.retry).await,
            }
        }
    };

    let why = tokio::select! {
        biased;
        why = migration.until_queries_queue_up() => why,
        job = until_ended => {
            // A statement outlives a client that was killed.
            if job.is_some_and(|job| !job.has_succeeded())
                && let Err(error) = migration.ask(Task::EndSessions).await
            {
                tracing::warn!(%app, "a failed migration may still have sessions: {}", error.message);
            }
            return;
        }
    };

    // The job stays, so that the next deploy reports it.
    tracing::warn!(%app, "cancelling the migration: {why}");
    let is_marked = migration.cancel(&why).await;
    // If the deploy has removed the job, pods of this name belong to the next migration.
    if !matches!(own_job().await, Ok(None)) {
        migration.stop().await;
    }
    if is_marked {
        return;
    }

    let marked = wait_until(MARK_MAX, PAUSE, || async {
        let is_gone = own_job().await.map_err(|error| error.message)?.is_none();
        if is_gone || migration.mark(&why).await {
            return Ok(());
        }
        Err("the job is not marked yet".to_owned())
    });
    if let Err(error) = marked.await {
        tracing::warn!(%error, %app, "cannot mark the migration as cancelled");
    }
}

/// Reads the URL of a migration from its job's Secret: anybody could see a unit's arguments.
async fn url_of(cluster: &Cluster, app: &AppName, job: &Job) -> Option<String> {
    let name = job.template().secret()?;
    let objects = cluster.get(&[Kind::Secret], &format!("app={app}")).await.ok()?;
    let secret = objects.secret(name)?;

    let url = secret.text(&format!("{COPY_PREFIX}{DIRECT_URL}")).or(secret.text(DIRECT_URL));
    url.map(str::to_owned)
}
