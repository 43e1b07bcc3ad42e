//! The scenario of every `./test`: the life of a small platform, from `up` to `down`.

use super::availability::expect_a_record;
use super::checks::Checks;
use super::lab::{Platform, TestLab, in_repository, wait_until};
use super::quick_deploys;
use super::recover::wait_for_a_backup;
use ennead_tests::{Answer, Exit, Place, as_user, command_output, make_users_directory};

pub(super) const DOCKERFILE: &str =
    "FROM scratch\nCOPY visits /visits\nUSER 65532\nENTRYPOINT [\"/visits\"]\n";

/// The application that [`deploy`] deploys, as in `core.toml`.
pub(super) const VISITS: &str = r#"
[apps.visits]
source = "visits"
port = 8080
path = "/visits"
database = "visits"
pooling = "transaction"
migrate = "/visits migrate"
"#;

/// Every preset encrypts its disks. Other scenarios start without this.
const ENCRYPTED: &str = "\n[components.disks]\nencrypted = true\n";

pub(super) fn checks() -> Checks {
    // A worker with 192 GiB: users' machines are smaller than the servers that they simulate.
    let spec = [&include_str!("core.toml").replace("cx43", "ccx63"), ENCRYPTED].concat();
    let mut checks = Checks::on(Platform::new(&spec));
    checks.require("the platform comes up", TestLab::expect_up);
    checks.run("a second `up` changes nothing", |lab| {
        let summary = lab.up();
        assert!(summary["changed"] == 0 && summary["healthy"] == true, "{summary}");
    });

    let deployed = checks.run("an application is deployed", deploy);
    checks.after(&deployed, "a request over HTTPS writes a row", |lab| {
        let rows = || sql(lab, "SELECT count(*) FROM visits").trim().parse::<u32>().unwrap();
        let next = rows() + 1;
        assert_eq!(visit(lab), format!("{next} visits\n"));
        assert_eq!(rows(), next);
    });
    checks.after(&deployed, "a second deploy pushes and restarts nothing", quick_deploys::again);
    checks.after(&deployed, "a deploy repairs what has drifted", quick_deploys::repair);
    checks.after(
        &deployed,
        "a changed line is deployed although its operator is gone",
        quick_deploys::leave,
    );
    checks.after(&deployed, "a layer that the registry has is not sent again", push_again);

    checks.run("queries outrank housekeeping, and heartbeats outrank queries", |lab| {
        // PostgreSQL archives its WAL with `nice pgbackrest`, at any moment.
        let print_nice = "for unit in etcd patroni pgbouncer haproxy haproxy-public prometheus-node-exporter; do \
                    ps -e -o unit:60=,ni=,comm= | grep -vE ' (nice|pgbackrest)( |$)' \
                    | awk -v unit=$unit.service '$1 == unit { print $2 }' | sort -u; done";
        let values = lab.on_ok("core-1", print_nice);
        assert_eq!(values.split_whitespace().collect::<Vec<_>>(), ["-20", "-10", "-10", "-10", "-5", "0"]);
    });

    checks.after(
        &deployed,
        "the public HAProxy has no key of the database, and dies alone",
        kill_entry,
    );

    checks.run("Keepalived resets its watchdog", |lab| {
        let status = "systemctl show --value --property StatusText,NRestarts keepalived | sort";
        assert_eq!(lab.on_ok("core-3", status), "0\nruns its scripts\n");
    });

    checks.run("a busy HAProxy keeps the address, and a frozen one does not", |lab| {
        let read = "cat /run/ennead-entry/unfit";
        wait_until("HAProxy answers", || lab.on("core-3", read).out == "0\n");
        assert_eq!(lab.on_ok("core-3", BUSY_ENTRY), "1\n0\n");
    });

    checks.after(
        &deployed,
        "an observer that fails is named, and silences no metric",
        fail_an_observer,
    );

    checks.run("the disk of the lab's machine counts as no node's disk", expect_own_disks);

    checks.around_drill(
        "the guard fences a primary without power, and no write is lost",
        "power-loss --rto-limit 300",
        expect_a_fence,
    );

    checks.after(&deployed, "the report has a record of availability", expect_a_record);
    checks.after(&deployed, "a restore brings a dropped table back", restore);

    checks.run("`down` deletes everything", |lab| {
        lab.forget_checks();
        lab.run("down --confirm core").succeeds();
        assert_eq!(lab.place.servers(), []);
        lab.run("down").succeeds().says("nothing");
    });

    checks
}

