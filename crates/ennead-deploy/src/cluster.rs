//! Access to the Kubernetes API, through a control plane node.

use std::process::ExitCode;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ennead_components::haproxy;
use ennead_components::kubernetes::deploy_keys::{GATEWAY_PATH, Gateway};
use ennead_components::kubernetes::shell::IN_CONTAINER;
use ennead_components::kubernetes::{self, kubectl};
use ennead_host::clock::{Stopwatch, timeout, wait_closely, wait_until};
use ennead_host::{Command, Host, LocalHost, files};
use ennead_kubernetes::api::{Api, Selector, Write};
use ennead_kubernetes::client::{ApiError, Client};
use ennead_kubernetes::slow_stops::{Hurry, hurry};
use ennead_kubernetes::{drain, uncordon};
use ennead_model::{App, AppName, Node, NodeName, Pooling, components};
use ennead_platform::progress::{TELL_EVERY, say_with_time};
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::activity::Activity;
use super::app_objects::probes::{self, ProbeResult};
use super::objects::prelude::*;
use super::objects::{Kind, Objects, Pod};
use super::rollout::{PodState, Rollout, Wait, of_deployment, of_stop, of_urgent_deployment};

/// Timeout for each replica of a new version to become ready: some applications take minutes to
/// load.
const ROLLOUT_MAX: Duration = Duration::from_mins(10);
/// How long load balancers go on using a stopping replica. Their open connections lead to it until
/// it closes them, which it does just after its drain time.
const REROUTE_MAX: Duration = Duration::from_secs(App::DRAIN_SECONDS as u64 + 1);
const FAILED_LOG_LINES: &str = "--tail=20";
const WAITING_LOG_LINES: &str = "--tail=8";
const REQUEST_MAX: Duration = Duration::from_secs(30);

/// A connection to the Kubernetes API.
pub struct Cluster {
    pub host: Arc<dyn Host>,
    pub server: Node,
    /// The load balancers that can be asked about routes.
    pub(super) balancers: Vec<Arc<dyn Host>>,
    /// Gives up a new version for which an application is down.
    pub(super) cancel: CancellationToken,
    pub(super) timing: Timing,
    /// `None` unless this process runs on the node.
    client: Option<Client>,
    /// Migrations that have failed. They stay until somebody has been told.
    failed_jobs: Mutex<Vec<String>>,
}

/// How long a rollout waits.
pub(super) struct Timing {
    /// How often a pod that is not ready is examined.
    pub(super) look: Duration,
    /// Timeout for a replica that does not start, or that answers requests with an error such
    /// as 404.
    pub(super) stuck: Duration,
    /// Pause before the watcher of a migration is asked again after an error.
    pub(super) retry: Duration,
    /// The first pause between two looks at a rollout; later ones are up to eight times as long.
    pub(super) poll: Duration,
}

const TIMING: Timing = Timing {
    look: TELL_EVERY,
    stuck: Duration::from_mins(2),
    retry: Duration::from_secs(2),
    poll: Duration::from_millis(500),
};
/// On the node, a look starts no program and crosses no network.
const POLL_HERE: Duration = Duration::from_millis(30);

/// What [`Cluster::follow`] waits for.
#[derive(Clone, Copy)]
pub(crate) struct Awaited {
    /// For example "the migration".
    pub(crate) name: &'static str,
    /// Timeout for each pod that makes progress.
    pub(crate) max: Duration,
    /// Whether the application is down meanwhile, so that a pod is given up sooner.
    pub(crate) is_urgent: bool,
}

/// Why an application or a job does not run, and the pod whose log may explain it.
pub struct Failure {
    pub(crate) pod: String,
    pub why: String,
}

/// Whether a pod that is not ready yet is likely to become ready.
#[derive(PartialEq, Eq)]
enum Outlook {
    Progressing,
    Stuck,
    Failed,
}

