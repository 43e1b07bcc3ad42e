//! Replicas that were told to stop, and have more than the default time to finish their work.
//!
//! They keep their memory and their connections. If something cannot wait for that, they are killed
//! directly, because kubelet may ignore a shorter grace period for a pod that is stopping.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_components::component::ComponentError;
use ennead_components::kubernetes::shell::IN_CONTAINER;
use ennead_components::kubernetes::{NAME, kubectl};
use ennead_host::clock::now;
use ennead_host::{Command, Host};
use ennead_model::App;
use jiff::Timestamp;

use crate::api::{Api, Kind, Selector};
use crate::free_capacity::{self, Room};
use crate::killed;
use crate::objects::prelude::*;
use crate::objects::{Node, Objects, Pod};

/// Writes `$0` to the container's log, and kills all its processes but the first. Our init then
/// exits; another program may not.
const KILL: &str = r#"echo "$0" > /proc/1/fd/2 & /ennead/busybox sleep 1; kill -KILL -1
/ennead/busybox sleep 3; echo "its first process goes on" >&2; exit 1"#;
const KILL_MAX: Duration = Duration::from_secs(15);
/// The status of that script if the container has ended.
const KILLED: i32 = 137;
/// How long a worker may take to remove a pod whose time is up.
const REMOVAL_S: i64 = 60;
const USUAL_GRACE_S: u32 = App::DRAIN_SECONDS + App::STOP_SECONDS;

