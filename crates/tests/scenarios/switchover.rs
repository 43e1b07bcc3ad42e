//! Moves the primary and the public address under clients that never retry or reconnect. The
//! platform is that of `disks`, so it may or may not be encrypted.

use super::checks::Checks;
use super::core::visit_at;
use super::lab::{TestLab, wait_until};
use super::maintenance::{maintain, move_the_address};
use ennead_tests::{Answer, Exit};

const WORKER: &str = "core-4";
const DATABASES: [&str; 3] = ["core-1", "core-2", "core-3"];
const CONSOLE: &str = "runuser -u ennead-pooler /etc/ennead-pooler/console";
/// An entry needs two addresses to fail no request: while one moves, it has no holder for a moment.
const SECOND_ADDRESS: &str = r#"
[tiers.entry]
server_type = "cx33"
components = ["haproxy", "keepalived"]

[nodes.core-5]
site = "other"
tier = "entry"
address = "10.2.0.11"
"#;

pub(super) fn add(checks: &mut Checks) {
    checks.require("clients on the worker get the application's login", |lab| {
        // The worker may just have lost power in `disks`.
        wait_until("visits are counted", || visit_at(&lab.address(), 10).ends_with(" visits\n"));
        let shell =
            ["app", "exec", "visits", "--", "/ennead/busybox", "sh", "-c", "env | grep ^PG"];
        let login = lab.place.ennead(&shell).succeeds().out + "PGHOSTADDR=169.254.20.10\n";
        let store = ["ssh", WORKER, "--", "tee", "/root/login"];
        lab.place.ennead_with_input(&store, &login).succeeds();
    });

    checks.run("ten switchovers fail no transaction of 20 clients", switch_over);
    checks.run("a switchover cuts sessions, and new ones wait", |lab| {
        cut_sessions(lab, || drop(lab.run("database switchover").succeeds()));
    });
    checks.around_drill(
        "a power loss cuts sessions, but no idle connection to the pooler",
        "power-loss --rto-limit 300",
        lose_power,
    );
    checks.drill("the drill of a switchover fails no write", "switchover --rto-limit 300");

    checks.run("a pooler that is never released goes on by itself", |lab| {
        // This `patronictl` freezes the action that has started it.
        let stuck = r#"set -e; mkdir -p /opt/stuck; cd /opt/stuck
            printf '#!/bin/sh\nkill -STOP $PPID\n' > patronictl; chmod +x patronictl
            systemd-run --unit stuck --setenv "PATH=/opt/stuck:$PATH" \
                /usr/local/bin/ennead node act postgres switch-over '{"node":"core-1"}'"#;
        lab.on_ok("core-1", stuck);
        wait_until("the pooler holds its clients", || {
            lab.on_ok(WORKER, &format!("{CONSOLE} 'SHOW STATE'")).contains("paused|yes")
        });
        assert!(visit_at(&lab.address(), 60).ends_with(" visits\n"));
        lab.on_ok("core-1", "systemctl stop stuck");
    });

    checks.run("without a primary, new transactions wait", stop_all_databases);
    checks.run("a worker can look up only the logins of applications", look_up_logins);
    checks.around_drill(
        "the drill of load counts errors",
        "load /visits/last --rate 3000 --seconds 5 --json",
        |lab, drill| {
            let report = drill().json();
            assert!(
                report["answers"]["failed"] == 0 && report["answers"]["rate"] != 0.0,
                "{report}"
            );
            let missing = ["drill", "load", "/visits/none", "--seconds", "5", "--json"];
            assert_eq!(lab.place.ennead(&missing).json()["answers"]["status"], 404);
        },
    );

    checks.run("maintenance with one address only delays or refuses connections", move_the_address);
    checks.require("the entry gets a second address", |lab| {
        lab.place.put("ennead.toml", &(lab.place.spec() + SECOND_ADDRESS));
        lab.expect_up();
        assert_eq!(lab.addresses().len(), 2);
    });
    checks.run("with two addresses, maintenance of each load balancer fails no request", |lab| {
        let visits = maintain(lab, &DATABASES).concat();
        let failed: Vec<_> = visits.iter().filter(|visit| !visit.is_served()).collect();
        assert!(failed.is_empty(), "{failed:#?}");
    });
}

fn lose_power(lab: &TestLab, drill: &dyn Fn() -> Answer) {
    let wait = r"'\! touch /root/idle; until [ -e /root/go ]; do sleep 0.2; done'";
    start(lab, "idle", &format!("psql -c 'SELECT 1' -c {wait} -c 'DELETE FROM visits'"));
    wait_until("the client is idle", || lab.on(WORKER, "test -e /root/idle").code == 0);

    cut_sessions(lab, || drop(drill()));

    assert!(finish(lab, "idle", "touch /root/go").contains("DELETE "));
}

fn stop_all_databases(lab: &TestLab) {
    let primary = lab.primary();
    let replicas = DATABASES.into_iter().filter(|node| *node != primary);
    replicas.chain([&*primary]).for_each(|it| drop(lab.on_ok(it, "systemctl stop patroni")));

    start(lab, "waits", "psql -c 'DELETE FROM visits'");
    wait_until("the client waits", || {
        lab.on_ok(WORKER, &format!("{CONSOLE} 'SHOW CLIENTS'")).contains("|waiting")
    });

    drop(DATABASES.map(|node| lab.on_ok(node, "systemctl start patroni")));
    assert!(finish(lab, "waits", "true").contains("DELETE "));
    lab.expect_settled();
}

