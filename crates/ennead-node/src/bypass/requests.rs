//! Users' requests, on a load balancer.
//!
//! HAProxy's checks stop only new requests to a dead worker. When the kernel closes a connection,
//! HAProxy repeats its GET elsewhere, and fails other requests. `shutdown-sessions` would repeat
//! nothing, and would also cut replicas that are finishing their requests.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;
use std::time::Duration;

use ennead_components::haproxy::Server;
use ennead_components::kubernetes::NODE_PORTS;
use ennead_host::Command;
use ennead_host::clock::Stopwatch;
use tokio::sync::watch::Receiver;

use super::{CLOSE, State, States, are_healthy, execute, unreachable, wait_for_change};
use crate::haproxy::{Haproxy, HaproxyError};
use crate::world::World;

/// Short, because a drained worker must serve again as soon as it has the last replica.
const INTERVAL: Duration = Duration::from_millis(250);
const IDLE_INTERVAL: Duration = Duration::from_mins(1);
/// How long requests wait if all workers are silent: none could repeat them, and a tunnel may only
/// be restarting.
const PATIENCE: Duration = Duration::from_secs(10);

/// Never returns.
pub(super) async fn steer(world: &dyn World, mut changes: Receiver<States>) {
    let mut closed = BTreeSet::new();
    // An earlier process may have left servers drained.
    let mut is_clean = false;
    let mut last_answer = Stopwatch::start();

    loop {
        let states = changes.borrow_and_update().clone();
        if !is_clean || !are_healthy(&states) {
            let drained = drain(world, &states).await.inspect_err(|error| tracing::debug!(%error));
            is_clean = drained.is_ok() && are_healthy(&states);
        }

        let (first, last) = NODE_PORTS.into_inner();
        let before = std::mem::take(&mut closed);
        let are_all_silent = unreachable(&states).count() == states.len();
        let is_patient = are_all_silent && last_answer.elapsed() < PATIENCE;
        for address in unreachable(&states).filter(|_| !is_patient).map(|worker| worker.address) {
            let filter = format!("dst {address} and dport >= :{first} and dport <= :{last}");
            if before.contains(&address) || close(world, filter).await.is_some() {
                closed.insert(address);
            }
        }

        let is_idle = is_clean && are_healthy(&states);
        wait_for_change(&mut changes, if is_idle { IDLE_INTERVAL } else { INTERVAL }).await;
        if !are_all_silent {
            last_answer = Stopwatch::start();
        }
    }
}

async fn drain(world: &dyn World, states: &States) -> Result<(), HaproxyError> {
    let haproxy = Haproxy::public(world);
    let servers = haproxy.servers().await?;
    let state_of = |name: &str| {
        let found = states.iter().find(|(worker, _)| worker.name.as_str() == name);
        found.map_or(State::Healthy, |(_, state)| *state)
    };

    for Change { server, address, mode } in changes(&servers, state_of) {
        let command = format!("set server {server} state {}", mode.word());
        let answer = haproxy.ask(&command).await?;
        tracing::info!(command, answer = answer.trim(), "told the load balancer");
        if mode == Mode::Off
            && let Some(filter) = connections_to(&address, states)
        {
            let _ = close(world, filter).await;
        }
    }
    Ok(())
}

/// Returns the filter for connections to `IP:PORT`, if guards blame that worker. The address comes
/// from a process that strangers talk to, and root closes whatever the filter matches.
fn connections_to(address: &str, states: &States) -> Option<String> {
    let address: SocketAddrV4 = address.parse().ok()?;
    let (_, state) = states.iter().find(|(worker, _)| worker.address == *address.ip())?;
    (*state == State::Partitioned).then(|| format!("dst {address}"))
}

async fn close(world: &dyn World, filter: String) -> Option<String> {
    execute(world, Command::from_argv(&CLOSE.map(str::to_owned)).arg(filter)).await
}

/// Which requests a server of HAProxy gets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mode {
    Ready,
    /// Only those of sticky sessions.
    Drained,
    Off,
}