fn fail_an_observer(lab: &TestLab) {
    let collect = "systemctl restart ennead-metrics && cat /var/lib/ennead-metrics/*.prom";
    let report = "/var/lib/pgbackrest/proof.json";
    lab.on_ok("core-4", collect);

    let metrics = lab.on_ok("core-4", &format!("echo damaged > {report}; {collect}"));
    let status = lab.run("status");
    lab.on_ok("core-4", &format!("rm {report}"));

    status
        .fails_with(Exit::Findings)
        .prints("unknown: backup on core-4")
        .prints(report)
        .prints("NOT healthy");
    for series in [
        r#"ennead_component_unknown{component="backup"} 1"#,
        r#"ennead_app_replicas{app="visits"}"#,
        r#"ennead_logs_lines{node="core-1"}"#,
        "ennead_backup_end_seconds",
        "ennead_certificate_end_seconds",
        "ennead_disk_reserve_bytes",
        "ennead_pooler_waiting_clients",
    ] {
        assert!(metrics.contains(series), "no {series} in {metrics}");
    }
}

/// Otherwise, a full disk on a user's machine would raise `DiskFull` for every node.
fn expect_own_disks(lab: &TestLab) {
    let read = "curl -sSf --cacert /etc/ennead/ca.pem --cert /etc/prometheus/tls/prometheus.pem \
                --key /etc/prometheus/tls/prometheus.key https://10.2.0.21:9100/metrics \
                | grep ^node_filesystem_size_bytes";
    let disks = lab.on_ok("core-4", read);

    assert!(disks.contains(r#"mountpoint="/""#), "{disks}");
    assert!(!disks.contains(ennead_components::artifact::DIR), "{disks}");
}

pub(super) fn deploy(lab: &TestLab) {
    build(&lab.place);
    lab.run("deploy visits").succeeds();
}

/// Compiles the example outside its image, where Go has its cache and no base image is needed.
pub(super) fn build(place: &Place) {
    let out = tempfile::tempdir().unwrap();
    make_users_directory(out.path());
    let mut go = as_user("go");
    go.current_dir(in_repository("apps/visits")).env("CGO_ENABLED", "0");
    let built = go.args(["build", "-buildvcs=false", "-ldflags=-s", "-o"]).arg(out.path()).output();
    assert!(built.as_ref().is_ok_and(|it| it.status.success()), "{built:?}");

    std::fs::create_dir_all(place.path().join("visits")).unwrap();
    std::fs::copy(out.path().join("visits"), place.path().join("visits/visits")).unwrap();
    place.put("visits/Dockerfile", DOCKERFILE);
}

/// Deploys another version under another name, from a machine that has no record of earlier pushes.
fn push_again(lab: &TestLab) {
    let spec = lab.place.spec();
    std::fs::remove_dir_all(lab.place.path().join(".cache/ennead/exports")).unwrap();
    lab.place.put("visits/Dockerfile", &format!("{DOCKERFILE}ENV EDITION=second\n"));
    // Both applications use the build cache of the one whose name sorts first.
    lab.place.put(
        "ennead.toml",
        &format!("{spec}[apps.visits-twin]\nsource = \"visits\"\nreplicas = 0\n"),
    );

    let pushed = lab.run("deploy visits-twin").succeeds();
    lab.run("kubectl delete deployment visits-twin").succeeds();
    lab.place.put("ennead.toml", &spec);

    // The layer has several MiB, so 1 MiB is only the image's new configuration, rounded up.
    pushed.says("visits-twin: pushed to core-4 (1 MiB sent)");
}

/// Prints the accounts of the public HAProxy's processes, and the keys that even root among them
/// could find. Then kills them during a connection to the database, which still offers TLS.
const KILL_ENTRY: &str = r#"set -e; master=$(systemctl show --value -p MainPID haproxy-public)
ps -o user:20= --ppid "$master" | sort -u
test -e /etc/haproxy/tls/haproxy.pem.key; ls "/proc/$master/root/etc/haproxy/tls"
exec 3<> /dev/tcp/127.0.0.1/5000; systemctl kill --signal KILL haproxy-public
printf '\0\0\0\10\4\322\26\57' >&3; head -c 1 <&3"#;

/// Prints what Keepalived is told while the public HAProxy is silent: first without using CPU time,
/// and then with a process in its unit that does.
const BUSY_ENTRY: &str = r#"told() { timeout 20 sh -c "until grep $1 /run/ennead-entry/unfit; do sleep 0.2; done"; }
systemctl kill --signal STOP haproxy-public; told 1
cd /sys/fs/cgroup/unified 2> /dev/null || cd /sys/fs/cgroup
nice -n -5 yes > /dev/null & echo $! > system.slice/haproxy-public.service/cgroup.procs
told 0; kill "$!"; systemctl kill --signal CONT haproxy-public"#;

fn kill_entry(lab: &TestLab) {
    for node in ["core-1", "core-2", "core-3"] {
        let answer = lab.place.ennead(&["ssh", node, "--", "bash", "-c", KILL_ENTRY]);
        assert_eq!(answer.succeeds().out, "haproxy-public\nS");
    }
    wait_until("users are served again", || visit(lab).ends_with(" visits\n"));
}

pub(super) fn visit(lab: &TestLab) -> String {
    visit_at(&lab.address(), 60)
}

pub(super) fn visit_at(address: &str, seconds_max: u32) -> String {
    let resolve = format!("app.example.com:443:{address}");
    let url = "https://app.example.com/visits";
    command_output(
        "curl",
        &[
            "-sk",
            "--noproxy",
            "*",
            "--max-time",
            &seconds_max.to_string(),
            "--resolve",
            &resolve,
            "--write-out",
            "%{onerror}curl: %{errormsg} (connected after %{time_connect} s, ended after %{time_total} s)",
            url,
        ],
    )
}

#[track_caller]
pub(super) fn sql(lab: &TestLab, text: &str) -> String {
    lab.place.ennead(&["psql", "-d", "visits", "--", "-qAtc", text]).succeeds().out
}

/// Checks what the guard has done, because Patroni alone would pass the drill too, only more
/// slowly.
pub(super) fn expect_a_fence(lab: &TestLab, drill: &dyn Fn() -> Answer) {
    let guards: Vec<_> = lab.roles("guard").into_iter().map(|(node, _)| node).collect();
    let primary = lab.primary();
    let since = jiff::Timestamp::now().as_second();

    drill();

    let journal = format!("journalctl --unit ennead-guard --since @{since} --output cat");
    let evidence: String = guards.iter().map(|node| lab.on_ok(node, &journal)).collect();
    let lease = evidence.split_once("fencing it (lease ").and_then(|it| it.1.split_once(')'));
    let (lease, _) = lease.unwrap_or_else(|| panic!("no guard has fenced {primary}:\n{evidence}"));
    for step in ["confirmed off".to_owned(), format!("lease {lease} revoked")] {
        assert!(evidence.contains(&format!("{primary}: {step}")), "no {step:?} in:\n{evidence}");
    }
}

fn restore(lab: &TestLab) {
    wait_for_a_backup(lab);
    let before = sql(lab, "INSERT INTO visits DEFAULT VALUES; SELECT count(*) FROM visits");
    let time = sql(lab, "SELECT clock_timestamp() AT TIME ZONE 'UTC'");
    sql(lab, "DROP TABLE visits");

    lab.run(&format!("restore --to '{}' --confirm core", time.trim())).succeeds();
    assert_eq!(sql(lab, "SELECT count(*) FROM visits"), before);

    // A restore ends all connections, so the application has to open new ones.
    wait_until("the application writes again", || visit(lab).ends_with(" visits\n"));

    lab.run("deploy").succeeds().says("visits: migrating");
}
