//! Power fails in the middle of commands, on one server and on all, and unsynced data is lost.
//!
//! Each time, the platform heals by itself or with the same command again, and keeps what it has
//! acknowledged. The platform is encrypted, and its database is on volumes.

use super::checks::Checks;
use super::core::{DOCKERFILE, build, sql, visit_at};
use super::lab::{Platform, TestLab, wait_until};
use super::recover::wait_for_a_backup;
use super::update::PUBLISH;
use super::visitor::while_writing;
use ennead_tests::{Answer, Exit};

const ALL: [&str; 4] = ["core-1", "core-2", "core-3", "core-4"];
/// Has Kubernetes, the applications, their images and the backups.
const WORKER: &str = "core-4";
const STORAGE: &str =
    "\n[components.disks]\nencrypted = true\n\n[components.postgres]\ndisk_gb = 10\n";

pub(super) fn checks() -> Checks {
    let spec = [include_str!("core.toml"), "cache = true\n", STORAGE].concat();
    let mut checks = Checks::on(Platform::new(&spec));
    checks.require("the first `up` loses power four times", first_up);
    checks.require("an application comes back after a cut right after its deploy", |lab| {
        build(&lab.place);
        lab.run("deploy").succeeds();
        lab.cut_power(&ALL);
        expect_healing(lab);
    });

    let backed_up = checks.run("the first backup is made although its server lost power", |lab| {
        // Do not wait for the timer, which would start it within five minutes.
        lab.on_ok(WORKER, "systemctl start ennead-backup-keep");
        wait_for_a_backup(lab);
    });
    checks.run("the cache starts with a torn log", tear_the_log_of_the_cache);
    checks.run("a replica follows although its first start was cut off", cut_off_copies);
    checks.run("an application that is short of replicas is not healthy", short_of_replicas);

    checks.run("deploy: the worker loses power", |lab| deploy(lab, "pushed to", &[WORKER]));
    checks.run("deploy: all lose power", |lab| deploy(lab, "visits: starting", &ALL));
    checks.after(&backed_up, "backup: all lose power", back_up);
    checks.run("rotation: all lose power", rotate);
    checks.run("update: all lose power", update);
    checks.after(&backed_up, "restore: the primary loses power", |lab| {
        restore(lab, ": finish restore (", &[&lab.primary()]);
    });
    checks.after(&backed_up, "restore: all lose power", |lab| {
        restore(lab, ": stop database (", &ALL);
    });

    checks.include(super::flood::add);
    checks
}

/// Runs a command, and cuts power when it prints `line`. Returns once the nodes answer again.
fn interrupt(lab: &TestLab, command: &[&str], line: &str, nodes: &[&str]) -> Answer {
    let mut running = lab.place.start(command);
    running.wait_for(line);
    lab.cut_power(nodes);

    let ended = running.end();
    let lines: Vec<&str> = ended.err.lines().rev().take(3).collect();
    println!("`{}` ended with {}: {lines:?}", command.join(" "), ended.code);
    wait_until("the nodes answer", || nodes.iter().all(|node| lab.on(node, "true").code == 0));
    ended
}

/// Waits, without changing anything, until all is healthy and the application writes.
fn expect_healing(lab: &TestLab) {
    wait_until("visits are counted", || visit_at(&lab.address(), 10).ends_with(" visits\n"));
    lab.wait_for_health();
}

fn first_up(lab: &TestLab) {
    let cuts: [(&str, &[&str]); 4] =
        [("disks", &ALL), ("etcd", &["core-1"]), ("postgres", &ALL), ("haproxy", &[WORKER])];
    for (component, nodes) in cuts {
        let mut running = lab.place.start(&["up"]);
        running.wait_for(&format!("done converge {component}"));
        lab.power(nodes, "poweroff", "off");

        // Otherwise, `up` might recover from this cut by itself, and leave no work for the next cut
        // to interrupt.
        running.kill();
        lab.power(nodes, "poweron", "running");
    }

    lab.expect_up();
    lab.expect_settled();
}

/// Leaves zeros at the end of the log, like a power cut after the file's new size was written but
/// before its data.
fn tear_the_log_of_the_cache(lab: &TestLab) {
    lab.run("redis-cli -- set kept yes").succeeds();
    let tear =
        "head -c 100 /dev/zero >> $(ls /var/lib/valkey/caches/visits/appendonlydir/*.incr.aof)";
    lab.on_ok(WORKER, &format!("pkill -STOP -x valkey-server; {tear}; sync -f /var/lib/valkey"));

    lab.cut_power(&[WORKER]);

    expect_healing(lab);
    let kept = lab.run("redis-cli -- get kept").succeeds();
    assert_eq!(kept.out.trim(), "yes");
}

