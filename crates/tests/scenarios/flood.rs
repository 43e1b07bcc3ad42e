//! Strangers attack the primary's server. That may cost requests, and nothing else.

use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use ennead_lab::world::names::LabNames;

use super::checks::Checks;
use super::core::sql;
use super::lab::{TestLab, in_repository, wait_until};
use super::recover::wait_for_a_backup;
use super::visitor::Stop;
use ennead_tests::{Answer, Exit};

const DURATION: Duration = Duration::from_secs(90);
const GUARDS: [&str; 4] = ["core-1", "core-2", "core-3", "core-4"];
/// One for each attack. They exist only in the lab's internet.
const STRANGERS: [&str; 5] =
    ["203.0.113.1", "203.0.113.2", "203.0.113.3", "203.0.113.4", "203.0.113.5"];

/// What a full table of tracked connections does, without touching this machine's.
const FULL_TABLE: &str = "nft 'table inet full { \
    chain in { type filter hook prerouting priority -190; iifname != lo ct state new drop; }; \
    chain out { type filter hook output priority -190; oifname != lo ct state new drop; }; }'";

pub(super) fn add(checks: &mut Checks) {
    checks.require("the platform has a backup, and is healthy", |lab| {
        wait_for_a_backup(lab);
        lab.wait_for_health();
    });
    checks.run("five attacks at once stop no write, no backup and no operator", attack);
    checks.run("a node that can track no new connection keeps its power and SSH", fill_the_table);
    checks.run("logs stop before pods are evicted", fill_the_disk);
    checks.run("a wrong `ssh_from` is rolled back", lock_the_operator_out);
}

/// The attacks, from the lab's internet. They end when their input closes.
struct Attacks(Child);

impl Attacks {
    fn start(lab: &TestLab, victim: &str) -> Self {
        let internet = LabNames::new(lab.place.lab()).internet();
        for address in STRANGERS {
            let add = ["-n", &internet, "address", "replace", address, "dev", "lo"];
            Answer::from(Command::new("ip").args(add).output().unwrap()).succeeds();
        }

        let mut python = Command::new("nsenter");
        python.arg(format!("--net=/run/netns/{internet}")).args(["python3", "-B"]);
        python.arg(in_repository("crates/tests/lab/attacks.py"));
        python.arg(public_address(lab, victim)).args(STRANGERS);
        Self(python.stdin(Stdio::piped()).spawn().unwrap())
    }
}

impl Drop for Attacks {
    fn drop(&mut self) {
        // A panic here would hide why the test failed.
        let _ = self.0.wait();
    }
}

fn public_address(lab: &TestLab, node: &str) -> String {
    let status = lab.status();
    let found = status["nodes"].as_array().unwrap().iter().find(|it| it["name"] == node).unwrap();
    found["public_ip"].as_str().unwrap().to_owned()
}

fn attack(lab: &TestLab) {
    let (primary, since) = (lab.primary(), jiff::Timestamp::now().as_second());
    sql(lab, "DROP TABLE IF EXISTS inside; CREATE TABLE inside (id int)");
    let mut attacks = Attacks::start(lab, &primary);
    let (begun, stop) = (Instant::now(), AtomicBool::new(false));

    let written = std::thread::scope(|scope| {
        let writer = scope.spawn(|| write_inside(lab, &stop));
        let stop = Stop(&stop);
        while begun.elapsed() < DURATION {
            // Each command opens a new SSH connection.
            lab.run("backup create --full").succeeds();
            let tracked = lab.on_ok(&primary, "conntrack -L 2> /dev/null");
            assert!(
                !tracked.contains("203.0.113.") && !tracked.contains("port=7433 "),
                "{tracked}"
            );
        }
        drop(stop);
        writer.join().unwrap()
    });

    assert!(attacks.0.try_wait().unwrap().is_none(), "the attacks have ended early");
    drop(attacks);
    assert_eq!(sql(lab, "SELECT count(*) FROM inside"), format!("{written}\n"));
    assert_eq!(lab.primary(), primary);
    expect_no_fence(lab, since);

    let journal = format!("journalctl --since @{since} -o cat -u");
    // sshd logs only a few of the connections that it drops, but the end of each that it took.
    let ssh = lab.on_ok(&primary, &format!("{journal} ssh | grep -F '203.0.113.5 port'"));
    let taken = ssh.lines().count();
    assert!(taken <= 4 * 20, "up to four rounds of 300 idle connections got {taken} places");
    let logged = lab.on_ok(&primary, &format!("{journal} haproxy-public | wc -l"));
    println!("{written} writes; the load balancer has logged {} lines", logged.trim());
}

/// Writes from a worker through its pooler, each time with a new connection. None may fail.
fn write_inside(lab: &TestLab, stop: &AtomicBool) -> u32 {
    let pod = lab.run("kubectl get pods -l app=visits -o jsonpath={.items[0].status.podIP}");
    let visit = format!("curl -sSf --noproxy '*' -m 20 http://{}:8080/visits", pod.succeeds().out);
    let (mut written, mut longest) = (0, Duration::ZERO);
    while !stop.load(Ordering::Relaxed) {
        let begun = Instant::now();
        lab.on_ok("core-4", &visit);
        sql(lab, "INSERT INTO inside VALUES (1)");
        (written, longest) = (written + 1, longest.max(begun.elapsed()));
    }
    println!("the slowest two writes took {longest:.1?}, with their logins");
    written
}

fn expect_no_fence(lab: &TestLab, since: i64) {
    for node in GUARDS {
        let journal = lab.on_ok(node, &format!("journalctl -u ennead-guard --since @{since}"));
        assert!(!journal.contains("fencing it"), "{journal}");
    }
    assert!(lab.place.servers().iter().all(|(.., state)| state == "running"));
}

fn fill_the_table(lab: &TestLab) {
    let (primary, since) = (lab.primary(), jiff::Timestamp::now().as_second());
    lab.on_ok(&primary, FULL_TABLE);
    // Guards take a node for dead after about a second.
    let begun = Instant::now();
    while begun.elapsed() < Duration::from_secs(20) {
        lab.on_ok(&primary, "true");
    }
    lab.on_ok(&primary, "nft delete table inet full");

    expect_no_fence(lab, since);
    lab.wait_for_health();
}

fn fill_the_disk(lab: &TestLab) {
    // Half a GiB more than kubelet's reserve, which is 15 % of 160 GB.
    let fill = "fallocate -l $(($(df -B1 --output=avail / | tail -n 1) - 24500000000)) /var/filler";
    lab.on_ok("core-4", fill);
    wait_until("LogsStopped fires", || lab.run("alerts").out.contains("LogsStopped"));
    let events = lab.run("kubectl get events").succeeds().out;
    lab.on_ok("core-4", "rm /var/filler");
    assert!(!events.contains("Evicted") && !events.contains("EvictionThreshold"), "{events}");

    lab.on_ok("core-1", "logger room again");
    wait_until("logs arrive again", || lab.run("logs --node core-1 room").out.contains("again"));
}

fn lock_the_operator_out(lab: &TestLab) {
    let spec = lab.place.spec();
    let wrong = "[components.firewall]\nssh_from = [\"192.0.2.1/32\"]\n";
    lab.place.put("ennead.toml", &format!("{spec}{wrong}"));
    let failed = lab.run("up --yes");
    lab.put_spec_back(&spec);
    println!("{}", failed.err);
    failed.fails_with(Exit::ApplyFailed).says("may use SSH");

    for node in GUARDS {
        wait_until("the old rules are back", || lab.on(node, "true").code == 0);
    }
    lab.expect_up();
}
