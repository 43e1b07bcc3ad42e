//! Replaces pods at once if their Kubernetes worker has lost power.
//!
//! Kubernetes waits for a silent worker, because it cannot know whether the worker's pods still
//! run. If the cloud says that the server is off, they do not, and the taint `out-of-service` tells
//! Kubernetes. The guard never switches a worker off for this. If a worker is silent but not off,
//! Kubernetes' own timeouts apply, unless it has [volumes](super::volumes).

use std::sync::Arc;
use std::time::Duration;

use ennead_components::ComponentAction as _;
use ennead_components::kubernetes::{self, API_PORT, kubectl};
use ennead_guard::message::ServerStatus;
use ennead_guard::{ServerId, heartbeat};
use ennead_host::clock::{Stopwatch, pause_for};
use ennead_host::{Command, HostError};
use ennead_model::NodeName;
use futures::future::join_all;
use tokio::time::timeout;

use super::cloud::Cloud;
use super::tasks::Tasks;
use crate::world::World;

/// Port of kube-proxy's health check. A refused connection counts as an answer too, because it
/// shows that the node is alive.
const PORT: u16 = 10256;
/// Interval between checks, and timeout for an answer.
const INTERVAL: Duration = Duration::from_millis(500);
/// The time since a worker's last heartbeat at which the next one is overdue.
const OVERDUE_MS: u64 = heartbeat::CALM_EVERY_MS + 150;
/// Failed checks before the cloud is queried.
const MISSES: u32 = 2;
/// How many queries about a worker may follow each other quickly. After as many failed checks,
/// Kubernetes has moved the pods itself.
const QUICK_QUERIES: u32 = 40;
/// The interval of further queries, at which the quick ones also become available again. Otherwise,
/// a partition or a worker that loses packets would use up the project's requests.
const SELDOM: Duration = Duration::from_secs(30);
/// Additional pause after Kubernetes could not be updated.
const RETRY: Duration = Duration::from_secs(2);
/// Timeout for `kubectl`.
const COMMAND_MAX: Duration = Duration::from_secs(10);

/// The taint that makes Kubernetes remove a node's pods and start no new ones there.
const TAINT: &str = "node.kubernetes.io/out-of-service";

/// Limits the queries to the cloud about one worker, like a leaky bucket. An answer of the worker
/// does not reset this: one that loses packets keeps answering now and then.
#[derive(Default)]
struct Queries {
    /// Each query adds [`SELDOM`], and time takes it away.
    debt: Duration,
    last: Option<Stopwatch>,
}

impl Queries {
    /// Returns false also if no query is allowed now.
    async fn is_off(&mut self, cloud: &Cloud, server: ServerId) -> bool {
        let waited = self.last.map_or(Duration::MAX, |last| last.elapsed());
        let debt = self.debt.saturating_sub(waited);
        let may_hurry = debt < SELDOM * (QUICK_QUERIES - 1) && !cloud.are_requests_scarce();
        if !may_hurry && waited < SELDOM {
            return false;
        }

        (self.debt, self.last) = (debt + SELDOM, Some(Stopwatch::start()));
        cloud.server(server).await == Some(ServerStatus::Off)
    }
}

/// Watches all workers. Never returns.
pub(crate) async fn watch(tasks: Arc<Tasks>) {
    join_all(tasks.config.workers.keys().map(|worker| watch_one(&tasks, worker))).await;
}

