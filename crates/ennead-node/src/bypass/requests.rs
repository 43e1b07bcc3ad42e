//! Users' requests, on a load balancer.
//!
//! HAProxy's checks stop only new requests to a dead worker. When the kernel closes a connection,
//! HAProxy repeats its GET elsewhere, and fails other requests. `shutdown-sessions` would repeat
//! nothing, and would also cut replicas that are finishing their requests.

use std::collections::BTreeSet;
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
            let close = Command::from_argv(&CLOSE.map(str::to_owned)).arg(filter);
            if before.contains(&address) || execute(close).await.is_some() {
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

    for command in commands(&servers, state_of) {
        let answer = ask(PUBLIC_SOCKET.into(), &command).await?;
        tracing::info!(command, answer = answer.trim(), "told the load balancer");
    }
    Ok(())
}

/// Returns the commands after which a server is drained only if a better one of its backend is up.
/// Source: HAProxy 3.0 management guide, "show servers state".
fn commands(servers: &str, state_of: impl Fn(&str) -> State) -> Vec<String> {
    let mut rows = Vec::new();
    for line in servers.lines() {
        let fields: Vec<&str> = line.split(' ').collect();
        // Servers in maintenance are left alone. Those without checks follow another one.
        if let [_, backend, _, name, _, operation, admin @ ("0" | "8"), ..] = fields[..]
            && fields.get(13).is_some_and(|checks| *checks != "0")
        {
            rows.push((backend, name, operation == "2", admin == "8"));
        }
    }

    let mut commands = Vec::new();
    for &(backend, name, _, is_drained) in &rows {
        let has_better = rows.iter().any(|&(its_backend, other, is_up, _)| {
            its_backend == backend && is_up && state_of(other) < state_of(name)
        });
        match (has_better, is_drained) {
            (true, false) => commands.push(format!("set server {backend}/{name} state drain")),
            // First, so that a backend is never without a server.
            (false, true) => commands.insert(0, format!("set server {backend}/{name} state ready")),
            _ => {}
        }
    }
    commands
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bad_worker_is_drained_only_while_a_better_one_serves() {
        for (bad, first, second, expected) in [
            ("n1", "2 0", "2 0", "set server a/n1 state drain"),
            ("n1", "2 8", "2 0", ""),
            ("n1", "2 8", "0 0", "set server a/n1 state ready"),
            ("n1 n2", "2 0", "2 0", ""),
            ("", "2 8", "2 0", "set server a/n1 state ready"),
        ] {
            let servers = format!(
                "1\n2 a 1 n1 10.0.0.1 {first} 1 1 0 15 3 2 6 0\n\
                 2 a 2 n2 10.0.0.2 {second} 1 1 2 15 3 2 6 0\n\
                 3 probe 1 n1 10.0.0.1 2 0 1 1 0 1 0 1 0 0\n\
                 3 probe 2 n2 10.0.0.2 2 0 1 1 0 1 0 1 0 0\n"
            );
            let state_of = |name: &str| if bad.contains(name) { State::Bad } else { State::Well };
            assert_eq!(commands(&servers, state_of).join(";"), expected);
        }
    }
}