impl Mode {
    /// Returns `None` for a state that this daemon cannot have set.
    /// Source: HAProxy 3.0 management guide, "show servers state".
    fn of(server: &Server) -> Option<Self> {
        match server.admin_state {
            0 => Some(Self::Ready),
            8 => Some(Self::Drained),
            1 => Some(Self::Off),
            _ => None,
        }
    }

    fn word(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Drained => "drain",
            Self::Off => "maint",
        }
    }
}

struct Change {
    /// `BACKEND/NAME`
    server: String,
    /// `IP:PORT`
    address: String,
    mode: Mode,
}

/// Returns the changes after which a server is avoided only if a better one of its backend is up.
fn changes(servers: &[Server], state_of: impl Fn(&str) -> State) -> Vec<Change> {
    // Servers without checks follow another one.
    let checked = servers.iter().filter(|server| server.has_checks());
    let steered: Vec<(&Server, Mode)> =
        checked.filter_map(|it| Some((it, Mode::of(it)?))).collect();

    let mut changes = Vec::new();
    for &(server, old) in &steered {
        let state = state_of(&server.name);
        let has_better = steered.iter().any(|(other, _)| {
            other.backend == server.backend && other.is_up && state_of(&other.name) < state
        });
        let mode = match state {
            _ if !has_better => Mode::Ready,
            State::Partitioned => Mode::Off,
            _ => Mode::Drained,
        };
        if mode != old {
            changes.push(Change { server: server.path(), address: server.address.clone(), mode });
        }
    }
    // A backend must never be without a server.
    changes.sort_by_key(|change| change.mode);
    changes
}

#[cfg(test)]
mod tests {
    use ennead_components::bypass::Worker;

    use super::*;

    #[test]
    fn haproxy_can_have_only_connections_to_a_partitioned_worker_closed() {
        let worker = |name: &str, last| {
            let address = [10, 0, 0, last].into();
            Worker { name: name.parse().unwrap(), address, is_far: false, pods: None }
        };
        let states = vec![(worker("n1", 1), State::Partitioned), (worker("n2", 2), State::Healthy)];

        assert_eq!(connections_to("10.0.0.1:30001", &states).unwrap(), "dst 10.0.0.1:30001");
        for address in ["10.0.0.2:30001", "10.0.0.9:2379", "10.0.0.1/0:5432", "10.0.0.1:*"] {
            assert_eq!(connections_to(address, &states), None, "{address}");
        }
    }

    #[test]
    fn a_lossy_worker_is_avoided_only_while_a_better_one_serves() {
        use State::{Healthy, Lossy, Partitioned};

        for (states, first, second, expected) in [
            ([Lossy, Healthy], "2 0", "2 0", Some(Mode::Drained)),
            ([Lossy, Healthy], "2 8", "2 0", None),
            ([Lossy, Healthy], "2 8", "0 0", Some(Mode::Ready)),
            ([Lossy, Lossy], "2 0", "2 0", None),
            ([Healthy, Healthy], "2 8", "2 0", Some(Mode::Ready)),
            ([Partitioned, Healthy], "2 8", "2 0", Some(Mode::Off)),
            ([Partitioned, Healthy], "0 1", "2 0", None),
            ([Partitioned, Healthy], "0 1", "0 0", Some(Mode::Ready)),
        ] {
            let servers = format!(
                "# be_name srv_name srv_addr srv_op_state srv_admin_state srv_check_state srv_port\n\
                 a n1 10.0.0.1 {first} 6 30001\n\
                 a n2 10.0.0.2 {second} 6 30001\n\
                 probe n1 10.0.0.1 2 0 0 30001\n\
                 probe n2 10.0.0.2 2 0 0 30001\n"
            );
            let found =
                changes(&Server::parse_all(&servers), |name| states[usize::from(name == "n2")]);
            let found: Vec<_> =
                found.iter().map(|it| (&*it.server, &*it.address, it.mode)).collect();
            assert_eq!(found, expected.map(|it| ("a/n1", "10.0.0.1:30001", it)).as_slice());
        }
    }
}
