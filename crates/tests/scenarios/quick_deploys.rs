//! A deploy does only what its change needs, in few remote commands.

use super::core::{DOCKERFILE, sql, visit};
use super::lab::{TestLab, wait_until};
use ennead_tests::Answer;

/// Deploys with `-v`. Returns its answer, and how many remote commands it has run in a row.
#[track_caller]
fn deploy(lab: &TestLab) -> (Answer, u32) {
    let deployed = lab.run("deploy -v").succeeds();
    let round = |line: &str| line.split_once("ssh: #")?.1.split(' ').next()?.parse().ok();
    let in_a_row = deployed.err.lines().filter_map(round).max().expect("no command is shown");
    println!("{}", deployed.err);
    (deployed, in_a_row)
}

fn pods(lab: &TestLab) -> String {
    lab.run("kubectl get pods --output=name").succeeds().out
}

pub(super) fn again(lab: &TestLab) {
    let before = pods(lab);

    let (deployed, in_a_row) = deploy(lab);

    assert!(!deployed.err.contains("pushed to"), "{deployed:?}");
    deployed.says("visits: unchanged");
    assert!(in_a_row <= 4, "{in_a_row} commands in a row");
    let new: Vec<String> = pods(lab).lines().map(str::to_owned).collect();
    assert!(new.iter().all(|pod| before.contains(pod)), "{before} became {new:?}");
}

pub(super) fn repair(lab: &TestLab) {
    lab.run("kubectl delete service visits").succeeds();
    let (deployed, _) = deploy(lab);
    deployed.says("has had this migration");
    lab.run("kubectl get service visits").succeeds();

    let can_migrate = "SELECT rolcanlogin FROM pg_roles WHERE rolname = 'visits_migrate'";
    lab.sql_on(&lab.primary(), "ALTER ROLE visits_migrate NOLOGIN");
    deploy(lab);
    assert_eq!(sql(lab, can_migrate), "t\n");
}

pub(super) fn leave(lab: &TestLab) {
    let edition = || lab.run("app exec visits -- /ennead/busybox sh -c 'echo $EDITION'").out;
    lab.place.put("visits/Dockerfile", &format!("{DOCKERFILE}ENV EDITION=alone\n"));
    let mut running = lab.place.start(&["deploy"]);
    running.wait_for("visits: migrating");
    running.kill();
    wait_until("the new version runs", || edition() == "alone\n");
    wait_until("the rollout ends", || lab.on("core-4", "pgrep -f 'node [r]oll-out'").code == 1);

    lab.place.put("visits/Dockerfile", DOCKERFILE);
    let (deployed, in_a_row) = deploy(lab);
    deployed.says("visits: migrating");
    assert!(visit(lab).ends_with(" visits\n"));
    // The image is known, so it is first compared without the lock.
    assert!(in_a_row <= 12, "{in_a_row} commands in a row");
}
