//! Keeps the replacement of an application with volumes short. Its replica stops before the next
//! one starts, so its users wait until that one serves, or until it is given up.

use std::time::Duration;

use ennead_host::clock::Stopwatch;
use ennead_terminal::error::CommandError;

use super::app_objects::{PULL, Release};
use super::cluster::{Awaited, Cluster};
use super::objects::prelude::*;
use super::objects::{Job, Kind, Objects, Pod};
use super::rollout::{Rollout, of_deployment, unready};

/// Shorter than the life of a job that pulls, whose end counts as a success.
const IMAGE: Awaited = Awaited { name: "the image", max: Duration::from_mins(9), is_urgent: false };

/// The time since a replica that served was told to stop.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Downtime(Stopwatch);

impl Downtime {
    /// Returns how long the application was down, if it serves now.
    pub(crate) fn text(self) -> String {
        format!("was down for at most {} s", self.0.elapsed().as_secs() + 1)
    }

    pub(crate) fn begin() -> Self {
        Self(Stopwatch::start())
    }
}

/// Returns whether a deployment has replicas, and all of them are ready.
pub(crate) fn is_up(objects: &Objects) -> bool {
    let has_replicas = objects.deployments.first().is_some_and(|it| it.wanted() > 0);
    has_replicas && of_deployment(objects) == Rollout::Done
}

/// Waits until the worker of the running replica has pulled a release's image.
pub(crate) async fn wait_for_image(
    cluster: &Cluster,
    release: &Release<'_>,
) -> Result<(), CommandError> {
    let app = &release.app.name;
    let replicas = cluster.get(&[Kind::Pod], &format!("app={app}")).await?;
    let Some(worker) = replicas.nodes_of_ready_pods().next() else { return Ok(()) };

    let (kinds, selector) = ([Kind::Job, Kind::Pod], format!("{PULL}={app}"));
    let judge = |objects: &Objects| of_pull(objects, worker, release.image);
    cluster.follow(app, &kinds, &selector, IMAGE, judge).await.map_err(|failure| {
        CommandError::failed(format!("{app}: {worker} did not get the image: {}", failure.why))
            .hint("the running version was not stopped; see `ennead status`")
    })
}

/// Returns the state of a pull. Its container fails to start once the image is there, and then its
/// job removes itself.
fn of_pull(objects: &Objects, worker: &str, image: &str) -> Rollout {
    let pulls = |job: &&Job| {
        let is_there = job.template().spec.or_empty().node_name.or_empty() == worker;
        is_there && job.template().image() == Some(image) && !job.has_ended()
    };
    let Some(job) = objects.jobs.iter().find(pulls) else { return Rollout::Done };

    let is_own = |pod: &&Pod| pod.label("job-name") == Some(job.name());
    let pod = objects.pods.iter().find(is_own);
    let container = pod.and_then(|pod| pod.statuses().first());
    if container.is_some_and(|it| it.state.or_empty().terminated.is_some()) {
        return Rollout::Done;
    }

    let mut wait = pod.and_then(unready).unwrap_or_default();
    if wait.why.is_empty() {
        "the worker has not begun to pull it".clone_into(&mut wait.why);
    }
    Rollout::Waits(wait)
}

#[cfg(test)]
#[path = "volume_downtime_tests.rs"]
mod tests;
