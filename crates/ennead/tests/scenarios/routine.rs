//! Replaces every node of the compact example while a visitor writes.

use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use super::checks::Checks;
use super::core::{deploy, sql, visit_at};
use super::lab::TestLab;
use super::recover::wait_for_a_backup;
use crate::support::preset;

const APP: &str = r#"
[apps.visits]
source = "visits"
port = 8080
path = "/visits"
database = "visits"
pooling = "transaction"
migrate = "/visits migrate"
"#;

pub(super) fn run() -> ExitCode {
    let mut checks = Checks::new(TestLab::new("routine", &[preset("compact"), APP].concat()));
    checks.require("the platform comes up", TestLab::expect_up);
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
    checks.finish()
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
    let rows = || sql(lab, "SELECT count(*) FROM visits").trim().parse::<u32>().unwrap();
    let before = rows();
    let write = |address: &str| {
        let (mut acknowledged, mut failed, mut longest) = (0, 0, Duration::ZERO);
        let (begun, mut last) = (Instant::now(), Instant::now());
        while !stop.load(Ordering::Relaxed) {
            let answer = visit_at(address, 5);
            if answer.ends_with(" visits\n") {
                (acknowledged, longest, last) =
                    (acknowledged + 1, longest.max(last.elapsed()), Instant::now());
            } else {
                failed += 1;
                println!("{address} after {} s: {:.140}", begun.elapsed().as_secs(), answer.trim());
            }
            std::thread::sleep(Duration::from_millis(500));
        }
        println!("{address}: {acknowledged} writes, {failed} failed, longest pause {longest:.1?}");
        acknowledged
    };
    let acknowledged: u32 = std::thread::scope(|scope| {
        let writers: Vec<_> =
            addresses.iter().map(|address| scope.spawn(|| write(address))).collect();
        let stop = Stop(&stop);
        change();
        drop(stop);
        writers.into_iter().map(|writer| writer.join().unwrap()).sum()
    });
    assert!(acknowledged > 0 && rows() >= before + acknowledged, "acknowledged writes are lost");
    for address in addresses {
        super::lab::wait_until("each site writes", || visit_at(address, 60).ends_with(" visits\n"));
    }
}