/// Why replicas cannot have all their time.
#[derive(Clone, Copy)]
pub enum Hurry<'a> {
    /// A replica that should serve fits on no worker.
    Room,
    /// This application's running replicas are about to stop too.
    Connections(&'a App),
    /// They have secrets that were replaced. With the workers, by name.
    Lockout(&'a BTreeMap<String, Box<dyn Host>>),
}

/// Kills the replicas that are in the way, if they have had the default time. Returns a sentence
/// about each, also if that failed.
pub async fn hurry(host: &dyn Host, why: Hurry<'_>) -> Result<Vec<String>, ComponentError> {
    let all = Api::of(host)?.get(&[Kind::Pod, Kind::Node], Selector::EVERYWHERE).await?;
    let reason = match why {
        Hurry::Room => "another replica needs its memory or CPUs",
        Hurry::Connections(_) => "newer replicas need its connections to the database",
        Hurry::Lockout(_) => "secrets were replaced",
    };

    let mut sentences = Vec::new();
    for pod in in_the_way(&all, why, now()) {
        let name = pod.name();
        let line = format!("ERROR: killing {name} before it has finished, because {reason}");
        let inside = kubectl().args(["exec", name, "--", IN_CONTAINER, "sh", "-c", KILL, &line]);
        let mut outcome = kill(host, inside, KILLED).await;

        // Also after a success, which the application can feign.
        if let Hurry::Lockout(workers) = why
            && let Some(worker) = workers.get(pod.node())
            && let Some(container) = pod.statuses().first()
        {
            let id = container.container_id.or_empty().trim_start_matches("containerd://");
            let args = ["--namespace", "k8s.io", "tasks", "kill", "--all", "--signal", "9", id];
            outcome = outcome.or(kill(&**worker, Command::new("ctr").args(args), 0).await);
        }

        // A worker that does not answer must not keep the other replicas alive.
        sentences.push(match outcome {
            Ok(()) => {
                killed::raise_alert(host, pod.app().unwrap_or_default()).await;
                format!("{name} was killed before it had finished, because {reason}")
            }
            Err(error) => format!("{name} could not be killed: {error}"),
        });
    }
    Ok(sentences)
}

async fn kill(host: &dyn Host, command: Command, success: i32) -> Result<(), String> {
    let output = host.run(&command.deadline(KILL_MAX)).await.map_err(|it| it.to_string())?;
    if output.status == success { Ok(()) } else { Err(output.stderr_tail()) }
}

/// Returns the names of the replicas that still have time to finish, on one worker or on all.
pub async fn names(host: &dyn Host, worker: Option<&str>) -> Result<Vec<String>, ComponentError> {
    let mut pods = Api::of(host)?.get(&[Kind::Pod], Selector::default()).await?.pods;
    pods.retain(|pod| worker.is_none_or(|worker| pod.node() == worker));
    pods.retain(|pod| stopping_for_s(pod, now()).is_some());
    Ok(pods.iter().map(|pod| pod.name().to_owned()).collect())
}

/// Makes room for replicas that wait for it. For the timer, which has more to do after a failure.
pub(super) async fn make_room(host: &dyn Host) {
    let sentences = hurry(host, Hurry::Room).await;
    for sentence in sentences.unwrap_or_else(|error| vec![error.to_string()]) {
        tracing::warn!(component = %NAME, "{sentence}");
    }
}

/// Returns how long ago a pod was told to stop; `None` if it is not a finishing replica.
fn stopping_for_s(pod: &Pod, now: Timestamp) -> Option<i64> {
    let grace_s = pod.metadata.deletion_grace_period_seconds?;
    let left_s = pod.ends()?.as_second() - now.as_second();
    (pod.app().is_some() && grace_s > i64::from(USUAL_GRACE_S) && left_s > -REMOVAL_S)
        .then_some(grace_s - left_s)
}

fn in_the_way<'a>(all: &'a Objects, why: Hurry<'_>, now: Timestamp) -> Vec<&'a Pod> {
    let mut pods: Vec<&Pod> = all.pods.iter().filter(|pod| pod.is_running()).collect();
    pods.retain(|pod| stopping_for_s(pod, now).is_some());
    pods.sort_by_key(|pod| std::cmp::Reverse(stopping_for_s(pod, now)));

    match why {
        Hurry::Room => pods = for_room(all, pods),
        Hurry::Connections(app) => {
            pods.retain(|pod| pod.app() == Some(app.name.as_str()));
            let kept = app.replicas * app.finishing_versions().saturating_sub(1);
            pods.truncate(pods.len().saturating_sub(kept.try_into().unwrap_or(usize::MAX)));
        }
        Hurry::Lockout(_) => {}
    }

    pods.retain(|pod| stopping_for_s(pod, now) >= Some(i64::from(USUAL_GRACE_S)));
    pods
}

/// Returns the first of the `finishing` pods without which waiting replicas fit on a worker.
fn for_room<'a>(all: &'a Objects, mut finishing: Vec<&'a Pod>) -> Vec<&'a Pod> {
    let mut workers = free_capacity::of_workers(all);
    let mut chosen = Vec::new();
    for waiting in all.pods.iter().filter(|pod| pod.app().is_some() && is_unschedulable(pod)) {
        let options = workers.iter_mut().filter_map(|(node, free)| {
            let (node, mut left) = (*node, free.minus(Room::of_pod(waiting)));
            let mut here = finishing.iter().copied().filter(|pod| pod.is_on(node));
            let mut pods = Vec::new();
            while left.is_lacking() {
                let pod = here.next()?;
                left = left.plus(Room::of_pod(pod));
                pods.push(pod);
            }
            // A large one may have made earlier ones needless.
            for index in (0..pods.len()).rev() {
                let spared = left.minus(Room::of_pod(pods[index]));
                if !spared.is_lacking() {
                    left = spared;
                    pods.remove(index);
                }
            }
            // If it fits as things are, something else keeps it from this worker.
            (selects(waiting, node) && !pods.is_empty()).then_some((pods, free, left))
        });

        let best = options.min_by_key(|(pods, ..)| pods.len());
        let Some((pods, free, left)) = best else { continue };
        *free = left;
        finishing.retain(|pod| pods.iter().all(|it| it.name() != pod.name()));
        chosen.extend(pods);
    }
    chosen
}

fn is_unschedulable(pod: &Pod) -> bool {
    let mut conditions = pod.status.or_empty().conditions.iter().flatten();
    conditions.any(|it| it.reason.or_empty() == "Unschedulable")
}

/// Returns whether a node has the labels that a pod asks for, such as those of its volumes.
fn selects(pod: &Pod, node: &Node) -> bool {
    let mut wanted = pod.spec.or_empty().node_selector.iter().flatten();
    wanted.all(|(key, value)| node.label(key) == Some(value.as_str()))
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pod(name: &str, memory: &str) -> Value {
        let container = json!({ "resources": { "requests": { "memory": memory, "cpu": "50m" } } });
        json!({
            "kind": "Pod",
            "metadata": { "namespace": "default", "name": name, "labels": { "app": "agent" } },
            "spec": { "nodeName": "a1", "containers": [container] },
            "status": { "phase": "Running" },
        })
    }

    /// Returns who is killed on a full worker, while a replica with this memory waits.
    fn victims(why: Hurry<'_>, memory: &str) -> String {
        let status = json!({ "allocatable": { "memory": "4194304Ki", "cpu": "2" } });
        let node = json!({ "kind": "Node", "metadata": { "name": "a1" }, "status": status });
        let mut waiting = pod("waiting", memory);
        waiting["spec"]["nodeName"] = "".into();
        waiting["status"] = json!({ "conditions": [{ "reason": "Unschedulable" }] });

        let mut all = vec![node, waiting, pod("serving", "1Gi")];
        for (name, size, since_s) in
            [("young", "1Gi", 10), ("old", "1536Mi", 100), ("oldest", "512Mi", 200)]
        {
            let (mut pod, end) = (pod(name, size), Timestamp::from_second(3600 - since_s));
            pod["metadata"]["deletionTimestamp"] = json!(end.unwrap());
            pod["metadata"]["deletionGracePeriodSeconds"] = 3600.into();
            all.push(pod);
        }

        let all = Objects::of(&all);
        let pods = in_the_way(&all, why, Timestamp::UNIX_EPOCH);
        pods.into_iter().map(Pod::name).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn the_oldest_replicas_make_room_but_only_if_that_helps() {
        assert_eq!(victims(Hurry::Room, "256Mi"), "oldest");
        assert_eq!(victims(Hurry::Room, "1Gi"), "old");
        assert_eq!(victims(Hurry::Room, "2Gi"), "oldest old");
        assert_eq!(victims(Hurry::Room, "4Gi"), "");
        assert_eq!(victims(Hurry::Room, "0"), "");
    }

    #[test]
    fn a_lockout_leaves_replicas_only_the_default_time() {
        assert_eq!(victims(Hurry::Lockout(&BTreeMap::new()), "0"), "oldest old");
    }
}
