//! Filters, floating addresses and internet access of real servers.

#![expect(clippy::unwrap_used, reason = "a test that cannot continue fails")]

use crate::support::TestLab;
use ennead_host::{Command, Host as _, LocalHost};
use ennead_lab::lifecycle::census;
use ennead_lab::world::{
    Attachment, Direction, NetworkSeed, PacketFilter, PacketRule, Protocol, PublicSide as _,
    RealWorld, ServerSeed, World as _,
};

pub(crate) const PING: &str = "ping -n -c 1 -W 1";
const SERVE: &str = "systemd-run -q --collect python3 -m http.server -d / 8080; \
    for i in $(seq 300); do curl -so /dev/null http://127.0.0.1:8080/etc/hostname && exit 0; \
    sleep 0.1; done; exit 1";

/// Creates and starts servers in these locations, all in one network.
pub(crate) async fn start(lab: &TestLab, world: &RealWorld, locations: &[&str]) -> Vec<ServerSeed> {
    let (ip_range, network_zone) = ("10.0.0.0/16".to_owned(), Some("us-east".to_owned()));
    world.create_network(&NetworkSeed { id: 1, ip_range, network_zone }).await.unwrap();

    let mut seeds = Vec::new();
    for (id, location) in (1..).zip(locations) {
        let seed = lab.seed(id, location, "us-east").await;
        world.create_server(&seed).await.unwrap();
        let host = 10 + u8::try_from(id).unwrap();
        let (ip, mac) = ([10, 0, 0, host].into(), format!("86:00:00:00:01:{host:02x}"));
        world.attach(id, &Attachment { network: 1, ip, mac }).await.unwrap();
        world.start(id).await.unwrap();
        seeds.push(seed);
    }

    for seed in &seeds {
        lab.wait_for_ssh(seed.id).await;
    }
    seeds
}

pub(crate) async fn local(script: &str) -> String {
    let command = Command::new("sh").args(["-c", script]);
    LocalHost::new("test").run_ok(&command).await.unwrap().stdout_text()
}

/// Returns everything that routers do with packets.
pub(crate) async fn routers(lab: &TestLab) -> String {
    let names = lab.place.names();
    let mut all = String::new();
    for router in [names.internet(), names.network(1)] {
        let script = format!(
            "ip netns exec {router} nft list ruleset; ip -n {router} rule; ip -n {router} route"
        );
        all += &local(&script).await;
    }
    all
}

fn rule(direction: Direction, protocol: Protocol) -> PacketRule {
    PacketRule { direction, protocol, peers: vec!["0.0.0.0/0".parse().unwrap()] }
}

