//! Determines the state of a rollout from Kubernetes objects.

use super::objects::{Cause, Metadata, Objects, Phase, Pod, RunState, Workload};

/// Reasons of waiting containers that do not resolve themselves. Not `CreateContainerConfigError`
/// and `CreateContainerError`: a busy kubelet also reports its own timeouts that way, and tries
/// again.
const PERMANENT: [&str; 2] = ["CrashLoopBackOff", "RunContainerError"];

/// The state of a rollout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Rollout {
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
pub struct Wait {
    /// A description.
    pub why: String,
    /// A pod that is not ready yet.
    pub(super) pod: String,
    pub state: PodState,
}

/// How far a pod that is not ready has come.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum PodState {
    /// There is no pod, or Kubernetes has said what it lacks, such as a worker with enough room.
    #[default]
    Blocked,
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
    if let Some(failed) = pods().find_map(permanent_failure) {
        return failed;
    }

    let wait = pods().find_map(unready).unwrap_or_default();
    let more = if wait.why.is_empty() { "" } else { "; " };
    let why = format!("{available} of {wanted} replicas are ready{more}{}", wait.why);
    Rollout::Waits(Wait { why, ..wait })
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
fn unready(pod: &Pod) -> Option<Wait> {
    let wait = |state, why| Some(Wait { why, pod: pod.metadata.name.clone(), state });
    if let Some(condition) = pod.condition("PodScheduled", "False") {
        return wait(PodState::Blocked, format!("no worker takes it: {}", condition.message));
    }

    let state = &pod.status.container_statuses.first()?.state;
    if state.running.is_some() {
        pod.condition("Ready", "False")?;
        let probe = pod.spec.containers.first()?.liveness_probe.exec.command.clone();
        return wait(PodState::Runs { probe }, "it runs and is not ready".to_owned());
    }

    let Cause { reason, message, .. } = state.waiting.as_ref()?;
    // The cause comes last, after addresses in quotes.
    match message.rsplit("\": ").next().unwrap_or_default() {
        "" => wait(PodState::Starts, reason.clone()),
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
