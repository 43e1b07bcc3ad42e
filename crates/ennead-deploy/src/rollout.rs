//! Determines the state of a rollout from Kubernetes objects.

use k8s_openapi::api::core::v1::ContainerStateTerminated;

use super::objects::prelude::*;
use super::objects::{Job, Objects, Pod, count};

/// Reasons of waiting containers that do not resolve themselves. Not `CreateContainerConfigError`
/// and `CreateContainerError`: a busy kubelet also reports its own timeouts that way, and tries
/// again.
const PERMANENT: [&str; 2] = ["CrashLoopBackOff", "RunContainerError"];

/// The state of a rollout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Rollout {
    /// Only the new version is running, and it is ready.
    Done,
    /// It may still become ready.
    Waits(Wait),
    /// It will not become ready.
    Failed {
        /// The pod that failed.
        pod: String,
        /// The known cause.
        why: String,
    },
}

/// What a rollout is waiting for.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Wait {
    /// A description.
    pub why: String,
    /// A pod that is not ready yet.
    pub(super) pod: String,
    pub state: PodState,
}

/// How far a pod that is not ready has come.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum PodState {
    /// There is no pod, or Kubernetes has said what it lacks, such as its image.
    #[default]
    Blocked,
    /// No worker takes it.
    Unscheduled,
    /// It is an old one, which must end before the next one starts.
    Stops,
    /// Like `Stops`, and its `stop_seconds` have not passed yet.
    Finishes,
    /// Its container is being created.
    Starts,
    /// Its process is running. `probe` is the command that sends it a request; empty if it has no
    /// port.
    Runs { probe: Vec<String> },
}

impl Wait {
    pub(super) fn of(why: impl Into<String>) -> Self {
        Self { why: why.into(), ..Self::default() }
    }
}

/// Returns the state of a deployment. `objects` contains it, its replica sets and its pods.
pub(super) fn of_deployment(objects: &Objects) -> Rollout {
    judge(objects, permanent_failure)
}

/// Like [`of_deployment`], while the application is down: a replica gets no second attempt.
pub(super) fn of_urgent_deployment(objects: &Objects) -> Rollout {
    judge(objects, |pod| permanent_failure(pod).or_else(|| first_failure(pod)))
}

fn judge(objects: &Objects, failure: fn(&Pod) -> Option<Rollout>) -> Rollout {
    let Some(deployment) = objects.deployments.first() else {
        return Rollout::Waits(Wait::of("Kubernetes does not know it yet"));
    };
    let (wanted, status) = (deployment.wanted(), deployment.status.or_empty());
    if status.observed_generation < deployment.metadata.generation {
        return Rollout::Waits(Wait::of("Kubernetes has not processed it yet"));
    }

    let (all, updated) = (count(status.replicas), count(status.updated_replicas));
    if [updated, deployment.available(), all] == [wanted; 3] {
        return Rollout::Done;
    }

    let current = objects.replica_sets.iter().find(|set| objects.is_current(set));
    let newest = current.and_then(|set| set.label(TEMPLATE_HASH));
    // A pod that was told to stop may end with any status. And the restarts of a pod that is ready
    // are over: each reboot of its worker counts as one.
    let is_starting = |pod: &&Pod| pod.ends().is_none() && pod.condition("Ready", "True").is_none();
    let pods =
        || objects.pods.iter().filter(|pod| pod.label(TEMPLATE_HASH) == newest).filter(is_starting);
    if let Some(failed) = pods().find_map(failure) {
        return failed;
    }

    let is_stopping = |pod: &&Pod| pod.ends().is_some();
    let is_held_up = objects.stops_first() && pods().all(|pod| pod.node().is_empty());
    if let Some(old) = objects.pods.iter().find(is_stopping).filter(|_| is_held_up) {
        return stopping(old, "the old replica is stopping");
    }

    // The deployment's own count includes old replicas.
    let ready = current.map_or(0, Replicas::available);
    if ready >= wanted {
        return Rollout::Waits(Wait::of(match all.saturating_sub(wanted) {
            0 => "Kubernetes has yet to count the replicas".to_owned(),
            1 => "1 old replica has yet to stop".to_owned(),
            surplus => format!("{surplus} old replicas have yet to stop"),
        }));
    }

    // A pod without a worker may only be waiting for the room that another one's start frees.
    let next = pods().filter_map(unready).min_by_key(|wait| wait.state == PodState::Unscheduled);
    let mut wait = next.unwrap_or_else(|| Wait::of("it is being started"));
    if wanted > 1 {
        let new = if all > updated { "new " } else { "" };
        wait.why = format!("{ready} of {wanted} {new}replicas are ready; the next: {}", wait.why);
    }
    Rollout::Waits(wait)
}

/// Returns the state of a deployment that should have no replicas. Its own count leaves out those
/// that are stopping, although they may still write. `objects` contains its pods.
pub(super) fn of_stop(objects: &Objects) -> Rollout {
    let lives = |pod: &&Pod| pod.label(TEMPLATE_HASH).is_some() && !pod.has_ended();
    let Some(pod) = objects.pods.iter().find(lives) else { return Rollout::Done };

    stopping(pod, &format!("one is stopping on {}", pod.node()))
}

fn stopping(pod: &Pod, what: &str) -> Rollout {
    let (state, why) = match pod.seconds_to_finish() {
        Some(left) => (PodState::Finishes, format!("{what}; it has {left} s left to exit")),
        None => (PodState::Stops, what.to_owned()),
    };
    Rollout::Waits(Wait { why, pod: pod.name().to_owned(), state })
}

