//! The state of applications, for `ennead apps` and the console.

use std::collections::BTreeSet;

use ennead_components::kubernetes::apps::Origin;
use ennead_model::App;
use ennead_spec::Spec;
use serde::Serialize;

use super::objects::{Objects, Phase, Workload};
use super::traffic::{Traffic, traffic};
use super::versions::KeptVersion;
use crate::session::Session;
use crate::ui::{self, Cell, Tone};

/// An application in the output of `--json`.
#[derive(Debug, Serialize)]
pub(crate) struct Listed {
    pub(crate) app: String,
    /// When the current version was deployed; null if there is none.
    pub(crate) version: Option<String>,
    #[serde(flatten)]
    pub(crate) origin: Origin,
    pub(crate) ready: u64,
    pub(crate) replicas: u64,
    /// Its cron schedule; null if it always runs.
    pub(crate) schedule: Option<String>,
    /// When a scheduled run last succeeded.
    pub(crate) last_success: Option<String>,
    /// The nodes of its replicas.
    pub(crate) nodes: BTreeSet<String>,
    /// Its requests; null without a route.
    pub(crate) traffic: Option<Traffic>,
}

/// Returns the spec's applications. `seen` has their objects in Kubernetes.
pub(crate) async fn all(session: &Session, seen: &Objects) -> Vec<Listed> {
    let traffic = traffic(session).await;
    let apps = session.spec().fleet.apps.values();
    apps.map(|app| listed(app, seen, traffic.get(app.name.as_str()))).collect()
}

pub(crate) fn listed(app: &App, seen: &Objects, traffic: Option<&Traffic>) -> Listed {
    let name = app.name.as_str();
    let deployment = seen.deployment(name);
    let cron_job = seen.cron_jobs.iter().find(|it| it.metadata.app() == name);
    let last_success = cron_job.and_then(|it| it.status.last_successful_time.as_ref());
    // Evicted and finished pods are still listed.
    let running = seen.pods.iter().filter(|pod| pod.status.phase == Phase::Running);
    let pods = running.filter(|pod| pod.metadata.app() == name);
    Listed {
        app: name.to_owned(),
        version: deployment.or(cron_job).and_then(Workload::version).cloned(),
        origin: deployment.or(cron_job).map(Workload::origin).unwrap_or_default(),
        ready: deployment.map_or(0, |it| it.status.ready_replicas),
        replicas: deployment.map_or(0, |it| it.spec.replicas),
        schedule: app.schedule.clone(),
        last_success: last_success.map(|time| time.replace('T', " ").replace('Z', " UTC")),
        nodes: pods.map(|pod| pod.spec.node_name.clone()).collect(),
        traffic: app.route.as_ref().and(traffic.copied()),
    }
}

/// Returns the applications among deployments and cron jobs that are not in the spec. They may be in a colleague's.
pub(crate) fn unknown(spec: &Spec, seen: &Objects) -> Vec<String> {
    // Objects that do not belong to ennead may have the same label.
    let ours = seen.deployments.iter().chain(&seen.cron_jobs).filter(|it| it.version().is_some());
    let names: BTreeSet<&str> = ours.map(|it| it.metadata.app()).collect();
    let unknown = names.into_iter().filter(|name| !spec.fleet.apps.contains_key(*name));
    unknown.map(str::to_owned).collect()
}

pub(crate) fn print(listed: &[Listed], json: bool) {
    if json {
        return ui::json(&listed);
    }
    let row = |app: &Listed| {
        let tone = if app.ready < app.replicas { Tone::Warn } else { Tone::Plain };
        let ready = match (&app.schedule, &app.last_success) {
            (None, _) => format!("{} of {}", app.ready, app.replicas),
            (Some(_), Some(time)) => format!("ran {time}"),
            (Some(schedule), None) => format!("runs at {schedule}"),
        };
        let [requests, errors, time, p99] =
            app.traffic.map(|traffic| traffic.cells()).unwrap_or_default();
        let nodes: Vec<&str> = app.nodes.iter().map(String::as_str).collect();
        vec![
            app.app.as_str().into(),
            app.version.as_deref().unwrap_or("not deployed").into(),
            app.origin.revision().into(),
            Cell(ready, tone),
            requests.into(),
            errors.into(),
            time.into(),
            p99.into(),
            nodes.join(", ").into(),
        ]
    };
    let titles = [
        "APP",
        "VERSION",
        "COMMIT",
        "READY",
        "REQUESTS/MIN",
        "ERRORS/MIN",
        "RESPONSE TIME",
        "P99",
        "NODES",
    ];
    ui::table(&titles, listed.iter().map(row).collect());
}

pub(crate) fn print_versions(versions: &[KeptVersion], json: bool) {
    if json {
        return ui::json(&versions);
    }
    let row = |kept: &KeptVersion| {
        let (origin, subject) = (&kept.origin, format!("{:.40}", kept.origin.subject));
        let cells =
            [kept.version.clone(), origin.revision(), subject, origin.by.clone(), kept.state()];
        cells.map(Cell::from).to_vec()
    };
    ui::table(&["VERSION", "COMMIT", "SUBJECT", "BY", "STATE"], versions.iter().map(row).collect());
}
