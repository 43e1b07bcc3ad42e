//! A person connects to the VPN from this machine, with the profile that `ennead vpn add` wrote.

use super::lab::{TestLab, require_packages, wait_until};
use ennead_tests::Answer;

const GATEWAY: &str = "\n[components.vpn]\ngateways = [\"crm-ctrl-ash-1\"]\n";
/// Load balancers in the gateway's site and in the other one. Only nodes may use their port 5000.
const PRIVATE: [&str; 2] = ["10.2.0.12", "10.1.0.11"];

/// Runs its arguments in a network namespace whose only way out is the tunnel of `anna.conf`.
///
/// `wg-quick up` would change this machine's routes, and needs the kernel's WireGuard. So the
/// binary `$0` makes the tunnel. Its socket stays here, and only its interface moves.
const AS_ANNA: &str = r#"export tunnel=anna$$ outside=$$
"$0" node tunnel $tunnel > /dev/null 2>&1 &
trap "kill $! 2> /dev/null || true; wait" EXIT
timeout 60 sh -c 'until wg show $tunnel > /dev/null 2>&1; do sleep 0.05; done'
wg-quick strip ./anna.conf > anna.wg
wg setconf $tunnel anna.wg
unshare --net sh -ec '
    nsenter --net=/proc/$outside/ns/net ip link set $tunnel netns $$
    ip address add $(sed -n "s/^Address = //p" anna.conf) dev $tunnel
    ip link set $tunnel up
    for prefix in $(sed -n "s/^AllowedIPs = //p" anna.conf | tr -d ,); do
        ip route add $prefix dev $tunnel
    done
    exec "$@"' sh "$@""#;

/// Prints each address at which PostgreSQL agrees to a request for TLS.
const ASK: &str = r#"import contextlib, socket, sys
for address in sys.argv[1:]:
    with contextlib.suppress(OSError), socket.create_connection((address, 5000), 5) as database:
        database.sendall(bytes.fromhex("0000000804d2162f"))
        if database.recv(1) == b"S":
            print(address)
"#;

pub(super) fn add_and_remove(lab: &TestLab) {
    require_packages(&["wireguard-tools"]);
    let spec = lab.place.spec();
    lab.place.put("ennead.toml", &format!("{spec}{GATEWAY}"));

    lab.run("vpn add anna --out anna.conf").succeeds();
    lab.expect_up();
    wait_until("Anna reaches both sites", || reached(lab, &PRIVATE) == PRIVATE);

    lab.run("vpn remove anna").succeeds();
    lab.expect_up();
    assert_eq!(reached(lab, &PRIVATE), [""; 0]);

    std::fs::remove_file(lab.place.path().join("anna.conf")).unwrap();
    lab.put_spec_back(&spec);
    lab.expect_up();
}

/// Needs the platform of `team`, with the database `counter`.
pub(super) fn personal_login(lab: &TestLab) {
    require_packages(&["wireguard-tools", "postgresql"]);
    let spec = lab.place.spec();
    lab.place.put("ennead.toml", &format!("{spec}\n[components.vpn]\ngateways = [\"rest\"]\n"));
    let added = lab.run("database login counter carla --out anna.conf").succeeds().out;
    let url = added.lines().find(|line| line.starts_with("postgresql://")).unwrap();
    let psql = |sql| as_anna(lab, &["env", "psql", "-XAt", url, "-c", sql]);

    wait_until("Carla reads", || psql("SELECT count(*) FROM visits").code == 0);
    assert_ne!(psql("DELETE FROM visits").code, 0);
    assert_eq!(reached(lab, &["10.1.0.11"]), [""; 0], "she reaches another port");
    let audit = || lab.run("logs AUDIT visits user:carla-login --since 1h").succeeds().out;
    wait_until("her query is in the audit", || audit().contains("SELECT count(*) FROM visits"));
    lab.run("people list").succeeds().prints("reads the database counter");
    lab.run("events").succeeds().prints("database login counter carla");

    lab.run("people remove carla --yes").succeeds();
    assert_ne!(psql("SELECT").code, 0);
    assert_eq!(
        lab.sql_on("data", "SELECT rolname FROM pg_roles WHERE rolname ~ 'carla'").trim(),
        ""
    );
    std::fs::remove_file(lab.place.path().join("anna.conf")).unwrap();
    lab.put_spec_back(&spec);
    lab.expect_up();
}

/// Connects again, and returns the private addresses at which the database answers.
pub(super) fn reached(lab: &TestLab, addresses: &[&str]) -> Vec<String> {
    let answer = as_anna(lab, &[&["python3", "-c", ASK], addresses].concat());
    answer.succeeds().out.lines().map(str::to_owned).collect()
}

/// Connects with `anna.conf`, and runs a command that can reach nothing else.
pub(super) fn as_anna(lab: &TestLab, command: &[&str]) -> Answer {
    let connect = ["-ec", AS_ANNA, ennead_tests::binary()];
    lab.place.program("sh", &connect).args(command).output().unwrap().into()
}
