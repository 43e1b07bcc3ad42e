//! Determines the state of a rollout from Kubernetes objects.

use super::objects::{Cause, Metadata, Objects, Phase, Pod, RunState, Workload};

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
    let (wanted, status) = (deployment.spec.replicas, &deployment.status);
    if status.observed_generation < deployment.metadata.generation {
        return Rollout::Waits(Wait::of("Kubernetes has not processed it yet"));
    }

    let available = status.available_replicas;
    if [status.updated_replicas, available, status.replicas] == [wanted; 3] {
        return Rollout::Done;
    }

    let hash = |object: &Metadata| object.labels.get(TEMPLATE_HASH).cloned();
    let current = objects.replica_sets.iter().find(|set| objects.is_current(set));
    let newest = current.and_then(|set| hash(&set.metadata));
    // A pod that was told to stop may end with any status. And the restarts of a pod that is ready
    // are over: each reboot of its worker counts as one.
    let is_starting = |pod: &&Pod| {
        pod.metadata.deletion_timestamp.is_none() && pod.condition("Ready", "True").is_none()
    };
    let pods =
        || objects.pods.iter().filter(|pod| hash(&pod.metadata) == newest).filter(is_starting);
    if let Some(failed) = pods().find_map(failure) {
        return failed;
    }

    let is_stopping = |pod: &&Pod| pod.metadata.deletion_timestamp.is_some();
    let is_held_up = objects.stops_first() && pods().all(|pod| pod.spec.node_name.is_empty());
    if let Some(old) = objects.pods.iter().find(is_stopping).filter(|_| is_held_up) {
        return stopping(old, "the old replica is stopping");
    }

    // The deployment's own count includes old replicas.
    let ready = current.map_or(0, |set| set.status.available_replicas);
    if ready >= wanted {
        return Rollout::Waits(Wait::of(match status.replicas.saturating_sub(wanted) {
            0 => "Kubernetes has yet to count the replicas".to_owned(),
            1 => "1 old replica has yet to stop".to_owned(),
            surplus => format!("{surplus} old replicas have yet to stop"),
        }));
    }

    let mut wait = pods().find_map(unready).unwrap_or_else(|| Wait::of("it is being started"));
    if wanted > 1 {
        let new = if status.replicas > status.updated_replicas { "new " } else { "" };
        wait.why = format!("{ready} of {wanted} {new}replicas are ready; the next: {}", wait.why);
    }
    Rollout::Waits(wait)
}

/// Returns the state of a deployment that should have no replicas. Its own count leaves out those
/// that are stopping, although they may still write. `objects` contains its pods.
pub(super) fn of_stop(objects: &Objects) -> Rollout {
    let lives = |pod: &&Pod| {
        pod.metadata.labels.contains_key(TEMPLATE_HASH)
            && !matches!(pod.status.phase, Phase::Succeeded | Phase::Failed)
    };
    let Some(pod) = objects.pods.iter().find(lives) else { return Rollout::Done };

    stopping(pod, &format!("one is stopping on {}", pod.spec.node_name))
}

fn stopping(pod: &Pod, what: &str) -> Rollout {
    let (state, why) = match pod.seconds_to_finish() {
        Some(left) => (PodState::Finishes, format!("{what}; it has {left} s left to exit")),
        None => (PodState::Stops, what.to_owned()),
    };
    Rollout::Waits(Wait { why, pod: pod.metadata.name.clone(), state })
}

/// The label with which Kubernetes ties pods to their replica set.
pub(super) const TEMPLATE_HASH: &str = "pod-template-hash";

