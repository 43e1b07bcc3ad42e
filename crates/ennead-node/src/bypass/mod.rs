//! `ennead node bypass`: keeps traffic away from workers that are dead or have a bad network.
//!
//! Each node judges for itself, and changes only its own traffic to applications. So this needs
//! neither a guard nor a majority, and a mistake ends no pod.

mod calls;
mod ping;
mod requests;
mod rules;

use std::time::Duration;

use ennead_components::bypass::{Settings, Worker};
use ennead_guard::status::Faults;
use ennead_host::Command;
use ennead_host::clock::pause_for;
use tokio::sync::watch;

use crate::disks::read_json;
use crate::problem::chain;
use crate::world::{RealWorld, World};
use ping::{Pinger, State};

const COMMAND_MAX: Duration = Duration::from_secs(5);
/// The command that closes the connections that match a filter.
const CLOSE: [&str; 5] = ["ss", "--kill", "--no-header", "--tcp", "--numeric"];

type States = Vec<(Worker, State)>;

/// Runs until the process is stopped. `path` is the file with the [`Settings`].
pub async fn run(path: &str) -> std::io::Result<()> {
    let settings = read_json::<Settings>(path).map_err(|it| std::io::Error::other(it.error))?;
    let missing = || std::io::Error::other(format!("{path} is missing: run `ennead up`"));
    let settings = settings.ok_or_else(missing)?;
    run_in(&RealWorld, &settings).await;
    Ok(())
}

/// Never returns.
pub(crate) async fn run_in(world: &dyn World, settings: &Settings) {
    let states: States = settings.workers.iter().map(|it| (it.clone(), State::Healthy)).collect();
    let (sender, states) = watch::channel(states);
    let steer = async {
        match &settings.login {
            Some(login) => Box::pin(calls::steer(world, login, states)).await,
            None => Box::pin(requests::steer(world, states)).await,
        }
    };
    tokio::join!(check_workers(world, settings, &sender), steer);
}

async fn check_workers(world: &dyn World, settings: &Settings, sender: &watch::Sender<States>) {
    let mut pingers: Vec<_> = settings.workers.iter().map(|_| Pinger::default()).collect();
    let mut faults = Faults::default();

    for round in (0..ping::PER_SECOND).cycle() {
        if round == 0 {
            faults = crate::guard::faults(world);
        }

        sender.send_if_modified(|states| {
            let mut has_changed = false;
            for ((worker, old), pinger) in states.iter_mut().zip(&mut pingers) {
                let by_pings = pinger.round(world, settings.address, worker.address);
                let state = by_pings.max(by_heartbeats(&faults, worker));
                if state != *old {
                    tracing::info!(worker = %worker.name, ?state, "its network has changed");
                    (*old, has_changed) = (state, true);
                }
            }
            has_changed
        });
        pause_for(Duration::from_secs(1) / ping::PER_SECOND).await;
    }
}

fn by_heartbeats(faults: &Faults, worker: &Worker) -> State {
    if faults.bad_network.contains(&worker.name) {
        State::Partitioned
    } else if faults.unreliable.contains(&worker.name) {
        State::Lossy
    } else {
        State::Healthy
    }
}

fn are_healthy(states: &States) -> bool {
    states.iter().all(|(_, state)| *state == State::Healthy)
}

fn unreachable(states: &States) -> impl Iterator<Item = &Worker> {
    states.iter().filter(|(_, state)| *state == State::Unreachable).map(|(worker, _)| worker)
}

/// Waits until the value changes, but no longer than `limit`.
async fn wait_for_change<T>(value: &mut watch::Receiver<T>, limit: Duration) {
    tokio::select! {
        biased;
        Ok(()) = value.changed() => {}
        () = pause_for(limit) => {}
    }
}

/// Returns a command's output, or logs why it has failed.
async fn execute(world: &dyn World, command: Command) -> Option<String> {
    let result = world.run(&command.deadline(COMMAND_MAX)).await;
    let output = result.inspect_err(|error| tracing::warn!("{}", chain(error))).ok()?;
    Some(output.stdout_text())
}