/// Returns what this node knows of the platform, and a connection to its own API server.
pub(crate) fn open_here() -> Result<(Gateway, Cluster), CommandError> {
    let text = files::read_text(GATEWAY_PATH.into()).or_exit(Exit::Internal)?;
    let gateway: Gateway =
        serde_json::from_str(&text.unwrap_or_default()).or_exit(Exit::Internal)?;

    let host: Arc<dyn Host> = Arc::new(LocalHost::new(gateway.node.name.as_str()));
    let mut cluster = Cluster::new(Arc::clone(&host), gateway.node.clone());
    cluster.client = Some(Client::of_control_plane().or_exit(Exit::Internal)?);
    cluster.timing.poll = POLL_HERE;
    // It can ask no load balancer but its own.
    if files::exists(haproxy::PUBLIC_SOCKET.into()).or_exit(Exit::Internal)? {
        cluster.balancers.push(host);
    }
    Ok((gateway, cluster))
}

impl Cluster {
    /// Connects to a control plane node that answers.
    pub async fn open(session: &Session) -> Result<Self, CommandError> {
        let server = server(session).await?;
        Ok(Self::through(session, server, &session.running(components::HAPROXY).await?))
    }

    /// Connects to this node of the control plane. `balancers` are those whose servers are on.
    pub(crate) fn through(session: &Session, server: &Node, balancers: &[&Node]) -> Self {
        let mut cluster = Self::new(Arc::new(session.host(&server.name)), server.clone());
        for node in balancers {
            if haproxy::entries(&session.spec().fleet, node).next().is_some() {
                cluster.balancers.push(Arc::new(session.host(&node.name)));
            }
        }
        cluster
    }

    pub(super) fn new(host: Arc<dyn Host>, server: Node) -> Self {
        let (balancers, cancel, failed_jobs) = Default::default();
        Self { host, server, balancers, cancel, timing: TIMING, client: None, failed_jobs }
    }

    /// Returns whether the connection goes through this node.
    pub fn is_on(&self, node: &NodeName) -> bool {
        self.server.name == *node
    }