/// Returns the state of a job. `objects` contains it and its pods.
pub(super) fn of_job(objects: &Objects) -> Rollout {
    // A selector may find only the pods: a job with labels of its own lacks `job-name`.
    let has_succeeded = |pod: &Pod| pod.status.phase == Phase::Succeeded;
    if objects.jobs.iter().any(|job| job.status.succeeded > 0)
        || (objects.jobs.is_empty() && objects.pods.iter().any(has_succeeded))
    {
        return Rollout::Done;
    }

    let may_retry =
        |job: &Workload| job.spec.backoff_limit > 0 && job.run_state() == RunState::Running;
    if !objects.jobs.iter().any(may_retry) {
        if let Some(failed) = objects.pods.iter().find_map(permanent_failure) {
            return failed;
        }
        if objects.jobs.iter().any(|job| job.status.failed > 0) {
            return Rollout::Failed { pod: String::new(), why: "it failed".to_owned() };
        }
    }

    let runs = || Wait {
        state: PodState::Runs { probe: Vec::new() },
        pod: objects.pods.first().map(|pod| pod.metadata.name.clone()).unwrap_or_default(),
        ..Wait::of("its command is still running")
    };
    Rollout::Waits(objects.pods.iter().find_map(unready).unwrap_or_else(runs))
}

/// Returns why a pod is not ready; `None` if it is ready.
pub(super) fn unready(pod: &Pod) -> Option<Wait> {
    let wait = |state, why| Some(Wait { why, pod: pod.metadata.name.clone(), state });
    if let Some(condition) = pod.condition("PodScheduled", "False") {
        return wait(PodState::Unscheduled, format!("no worker takes it: {}", condition.message));
    }

    let state = &pod.status.container_statuses.first()?.state;
    if state.running.is_some() {
        pod.condition("Ready", "False")?;
        let probe = pod.spec.containers.first()?.liveness_probe.exec.command.clone();
        return wait(PodState::Runs { probe }, "its process runs, but is not ready".to_owned());
    }

    let Cause { reason, message, .. } = state.waiting.as_ref()?;
    // The cause comes last, after addresses in quotes.
    match message.rsplit("\": ").next().unwrap_or_default() {
        "" => wait(PodState::Starts, "its container is starting".to_owned()),
        cause => wait(PodState::Blocked, format!("{reason}: {cause}")),
    }
}

/// Returns why a pod has failed for good: it exited twice, exited and is not restarted, or cannot
/// start. Otherwise returns `None`.
fn permanent_failure(pod: &Pod) -> Option<Rollout> {
    let container = pod.status.container_statuses.first().cloned().unwrap_or_default();
    let waiting =
        container.state.waiting.filter(|waiting| PERMANENT.contains(&waiting.reason.as_str()));
    let ended = container.state.terminated.or(container.last_state.terminated).as_ref().map(end);

    let why = match waiting {
        Some(Cause { reason, message, .. }) if reason != "CrashLoopBackOff" => {
            ended.filter(|_| message.is_empty()).unwrap_or_else(|| cannot_start(&reason, &message))
        }
        None if container.restart_count < 2 && pod.status.phase != Phase::Failed => return None,
        _ => ended.unwrap_or_else(|| "it does not stay up".to_owned()),
    };
    Some(Rollout::Failed { pod: pod.metadata.name.clone(), why })
}

/// Returns why a pod's first attempt has failed; `None` if it has not.
fn first_failure(pod: &Pod) -> Option<Rollout> {
    let failed = |why| Some(Rollout::Failed { pod: pod.metadata.name.clone(), why });
    let fillers = pod.status.init_container_statuses.iter().map(|it| (it, true));

    for (container, may_end) in fillers.chain(pod.status.container_statuses.iter().zip([false])) {
        let ended = container.state.terminated.as_ref();
        if let Some(cause) = ended.or(container.last_state.terminated.as_ref())
            && !(may_end && cause.exit_code == 0)
        {
            return failed(end(cause));
        }
        if let Some(cause) = &container.state.waiting
            && cause.reason == "ImagePullBackOff"
        {
            return failed(format!("its image cannot be pulled: {}", cause.message));
        }
    }
    None
}

/// Returns how a container ended.
fn end(Cause { reason, message, exit_code }: &Cause) -> String {
    match reason.as_str() {
        "OOMKilled" => "it needs more memory than `memory_mib` gives it".to_owned(),
        "StartError" | "ContainerCannotRun" => cannot_start(reason, message),
        _ => format!("it ended with status {exit_code}"),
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
