//! Runs the real loops of `entry`, `bypass` and the guard on all nodes of a spec at once, in
//! simulated time. Each node reads the files that its components declare.
//!
//! ```text
//! layout.rs      the nodes, their addresses and their files
//! network.rs     faults, and which packets arrive
//! node.rs        the world as one node's daemons see it
//! etcd.rs, patroni.rs, haproxy.rs, keepalived.rs, kubernetes.rs, cloud.rs    the other programs
//! visitors.rs    browsers, whose requests call a service and write to the database
//! cases/         single stories, and every fault on every preset
//! ```
//! The same seed gives the same run. `docs/design.md#the-simulation` says where the models are
//! kinder than the real programs.
#![expect(clippy::unwrap_used, clippy::panic, reason = "only tests use this")]

mod cases;
mod cloud;
mod etcd;
mod haproxy;
mod keepalived;
mod kubernetes;
mod layout;
mod network;
mod node;
mod patroni;
mod state;
mod visitors;

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use ennead_components::bypass::Settings;
use ennead_guard::config::Config as GuardConfig;
use ennead_host::clock::{Stopwatch, pause_for};
use tokio::task::JoinSet;

use crate::etcd::Etcd;
use crate::guard::{self, STATUS_PATH, Surroundings};
use crate::{bypass, entry};
use layout::{Layout, NodeId};
use network::Fault;
use node::NodeWorld;
use state::{Power, State};

/// The models act at this interval. The daemons have their own timers.
const TICK: Duration = Duration::from_millis(250);
/// After this time, the guards exchange heartbeats and may fence.
const START: Duration = Duration::from_secs(25);

/// What all nodes share.
struct Platform {
    layout: Layout,
    clock: Stopwatch,
    state: Mutex<State>,
}

impl Platform {
    /// All tasks share one thread, so never hold this while waiting, or twice.
    fn state(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.try_lock().expect("the state is locked twice");
        state.now = self.clock.elapsed();
        state
    }
}

/// A running platform. It needs a runtime whose clock is paused.
struct Simulation {
    platform: Arc<Platform>,
    seed: u64,
    /// The daemons of each node, and the boot that has started them.
    daemons: Vec<(u32, JoinSet<()>)>,
}

impl Simulation {
    /// Starts a healthy platform, and runs it until all daemons are at work.
    async fn start(layout: Layout, seed: u64) -> Self {
        let state = Mutex::new(State::new(&layout, seed));
        let daemons = layout.nodes.iter().map(|_| (0, JoinSet::new())).collect();
        let platform = Arc::new(Platform { layout, clock: Stopwatch::start(), state });

        let mut simulation = Self { platform, seed, daemons };
        simulation.run_for(START).await;
        simulation.state().begin_to_count();
        simulation
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.platform.state()
    }

    fn layout(&self) -> &Layout {
        &self.platform.layout
    }

    fn cause(&self, node: NodeId, fault: Fault) {
        self.state().cause(node, fault);
    }

    async fn run_for(&mut self, time: Duration) {
        for _ in 0..time.as_millis() / TICK.as_millis() {
            self.state().tick();
            for node in 0..self.daemons.len() {
                self.follow_power(node);
            }
            pause_for(TICK).await;
        }
    }

    /// Starts a node's daemons after a boot, and ends them when it has lost power.
    fn follow_power(&mut self, node: NodeId) {
        let (power, boot) = {
            let state = self.state();
            (state.nodes[node].power, state.nodes[node].boot)
        };
        let (started, daemons) = &mut self.daemons[node];
        if let Some(Err(error)) = daemons.try_join_next() {
            std::panic::resume_unwind(error.into_panic());
        }

        if power != Power::Running {
            *daemons = JoinSet::new();
        } else if *started != boot {
            *started = boot;
            let world = NodeWorld { platform: Arc::clone(&self.platform), node, boot };
            let declared = &self.platform.layout.nodes[node];
            if let Some(config) = &declared.guard {
                daemons.spawn(run_guard(world.clone(), config.clone()));
            }
            if let Some(config) = &declared.heartbeats {
                let (world, port) = (Arc::new(world.clone()), Box::new(world.clone()));
                daemons.spawn(guard::send_heartbeats_in(world, port, config.clone()));
            }
            if let Some(config) = &declared.entry {
                daemons.spawn(run_entry(world.clone(), config.clone()));
            }
            for settings in [&declared.requests, &declared.calls].into_iter().flatten() {
                daemons.spawn(run_bypass(world.clone(), Arc::clone(settings)));
            }
        }
    }

    /// Fails the test with the seed and the timeline, unless this holds.
    #[track_caller]
    fn expect(&self, holds: bool, what: &str) {
        assert!(holds, "expected: {what}\n{}", self.report());
    }

    fn report(&self) -> String {
        format!("seed {}\n{}", self.seed, self.state().timeline.join("\n"))
    }
}

/// Like systemd, this starts a guard again that has ended.
async fn run_guard(world: NodeWorld, config: GuardConfig) {
    let deadline = Duration::from_millis(config.timing.etcd_ms);
    loop {
        let surroundings = Surroundings {
            world: Arc::new(world.clone()),
            port: Box::new(world.clone()),
            etcd: connect(&world, &config.etcd.endpoints, deadline),
            probes: Box::new(world.clone()),
        };
        let stop = std::future::pending();
        let ended = guard::run_in(surroundings, config.clone(), STATUS_PATH.into(), stop).await;
        world.note(&format!("its guard has ended: {ended:?}"));
        pause_for(Duration::from_secs(1)).await;
    }
}

async fn run_entry(world: NodeWorld, config: entry::Config) {
    let etcd = Arc::new(connect(&world, &config.etcd.endpoints, entry::ETCD_MAX));
    entry::fail_over(&world, &config, &etcd, &AtomicBool::new(false), &entry::Board::new()).await;
}

async fn run_bypass(world: NodeWorld, settings: Arc<Settings>) {
    bypass::run_in(&world, &settings).await;
}

fn connect(world: &NodeWorld, endpoints: &[String], deadline: Duration) -> Etcd {
    Etcd::over(Box::new(etcd::Connections::new(world.clone(), deadline)), endpoints, deadline)
}