/// Recreates the state after a power cut right after a replica's copy, and then after one in the
/// middle of the copy.
fn cut_off_copies(lab: &TestLab) {
    let primary = lab.primary();
    let replica = ALL.into_iter().find(|node| *node != primary).unwrap();
    let copy = "cd /var/lib/postgresql/*/ennead/..
                from=$(runuser -u postgres -- psql -Atc 'SHOW primary_conninfo')
                systemctl stop patroni; rm -r ennead
                runuser -u postgres -- pg_basebackup -d \"$from\" -c fast -D ennead";

    for damage in ["true", ": > ennead/backup_label; rm ennead/global/pg_control"] {
        lab.on_ok(replica, &format!("set -e; {copy}; {damage}; systemctl start patroni"));

        let row = sql(lab, "INSERT INTO visits DEFAULT VALUES; SELECT count(*) FROM visits");
        let count = "runuser -u postgres -- psql visits -Atc 'SELECT count(*) FROM public.visits'";
        wait_until("the replica has the new row", || lab.on(replica, count).out == row);
    }
    expect_healing(lab);
}

fn short_of_replicas(lab: &TestLab) {
    lab.place.ennead(&["kubectl", "cordon", WORKER]).succeeds();
    lab.run("kubectl delete pods --all --now").succeeds();
    let status = lab.run("status");
    lab.place.ennead(&["kubectl", "uncordon", WORKER]).succeeds();

    status.fails_with(Exit::Findings).prints("visits (0 of 2 ready)");
    expect_healing(lab);
}

/// Deploys a version with a new layer. Afterwards, the worker must be able to pull it from scratch.
fn deploy(lab: &TestLab, line: &str, nodes: &[&str]) {
    let edition = jiff::Timestamp::now().to_string();
    lab.place.put("visits/edition", &edition);
    lab.place.put("visits/Dockerfile", &format!("{DOCKERFILE}COPY edition /edition\n"));

    while_writing(lab, || {
        interrupt(lab, &["deploy"], line, nodes);
        expect_healing(lab);
        lab.run("deploy").succeeds();
    });

    let read = ["kubectl", "exec", "deployment/visits", "--", "/ennead/busybox", "cat", "/edition"];
    assert_eq!(lab.place.ennead(&read).succeeds().out, edition);

    let blobs = r#"cd /var/lib/docker-registry/docker/registry/v2/blobs/sha256
                   for blob in */*; do echo "${blob#*/}  $blob/data"; done | sha256sum --check"#;
    lab.on_ok(WORKER, blobs);
}

/// Interrupts a backup. The next one is acknowledged, and must survive a cut right after it.
fn back_up(lab: &TestLab) {
    let last_finished = || {
        let listed = lab.run("backup list --json").succeeds().json();
        listed[0]["backups"].as_array().unwrap().last().unwrap()["finished"].clone()
    };

    wait_for_a_backup(lab);

    while_writing(lab, || {
        let ended = interrupt(lab, &["backup", "create", "--full"], "backing up to", &ALL);
        assert!(!ended.err.contains("--stanza") && !ended.err.contains("WARN: "), "{ended:?}");
        expect_healing(lab);
        lab.run("backup create --full").succeeds();

        let newest = last_finished();
        lab.cut_power(&[WORKER]);
        expect_healing(lab);
        assert_eq!(last_finished(), newest);
    });

    lab.run("backup verify").succeeds();
    lab.run("backup test").succeeds();
}

/// Rotates all secrets, and cuts power as soon as the first node has the database's new ones.
fn rotate(lab: &TestLab) {
    let rotate = ["secret", "rotate", "--all", "--yes"];
    while_writing(lab, || {
        interrupt(lab, &rotate, "done converge postgres", &ALL);
        lab.place.ennead(&rotate).succeeds();
    });
    lab.expect_settled();
}

/// Cuts power while `dpkg` configures a package on a node.
fn update(lab: &TestLab) {
    for node in ALL {
        lab.on_ok(node, "rm -f /etc/apt/sources.list.d/*; : > /etc/apt/sources.list; sync -f /");
    }
    let node = "core-2";
    let stall = "[ -e /root/go-on ] || { touch /run/stalls; sleep 600; }";
    let publish = PUBLISH.replace("touch /run/reboot-required", stall);
    lab.on_ok(node, &format!("{publish}; sync -f /"));

    while_writing(lab, || {
        let running = lab.place.start(&["node", "update"]);
        wait_until("dpkg runs", || lab.on(node, "test -e /run/stalls").code == 0);
        lab.on_ok(node, "touch /root/go-on; sync /root");
        lab.cut_power(&ALL);
        println!("`update` ended with {}", running.end().code);

        lab.run("node update").succeeds();
        expect_healing(lab);
    });

    let installed = lab.on_ok(node, "dpkg --audit; dpkg-query -W -f '${Version} ${Status}' small");
    assert_eq!(installed, "2 install ok installed");
    lab.expect_settled();
}

fn restore(lab: &TestLab, line: &str, nodes: &[&str]) {
    wait_for_a_backup(lab);
    let rows = sql(lab, "INSERT INTO visits DEFAULT VALUES; SELECT count(*) FROM visits");
    let time = sql(lab, "SELECT clock_timestamp() AT TIME ZONE 'UTC'");
    sql(lab, "DROP TABLE visits");

    let restore = ["restore", "--to", time.trim(), "--confirm", "core"];
    interrupt(lab, &restore, line, nodes);
    lab.place.ennead(&restore).succeeds();

    assert_eq!(sql(lab, "SELECT count(*) FROM visits"), rows);
    expect_healing(lab);
    lab.expect_settled();
}
