//! Replaces every node of the platform of `./quickstart` while a visitor writes.

use super::checks::Checks;
use super::lab::{TestLab, wait_until};
use super::recover::wait_for_a_backup;
use super::visitor::while_writing;
use ennead_tests::Exit;

pub(super) fn add(checks: &mut Checks) {
    checks.require("the primary's node is replaced, with Ctrl-C in the middle", |lab| {
        make_primary(lab, "crm-ctrl-ash-1");
        rename(lab, ["crm-ctrl-ash-1", "crm-ctrl-ash-3"], ["10.2.0.11", "10.2.0.13"]);
        while_writing(lab, || {
            let up = ["up", "--confirm", "crm-ctrl-ash-1"];
            let mut first = lab.place.start(&up);
            first.wait_for("done crm-ctrl-ash-1: hand over primary");
            first.interrupt();
            first.end().fails_with(Exit::ApplyFailed);
            lab.place.ennead(&up).succeeds();
        });
    });

    checks.require("a worker with backups and images gets a fresh server", |lab| {
        wait_for_a_backup(lab);
        while_writing(lab, || {
            lab.run("node replace crm-app-ash-1 --confirm crm-app-ash-1").succeeds();
        });
    });

    checks.run("no server is deleted whose successor is sold out", refuse_sold_out);
    checks.require("the only control plane is replaced", |lab| {
        rename(lab, ["crm-ctrl-ash-2", "crm-ctrl-ash-4"], ["10.2.0.12", "10.2.0.14"]);
        while_writing(lab, || {
            lab.run("up --confirm crm-ctrl-ash-2").succeeds();
        });
    });

    checks.require("a database node and load balancer gets a fresh server, out of stock", |lab| {
        sell_out(lab, "ccx23");
        while_writing(lab, || {
            lab.run("node replace crm-ctrl-hil-1 --confirm crm-ctrl-hil-1").succeeds();
        });
        lab.run("lab fault clear").succeeds();
    });

    checks.require("the last of the first backup repositories is replaced", |lab| {
        rename(lab, ["crm-app-hil-1", "crm-app-hil-2"], ["10.1.0.21", "10.1.0.22"]);
        while_writing(lab, || {
            lab.run("up --confirm crm-app-hil-1").succeeds();
        });
    });

    checks.run(
        "after all replacements, nothing is left to do, and backups can be restored",
        |lab| {
            lab.expect_settled();
            assert_eq!(lab.place.servers().len(), 5);
            wait_for_a_backup(lab);
            lab.run("backup test").succeeds();

            // Both repositories are younger than the first switchovers.
            let now = ennead_host::clock::now().strftime("%Y-%m-%d %H:%M:%S").to_string();
            lab.place.ennead(&["restore", "--into-copy", "--to", &now]).succeeds();
        },
    );
}

fn sell_out(lab: &TestLab, server_type: &str) {
    let fault = ["lab", "fault", "api", "sold-out", "--location", "hil", "--server-type"];
    lab.place.ennead(&[&fault[..], &[server_type]].concat()).succeeds();
}

/// Tries both ways to get a successor that needs the old server's address: another name, and
/// another server type.
fn refuse_sold_out(lab: &TestLab) {
    let (spec, servers) = (lab.place.spec(), lab.place.servers());
    sell_out(lab, "ccx23");
    sell_out(lab, "ccx33");

    lab.place
        .edit_spec("[nodes.crm-ctrl-hil-1]", "[nodes.crm-ctrl-hil-1]\nserver_type = \"ccx33\"");
    let replaced = lab.run("node replace crm-ctrl-hil-1 --confirm crm-ctrl-hil-1");
    lab.place.put("ennead.toml", &spec.replace("crm-ctrl-hil-1", "crm-ctrl-hil-2"));
    let renamed = lab.run("up --confirm crm-ctrl-hil-1");
    lab.place.put("ennead.toml", &spec);
    lab.run("lab fault clear").succeeds();

    for refused in [replaced, renamed] {
        refused.fails_with(Exit::Findings).says("is sold out in hil");
    }
    assert_eq!(lab.place.servers(), servers);
    lab.expect_up();
}

fn make_primary(lab: &TestLab, node: &str) {
    if lab.primary() != node {
        // The primary may be on its way home.
        wait_until("it is the primary", || {
            lab.run(&format!("database switchover --to {node}"));
            lab.primary() == node
        });
        lab.expect_settled();
    }
}

fn rename(lab: &TestLab, [old, new]: [&str; 2], [from, to]: [&str; 2]) {
    lab.place.put("ennead.toml", &lab.place.spec().replace(old, new).replace(from, to));
}
