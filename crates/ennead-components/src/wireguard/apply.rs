//! Moves the routes to other sites from one interface to the other, or restores them.

use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_host::{Command, Host};
use futures::future::try_join_all;

use super::NAME;
use super::action::Action;
use super::plan::{CHECK_PATH, IN_USE_PATH, ROUTE_PATH};
use crate::ComponentAction as _;
use crate::component::ComponentError;

/// How long a handshake may take. WireGuard repeats one every 5 s.
const HANDSHAKE_MAX: Duration = Duration::from_mins(1);
/// Initial pause between checks.
const PAUSE: Duration = Duration::from_millis(300);

pub(super) async fn apply(
    host: &dyn Host,
    verb: &str,
    arguments: &serde_json::Value,
) -> Result<bool, ComponentError> {
    let Action::Route = Action::parse(verb, arguments)?;
    if host.run(&Command::new(CHECK_PATH).arg("--routes")).await?.success() {
        return Ok(false);
    }

    let interface = host.read(IN_USE_PATH.into()).await?.unwrap_or_default();
    let interface = String::from_utf8_lossy(&interface);
    let interface = interface.trim();

    let is_ready = || async {
        match would_lose(host, interface).await.map_err(|error| error.to_string())? {
            peers if peers.is_empty() => Ok(()),
            peers => Err(format!("no handshake with {}", peers.join(", "))),
        }
    };
    wait_until(HANDSHAKE_MAX, PAUSE, is_ready).await.map_err(|late| ComponentError::Advice {
        component: NAME,
        what: format!("the routes to other sites were not moved to {interface}: {late}"),
        hint: "let UDP ports 51819 and 51820 pass between the nodes' public addresses, then run \
               `ennead up` again",
    })?;

    host.run_ok(&Command::new(ROUTE_PATH)).await?;
    Ok(true)
}

/// Returns the addresses of the peers that answer now, but have no tunnel on this interface. A
/// dead peer is not among them: it must not stop the others.
async fn would_lose(host: &dyn Host, interface: &str) -> Result<Vec<String>, ComponentError> {
    // Each line has a peer's public key, a tab and the value.
    let show = |what: &str| Command::new("wg").args(["show", interface, what]);
    let handshakes = host.run_ok(&show("latest-handshakes")).await?.stdout_text();
    let addresses = host.run_ok(&show("allowed-ips")).await?.stdout_text();

    let unconnected: Vec<&str> =
        handshakes.lines().filter_map(|it| it.strip_suffix("\t0")).collect();
    let peers = addresses.lines().filter_map(|line| line.strip_suffix("/32")?.split_once('\t'));
    let peers = peers.filter(|(key, _)| unconnected.contains(key));

    let answering = try_join_all(peers.map(|(_, address)| greet(host, interface, address))).await?;
    Ok(answering.into_iter().flatten().collect())
}

/// Starts a handshake with a peer, and returns its address if it answers on the present route.
async fn greet(
    host: &dyn Host,
    interface: &str,
    address: &str,
) -> Result<Option<String>, ComponentError> {
    let ping = || Command::new("ping").args(["-n", "-q", "-c", "1"]);
    // The answer may come through the other interface, so this status says nothing.
    host.run(&ping().args(["-W", "0.01", "-I", interface, address])).await?;

    let answer = host.run(&ping().args(["-i", "0.5", "-w", "3", address])).await?;
    Ok(answer.success().then(|| address.to_owned()))
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;

    use super::*;

    #[tokio::test]
    async fn only_a_living_peer_without_a_handshake_holds_the_routes_back() {
        let ping = |last: u8| format!("ping -n -q -c 1 -i 0.5 -w 3 10.2.0.{last}");
        let addresses = "a=\t10.2.0.1/32\nb=\t10.2.0.2/32\nc=\t10.2.0.3/32\n";
        let host = FakeHost::new("n1")
            .answer("wg show wg1 latest-handshakes", 0, "a=\t1800000000\nb=\t0\nc=\t0\n")
            .answer("wg show wg1 allowed-ips", 0, addresses)
            .answer("ping -n -q -c 1 -W", 1, "")
            .answer(&ping(1), 0, "")
            .answer(&ping(2), 0, "")
            .answer(&ping(3), 1, "");

        assert_eq!(would_lose(&host, "wg1").await.unwrap(), ["10.2.0.2"]);
    }
}
