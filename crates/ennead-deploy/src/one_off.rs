//! Runs a command in a container of its own, with the image and settings of an application's
//! current version.

use std::time::Duration;

use ennead_components::kubernetes::apps::run_prefix;
use ennead_components::kubernetes::{kubectl, shell};
use ennead_host::{Command, clock};
use ennead_kubernetes::api::Write;
use ennead_model::{AppName, PersonName, sha256_hex};
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;
use k8s_openapi::api::core::v1::Container;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::app_objects::manifest::{self, Item, labelled, once, words};
use super::app_objects::verbatim;
use super::cluster::{Awaited, Cluster, Failure};
use super::objects::prelude::*;
use super::objects::{Kind, Objects, RunState, Template};
use super::rollout::{Rollout, of_job};

/// The label of a run that names its application.
pub(crate) const APP: &str = "ennead/run";
/// The label of a run that names the deploy key that started it.
pub const KEY: &str = "ennead/run-by";
/// How long a command may run, and how long Kubernetes keeps its log afterwards.
const DAY: Duration = Duration::from_hours(24);
const START: Awaited =
    Awaited { name: "the run to start", max: Duration::from_mins(10), is_urgent: false };
const END: Awaited = Awaited { name: "the run to end", max: DAY, is_urgent: false };
/// Runs kubectl with its arguments, then deletes the job. The first six arguments start kubectl.
const ATTACH: &str = r#"trap '"${@:1:6}" delete job "$0" --wait=false > /dev/null' EXIT; "$@""#;

/// What to run. Deploy keys send it to nodes, so the names of its fields must stay.
#[derive(Debug, Serialize, Deserialize)]
pub struct Run {
    pub app: AppName,
    /// Whether to return once it has started.
    pub detach: bool,
    /// Its memory, if that is not the application's.
    pub memory_mib: Option<u32>,
    /// If empty: a shell, or the usual run of a scheduled application.
    pub command: Vec<String>,
}

/// Starts the container. Returns the command that a control plane node must run to execute the
/// user's command in the container and then remove it; `None` if the container runs unattended.
pub async fn start(
    cluster: &Cluster,
    run: &Run,
    has_terminal: bool,
    key: Option<&PersonName>,
) -> Result<Option<Vec<String>>, CommandError> {
    let app = &run.app;
    let objects =
        cluster.get(&[Kind::Deployment, Kind::CronJob, Kind::Job], &format!("app={app}")).await?;
    let name = format!("{}{:.6}", run_prefix(app), sha256_hex(clock::now().to_string()));

    let scheduled = objects.cron_jobs.first().map(Workload::template);
    if scheduled.is_some() && run.command.is_empty() && run.memory_mib.is_none() {
        return start_scheduled(cluster, run, &objects, &name).await.map(|()| None);
    }

    let deployed = objects.deployments.first().map(Workload::template);
    let Some(template) = deployed.or(scheduled) else {
        return Err(CommandError::usage(format!("{app} is not deployed"))
            .hint(format!("run `ennead deploy {app}`")));
    };
    if run.detach && run.command.is_empty() {
        return Err(CommandError::usage("--detach needs a command")
            .hint(format!("ennead app run {app} --detach -- COMMAND")));
    }

    cluster.write(Write::Create, &json!(job(&name, template, run, key))).await?;
    let has_started = |objects: &Objects| match objects.pods.first() {
        Some(pod) if pod.is_running() => Rollout::Done,
        _ => of_job(objects),
    };
    let (kinds, selector) = ([Kind::Job, Kind::Pod], format!("job-name={name}"));
    if let Err(failure) = cluster.follow(app, &kinds, &selector, START, has_started).await {
        cluster.delete(Kind::Job, &name).await?;
        return Err(failed(run, &failure));
    }

    if run.detach {
        ui::say(format!("It runs as the job {name}; `ennead logs {app}` has its output."));
        return Ok(None);
    }

    let shell = || shell::run("exec sh").map(str::to_owned).to_vec();
    let command = if run.command.is_empty() { shell() } else { run.command.clone() };
    let (tty, job) = (format!("--tty={has_terminal}"), format!("job/{name}"));
    let exec = kubectl().args(["exec", "--quiet", "--stdin", &tty, &job, "--"]);
    let attach = Command::new("bash").args(["-c", ATTACH, &name]);
    Ok(Some(attach.args(exec.args(command).into_argv()).into_argv()))
}

/// Ends the runs that have this label.
pub async fn end(cluster: &Cluster, label: &str, value: &str) -> Result<(), CommandError> {
    let selector = format!("--selector={label}={value}");
    cluster.kubectl(&["delete", "job", "--wait=false", &selector]).await.map(drop)
}

async fn start_scheduled(
    cluster: &Cluster,
    run: &Run,
    objects: &Objects,
    name: &str,
) -> Result<(), CommandError> {
    let app = &run.app;
    if objects.jobs.iter().any(|job| job.run_state() == RunState::Running) {
        return Err(CommandError::blocked(format!("{app} is running already"))
            .hint(format!("see `ennead logs {app}`")));
    }

    cluster.kubectl(&["create", "job", name, &format!("--from=cronjob/{app}")]).await?;
    if run.detach {
        ui::say(format!("{app} has started; `ennead logs {app}` has its output."));
        return Ok(());
    }

    let selector = format!("job-name={name}");
    let ended = cluster.follow(app, &[Kind::Job, Kind::Pod], &selector, END, of_job).await;
    let log = cluster.kubectl(&["logs", "--selector", &selector, "--tail=1000"]).await;
    log.unwrap_or_default().lines().for_each(ui::line);
    ended.map_err(|failure| failed(run, &failure))
}

fn failed(run: &Run, failure: &Failure) -> CommandError {
    CommandError::failed(format!("the run of {} failed: {}", run.app, failure.why))
}

fn job(name: &str, template: &Template, run: &Run, key: Option<&PersonName>) -> Item {
    let mut pod = template.spec.or_empty().clone();
    if let Some(container) = pod.containers.first_mut() {
        adapt(container, run);
    }
    pod.termination_grace_period_seconds = Some(1);
    pod.topology_spread_constraints = None;
    // It runs beside the replica whose volumes it shares.
    pod.affinity.get_or_insert_default().pod_anti_affinity = None;

    // With the label `app`, it would get requests and count as a replica.
    let mut labels = template.metadata.or_empty().labels.or_empty().clone();
    labels.remove("app");
    labels.insert(APP.to_owned(), run.app.to_string());
    labels.extend(key.map(|key| (KEY.to_owned(), key.to_string())));

    let mut spec = once(labels.clone(), pod);
    spec.active_deadline_seconds = DAY.as_secs().try_into().ok();
    spec.ttl_seconds_after_finished = DAY.as_secs().try_into().ok();
    manifest::job(labelled(name, labels), spec)
}

/// Makes the container of a replica that of a run.
fn adapt(container: &mut Container, run: &Run) {
    container.args = None;
    container.lifecycle = None;
    container.ports = None;
    container.startup_probe = None;
    container.readiness_probe = None;
    container.liveness_probe = None;

    if let Some(mib) = run.memory_mib {
        let resources = container.resources.get_or_insert_default();
        for amounts in [&mut resources.requests, &mut resources.limits] {
            amounts.get_or_insert_default().insert("memory".into(), Quantity(format!("{mib}Mi")));
        }
    }

    // Attaching to the command itself could miss its first lines, so the container only waits.
    container.command = Some(if run.detach {
        run.command.iter().map(|word| verbatim(word)).collect()
    } else {
        words(&[shell::IN_CONTAINER, "sleep", &DAY.as_secs().to_string()])
    });
}