async fn watch_one(tasks: &Tasks, worker: &NodeName) {
    let Some(config) = tasks.config.workers.get(worker) else { return };
    let world = &*tasks.world;
    let (address, own_address) = (config.address.to_string(), tasks.config.address.to_string());
    let (mut missed, mut was_heard) = (0_u32, false);
    let mut queries = Queries::default();
    // Unknown at first: another guard, or this one before a restart, may have set the taint.
    let mut is_tainted = None;

    loop {
        // A worker that sends heartbeats is not asked. Their end counts as one more failed check.
        let silence_ms = tasks.heartbeats().silence_ms(tasks.now_ms(), worker);
        let until_overdue = silence_ms.filter(|ms| *ms < OVERDUE_MS).map(|ms| OVERDUE_MS - ms);
        let is_heard = until_overdue.is_some();
        let answers = is_heard || answers_connection(world, &address).await;
        missed = if answers { 0 } else { missed.saturating_add(1 + u32::from(was_heard)) };
        was_heard = is_heard;

        let is_suspect = missed >= MISSES && is_tainted != Some(true);
        let is_off = is_suspect && queries.is_off(&tasks.cloud, config.server).await;

        // A worker that is silent but not known to be off keeps whatever taint it has.
        if (answers || is_off) && is_tainted != Some(is_off) {
            // Check that the API server listens. Otherwise, after a boot, `kubectl` would run
            // repeatedly with the guard's priority.
            let api = timeout(INTERVAL, world.connect(&own_address, API_PORT));
            if matches!(api.await, Ok(Ok(()))) && taint(world, worker, is_off).await {
                is_tainted = Some(is_off);
            } else {
                pause_for(RETRY).await;
            }
        }

        // A first miss is checked again at once.
        if missed != 1 {
            pause_for(until_overdue.map_or(INTERVAL, Duration::from_millis)).await;
        }
    }
}

async fn answers_connection(world: &dyn World, address: &str) -> bool {
    match timeout(INTERVAL, world.connect(address, PORT)).await {
        Ok(Ok(())) => true,
        Ok(Err(error)) => error.kind() == std::io::ErrorKind::ConnectionRefused,
        Err(_) => false,
    }
}

/// Sets or removes the taint. Returns false if the caller must retry.
async fn taint(world: &dyn World, worker: &NodeName, is_off: bool) -> bool {
    let updated =
        if is_off { add_taint(world, worker).await } else { remove_taint(world, worker).await };
    if let Err(error) = &updated {
        tracing::warn!(%worker, is_off, %error, "could not update the taint of the worker");
    }
    updated.is_ok()
}

async fn add_taint(world: &dyn World, worker: &NodeName) -> Result<(), HostError> {
    let taint = format!("{TAINT}=nodeshutdown:NoExecute");
    let add = kubectl().args(["taint", "nodes", worker.as_str(), &taint, "--overwrite"]);
    world.run(&add.deadline(COMMAND_MAX)).await?;
    tracing::info!(%worker, is_off = true, "updated the taint of the worker");
    Ok(())
}

async fn remove_taint(world: &dyn World, worker: &NodeName) -> Result<(), HostError> {
    // Nothing waits for the removal, so it runs with low priority.
    let slowly = || {
        Command::new("nice").args(["-n", "20"]).args(kubectl().into_argv()).deadline(COMMAND_MAX)
    };

    // A worker that has not joined yet has no taint either.
    let list = slowly().args(["get", "nodes", worker.as_str(), "--ignore-not-found"]);
    let keys = world.run(&list.arg("--output=jsonpath={.spec.taints[*].key}")).await?;
    if !keys.stdout_text().split_whitespace().any(|key| key == TAINT) {
        return Ok(());
    }

    world.run(&slowly().args(["taint", "nodes", worker.as_str(), &format!("{TAINT}-")])).await?;
    tracing::info!(%worker, is_off = false, "updated the taint of the worker");
    spread_soon(world).await;
    Ok(())
}

/// Spreads replicas once a worker that is back has had time to become ready. Until then, all
/// replicas of an application may be on one node. If this fails, a timer does it ten minutes later.
async fn spread_soon(world: &dyn World) {
    let later = Command::new("systemd-run").args([
        "--collect",
        "--on-active=30s",
        // Each time moves one replica, and several workers may have returned together.
        "--timer-property=OnActiveSec=75s",
        "--timer-property=OnActiveSec=120s",
        "--timer-property=AccuracySec=1s",
    ]);
    let spread = later.args(kubernetes::Action::SpreadNow.command().into_argv());
    if let Err(error) = world.run(&spread.deadline(COMMAND_MAX)).await {
        tracing::warn!(%error, "replicas are not spread yet");
    }
}