    pub(super) fn api(&self) -> Api<'_> {
        self.client.clone().map_or(Api::Kubectl(self.host.as_ref()), Api::Https)
    }

    fn failed(&self, why: impl std::fmt::Display) -> CommandError {
        CommandError::failed(format!("Kubernetes on {}: {why}", self.server.name))
    }

    fn checked<T>(&self, answer: Result<T, ApiError>) -> Result<T, CommandError> {
        answer.map_err(|error| self.failed(error))
    }

    /// Runs `kubectl` and returns its output.
    pub async fn kubectl(&self, arguments: &[&str]) -> Result<String, CommandError> {
        let command = kubectl().args(arguments.iter().copied()).deadline(REQUEST_MAX);
        let output = self.host.run(&command).await.or_exit(Exit::ApplyFailed)?;
        if output.success() {
            Ok(output.stdout_text())
        } else {
            Err(self.failed(output.stderr_tail()))
        }
    }

    /// Writes an object, or the items of a list.
    pub(crate) async fn write(&self, how: Write, objects: &Value) -> Result<(), CommandError> {
        self.checked(self.api().write(how, objects).await)
    }

    /// Creates or changes objects.
    pub(crate) async fn apply(&self, objects: &Value) -> Result<(), CommandError> {
        self.write(Write::Apply, objects).await
    }

    /// Changes an object. See [`Api::patch`].
    pub(crate) async fn patch(
        &self,
        kind: Kind,
        name: &str,
        patch: &Value,
    ) -> Result<(), CommandError> {
        self.checked(self.api().patch(kind, name, patch).await)
    }

    /// Sets an annotation; `None` removes it.
    pub(crate) async fn annotate(
        &self,
        kind: Kind,
        name: &str,
        (key, value): (&str, Option<&str>),
    ) -> Result<(), CommandError> {
        self.patch(kind, name, &json!({ "metadata": { "annotations": { key: value } } })).await
    }

    /// Deletes an application's objects of these kinds.
    pub(crate) async fn remove(&self, kinds: &[Kind], app: &str) -> Result<(), CommandError> {
        self.checked(self.api().delete(kinds, Selector::labels(&format!("app={app}"))).await)
    }

    /// Deletes an object, if it exists.
    pub(crate) async fn delete(&self, kind: Kind, name: &str) -> Result<(), CommandError> {
        let field = format!("metadata.name={name}");
        self.checked(self.api().delete(&[kind], Selector::fields(&field)).await)
    }

    pub(super) fn add_failed_job(&self, name: &str) {
        self.failed_jobs.lock().unwrap_or_else(PoisonError::into_inner).push(name.to_owned());
    }

    pub(super) fn take_failed_jobs(&self) -> Vec<String> {
        std::mem::take(&mut self.failed_jobs.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Deletes jobs whose failure is being reported. If that fails, the next deploy reports it too.
    pub(super) async fn delete_jobs(&self, names: &[String]) {
        for name in names {
            if let Err(error) = self.delete(Kind::Job, name).await {
                say_with_time(&format!("the job {name} stays: {}", error.message));
            }
        }
    }

    /// Returns the objects of some kinds that match a label selector.
    pub async fn get(&self, kinds: &[Kind], labels: &str) -> Result<Objects, CommandError> {
        Ok(Objects::of(&self.list(kinds, Selector::labels(labels)).await?))
    }

    pub(super) async fn list(
        &self,
        kinds: &[Kind],
        selector: Selector<'_>,
    ) -> Result<Vec<Value>, CommandError> {
        self.checked(Box::pin(self.api().list(kinds, selector)).await)
    }

    /// Moves a worker's pods to other workers. The drained worker accepts no new pods until it is
    /// uncordoned.
    pub async fn drain(&self, worker: &NodeName) -> Result<(), CommandError> {
        say_with_time(&format!("draining {worker}"));
        drain(&*self.host, worker.as_str()).await.map(drop).or_exit(Exit::ApplyFailed)
    }

    /// Lets a drained worker accept pods again, and moves replicas back to it.
    pub async fn uncordon(&self, worker: &NodeName) -> Result<(), CommandError> {
        uncordon(&*self.host, worker.as_str()).await.map(drop).or_exit(Exit::ApplyFailed)
    }

    /// Waits until all replicas of an application run its newest version, and no other version
    /// runs.
    pub async fn rolled_out(&self, app: &AppName) -> Result<(), Failure> {
        let kinds = [Kind::Deployment, Kind::ReplicaSet, Kind::Pod];
        let selector = format!("app={app}");
        let awaited = Awaited { name: "its replicas", max: ROLLOUT_MAX, is_urgent: false };
        self.follow(app, &kinds, &selector, awaited, of_deployment).await?;

        // Kubernetes no longer counts a replica that is stopping, but load balancers still send it
        // requests for a moment. That ends even if it is slow to exit or its worker is lost.
        let gone = wait_until(REROUTE_MAX, self.timing.poll, || async {
            let pods = self.get(&[Kind::Pod], &selector).await.map_err(|error| error.message)?.pods;
            let is_stopping = pods.iter().any(|pod| pod.ends().is_some());
            if is_stopping { Err("an old replica is stopping".to_owned()) } else { Ok(()) }
        });
        // A timeout is not a failure: the replica gets no more requests by then.
        if gone.await.is_err() {
            let pods = self.get(&[Kind::Pod], &selector).await.unwrap_or_default().pods;
            let left: Vec<i64> = pods.iter().filter_map(Pod::seconds_to_finish).collect();
            if let Some(longest) = left.iter().max() {
                say_with_time(&format!(
                    "{app}: old replicas that are still finishing: {}, for at most {longest} s",
                    left.len()
                ));
            }
        }
        Ok(())
    }

    /// Kills finishing replicas that are in the way, and says so. Returns whether there were any.
    /// Only prints a failure: at worst, they get all their time.
    pub(crate) async fn hurry(&self, why: Hurry<'_>) -> bool {
        let sentences = Box::pin(hurry(&*self.host, why)).await.unwrap_or_else(|error| {
            say_with_time(&error.to_string());
            Vec::new()
        });
        for sentence in &sentences {
            say_with_time(sentence);
        }
        !sentences.is_empty()
    }

    /// Keeps an application's finishing replicas within the sessions that `check` counts for them.
    /// It must come before new replicas start, which may otherwise get no session.
    pub(crate) async fn limit_finishing(&self, app: &App) {
        if app.finishing_versions() > 0 && app.database.is_some() && app.pooling == Pooling::None {
            self.hurry(Hurry::Connections(app)).await;
        }
    }

    /// Like [`Self::rolled_out`], for an application that is down meanwhile.
    pub(crate) async fn rolled_out_urgently(&self, app: &AppName) -> Result<(), Failure> {
        let kinds = [Kind::Deployment, Kind::ReplicaSet, Kind::Pod];
        let selector = format!("app={app}");
        let awaited = Awaited { name: "its replica", max: ROLLOUT_MAX, is_urgent: true };
        let follow = Box::pin(self.follow(app, &kinds, &selector, awaited, of_urgent_deployment));

        let ended = self.cancel.run_until_cancelled(follow).await;
        ended.unwrap_or_else(|| {
            Err(Failure { pod: String::new(), why: "Ctrl-C ended the wait for it".to_owned() })
        })
    }

    /// Waits until the processes of an application's replicas have ended.
    pub(crate) async fn stopped(&self, app: &AppName) -> Result<(), CommandError> {
        let selector = format!("app={app}");
        let awaited = Awaited { name: "its replicas to end", max: ROLLOUT_MAX, is_urgent: false };
        self.follow(app, &[Kind::Pod], &selector, awaited, of_stop).await.map_err(|failure| {
            CommandError::failed(format!("{app} may still have a replica: {}", failure.why))
                .hint("see `ennead status`")
        })
    }

    /// Watches objects until they are ready or have failed, and reports what is missing. A pod that
    /// makes no progress fails before its timeout.
    pub(crate) async fn follow(
        &self,
        app: &AppName,
        kinds: &[Kind],
        selector: &str,
        awaited: Awaited,
        judge: impl Fn(&Objects) -> Rollout,
    ) -> Result<(), Failure> {
        let look = || async {
            let objects = self.get(kinds, selector).await;
            objects.map_or_else(|error| Rollout::Waits(Wait::of(error.message)), |it| judge(&it))
        };

        let whole = Stopwatch::start();
        // Both timeouts start again for each replica.
        let (mut watch, mut stuck, mut pod) = (whole, whole, String::new());
        let (mut shown, mut activity) = (String::new(), Activity::default());

        loop {
            let ended = wait_closely(self.timing.look, self.timing.poll, || async {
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

            let (mut outlook, mut why) = self.examine(&wait, awaited.is_urgent).await;
            if (!pod.is_empty() && wait.pod != pod) || wait.state == PodState::Finishes {
                (watch, stuck) = (Stopwatch::start(), Stopwatch::start());
            }
            pod.clone_from(&wait.pod);

            let runs = matches!(wait.state, PodState::Runs { .. });
            let may_hang = awaited.is_urgent && runs && outlook == Outlook::Progressing;
            if may_hang && Box::pin(self.is_idle(&pod, &mut activity)).await {
                outlook = Outlook::Stuck;
                why.push_str("; it logs nothing new, and uses no CPU");
            }

            let has_failed = match outlook {
                Outlook::Progressing => {
                    stuck = Stopwatch::start();
                    false
                }
                Outlook::Stuck => stuck.elapsed() >= self.stuck_max(&wait, awaited),
                Outlook::Failed => true,
            };
            if has_failed || watch.elapsed() >= awaited.max {
                return Err(Failure { pod, why });
            }

            let (name, seconds) = (awaited.name, whole.elapsed().as_secs());
            say_with_time(&format!("{app}: waiting for {name} ({seconds} s): {why}"));
            if runs {
                self.show_new_lines(app, &pod, &mut shown).await;
            }
        }
    }

    /// Returns whether a replica has done nothing since the last look.
    async fn is_idle(&self, pod: &str, activity: &mut Activity) -> bool {
        // A process may end before it is read.
        let read = format!("{IN_CONTAINER} cat /proc/[0-9]*/stat; true");
        let processes = self.kubectl(&["exec", pod, "--", IN_CONTAINER, "sh", "-c", &read]).await;
        let log = self.kubectl(&["logs", pod, "--tail=3"]).await;
        activity.is_idle(&processes.unwrap_or_default(), log.unwrap_or_default())
    }

    /// Returns how long a pod may make no progress. A busy worker gets its time even while the
    /// application is down, because the previous version would need it too.
    fn stuck_max(&self, wait: &Wait, awaited: Awaited) -> Duration {
        let is_at_fault = match wait.state {
            PodState::Runs { .. } => true,
            PodState::Blocked | PodState::Unscheduled => !wait.pod.is_empty(),
            PodState::Stops | PodState::Finishes | PodState::Starts => false,
        };
        if awaited.is_urgent && is_at_fault { self.timing.stuck / 2 } else { self.timing.stuck }
    }

    /// Prints the last lines of a failed pod's log with the application's name, because several are
    /// deployed in parallel.
    pub(super) async fn show_log(&self, app: &AppName, pod: &str) {
        if pod.is_empty() {
            return;
        }

        let mut log = self.kubectl(&["logs", pod, FAILED_LOG_LINES]).await.unwrap_or_default();
        if log.trim().is_empty() {
            let previous = ["logs", pod, FAILED_LOG_LINES, "--previous"];
            log = self.kubectl(&previous).await.unwrap_or_default();
        }

        log.lines().for_each(|line| ui::say(format!("  {app}: {line}")));
    }

    /// Prints the last lines of a pod's log, without those that were printed the time before.
    async fn show_new_lines(&self, app: &AppName, pod: &str, shown: &mut String) {
        if pod.is_empty() {
            return;
        }

        let log = self.kubectl(&["logs", pod, WAITING_LOG_LINES]).await.unwrap_or_default();
        let new = log.lines().filter(|line| !shown.lines().any(|old| old == *line));
        new.for_each(|line| ui::say(format!("  {app}: {line:.300}")));
        *shown = log;
    }

    /// Finds out why a pod is not ready: from the application's response to a probe, or from the
    /// pod's last event.
    async fn examine(&self, wait: &Wait, is_urgent: bool) -> (Outlook, String) {
        let why = wait.why.clone();
        match &wait.state {
            PodState::Blocked | PodState::Stops => (Outlook::Stuck, why),
            PodState::Finishes => (Outlook::Progressing, why),
            PodState::Unscheduled => {
                let makes_room = self.hurry(Hurry::Room).await;
                (if makes_room { Outlook::Progressing } else { Outlook::Stuck }, why)
            }
            PodState::Runs { probe } if probe.is_empty() => (Outlook::Progressing, why),
            PodState::Runs { probe } => {
                let probe = probes::report(probe);
                let output =
                    self.kubectl(&[&["exec", &wait.pod, "--"], probe.as_slice()].concat()).await;
                let output = output.unwrap_or_default();
                let outlook = match ProbeResult::parse(&output) {
                    // The server works, but has no such page.
                    ProbeResult::Status(400..500) => Outlook::Stuck,
                    // Servers that are still starting answer 502 or 503.
                    ProbeResult::Status(500) if is_urgent => Outlook::Stuck,
                    // Kubernetes has yet to notice that.
                    ProbeResult::Status(0..400) => return (Outlook::Progressing, why),
                    ProbeResult::LocalOnly => Outlook::Failed,
                    ProbeResult::Status(_) | ProbeResult::NoAnswer => Outlook::Progressing,
                };
                (outlook, if output.trim().is_empty() { why } else { output.trim().to_owned() })
            }
            PodState::Starts => {
                let of_pod = format!("involvedObject.name={}", wait.pod);
                let events = self.list(&[Kind::Event], Selector::fields(&of_pod)).await;
                let events = Objects::of(&events.unwrap_or_default()).events;
                let Some(last) = events.iter().max_by_key(|it| &it.last_timestamp) else {
                    return (Outlook::Stuck, why);
                };
                let is_pulling = last.reason.or_empty() == "Pulling";
                let outlook = if is_pulling { Outlook::Progressing } else { Outlook::Stuck };
                (outlook, format!("{why} (last event: {})", last.message.or_empty()))
            }
        }
    }
}

/// Runs `kubectl` on this terminal, and returns its exit status.
pub async fn kubectl_on_terminal(
    session: &Session,
    arguments: Vec<String>,
) -> Result<ExitCode, CommandError> {
    let command = kubectl().args(arguments).into_argv();
    session.shell(&server(session).await?.name, &command).await.map(ExitCode::from)
}

/// Returns the command for a control plane node that prints the lines of an application's running
/// replicas.
pub fn logs_command(app: &AppName, lines: u32, follow: bool) -> Vec<String> {
    // Pods must not control the terminal.
    let filter =
        r#"set -o pipefail; "$@" | LC_ALL=C.UTF-8 sed -u 's/\t/    /g; s/[[:cntrl:]]/?/g'"#;
    let logs = kubectl().args(["logs", "--prefix", "--max-log-requests=1000"]);
    let logs = logs.args([format!("--selector=app={app}"), format!("--tail={lines}")]);
    let logs = logs.args(follow.then_some("--follow"));
    Command::new("bash").args(["-c", filter, "bash"]).args(logs.into_argv()).into_argv()
}

/// Returns a control plane node whose API answers.
pub async fn server(session: &Session) -> Result<&Node, CommandError> {
    let ask = |node| require_ready(session, node);
    Ok(Box::pin(first_to_answer(session, Duration::from_secs(2), ask)).await?.0)
}

/// An API server that is not ready lists dozens of checks, which `ennead status` tells better.
async fn require_ready(session: &Session, node: &Node) -> Result<(), CommandError> {
    let ready = kubectl().args(["get", "--raw=/readyz", "--request-timeout=20s"]);
    let output = session.pool().run(&node.name, &ready).await.or_exit(Exit::ApplyFailed)?;
    if output.success() {
        return Ok(());
    }
    Err(CommandError::failed(format!("the API server of {} is not ready", node.name)))
}

/// Asks the nodes of the control plane in their order, and returns the first answer. Each has a
/// head start on the next. So all rollouts run on the same node if they can, and contend for its
/// lock, as those of deploy keys do.
pub(crate) async fn first_to_answer<'a, T, F: Future<Output = Result<T, CommandError>>>(
    session: &'a Session,
    head_start: Duration,
    ask: impl Fn(&'a Node) -> F,
) -> Result<(&'a Node, T), CommandError> {
    let mut waiting = session.running(kubernetes::NAME).await?.into_iter();
    if waiting.len() == 0 {
        let message = "no running server has a Kubernetes control plane";
        return Err(CommandError::usage(message).hint("see `ennead status`"));
    }

    let (mut asked, mut problems) = (FuturesUnordered::new(), Vec::new());
    loop {
        if let Some(node) = waiting.next() {
            let answer = ask(node);
            asked.push(async move { (node, answer.await) });
        }
        let limit = if waiting.len() == 0 { TELL_EVERY } else { head_start };
        match timeout(limit, asked.next()).await {
            Some(Some((node, Ok(answer)))) => return Ok((node, answer)),
            Some(Some((_, Err(error)))) => problems.push(error.message),
            Some(None) => break,
            None if limit == TELL_EVERY => say_with_time("waiting for Kubernetes"),
            None => {}
        }
    }

    let message = format!("the Kubernetes API does not answer: {}", problems.join("; "));
    Err(CommandError::failed(message).hint("see `ennead status`"))
}
