//! Users' requests, on a load balancer.
//!
//! HAProxy's checks stop only new requests to a dead worker. When the kernel closes a connection,
//! HAProxy repeats its GET elsewhere, and fails other requests. `shutdown-sessions` would repeat
//! nothing, and would also cut replicas that are finishing their requests.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;
use std::time::Duration;

use ennead_components::haproxy::PUBLIC_SOCKET;
use ennead_components::kubernetes::NODE_PORTS;
use ennead_host::Command;
use ennead_host::clock::Stopwatch;
use tokio::sync::watch::Receiver;

use super::{CLOSE, State, States, are_well, execute, silent, wait_for_change};
use crate::guard::haproxy::{HaproxyError, ask};

/// Short, because a drained worker must serve again as soon as it has the last replica.
const INTERVAL: Duration = Duration::from_millis(250);
/// How long requests wait if all workers are silent: none could repeat them, and a tunnel may only
/// be restarting.
const PATIENCE: Duration = Duration::from_secs(10);

/// Never returns.
pub(super) async fn steer(mut changes: Receiver<States>) {
    let mut closed = BTreeSet::new();
    // An earlier process may have left servers drained.
    let mut is_clean = false;
    let mut last_answer = Stopwatch::start();

    loop {
        let states = changes.borrow_and_update().clone();
        if !is_clean || !are_well(&states) {
            let drained = drain(&states).await.inspect_err(|error| tracing::debug!(%error));
            is_clean = drained.is_ok() && are_well(&states);
        }

        let (first, last) = NODE_PORTS.into_inner();
        let before = std::mem::take(&mut closed);
        if silent(&states).count() < states.len() {
            last_answer = Stopwatch::start();
        }
        let is_patient =
            silent(&states).count() == states.len() && last_answer.elapsed() < PATIENCE;
        for address in silent(&states).filter(|_| !is_patient).map(|worker| worker.address) {
            let filter = format!("dst {address} and dport >= :{first} and dport <= :{last}");
            if before.contains(&address) || close(filter).await.is_some() {
                closed.insert(address);
            }
        }
        wait_for_change(&mut changes, INTERVAL).await;
    }
}

async fn drain(states: &States) -> Result<(), HaproxyError> {
    let servers = ask(PUBLIC_SOCKET.into(), "show servers state").await?;
    let state_of = |name: &str| {
        let found = states.iter().find(|(worker, _)| worker.name.as_str() == name);
        found.map_or(State::Well, |(_, state)| *state)
    };

    for Change { server, address, mode } in changes(&servers, state_of) {
        let command = format!("set server {server} state {}", mode.word());
        let answer = ask(PUBLIC_SOCKET.into(), &command).await?;
        tracing::info!(command, answer = answer.trim(), "told the load balancer");
        if mode == Mode::Off
            && let Some(filter) = connections_to(&address, states)
        {
            let _ = close(filter).await;
        }
    }
    Ok(())
}

/// Returns the filter for connections to `IP:PORT`, if guards blame that worker. The address comes
/// from a process that strangers talk to, and root closes whatever the filter matches.
fn connections_to(address: &str, states: &States) -> Option<String> {
    let address: SocketAddrV4 = address.parse().ok()?;
    let (_, state) = states.iter().find(|(worker, _)| worker.address == *address.ip())?;
    (*state == State::Blamed).then(|| format!("dst {address}"))
}

async fn close(filter: String) -> Option<String> {
    execute(Command::from_argv(&CLOSE.map(str::to_owned)).arg(filter)).await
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
/// Source: HAProxy 3.0 management guide, "show servers state".
fn changes(servers: &str, state_of: impl Fn(&str) -> State) -> Vec<Change> {
    let mut rows = Vec::new();
    for line in servers.lines() {
        let fields: Vec<&str> = line.split(' ').collect();
        let [_, backend, _, name, ip, operation, admin, ..] = fields[..] else { continue };
        let mode = match admin {
            "0" => Mode::Ready,
            "8" => Mode::Drained,
            "1" => Mode::Off,
            _ => continue,
        };
        // Servers without checks follow another one.
        if let Some(&[checks, .., port]) = fields.get(13..=18)
            && checks != "0"
        {
            rows.push((backend, name, operation == "2", mode, (ip, port)));
        }
    }

    let mut changes = Vec::new();
    for &(backend, name, _, old, (ip, port)) in &rows {
        let has_better = rows.iter().any(|&(its_backend, other, is_up, ..)| {
            its_backend == backend && is_up && state_of(other) < state_of(name)
        });
        let mode = match state_of(name) {
            _ if !has_better => Mode::Ready,
            State::Blamed => Mode::Off,
            _ => Mode::Drained,
        };
        if mode != old {
            let (server, address) = (format!("{backend}/{name}"), format!("{ip}:{port}"));
            changes.push(Change { server, address, mode });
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
    fn haproxy_can_have_only_connections_to_a_blamed_worker_closed() {
        let worker = |name: &str, last| {
            let address = [10, 0, 0, last].into();
            Worker { name: name.parse().unwrap(), address, is_far: false, pods: None }
        };
        let states = vec![(worker("n1", 1), State::Blamed), (worker("n2", 2), State::Well)];

        assert_eq!(connections_to("10.0.0.1:30001", &states).unwrap(), "dst 10.0.0.1:30001");
        for address in ["10.0.0.2:30001", "10.0.0.9:2379", "10.0.0.1/0:5432", "10.0.0.1:*"] {
            assert_eq!(connections_to(address, &states), None, "{address}");
        }
    }

    #[test]
    fn a_bad_worker_is_avoided_only_while_a_better_one_serves() {
        use State::{Bad, Blamed, Well};

        for (states, first, second, expected) in [
            ([Bad, Well], "2 0", "2 0", Some(Mode::Drained)),
            ([Bad, Well], "2 8", "2 0", None),
            ([Bad, Well], "2 8", "0 0", Some(Mode::Ready)),
            ([Bad, Bad], "2 0", "2 0", None),
            ([Well, Well], "2 8", "2 0", Some(Mode::Ready)),
            ([Blamed, Well], "2 8", "2 0", Some(Mode::Off)),
            ([Blamed, Well], "0 1", "2 0", None),
            ([Blamed, Well], "0 1", "0 0", Some(Mode::Ready)),
        ] {
            let servers = format!(
                "1\n2 a 1 n1 10.0.0.1 {first} 1 1 0 15 3 2 6 0 0 0 - 30001 -\n\
                 2 a 2 n2 10.0.0.2 {second} 1 1 2 15 3 2 6 0 0 0 - 30001 -\n\
                 3 probe 1 n1 10.0.0.1 2 0 1 1 0 1 0 1 0 0 0 0 - 30001 -\n\
                 3 probe 2 n2 10.0.0.2 2 0 1 1 0 1 0 1 0 0 0 0 - 30001 -\n"
            );
            let found = changes(&servers, |name| states[usize::from(name == "n2")]);
            let found: Vec<_> =
                found.iter().map(|it| (&*it.server, &*it.address, it.mode)).collect();
            assert_eq!(found, expected.map(|it| ("a/n1", "10.0.0.1:30001", it)).as_slice());
        }
    }
}
