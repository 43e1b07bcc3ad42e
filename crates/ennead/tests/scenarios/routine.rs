//! Replaces every node of the compact example while a visitor writes.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::checks::Checks;
use super::core::{deploy, sql, visit_at};
use super::lab::{TestLab, wait_until};
use super::quiet::begin;
use super::recover::wait_for_a_backup;
use crate::support::command_output;

pub(super) fn checks() -> Checks {
    let mut checks = begin();
    checks.require("an application is deployed", deploy);
    checks.require("the primary's node is replaced, with Ctrl-C in the middle", |lab| {
        make_primary(lab, "crm-ctrl-ash-1");
        rename(lab, ["crm-ctrl-ash-1", "crm-ctrl-ash-3"], ["10.2.0.11", "10.2.0.13"]);
        while_writing(lab, || {
            let up = ["up", "--allow-destroy", "crm-ctrl-ash-1"];
            let mut first = lab.place.start(&up);
            first.wait_for("done crm-ctrl-ash-1: hand over primary");
            first.interrupt();
            first.end().expect_code(5);
            lab.place.ennead(&up).expect_code(0);
        });
    });
    checks.require("a worker with backups and images gets a fresh server", |lab| {
        wait_for_a_backup(lab);
        while_writing(lab, || {
            lab.place.ennead(&["replace", "crm-app-ash-1", "--yes"]).expect_code(0);
        });
    });
    checks.require("the only control plane is replaced", |lab| {
        rename(lab, ["crm-ctrl-ash-2", "crm-ctrl-ash-4"], ["10.2.0.12", "10.2.0.14"]);
        while_writing(lab, || {
            lab.place.ennead(&["up", "--allow-destroy", "crm-ctrl-ash-2"]).expect_code(0);
        });
    });
    checks.require("a database node and load balancer gets a fresh server", |lab| {
        while_writing(lab, || {
            lab.place.ennead(&["replace", "crm-ctrl-hil-1", "--yes"]).expect_code(0);
        });
    });
    checks.require("the last of the first backup repositories is replaced", |lab| {
        rename(lab, ["crm-app-hil-1", "crm-app-hil-2"], ["10.1.0.21", "10.1.0.22"]);
        while_writing(lab, || {
            lab.place.ennead(&["up", "--allow-destroy", "crm-app-hil-1"]).expect_code(0);
        });
    });
    checks.run("nothing is left to do, and backups can be restored", |lab| {
        lab.expect_settled();
        assert_eq!(lab.place.servers().len(), 5);
        wait_for_a_backup(lab);
        lab.place.ennead(&["backup", "prove"]).expect_code(0);
    });
    checks
}

fn make_primary(lab: &TestLab, node: &str) {
    if lab.primary() != node {
        lab.on_ok(
            node,
            &format!("patronictl -c /etc/patroni/config.yml switchover --force --candidate {node}"),
        );
        lab.expect_settled();
    }
}

fn rename(lab: &TestLab, [old, new]: [&str; 2], [from, to]: [&str; 2]) {
    lab.place.put("ennead.toml", &lab.place.spec().replace(old, new).replace(from, to));
}

/// Makes a change while a visitor writes through each site in turn, without retries. Fails if an acknowledged row is
/// lost, or if a site does not write afterwards. Pauses depend on this machine, so they are only printed.
fn while_writing(lab: &TestLab, change: impl FnOnce()) {
    struct Stop<'a>(&'a AtomicBool);
    impl Drop for Stop<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
    let (addresses, stop) = (lab.addresses(), AtomicBool::new(false));
    let write_at = |address: &str| {
        let (mut acknowledged, mut failed, mut longest) = (Vec::new(), 0, Duration::ZERO);
        let (begun, mut last) = (Instant::now(), Instant::now());
        while !stop.load(Ordering::Relaxed) {
            match write(address) {
                Ok(id) => {
                    acknowledged.push(id);
                    (longest, last) = (longest.max(last.elapsed()), Instant::now());
                }
                Err(answer) => {
                    failed += 1;
                    println!("{address} after {} s: {answer:.140}", begun.elapsed().as_secs());
                }
            }
            std::thread::sleep(Duration::from_millis(500));
        }
        let writes = acknowledged.len();
        println!("{address}: {writes} writes, {failed} failed, longest pause {longest:.1?}");
        acknowledged
    };

    let acknowledged: Vec<Vec<String>> = std::thread::scope(|scope| {
        let writers: Vec<_> = addresses.iter().map(|it| scope.spawn(|| write_at(it))).collect();
        let stop = Stop(&stop);
        change();
        drop(stop);
        writers.into_iter().map(|writer| writer.join().unwrap()).collect()
    });

    let stored = sql(lab, "SELECT extract(epoch FROM at) FROM visits");
    let stored: BTreeSet<&str> = stored.lines().collect();
    for (address, ids) in addresses.iter().zip(acknowledged) {
        assert!(!ids.is_empty(), "{address} has acknowledged no write");
        let lost: Vec<_> = ids.iter().filter(|id| !stored.contains(id.as_str())).collect();
        assert!(lost.is_empty(), "writes that {address} has acknowledged are lost: {lost:?}");
        wait_until("each site writes", || visit_at(address, 60).ends_with(" visits\n"));
    }
}

/// Adds a visit. Returns its ID, or the answer if the write was not acknowledged.
///
/// The ID is the row's time in microseconds. A sequence could give a lost row's number to another.
fn write(address: &str) -> Result<String, String> {
    let resolve = format!("app.example.com:443:{address}");
    let options = ["-sk", "--noproxy", "*", "--max-time", "5", "--resolve", &resolve];
    let request = ["--write-out", "%header{visit-id}%{errormsg}", "https://app.example.com/visits"];
    let answer = command_output("curl", &[&options[..], &request].concat());
    match answer.split_once(" visits\n") {
        Some((_, id)) => Ok(id.to_owned()),
        None => Err(answer.trim().to_owned()),
    }
}