fn look_up_logins(lab: &TestLab) {
    let tls = "sslcert=pooler.pem sslkey=pooler.pem.key host=127.0.0.1 port=5004";
    let query = |sql: &str| {
        let psql = format!("psql '{tls} user=ennead-pooler dbname=ennead-platform' -Atc \"{sql}\"");
        lab.on(WORKER, &format!("cd /etc/ennead-pooler; {psql}"))
    };

    lab.run("database create reports").succeeds();
    let all = "SELECT name FROM pg_roles, pooler.application(rolname) ORDER BY 1";
    let names = query(all).succeeds().out;
    assert!(names.starts_with("app\nvisits_"), "{names}");
    // After the rotation in `disks`, the application may have two logins.
    for name in names.lines().skip(1) {
        assert!(name.starts_with("visits_") && name != "visits_migrate", "{names}");
    }
    assert!(query("SELECT pooler.lookup('reports')").err.contains("permission denied"));
}

/// Starts a client on the worker, with the application's login.
fn start(lab: &TestLab, name: &str, command: &str) {
    let options = format!("-p EnvironmentFile=/root/login -p StandardOutput=file:/root/{name}.out");
    lab.on_ok(
        WORKER,
        &format!("systemd-run --unit {name} --working-directory /root {options} {command}"),
    );
}

/// Runs a command that makes a client end, and returns what the client has printed.
fn finish(lab: &TestLab, name: &str, end: &str) -> String {
    let wait = format!("while systemctl -q is-active {name}; do sleep 0.2; done");
    let printed = lab.on_ok(WORKER, &format!("{end}; {wait}; cat /root/{name}.out"));
    assert_ne!(lab.on(WORKER, &format!("systemctl is-failed {name}")).code, 0, "{printed}");
    printed
}

fn switch_over(lab: &TestLab) {
    let script =
        "BEGIN;\nINSERT INTO visits DEFAULT VALUES;\n\\sleep 100 ms\nCOMMIT;\n\\sleep 100 ms\n";
    lab.place.ennead_with_input(&["ssh", WORKER, "--", "tee", "/root/script"], script);
    start(
        lab,
        "clients",
        "/usr/lib/postgresql/17/bin/pgbench -n -M prepared -c 20 -T 3600 -f script -l",
    );

    for round in 0..10 {
        let before = lab.primary();
        let to = DATABASES.into_iter().find(|node| *node != before && round % 2 == 0);
        let to = to.map(|node| ["--to", node]);
        let command =
            [&["database", "switchover"][..], to.as_ref().map_or(&[][..], |it| it)].concat();
        lab.place.ennead(&command).succeeds();
        assert_ne!(lab.primary(), before);
    }

    // pgbench ends at this signal, and fails if a client has had an error.
    let report = finish(lab, "clients", "systemctl kill -s ALRM clients");
    assert!(report.contains("failed transactions: 0 ") && !report.contains("abort"), "{report}");

    let longest = "awk '$3 > most { most = $3 } END { print NR, \"transactions, the longest\", most / 1e6, \"s\" }'";
    print!("{}", lab.on_ok(WORKER, &format!("{longest} /root/pgbench_log.*")));

    lab.place.ennead(&["database", "switchover", "--to", WORKER]).fails_with(Exit::Blocked);
}

/// Moves the primary while a query runs in a session, and while a client opens one session after
/// the other.
fn cut_sessions(lab: &TestLab, move_the_primary: impl FnOnce()) {
    let psql = "psql -h postgres.core.internal -p 5432";
    let clients = format!(
        "( {psql} -c 'SELECT pg_sleep(3600)' 2>&1; echo cut ) > long &
        until [ -e stop ]; do {psql} -Atc 'SELECT pg_is_in_recovery()'; sleep 0.1; done > short 2>&1"
    );
    lab.place.ennead_with_input(&["ssh", WORKER, "--", "tee", "/root/sessions"], &clients);
    lab.on_ok(WORKER, "cd /root; rm -f stop long short");
    start(lab, "sessions", "sh sessions");

    let sleeps = "SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'";
    wait_until("the query runs", || lab.sql_on(&lab.primary(), sleeps).trim() == "1");

    move_the_primary();
    let long = lab.on_ok(WORKER, "cat /root/long");
    assert!(long.ends_with("cut\n"), "{long}");

    lab.on_ok(WORKER, "touch /root/stop");
    wait_until("no client hangs", || lab.on(WORKER, "systemctl is-active sessions").code != 0);
    let short = lab.on_ok(WORKER, "cat /root/short");
    // Only the session that the old primary had already accepted may fail.
    let failures =
        short.lines().filter(|line| line.starts_with("psql:") || line.starts_with("FATAL")).count();
    assert!(
        failures <= 1 && short.ends_with("f\n") && !short.contains("\nt\n"),
        "{}",
        short.replace("f\n", "")
    );
}
