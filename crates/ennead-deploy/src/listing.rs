//! The state of applications, for `ennead app list` and the console.

use std::collections::BTreeSet;
use std::fmt;

use ennead_components::kubernetes::apps::Origin;
use ennead_kubernetes::objects::timestamp;
use ennead_model::App;
use ennead_platform::session::Session;
use ennead_spec::Spec;
use jiff::Timestamp;
use serde::Serialize;

use super::objects::prelude::*;
use super::objects::{Kind, Objects, Pod, RunState};
use super::traffic::{Traffic, traffic};

/// The objects that [`listed`] reads.
pub const KINDS: &[Kind] = &[Kind::Deployment, Kind::CronJob, Kind::Job, Kind::Pod];

/// An application in the output of `--json`.
#[derive(Debug, Serialize)]
pub struct Listed {
    pub app: String,
    /// When the current version was deployed; null if there is none.
    pub version: Option<String>,
    #[serde(flatten)]
    pub origin: Origin,
    pub ready: u64,
    pub replicas: u64,
    /// Old replicas that get no new requests, but still finish their work.
    pub finishing: usize,
    /// How often its replicas were restarted; null if never.
    pub restarts: Option<Restarts>,
    /// Its cron schedule; null if it always runs.
    pub schedule: Option<String>,
    /// When a scheduled run last succeeded.
    pub last_success: Option<String>,
    /// The scheduled run that is still running, or else the newest; null if there is none.
    pub last_run: Option<LastRun>,
    /// The nodes of its replicas.
    pub nodes: BTreeSet<String>,
    /// Its requests; null without a route.
    pub traffic: Option<Traffic>,
}

#[derive(Debug, Serialize)]
pub struct Restarts {
    pub count: u32,
    /// Kubernetes' reason for the last one, such as `OOMKilled`.
    pub reason: String,
}

impl Restarts {
    fn of<'a>(pods: impl Iterator<Item = &'a Pod>) -> Option<Self> {
        let containers: Vec<_> = pods.flat_map(Pod::statuses).collect();
        let ends = containers.iter().filter_map(|it| it.last_state.as_ref()?.terminated.as_ref());
        let last = ends.max_by_key(|end| end.finished_at.as_ref().map(timestamp));
        let reason = last.and_then(|end| end.reason.clone()).unwrap_or_default();
        let count = containers.iter().map(|it| it.restart_count.unsigned_abs()).sum();
        (count > 0).then_some(Self { count, reason })
    }
}

impl fmt::Display for Restarts {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.count == 1 { "" } else { "s" };
        let cause = if self.reason == "OOMKilled" { " (out of memory)" } else { "" };
        write!(formatter, "{} restart{plural}{cause}", self.count)
    }
}

/// A run of a scheduled application.
#[derive(Debug, Serialize)]
pub struct LastRun {
    pub started: String,
    pub state: RunState,
}

impl fmt::Display for LastRun {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let started = &self.started;
        match self.state {
            RunState::Running => write!(formatter, "running since {started}"),
            RunState::Succeeded => write!(formatter, "run of {started} succeeded"),
            RunState::Failed => write!(formatter, "run of {started} failed"),
        }
    }
}

/// Returns the spec's applications. `objects` are their objects in Kubernetes.
pub async fn all(session: &Session, objects: &Objects) -> Vec<Listed> {
    let traffic = traffic(session).await;
    let apps = session.spec().fleet.apps.values();
    apps.map(|app| listed(app, objects, traffic.get(app.name.as_str()))).collect()
}

/// Returns the state of one application.
pub fn listed(app: &App, objects: &Objects, traffic: Option<&Traffic>) -> Listed {
    let name = app.name.as_str();
    let deployment = objects.deployment(name);
    let workload = objects.workloads().find(|it| it.app() == Some(name));
    let cron_job = objects.cron_jobs.iter().find(|it| it.app() == Some(name));
    let last_success = cron_job.and_then(|it| it.status.or_empty().last_successful_time.as_ref());

    // Evicted and finished pods are still listed.
    let running = objects.pods.iter().filter(|pod| pod.is_running());
    let pods = running.filter(|pod| pod.app() == Some(name));

    Listed {
        app: name.to_owned(),
        version: workload.and_then(Workload::version).map(str::to_owned),
        origin: workload.map_or_default(Workload::origin),
        ready: deployment.map_or(0, |it| it.ready().into()),
        replicas: deployment.map_or(0, |it| it.wanted().into()),
        finishing: pods.clone().filter(|pod| pod.seconds_to_finish().is_some()).count(),
        restarts: Restarts::of(pods.clone()),
        schedule: app.schedule.clone(),
        last_success: last_success.map(|time| for_people(timestamp(time))),
        last_run: last_run(name, objects),
        nodes: pods.map(|pod| pod.node().to_owned()).collect(),
        traffic: app.route.as_ref().and(traffic.copied()),
    }
}

fn last_run(app: &str, objects: &Objects) -> Option<LastRun> {
    let jobs = objects.jobs.iter().filter(|job| job.app() == Some(app));
    let runs = jobs.filter_map(|job| {
        let started = for_people(job.started()?);
        Some(LastRun { started, state: job.run_state() })
    });
    runs.max_by_key(|run| (run.state == RunState::Running, run.started.clone()))
}

/// For example `2026-12-21 14:05:00 UTC`.
pub fn for_people(time: Timestamp) -> String {
    time.to_string().replace('T', " ").replace('Z', " UTC")
}

/// Returns the deployed applications that are not in the spec. They may be in a colleague's spec.
pub fn unknown(spec: &Spec, objects: &Objects) -> Vec<String> {
    deployed(objects).into_iter().filter(|name| !spec.fleet.apps.contains_key(&**name)).collect()
}

/// Returns the applications that ennead has deployed.
pub(crate) fn deployed(objects: &Objects) -> BTreeSet<String> {
    // Objects that do not belong to ennead may have the same label.
    let ours = objects.workloads().filter(|it| it.version().is_some());
    ours.map(|it| it.app().unwrap_or_default().to_owned()).collect()
}
