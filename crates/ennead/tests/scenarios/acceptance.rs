//! `ennead drill all` on the preset `starter`: it passes, is safe to interrupt, and finds faults.

use serde_json::Value;

use super::checks::Checks;
use super::core::{VISITS, deploy};
use super::lab::{Platform, TestLab, wait_until};
use super::recover::wait_for_a_backup;
use crate::support::{Exit, preset};

pub(super) fn checks() -> Checks {
    let mut checks = Checks::on(Platform::new("acceptance", &[preset("starter"), VISITS].concat()));
    checks.require("the platform comes up with an application", |lab| {
        lab.expect_up();
        deploy(lab);
        wait_for_a_backup(lab);
    });

    checks.around_drill(
        "every promise is proven",
        "all --yes --rto-limit 300 --json",
        |_, drill| {
            let report = drill().json();
            let coverage =
                |it: &Value| format!("{} {}/{}", it["promise"], it["ran"], it["existing"]);
            let promises: Vec<_> =
                report["promises"].as_array().unwrap().iter().map(coverage).collect();
            assert_eq!(promises, [r#""any-one-server" 2/5"#, r#""maintenance" 5/5"#]);
            assert_eq!((&report["verdict"], &report["allowed_s"]), (&"passed".into(), &300.into()));
            for case in &report["cases"].as_array().unwrap()[..3] {
                let counts = [&case["writes"]["acknowledged"], &case["visitors"]["sent"]];
                assert!(counts.iter().all(|it| it.as_u64() > Some(0)), "{case}");
            }
            assert_eq!(
                report["cases"][0]["run"]["target"],
                report["cases"][0]["run"]["primary_before"]
            );
        },
    );
    checks.run("after Ctrl-C, all servers are on, and nothing is proven", interrupt);
    checks.run("guards that cannot fence fail the promise", lose_the_primary_without_a_fence);
    checks
}

fn interrupt(lab: &TestLab) {
    let mut drill = lab.place.start(&["drill", "all", "--yes", "--only", "server:starter-app"]);
    drill.wait_for("fault confirmed");
    drill.interrupt();
    drill.end().fails_with(Exit::Findings).prints("the drill was stopped");

    assert!(lab.place.servers().iter().all(|(.., state)| state != "off"));
    wait_until("the platform is healthy", || lab.status()["healthy"] == true);
}

/// The guards look healthy, but the failover waits for the lease, which is longer than computed.
fn lose_the_primary_without_a_fence(lab: &TestLab) {
    let mut drill = lab.place.start(&["drill", "all", "--yes", "--only", "server:starter-ctrl"]);
    drill.wait_for("starting the probe");
    lab.run("lab fault api unreachable").succeeds();
    drill.wait_for("writes succeeded again");
    lab.run("lab fault clear").succeeds();

    let ended = drill.end().fails_with(Exit::DrillFailed).prints("failed: any-one-server");
    ended.prints("no write was acknowledged for").prints("the limit is 14.00 s");
}
