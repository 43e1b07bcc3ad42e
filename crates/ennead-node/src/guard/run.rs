//! The daemon's life cycle, from reading its configuration to giving up its lease.

use std::collections::BTreeMap;
use std::net::SocketAddrV4;
use std::sync::Arc;
use std::time::Duration;

use camino::Utf8Path;
use ennead_guard::after_fence::{Balancers, Kernels, Postgres, Reaction};
use ennead_guard::config::Config;
use ennead_guard::words::domains;
use ennead_guard::{Guard, Settings, Watched};
use ennead_host::clock::wait_until;
use ennead_host::files;
use ennead_model::{ComponentName, components};
use tokio::net::UdpSocket;
use tokio::sync::mpsc::{self, UnboundedReceiver};
use tokio::task::{JoinError, JoinSet};
use tokio::time::{MissedTickBehavior, interval, timeout};

use super::cloud::Cloud;
use super::daemon::Daemon;
use super::echo::Port;
use super::heartbeats::Monitor;
use super::keys::KeyNames;
use super::load::GuardError;
use super::reach::{Prober, Probes, RealProbes};
use super::store::Store;
use super::tasks::{TaskEvent, Tasks};
use super::{dead_workers, follow_primary, leader, switchover, volumes};
use crate::etcd::{Etcd, EtcdError, TlsFiles};
use crate::notify;
use crate::world::{RealWorld, World};
use sd_notify::NotifyState;

/// The component that reacts to a fence by marking the dead node's servers as down.
const BALANCER: &ComponentName = components::HAPROXY;

/// The component that reacts to a fence by making kernels refuse connections to the dead node: the
/// guard itself.
const GUARD: &ComponentName = components::GUARD;

/// Interval between updates of the status file, and between notifications to systemd.
pub(super) const STATUS_EVERY: Duration = Duration::from_secs(1);

/// Timeout for revoking the guard's own lease at the end.
const REVOKE_MAX: Duration = Duration::from_secs(1);

/// Runs the guard until `stop` completes. Then it revokes the guard's lease, which ends its
/// leadership. `status` is the path of its status file; see [`super::STATUS_PATH`].
///
/// # Errors
/// [`GuardError`] if it cannot start, or if one of its loops panics. Problems with etcd, the cloud
/// or nodes are reported as evidence, not as errors.
pub async fn run(
    config: Config,
    status: &Utf8Path,
    stop: impl Future<Output = ()>,
) -> Result<(), GuardError> {
    if let Some(dir) = status.parent() {
        files::make_directory(dir)?;
    }

    let probes = RealProbes::new(&config)
        .map_err(|error| GuardError::Tls { why: crate::problem::chain(&error) })?;
    let surroundings = Surroundings {
        world: Arc::new(RealWorld),
        port: Box::new(listen(SocketAddrV4::new(config.address, config.echo_port)).await?),
        etcd: connect(&config)?,
        probes: Box::new(probes),
    };
    run_in(surroundings, config, status, stop).await
}

/// Everything outside its process that a guard uses.
pub(crate) struct Surroundings {
    pub(crate) world: Arc<dyn World>,
    pub(crate) port: Box<dyn Port>,
    pub(crate) etcd: Etcd,
    pub(crate) probes: Box<dyn Probes>,
}

/// Like [`run`], in any surroundings.
pub(crate) async fn run_in(
    surroundings: Surroundings,
    config: Config,
    status: &Utf8Path,
    stop: impl Future<Output = ()>,
) -> Result<(), GuardError> {
    let Surroundings { world, port, etcd, probes } = surroundings;
    let (sender, events) = mpsc::unbounded_channel();
    let guard = guard(&config);
    let tasks = Arc::new(Tasks {
        store: Arc::new(store(&config, etcd)),
        cloud: cloud(&config, Arc::clone(&world)),
        prober: Prober::new(&config, probes),
        monitor: Arc::new(Monitor::new(Arc::clone(&world), config.heartbeats())),
        world,
        config,
        sender,
    });

    let mut loops = JoinSet::new();
    loops.spawn(Arc::clone(&tasks.monitor).run(port));
    loops.spawn(switchover::watch(Arc::clone(&tasks)));
    loops.spawn(dead_workers::watch(Arc::clone(&tasks)));
    loops.spawn(volumes::watch(Arc::clone(&tasks)));
    loops.spawn(leader::keep_apart(Arc::clone(&tasks)));
    loops.spawn(follow_primary::follow(Arc::clone(&tasks)));
    let warming = Arc::clone(&tasks);
    loops.spawn(async move { warming.cloud.keep_warm().await });

    let mut daemon = Daemon::new(Arc::clone(&tasks), guard);
    notify(NotifyState::Ready);

    let ended = tokio::select! {
        biased;
        () = run_loop(&mut daemon, events, &tasks, status, stop) => Ok(()),
        error = first_panic(&mut loops) => Err(GuardError::Task { why: error.to_string() }),
    };

    notify(NotifyState::Stopping);
    loops.abort_all();
    if let Some(lease) = daemon.lease() {
        let revoked = timeout(REVOKE_MAX, tasks.store.etcd.revoke(lease)).await;
        if !matches!(revoked, Ok(Ok(()))) {
            tracing::warn!("this guard's lease was not revoked; it will expire");
        }
    }
    ended
}

