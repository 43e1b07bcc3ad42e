//! `ennead drill all` on the preset `starter`: it is safe to interrupt, and finds faults.

use super::checks::Checks;
use super::lab::TestLab;
use ennead_tests::Exit;

pub(super) fn add(checks: &mut Checks) {
    checks.run("after Ctrl-C, all servers are on, and nothing is proven", interrupt);
    checks.run("guards that cannot fence fail the promise", lose_the_primary_without_a_fence);
}

fn interrupt(lab: &TestLab) {
    let mut drill = lab.place.start(&["drill", "all", "--yes", "--only", "server:starter-app"]);
    drill.wait_for("fault confirmed");
    drill.interrupt();
    drill.end().fails_with(Exit::Findings).prints("the drill was stopped");

    assert!(lab.place.servers().iter().all(|(.., state)| state != "off"));
    lab.wait_for_health();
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
