//! Losses that no layout survives by itself, and the guide's way back from each.

use super::checks::Checks;
use super::core::{sql, visit};
use super::lab::{TestLab, wait_until};
use ennead_tests::{Exit, command_output};

/// It has the only control plane.
const CONTROL_PLANE: &str = "crm-ctrl-ash-2";
const ASHBURN: [&str; 3] = ["crm-ctrl-ash-1", CONTROL_PLANE, "crm-app-ash-1"];
const SURVIVOR: &str = "crm-ctrl-hil-1";

pub(super) fn add(checks: &mut Checks) {
    checks.run("the only control plane is lost", lose_the_control_plane);
    checks.run("Ashburn is lost, and Hillsboro's data is kept", lose_ashburn);
}

/// Adds a visit, and returns the number of all.
fn count_a_visit(lab: &TestLab) -> u32 {
    wait_until("the application takes a visit", || visit(lab).ends_with(" visits\n"));
    sql(lab, "SELECT count(*) FROM visits").trim().parse().unwrap()
}

/// Deletes servers with their disks, without a warning to them.
pub(super) fn destroy(lab: &TestLab, nodes: &[&str]) {
    wait_until("the servers are gone", || {
        let mut left = lab.place.servers();
        left.retain(|(_, name, _)| nodes.contains(&name.as_str()));
        for (id, ..) in &left {
            let url = format!("{}/servers/{id}", lab.place.endpoint());
            command_output("curl", &["-sX", "DELETE", "--oauth2-bearer", &lab.place.token(), &url]);
        }
        left.is_empty()
    });
}

fn lose_the_control_plane(lab: &TestLab) {
    let before = count_a_visit(lab);
    destroy(lab, &[CONTROL_PLANE]);
    assert!(count_a_visit(lab) > before, "applications run without a control plane");

    lab.run("up").succeeds().says("ennead deploy");
    lab.run("deploy").succeeds();
    assert!(count_a_visit(lab) > before + 1);
    lab.expect_settled();
}

fn lose_ashburn(lab: &TestLab) {
    let before = count_a_visit(lab);
    // No commit waits for the far site.
    let count =
        "cd /; runuser -u postgres -- psql -qAt -d visits -c 'SELECT count(*) FROM public.visits'";
    wait_until("Hillsboro has all rows", || {
        lab.on(SURVIVOR, count).out.trim() == before.to_string()
    });
    wait_until("Hillsboro has the job", || {
        lab.place.ennead(&["redis-cli", "--cache", "visits", "SET", "job", "kept"]);
        lab.on(SURVIVOR, "grep -rq kept /var/lib/valkey/caches/visits").code == 0
    });
    destroy(lab, &ASHBURN);

    // Each refusal names the next command.
    for command in ["node recover-etcd", "database promote"] {
        let refused = lab.run("up").fails_with(Exit::Blocked);
        let said = format!("{}{}", refused.out, refused.err);
        assert!(said.contains(&format!("ennead {command}")), "{said}");
        lab.run(&format!("{command} {SURVIVOR} --confirm {SURVIVOR}")).succeeds();
    }

    lab.run("up").succeeds().says("ennead deploy");
    lab.run("deploy").succeeds();
    assert!(count_a_visit(lab) > before);
    assert_eq!(lab.run("redis-cli --cache visits GET job").succeeds().out.trim(), "kept");
    lab.expect_settled();
    lab.run("backup create").succeeds();
}
