//! Access to the Kubernetes API, through a control plane node.

use std::time::Duration;

use ennead_components::kubernetes::{drain, kubectl, read, shell};
use ennead_host::clock::{Stopwatch, wait_until};
use ennead_model::{AppName, Node, NodeName};
use serde_json::{Value, json};

use super::kubernetes;
use super::rollout::{Rollout, Wait, of_deployment};
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::progress::{TELL_EVERY, say_with_time};
use crate::session::Session;

/// Timeout for each replica of a new version to become ready: some programs load for minutes.
const ROLLOUT_MAX: Duration = Duration::from_mins(10);
/// Timeout for a replica that does not start, or that answers requests with an error such as 404.
const STUCK_MAX: Duration = Duration::from_mins(2);
const PAUSE: Duration = Duration::from_millis(300);

/// A connection to the Kubernetes API.
pub(crate) struct Cluster<'a> {
    session: &'a Session,
    server: &'a Node,
}

/// Why an application or a job does not run, and the pod whose log may explain it.
pub(super) struct Failure {
    pub(super) pod: String,
    pub(super) why: String,
}

impl<'a> Cluster<'a> {
    /// Connects to a control plane node that answers.
    pub(crate) async fn open(session: &'a Session) -> Result<Self, CommandError> {
        Ok(Self { session, server: kubernetes::server(session).await? })
    }

    /// Returns whether the connection goes through this node.
    pub(super) fn is_on(&self, node: &NodeName) -> bool {
        self.server.name == *node
    }

    /// Runs `kubectl` on this terminal, and returns its exit status.
    pub(super) async fn hand_over(&self, arguments: Vec<String>) -> Result<u8, CommandError> {
        let begin = kubectl();
        let command = [vec![begin.program], begin.args, arguments].concat();
        self.session.shell(&self.server.name, &command).await
    }

    /// Runs `kubectl` and returns its output.
    pub(super) async fn ask(&self, arguments: &[&str]) -> Result<String, CommandError> {
        self.session.run_on(&self.server.name, kubectl().args(arguments.iter().copied())).await
    }

    /// Returns the objects of some kinds, such as `jobs,pods`, in the same form as `kubectl get -l SELECTOR -o json`.
    pub(crate) async fn get(&self, kinds: &str, selector: &str) -> Result<Value, CommandError> {
        let path = |kind: &str| {
            let api = match kind {
                "deployments" | "replicasets" => "apis/apps/v1",
                "jobs" | "cronjobs" => "apis/batch/v1",
                _ => "api/v1",
            };
            format!("/{api}/namespaces/default/{kind}?labelSelector={selector}")
        };
        let lists = read(self.server, kinds.split(',').map(path));
        let lists = self.session.run_on(&self.server.name, lists).await?;
        let mut items = Vec::new();
        for list in serde_json::Deserializer::from_str(&lists).into_iter::<Value>() {
            let list = list.or_exit(Exit::ApplyFailed)?;
            // The API names kind and version only once, for the whole list: `PodList`.
            let kind = list["kind"].as_str().unwrap_or_default().trim_end_matches("List");
            for mut item in list["items"].as_array().into_iter().flatten().cloned() {
                item["kind"] = kind.into();
                item["apiVersion"] = list["apiVersion"].clone();
                items.push(item);
            }
        }
        Ok(json!({ "items": items }))
    }

    /// Creates or replaces an object. Its content is passed through standard input, because it may be secret.
    pub(super) async fn put(&self, object: &Value, is_new: bool) -> Result<(), CommandError> {
        let verb = if is_new { "create" } else { "replace" };
        let put = kubectl().args([verb, "-f", "-"]).stdin(object.to_string());
        self.session.run_on(&self.server.name, put).await.map(drop)
    }

    /// Creates or updates objects. Their content is passed through standard input, because it may be secret.
    pub(super) async fn apply(&self, objects: &Value) -> Result<(), CommandError> {
        let apply = kubectl().args(["apply", "-f", "-"]).stdin(objects.to_string());
        self.session.run_on(&self.server.name, apply).await.map(drop)
    }