/// Waits until a loop panics. Without it, the guard would look healthy and not do its work. Loops
/// that have nothing to do on this node just return.
async fn first_panic(loops: &mut JoinSet<()>) -> JoinError {
    while let Some(ended) = loops.join_next().await {
        if let Err(error) = ended {
            return error;
        }
    }
    std::future::pending().await
}

/// Resets the count of fences in the last ten minutes. Use it when their cause is known.
pub async fn reset_fence_count(config: &Config) -> Result<(), GuardError> {
    let store = store(config, connect(config)?);
    until_written(|| store.reset_fence_count()).await
}

/// Keeps all guards from fencing for some seconds, or with 0, ends that. Maintenance that people
/// have declared stays.
pub async fn hold(config: &Config, seconds: u32) -> Result<(), GuardError> {
    let store = store(config, connect(config)?);
    until_written(|| store.hold(seconds)).await
}

/// Right after a deployment, etcd may need longer than the timeout of one request.
async fn until_written<F: Future<Output = Result<(), EtcdError>>>(
    write: impl Fn() -> F,
) -> Result<(), GuardError> {
    let written = wait_until(Duration::from_secs(15), Duration::from_millis(250), || async {
        write().await.map_err(|error| crate::problem::chain(&error))
    });
    written.await.map_err(|error| GuardError::Etcd { why: error.to_string() })
}

async fn run_loop(
    daemon: &mut Daemon,
    mut events: UnboundedReceiver<TaskEvent>,
    tasks: &Arc<Tasks>,
    status: &Utf8Path,
    stop: impl Future<Output = ()>,
) {
    let interval_ms = (tasks.config.timing.probe_every_ms / 3).max(1);
    let mut ticks = interval(Duration::from_millis(interval_ms));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut seconds = interval(STATUS_EVERY);
    seconds.set_missed_tick_behavior(MissedTickBehavior::Skip);

    let mut stop = std::pin::pin!(stop);
    loop {
        tokio::select! {
            // Answers that have arrived count before the time that has passed.
            biased;
            () = &mut stop => return,
            Some(event) = events.recv() => daemon.take(event),
            _ = ticks.tick() => daemon.tick(),
            _ = seconds.tick() => {
                notify(NotifyState::Watchdog);
                tasks.world.write_in_background(status, daemon.status().text());
            }
        }
    }
}

pub(super) async fn listen(address: SocketAddrV4) -> Result<UdpSocket, GuardError> {
    let bound = UdpSocket::bind(address).await;
    bound.map_err(|source| GuardError::Listen { address: address.to_string(), source })
}

fn guard(config: &Config) -> Guard {
    let mut sites = config.observers.clone();
    let databases = config.databases.iter();
    sites.extend(databases.map(|(node, database)| (node.clone(), database.site.clone())));
    let domains = domains(&sites);

    let mut nodes = BTreeMap::new();
    for (node, database) in &config.databases {
        if let Some(domain) = domains.get(node).cloned() {
            nodes.insert(node.clone(), Watched { server: database.server, domain });
        }
    }

    let observers = domains.into_iter().filter(|(node, _)| config.observers.contains_key(node));
    let settings = Settings {
        own: config.node.clone(),
        nodes,
        observers: observers.collect(),
        timing: config.timing.clone(),
    };

    let balancers = config.balancers.iter().cloned().collect();
    let reactions: Vec<Box<dyn Reaction>> = vec![
        Box::new(Postgres),
        Box::new(Balancers::new(BALANCER.clone(), balancers)),
        Box::new(Kernels::new(GUARD.clone(), config.observers.keys().cloned().collect())),
    ];
    Guard::new(Arc::new(settings), reactions.into())
}

fn cloud(config: &Config, world: Arc<dyn World>) -> Cloud {
    let (endpoint, token) = (config.cloud.endpoint.clone(), config.cloud.token.clone());
    let servers = config.databases.iter().map(|(name, it)| (it.server, name.clone())).collect();
    Cloud::new(world, endpoint, token, servers, Duration::from_millis(config.timing.api_ms))
}

fn connect(config: &Config) -> Result<Etcd, GuardError> {
    let failed = |why| GuardError::Tls { why };
    let tls = TlsFiles::read(&config.etcd).map_err(failed)?;
    let etcd_max = Duration::from_millis(config.timing.etcd_ms);
    Etcd::new(&config.etcd.endpoints, &tls, etcd_max).map_err(failed)
}

fn store(config: &Config, etcd: Etcd) -> Store {
    Store { etcd, keys: KeyNames::new(&config.scope), own: config.node.clone() }
}
