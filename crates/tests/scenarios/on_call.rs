//! What people on call report: processes that run and do not work. A visitor of the CRM writes.

use std::sync::atomic::{AtomicBool, Ordering};

use super::checks::Checks;
use super::home::are_at_home;
use super::lab::{Platform, TestLab, wait_until};
use super::nine::alerts::{WEBHOOK, install_receiver};
use super::nine::crm::{self, while_writing};
use super::visitor::Stop;
use ennead_tests::Exit;

const MONITOR: &str = "crm-app-ash-1";
const HOME: [&str; 2] = ["crm-ctrl-ash-1", "crm-ctrl-ash-2"];
const OPTIONS: &str =
    "critical_only = [\"webhooks\"]\n[components.postgres]\nconnections = { crm = 40 }\n";

pub(super) fn checks() -> Checks {
    let platform = include_str!("../../../examples/quickstart.toml");
    let apps = include_str!("../../../apps/crm/apps.toml");
    let mut checks = Checks::on(Platform::new(&[platform, apps, WEBHOOK, OPTIONS].concat()));

    checks.require("the platform comes up with the CRM", |lab| {
        crm::build(lab);
        lab.expect_up();
        install_receiver(lab, MONITOR);
        lab.run("deploy").succeeds();
        crm::sign_in(lab);
        wait_until("`status` is content", || lab.run("status").code == 0);
    });

    let lock = checks.run("visitors who give up raise a critical alert", block_a_table);
    checks.after(&lock, "a pager gets only critical alerts", |lab| {
        let received = lab.on_ok(MONITOR, "grep '^{' /root/received");
        assert!(received.contains("AppUnusable"), "{received}");
        assert!(received.lines().all(|it| it.contains(r#""severity":"critical""#)), "{received}");
    });
    checks.run("frozen services are restarted", freeze_services);
    checks.run("a leak of connections and a crash raise warnings", leak_and_crash);
    checks.run("a replica whose replay hangs keeps no writes down", elect_a_hung_replica);
    checks.run("a primary with a full disk hands over", fill_the_disk);
    checks
}

fn wait_for_alert(lab: &TestLab, name: &str) {
    wait_until(&format!("{name} fires"), || lab.run("alerts").out.contains(name));
}

fn wait_for_status(lab: &TestLab, text: &str) {
    wait_until(&format!("`status` says {text:?}"), || lab.run("status").out.contains(text));
}

fn wait_for_writes(lab: &TestLab) {
    let writes = |address: &String| crm::write(lab, address).is_ok();
    wait_until("visitors write", || lab.addresses().iter().all(writes));
}

fn wait_for_health(lab: &TestLab) {
    lab.wait_for_health();
    wait_until("the primaries are at home", || are_at_home(lab));
}

/// The health path needs no table, so it keeps answering.
fn block_a_table(lab: &TestLab) {
    let hold = "SET application_name = report; LOCK public.accounts; SELECT pg_sleep(600)";
    let session = lab.place.start(&["psql", "-d", "crm", "--", "-c", hold]);
    let find = "SELECT pid FROM pg_stat_activity WHERE application_name = 'report'";
    wait_until("the table is locked", || !crm::sql(lab, find).is_empty());
    let (pid, stop) = (crm::sql(lab, find), AtomicBool::new(false));
    let end = format!("--end {pid}");

    std::thread::scope(|scope| {
        let _stop = Stop(&stop);
        scope.spawn(|| {
            while !stop.load(Ordering::Relaxed) {
                drop(crm::write(lab, &lab.address()));
            }
        });
        wait_for_alert(lab, "AppUnusable");
        let status = lab.run("status").fails_with(Exit::Findings).prints("alert: AppUnusable");
        status.prints(&format!("the session {pid} blocks queries in crm")).prints(&end);
    });
    lab.run(&format!("database sessions --node {} {end}", lab.primary())).succeeds();
    session.end();
    wait_for_writes(lab);

    let listed = lab.run("app list").succeeds().out;
    println!("{listed}");
    lab.run("audit report").succeeds();
    let page = lab.place.get("report.html");
    let (_, outages) = page.split_once("<h2>Outages").unwrap();
    let outages = outages.split("<h2>").next().unwrap();
    assert!(outages.contains("Application crm-api"), "{outages}");
}

fn freeze_services(lab: &TestLab) {
    let primary = lab.primary();
    let units = [
        (MONITOR, "ennead-pooler"),
        (MONITOR, "ennead-pooler-route"),
        (MONITOR, "kube-dns"),
        (MONITOR, "ennead-cache-proxy"),
        (&primary, "pgbouncer"),
        (&primary, "ennead-postgres-tunnel"),
    ];

    while_writing(lab, || {
        wait_for_writes(lab);
        for (node, unit) in units {
            lab.on_ok(node, &format!("systemctl kill --signal=STOP {unit}"));
        }
        wait_for_status(lab, "kube-dns.service runs, but does not answer");
        wait_for_writes(lab);
    });

    for (node, unit) in units {
        wait_for_status(lab, &format!("{unit}.service on {node} was frozen"));
    }
    wait_for_alert(lab, "ServiceFrozen");
    wait_for_health(lab);
}

fn leak_and_crash(lab: &TestLab) {
    // The CRM holds connections too. A refused one would end the script, and with it the leak.
    let leak = "import os, psycopg, time
count = 'SELECT count(*) FROM pg_stat_activity WHERE usename = session_user'
held = []
while len(held) < 32:
    held.append(psycopg.connect(os.environ['DIRECT_DATABASE_URL'], autocommit=True))
    if held[-1].execute(count).fetchone()[0] >= 37:
        break
time.sleep(600)";
    let leak = lab.place.start(&["app", "exec", "crm-agents", "--", "python", "-c", leak]);
    wait_for_status(lab, "of its 40 connections");

    // The timer would take up to two minutes.
    let primary = lab.primary();
    let collect = || lab.on_ok(&primary, "systemctl start ennead-metrics");
    collect();
    wait_for_alert(lab, "DatabaseNearItsLimit");

    // As the kernel does to a query that takes all memory.
    while_writing(lab, || {
        wait_for_writes(lab);
        let find = "SELECT max(pid) FROM pg_stat_activity WHERE usename LIKE 'crm%'";
        let pid = crm::sql(lab, find);
        lab.on_ok(&primary, &format!("kill -KILL {pid}"));
        wait_for_status(lab, "a process has crashed");
    });
    collect();
    wait_for_alert(lab, "DatabaseCrashed");
    leak.kill();
}

/// The replica at home wins the election, because it has received all WAL.
fn elect_a_hung_replica(lab: &TestLab) {
    wait_for_health(lab);
    let primary = lab.primary();
    let hung = HOME.into_iter().find(|it| *it != primary).unwrap();
    let freeze = || lab.on_ok(hung, "pkill -STOP -f '^postgres: crm: startup'");

    while_writing(lab, || {
        freeze();
        wait_for_status(lab, "its replay hangs");
        wait_for_health(lab);
    });

    while_writing(lab, || {
        freeze();
        lab.power(&[&primary], "poweroff", "off");
        wait_for_writes(lab);
        let journal = lab.on_ok(hung, "journalctl -u ennead-replay -o cat");
        assert!(journal.contains("yielding to crm-ctrl-hil-1"), "{journal}");
        lab.power(&[&primary], "poweron", "running");
        wait_for_health(lab);
    });
}

/// The guards move the primary only once in ten minutes, so the second time takes a person.
fn fill_the_disk(lab: &TestLab) {
    for is_by_hand in [false, true] {
        wait_for_health(lab);
        let full = lab.primary();
        while_writing(lab, || {
            wait_for_writes(lab);
            lab.place.ennead(&["lab", "fault", "full-disk", "--servers", &full]).succeeds();
            wait_for_status(lab, &format!("disk full: {full}"));
            if is_by_hand {
                lab.run("database switchover").succeeds();
            }
            wait_until("another node is the primary", || lab.primary() != full);
            wait_for_writes(lab);
            lab.run("lab fault clear").succeeds();
        });
    }
    wait_for_health(lab);
}