    /// Moves a worker's pods to other workers. The drained worker accepts no new pods until it is uncordoned.
    pub(super) async fn drain(&self, worker: &NodeName) -> Result<(), CommandError> {
        say_with_time(&format!("draining {worker}"));
        let host = self.session.pool().host(&self.server.name).await.or_exit(Exit::ApplyFailed)?;
        drain(&host, worker.as_str()).await.map(drop).or_exit(Exit::ApplyFailed)
    }

    /// Lets a drained worker accept pods again.
    pub(super) async fn uncordon(&self, worker: &NodeName) -> Result<(), CommandError> {
        self.ask(&["uncordon", worker.as_str()]).await.map(drop)
    }

    /// Waits until all replicas of an application run its newest version, and no other version runs.
    pub(super) async fn rolled_out(&self, app: &AppName) -> Result<(), Failure> {
        let (kinds, selector) = ("deployments,replicasets,pods", format!("app={app}"));
        self.follow(app, kinds, &selector, ROLLOUT_MAX, of_deployment).await
    }

    /// Watches objects until they are ready or have failed, and reports what is missing. A running pod may take up to
    /// `ready_max` to become ready; a pod that does not start fails sooner.
    pub(super) async fn follow(
        &self,
        app: &AppName,
        kinds: &str,
        selector: &str,
        ready_max: Duration,
        judge: impl Fn(&Value) -> Rollout,
    ) -> Result<(), Failure> {
        let look = || async {
            let seen = self.get(kinds, selector).await;
            seen.map_or_else(|error| Rollout::Waits(Wait::of(error.message)), |it| judge(&it))
        };
        // Both timeouts start again for each replica.
        let (mut watch, mut stuck, mut pod) =
            (Stopwatch::start(), Stopwatch::start(), String::new());
        loop {
            let ended = wait_until(TELL_EVERY, PAUSE, || async {
                match look().await {
                    Rollout::Waits(wait) => Err(wait.why),
                    ended => Ok(ended),
                }
            });
            let rollout = match ended.await {
                Ok(ended) => ended,
                Err(_) => look().await,
            };
            let wait = match rollout {
                Rollout::Done => return Ok(()),
                Rollout::Failed { pod, why } => return Err(Failure { pod, why }),
                Rollout::Waits(wait) => wait,
            };
            let why = self.why(&wait).await;
            if !pod.is_empty() && wait.pod != pod {
                (watch, stuck) = (Stopwatch::start(), Stopwatch::start());
            }
            pod.clone_from(&wait.pod);
            // A 404 means that the server works but has no such page.
            if (wait.runs && !why.contains(" answered 4")) || why.contains("Pulling image") {
                stuck = Stopwatch::start();
            }
            let is_certain = why.contains(shell::LOCAL_ONLY) || stuck.elapsed() >= STUCK_MAX;
            let seconds = watch.elapsed().as_secs();
            if is_certain || watch.elapsed() >= ready_max {
                return Err(Failure { pod: wait.pod, why });
            }
            say_with_time(&format!("{app}: not ready yet ({seconds} s): {why}"));
        }
    }

    /// Returns why a pod is not ready: its program's answer to a request, or the pod's last event.
    async fn why(&self, wait: &Wait) -> String {
        if wait.pod.is_empty() {
            return wait.why.clone();
        }
        let seen = if wait.question.is_empty() {
            let of_pod = format!("involvedObject.name={}", wait.pod);
            let last =
                ["--sort-by=.metadata.creationTimestamp", "-o", "jsonpath={.items[-1:].message}"];
            let events =
                [&["get", "events", "--field-selector", &of_pod], last.as_slice()].concat();
            let is_known = wait.runs || wait.why.contains(": ");
            if is_known { Ok(String::new()) } else { self.ask(&events).await }
        } else {
            let question = wait.question.iter().map(String::as_str);
            let ask: Vec<&str> = ["exec", &wait.pod, "--"].into_iter().chain(question).collect();
            self.ask(&ask).await
        };
        match seen.unwrap_or_default().trim() {
            "" => wait.why.clone(),
            seen if wait.runs => seen.to_owned(),
            seen => format!("{}; {seen}", wait.why),
        }
    }
}
