//! A deploy does only what its change needs, in few remote commands.

use super::core::{DOCKERFILE, sql, visit};
use super::lab::{TestLab, wait_until};

/// Deploys with `-v`. Returns its messages, and how many remote commands it has run in a row.
#[track_caller]
fn deploy(lab: &TestLab) -> (String, u32) {
    let log = lab.place.ennead(&["deploy", "-v"]).expect_code(0).err;
    let round = |line: &str| line.split_once("ssh: #")?.1.split(' ').next()?.parse().ok();
    let in_a_row = log.lines().filter_map(round).max().expect("no command is shown");
    println!("{log}");
    (log, in_a_row)
}

fn pods(lab: &TestLab) -> String {
    lab.place.ennead(&["kubectl", "get", "pods", "--output=name"]).expect_code(0).out
}

pub(super) fn again(lab: &TestLab) {
    let before = pods(lab);

    let (log, in_a_row) = deploy(lab);

    assert!(log.contains("visits: unchanged") && !log.contains("pushed to"), "{log}");
    assert!(in_a_row <= 4, "{in_a_row} commands in a row");
    let new: Vec<String> = pods(lab).lines().map(str::to_owned).collect();
    assert!(new.iter().all(|pod| before.contains(pod)), "{before} became {new:?}");
}

pub(super) fn repair(lab: &TestLab) {
    let exists = |kind| lab.place.ennead(&["kubectl", "get", kind, "visits"]).code == 0;
    lab.place.ennead(&["kubectl", "delete", "service", "visits"]).expect_code(0);
    let (log, _) = deploy(lab);
    assert!(exists("service") && log.contains("has had this migration"), "{log}");

    let can_migrate = "SELECT rolcanlogin FROM pg_roles WHERE rolname = 'visits_migrate'";
    lab.sql_on(&lab.primary(), "ALTER ROLE visits_migrate NOLOGIN");
    deploy(lab);
    assert_eq!(sql(lab, can_migrate), "t\n");
}

pub(super) fn leave(lab: &TestLab) {
    let edition = || {
        let print = ["app", "exec", "visits", "--", "/ennead/busybox", "sh", "-c", "echo $EDITION"];
        lab.place.ennead(&print).out
    };
    lab.place.put("visits/Dockerfile", &format!("{DOCKERFILE}ENV EDITION=alone\n"));
    let mut running = lab.place.start(&["deploy"]);
    running.wait_for("visits: migrating");
    running.kill();
    wait_until("the new version runs", || edition() == "alone\n");
    wait_until("the rollout ends", || lab.on("core-4", "pgrep -f 'node [r]oll-out'").code == 1);

    lab.place.put("visits/Dockerfile", DOCKERFILE);
    let (log, in_a_row) = deploy(lab);
    assert!(log.contains("visits: migrating") && visit(lab).ends_with(" visits\n"), "{log}");
    // The image is known, so it is first compared without the lock.
    assert!(in_a_row <= 12, "{in_a_row} commands in a row");
}