/// The label with which Kubernetes ties pods to their replica set.
pub(super) const TEMPLATE_HASH: &str = "pod-template-hash";

/// Returns the state of a job. `objects` contains it and its pods.
pub(super) fn of_job(objects: &Objects) -> Rollout {
    // A selector may find only the pods: a job with labels of its own lacks `job-name`.
    let has_succeeded = |pod: &Pod| pod.phase() == "Succeeded";
    if objects.jobs.iter().any(Job::has_succeeded)
        || (objects.jobs.is_empty() && objects.pods.iter().any(has_succeeded))
    {
        return Rollout::Done;
    }

    let may_retry = |job: &Job| count(job.spec.or_empty().backoff_limit) > 0 && !job.has_ended();
    if !objects.jobs.iter().any(may_retry) {
        if let Some(failed) = objects.pods.iter().find_map(permanent_failure) {
            return failed;
        }
        if objects.jobs.iter().any(|job| count(job.status.or_empty().failed) > 0) {
            return Rollout::Failed { pod: String::new(), why: "it failed".to_owned() };
        }
    }

    let runs = || Wait {
        state: PodState::Runs { probe: Vec::new() },
        pod: objects.pods.first().map_or_default(|pod| pod.name().to_owned()),
        ..Wait::of("its command is still running")
    };
    Rollout::Waits(objects.pods.iter().find_map(unready).unwrap_or_else(runs))
}

/// Returns why a pod is not ready; `None` if it is ready.
pub(super) fn unready(pod: &Pod) -> Option<Wait> {
    let wait = |state, why| Some(Wait { why, pod: pod.name().to_owned(), state });
    if let Some(condition) = pod.condition("PodScheduled", "False") {
        let cause = condition.message.or_empty();
        return wait(PodState::Unscheduled, format!("no worker takes it: {cause}"));
    }

    let state = pod.statuses().first()?.state.or_empty();
    if state.running.is_some() {
        pod.condition("Ready", "False")?;
        let probe = pod.probe().to_vec();
        return wait(PodState::Runs { probe }, "its process runs, but is not ready".to_owned());
    }

    let waiting = state.waiting.as_ref()?;
    let (reason, message) = (waiting.reason.or_empty(), waiting.message.or_empty());
    // The cause comes last, after addresses in quotes.
    match message.rsplit("\": ").next().unwrap_or_default() {
        "" => wait(PodState::Starts, "its container is starting".to_owned()),
        cause => wait(PodState::Blocked, format!("{reason}: {cause}")),
    }
}

/// Returns why a pod has failed for good: it exited twice, exited and is not restarted, or cannot
/// start. Otherwise returns `None`.
fn permanent_failure(pod: &Pod) -> Option<Rollout> {
    let container = pod.statuses().first().cloned().unwrap_or_default();
    let (state, last_state) = (container.state.or_empty(), container.last_state.or_empty());
    let waiting = state.waiting.as_ref().map(|it| (it.reason.or_empty(), it.message.or_empty()));
    let ended = state.terminated.as_ref().or(last_state.terminated.as_ref()).map(end);

    let why = match waiting.filter(|(reason, _)| PERMANENT.contains(&reason.as_str())) {
        Some((reason, message)) if reason != "CrashLoopBackOff" => {
            ended.filter(|_| message.is_empty()).unwrap_or_else(|| cannot_start(reason, message))
        }
        None if container.restart_count < 2 && pod.phase() != "Failed" => return None,
        _ => ended.unwrap_or_else(|| "it does not stay up".to_owned()),
    };
    Some(Rollout::Failed { pod: pod.name().to_owned(), why })
}

/// Returns why a pod's first attempt has failed; `None` if it has not.
fn first_failure(pod: &Pod) -> Option<Rollout> {
    let failed = |why| Some(Rollout::Failed { pod: pod.name().to_owned(), why });
    let fillers =
        pod.status.or_empty().init_container_statuses.iter().flatten().map(|it| (it, true));

    for (container, may_end) in fillers.chain(pod.statuses().iter().zip([false])) {
        let (state, last_state) = (container.state.or_empty(), container.last_state.or_empty());
        if let Some(cause) = state.terminated.as_ref().or(last_state.terminated.as_ref())
            && !(may_end && cause.exit_code == 0)
        {
            return failed(end(cause));
        }
        if let Some(cause) = &state.waiting
            && cause.reason.or_empty() == "ImagePullBackOff"
        {
            return failed(format!("its image cannot be pulled: {}", cause.message.or_empty()));
        }
    }
    None
}

/// Returns how a container ended.
fn end(cause: &ContainerStateTerminated) -> String {
    let (reason, message) = (cause.reason.or_empty(), cause.message.or_empty());
    match reason.as_str() {
        "OOMKilled" => "it needs more memory than `memory_mib` gives it".to_owned(),
        "StartError" | "ContainerCannotRun" => cannot_start(reason, message),
        _ => format!("it ended with status {}", cause.exit_code),
    }
}

/// Returns why a container cannot start: the end of the runtime's message, which contains the
/// cause.
fn cannot_start(reason: &str, message: &str) -> String {
    match message.rfind("exec: ").and_then(|start| message.get(start..)) {
        Some(cause) => format!("it cannot be started: {}", cause.trim_end_matches(": unknown")),
        None => format!("{reason}: {message}"),
    }
}