#[tokio::test(flavor = "multi_thread")]
async fn filters_apply_to_public_interfaces_and_allow_replies() {
    TestLab::run("test-filter", 220, |lab| async move {
        let world = lab.open().await;
        let seeds = start(&lab, &world, &["ash", "ash"]).await;
        let (one, two) = (&seeds[0], &seeds[1]);
        lab.ssh_ok(one, SERVE).await;

        let before = routers(&lab).await;
        let public = format!("curl -sm 2 http://{}:8080/etc/hostname", lab.address(1));
        let private = "curl -sm 2 http://10.0.0.11:8080/etc/hostname";
        let ssh = |id: u64| format!("timeout 2 bash -c '</dev/tcp/{}/22'", lab.address(id));
        assert_eq!(lab.ssh_ok(two, &public).await, "ash-1\n");

        let mut filter = PacketFilter { rules: vec![rule(Direction::In, Protocol::Tcp(22, 22))] };
        world.set_filter(1, Some(&filter)).await.unwrap();
        assert!(!lab.ssh(two, &public).await.success());
        assert!(!lab.ssh(two, &format!("{PING} {}", lab.address(1))).await.success());
        lab.ssh_ok(two, &ssh(1)).await;
        assert_eq!(lab.ssh_ok(two, private).await, "ash-1\n");

        // Replies to the server's own requests are allowed, and so is the metadata service.
        lab.ssh_ok(one, &ssh(2)).await;
        let metadata = "curl -sSfm 5 http://169.254.169.254/hetzner/v1/metadata/hostname";
        assert_eq!(lab.ssh_ok(one, metadata).await, "ash-1");

        filter.rules.push(rule(Direction::In, Protocol::Tcp(8000, 8100)));
        filter.rules.push(rule(Direction::Out, Protocol::Udp(53, 53)));
        world.set_filter(1, Some(&filter)).await.unwrap();
        assert_eq!(lab.ssh_ok(two, &public).await, "ash-1\n");
        assert!(!lab.ssh(one, &ssh(2)).await.success());
        assert_eq!(lab.ssh_ok(one, metadata).await, "ash-1");

        // The filter survives a power cut and the end of the daemon.
        filter.rules.truncate(1);
        world.set_filter(1, Some(&filter)).await.unwrap();
        world.power_off(1).await.unwrap();
        drop(world);
        let world = lab.open().await;
        world.start(1).await.unwrap();
        lab.wait_for_ssh(1).await;
        lab.ssh_ok(one, SERVE).await;
        assert!(!lab.ssh(two, &public).await.success());

        world.set_filter(1, None).await.unwrap();
        assert_eq!(lab.ssh_ok(two, &public).await, "ash-1\n");
        assert_eq!(routers(&lab).await, before);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn floating_addresses_reach_their_servers() {
    TestLab::run("test-routes", 221, |lab| async move {
        let world = lab.open().await;
        let seeds = start(&lab, &world, &["ash", "ash"]).await;
        let (one, two) = (&seeds[0], &seeds[1]);

        let floating = lab.address(200);
        let add_address = format!("ip address add {floating}/32 dev eth0");
        for seed in [one, two] {
            lab.ssh_ok(seed, SERVE).await;
            lab.ssh_ok(seed, &add_address).await;
        }

        let before = routers(&lab).await;
        let ask_hostname = format!("curl -sm 2 http://{floating}:8080/etc/hostname || true");
        assert_eq!(local(&ask_hostname).await, "");
        world.route_floating(floating, Some(1)).await.unwrap();
        assert_eq!(local(&ask_hostname).await, "ash-1\n");
        world.route_floating(floating, Some(2)).await.unwrap();
        assert_eq!(local(&ask_hostname).await, "ash-2\n");

        // Only the server that has the address may send from it.
        let from = |to: u64| format!("{PING} -I {floating} {}", lab.address(to));
        lab.ssh_ok(two, &from(0)).await;
        assert!(!lab.ssh(one, &from(0)).await.success());

        // The address comes back with its server, and can move away from a server that is off.
        world.power_off(2).await.unwrap();
        assert_eq!(local(&ask_hostname).await, "");
        world.start(2).await.unwrap();
        lab.wait_for_ssh(2).await;
        lab.ssh_ok(two, &add_address).await;
        lab.ssh_ok(two, SERVE).await;
        assert_eq!(local(&ask_hostname).await, "ash-2\n");

        world.route_floating(floating, None).await.unwrap();
        assert_eq!(local(&ask_hostname).await, "");
        assert_eq!(routers(&lab).await, before);
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_reach_the_outside_only_with_egress() {
    TestLab::run("test-egress", 224, |lab| async move {
        let world = lab.open().await;
        let seeds = start(&lab, &world, &["ash"]).await;

        // Other processes may change their own tables during the test.
        let uplink = "$(ip -4 route show default | sed 's/.* dev \\([^ ]*\\).*/\\1/;q')";
        let table = lab.place.names().cgroup();
        let host_state = format!(
            "nft list tables | grep -c {table}; cat /proc/sys/net/ipv4/conf/{uplink}/forwarding"
        );
        let (outside, before) = (routers(&lab).await, local(&host_state).await);

        // The outside world: a separate namespace behind a link.
        local(
            "ip netns add labtest-outside && \
              ip link add labtest-o type veth peer name out netns labtest-outside && \
              ip address add 203.0.113.1/24 dev labtest-o && ip link set labtest-o up && \
              ip -n labtest-outside address add 203.0.113.2/24 dev out && \
              ip -n labtest-outside link set out up && \
              echo 1 > /proc/sys/net/ipv4/conf/labtest-o/forwarding",
        )
        .await;

        // The results are checked only after the cleanup, so that a failure does not leave the
        // namespace behind.
        let ping = format!("{PING} 203.0.113.2");
        let closed = lab.ssh(&seeds[0], &ping).await.success();
        let enabled = world.set_egress(true).await;
        let open = lab.ssh(&seeds[0], &ping).await.success();
        let counted = census(&lab.place.lab, &lab.place.state).await;
        let unknown = lab.ssh(&seeds[0], &format!("{PING} {}", lab.address(99))).await.success();
        let disabled = world.set_egress(false).await;
        let closed_again = lab.ssh(&seeds[0], &ping).await.success();

        local("ip netns delete labtest-outside; ip link delete labtest-o 2>/dev/null || true")
            .await;

        enabled.unwrap();
        disabled.unwrap();
        assert_eq!((closed, open, unknown, closed_again), (false, true, false, false));
        assert_eq!(counted.unwrap()["tables"], 1);
        assert_eq!(routers(&lab).await, outside);
        assert_eq!(local(&host_state).await, before);

        // Access is still enabled at the end. The removal of the lab must disable it, and leave
        // nothing behind.
        world.set_egress(true).await.unwrap();
    })
    .await;
}
