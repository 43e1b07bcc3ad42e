//! Replicas that were told to stop, and have more than the default time to finish their work.
//!
//! They keep their memory and their connections. If something cannot wait for that, they are killed
//! directly, because kubelet may ignore a shorter grace period for a pod that is stopping.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_host::clock::now;
use ennead_host::{Command, Host};
use ennead_model::App;
use jiff::Timestamp;

use super::apps::DRAIN_S;
use super::objects::{self, Object};
use super::shell::IN_CONTAINER;
use super::{NAME, killed, kubectl};
use crate::component::ComponentError;

/// Writes `$0` to the container's log, and kills all its processes but the first. Our init then
/// exits; another program may not.
const KILL: &str = r#"echo "$0" > /proc/1/fd/2 & /ennead/busybox sleep 1; kill -KILL -1
/ennead/busybox sleep 3; echo "its first process goes on" >&2; exit 1"#;
const KILL_MAX: Duration = Duration::from_secs(15);
/// The status of that script if the container has ended.
const KILLED: i32 = 137;
/// How long a worker may take to remove a pod whose time is up.
const REMOVAL_S: i64 = 60;
const USUAL_GRACE_S: u32 = DRAIN_S + App::STOP_SECONDS;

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
    let all = objects::list(host, &["pods,nodes"]).await?;
    let reason = match why {
        Hurry::Room => "another replica needs its memory or CPUs",
        Hurry::Connections(_) => "newer replicas need its connections to the database",
        Hurry::Lockout(_) => "secrets were replaced",
    };

    let mut sentences = Vec::new();
    for pod in in_the_way(&all, why, now()) {
        let name = pod.metadata.name.as_str();
        let line = format!("ERROR: killing {name} before it has finished, because {reason}");
        let inside = kubectl().args(["exec", name, "--", IN_CONTAINER, "sh", "-c", KILL, &line]);
        let mut outcome = kill(host, inside, KILLED).await;

        // Also after a success, which the application can feign.
        if let Hurry::Lockout(workers) = why
            && let Some(worker) = workers.get(&pod.spec.node_name)
            && let Some(container) = pod.status.container_statuses.first()
        {
            let id = container.id.trim_start_matches("containerd://");
            let args = ["--namespace", "k8s.io", "tasks", "kill", "--all", "--signal", "9", id];
            outcome = outcome.or(kill(&**worker, Command::new("ctr").args(args), 0).await);
        }

        // A worker that does not answer must not keep the other replicas alive.
        sentences.push(match outcome {
            Ok(()) => {
                killed::raise_alert(host, pod.app().map_or("", String::as_str)).await;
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
    let mut pods = objects::list(host, &["pods"]).await?;
    pods.retain(|pod| worker.is_none_or(|worker| pod.spec.node_name == worker));
    pods.retain(|pod| stopping_for_s(pod, now()).is_some());
    Ok(pods.into_iter().map(|pod| pod.metadata.name).collect())
}

/// Makes room for replicas that wait for it. For the timer, which has more to do after a failure.
pub(super) async fn make_room(host: &dyn Host) {
    let sentences = hurry(host, Hurry::Room).await;
    for sentence in sentences.unwrap_or_else(|error| vec![error.to_string()]) {
        tracing::warn!(component = %NAME, "{sentence}");
    }
}

/// Returns how long ago a pod was told to stop; `None` if it is not a finishing replica.
fn stopping_for_s(pod: &Object, now: Timestamp) -> Option<i64> {
    let grace_s = pod.metadata.deletion_grace_period_seconds;
    let left_s = pod.metadata.deletion_timestamp?.as_second() - now.as_second();
    (pod.app().is_some() && grace_s > USUAL_GRACE_S && left_s > -REMOVAL_S)
        .then_some(i64::from(grace_s) - left_s)
}

fn in_the_way<'a>(all: &'a [Object], why: Hurry<'_>, now: Timestamp) -> Vec<&'a Object> {
    let mut pods: Vec<&Object> = all.iter().filter(|pod| pod.status.phase == "Running").collect();
    pods.retain(|pod| stopping_for_s(pod, now).is_some());
    pods.sort_by_key(|pod| std::cmp::Reverse(stopping_for_s(pod, now)));

    match why {
        Hurry::Room => pods = for_room(all, pods),
        Hurry::Connections(app) => {
            pods.retain(|pod| pod.app().is_some_and(|name| name == app.name.as_str()));
            let kept = app.replicas * app.finishing_versions().saturating_sub(1);
            pods.truncate(pods.len().saturating_sub(kept.try_into().unwrap_or(usize::MAX)));
        }
        Hurry::Lockout(_) => {}
    }

    pods.retain(|pod| stopping_for_s(pod, now) >= Some(i64::from(USUAL_GRACE_S)));
    pods
}

/// Returns the first of the `finishing` pods without which waiting replicas fit on a worker.
fn for_room<'a>(all: &'a [Object], mut finishing: Vec<&'a Object>) -> Vec<&'a Object> {
    let mut workers: Vec<(&Object, Room)> = Vec::new();
    for node in all.iter().filter(|it| it.kind == "Node" && it.spec.taints.is_empty()) {
        let pods = all.iter().filter(|pod| pod.is_on(node));
        let taken = pods.fold(Room::default(), |sum, pod| sum.plus(Room::of_pod(pod)));
        workers.push((node, Room::of(&node.status.allocatable).minus(taken)));
    }

    let mut chosen = Vec::new();
    for waiting in all.iter().filter(|pod| pod.app().is_some() && pod.is_unschedulable()) {
        let options = workers.iter_mut().filter_map(|(node, free)| {
            let (node, mut left) = (*node, free.minus(Room::of_pod(waiting)));
            let mut here = finishing.iter().copied().filter(|pod| pod.is_on(node));
            let mut pods = Vec::new();
            while left.memory < 0 || left.cpu < 0 {
                let pod = here.next()?;
                left = left.plus(Room::of_pod(pod));
                pods.push(pod);
            }
            // A large one may have made earlier ones needless.
            for index in (0..pods.len()).rev() {
                let spared = left.minus(Room::of_pod(pods[index]));
                if spared.memory >= 0 && spared.cpu >= 0 {
                    left = spared;
                    pods.remove(index);
                }
            }
            // If it fits as things are, something else keeps it from this worker.
            (waiting.selects(node) && !pods.is_empty()).then_some((pods, free, left))
        });

        let best = options.min_by_key(|(pods, ..)| pods.len());
        let Some((pods, free, left)) = best else { continue };
        *free = left;
        finishing.retain(|pod| pods.iter().all(|it| it.metadata.name != pod.metadata.name));
        chosen.extend(pods);
    }
    chosen
}

/// Thousandths of bytes and of cores.
#[derive(Clone, Copy, Default)]
struct Room {
    memory: i128,
    cpu: i128,
}

impl Room {
    fn of(amounts: &objects::Amounts) -> Self {
        Self { memory: thousandths(&amounts.memory), cpu: thousandths(&amounts.cpu) }
    }

    fn of_pod(pod: &Object) -> Self {
        let requests = pod.spec.containers.iter().map(|it| Self::of(&it.resources.requests));
        requests.fold(Self::default(), Self::plus)
    }

    fn plus(self, other: Self) -> Self {
        Self { memory: self.memory + other.memory, cpu: self.cpu + other.cpu }
    }

    fn minus(self, other: Self) -> Self {
        Self { memory: self.memory - other.memory, cpu: self.cpu - other.cpu }
    }
}

/// Reads a quantity as the API writes it, such as `50m` or `2Gi`.
fn thousandths(quantity: &str) -> i128 {
    let number = quantity.trim_end_matches(char::is_alphabetic);
    let factor: i128 = match quantity.trim_start_matches(char::is_numeric) {
        "m" => 1,
        "k" => 1_000_000,
        "M" => 1_000_000_000,
        "G" => 1_000_000_000_000,
        "Ki" => 1000 << 10,
        "Mi" => 1000 << 20,
        "Gi" => 1000 << 30,
        "Ti" => 1000 << 40,
        _ => 1000,
    };
    i128::from(number.parse::<i64>().unwrap_or(0)) * factor
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn pod(name: &str, memory: &str) -> Value {
        let container = json!({ "resources": { "requests": { "memory": memory, "cpu": "50m" } } });
        json!({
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

        let all: Vec<Object> = serde_json::from_value(all.into()).unwrap();
        let pods = in_the_way(&all, why, Timestamp::UNIX_EPOCH);
        pods.iter().map(|pod| pod.metadata.name.as_str()).collect::<Vec<_>>().join(" ")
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
