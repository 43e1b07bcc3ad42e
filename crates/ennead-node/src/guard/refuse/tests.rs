//! The rejection, in a separate network namespace.

use ennead_host::{Host as _, LocalHost};

use super::*;

/// A namespace with a network on which nothing answers. Its own address is 10.9.0.1.
const NAMESPACE: &str = "ip link add a0 type veth peer name b0 && ip link set b0 up && \
ip addr add 10.9.0.1/24 dev a0 && ip link set a0 up && ip link set lo up && \
ip neigh add 10.9.0.2 lladdr 02:00:00:00:00:02 dev a0 && ip neigh add 10.9.0.3 lladdr 02:00:00:00:00:03 dev a0";

/// Exit status of `timeout` after it stopped the command.
const TIMED_OUT: i32 = 124;

async fn connect(user: &str, address: &str, script: &str) -> (i32, String) {
    let line = format!(
        "{NAMESPACE} && printf '%s' \"$1\" | nft -f - && printf '%s' \"$1\" | nft -f - && \
         exec setpriv --reuid={user} --clear-groups timeout 2 bash -c '</dev/tcp/{address}/80'"
    );
    let command = Command::new("unshare").args(["-n", "sh", "-c", line.as_str(), "sh", script]);
    let output = LocalHost::new("this machine").run(&command.deadline(COMMAND_MAX * 10)).await;
    let output = output.unwrap();
    (output.status, output.stderr_tail())
}

#[tokio::test]
async fn connections_of_services_are_refused_at_once_but_not_the_guards() {
    let nft = Command::new("unshare").args(["-n", "nft", "list", "tables"]);
    let works = LocalHost::new("this machine").run_ok(&nft).await.is_ok();
    assert!(works, "NOT RUN: nft or the right to create a network namespace is missing");

    let script = script(Ipv4Addr::new(10, 9, 0, 2));
    let (status, stderr) = connect("65534", "10.9.0.2", &script).await;
    assert_eq!(status, 1, "{stderr}");
    assert!(stderr.contains("Connection refused"), "{stderr}");

    let (status, stderr) = connect("0", "10.9.0.2", &script).await;
    assert_eq!(status, TIMED_OUT, "the guard's probes are not rejected: {stderr}");

    let (status, stderr) = connect("65534", "10.9.0.3", &script).await;
    assert_eq!(status, TIMED_OUT, "connections to other nodes are not rejected: {stderr}");
}
