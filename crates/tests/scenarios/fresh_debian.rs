//! `./quickstart` at full speed, as the README writes it: in a bare Debian 13, from an account with
//! sudo. It compiles there, except Kubernetes. The machine is a privileged container.

use std::process::Command;

use ennead_components::artifact::KUBE;
use ennead_hcloud::lab::ARTIFACT_CACHE;

use super::checks::Checks;
use super::lab::TestLab;
use super::users_machine::{Machine, Visit, build_root};

pub(super) fn checks() -> Checks {
    let mut visit = Visit::new(start);
    visit.run("`sudo ./quickstart` gets a hint", |machine| {
        machine.answer("sudo ./quickstart").expect_code(1).expect_hint("without sudo");
    });
    visit.run("a missing Rust is installed", |machine| {
        machine.answer("command -v cargo rustup").expect_code(1);
        machine.answer("scripts/install-toolchains rust").succeeds().prints("Installing rustup");
        machine.answer("cargo --version").succeeds();
    });
    visit.run("`./quickstart` deploys the CRM and passes its drill", |machine| {
        // Some people let nobody else read their files.
        machine.show("umask 077; chmod -R go= .; ./quickstart");
    });
    visit.run("the commands that it suggests work for the account", |machine| {
        let ennead = "target/debug/ennead";
        machine.show(&format!("{ennead} ssh crm-ctrl-ash-1 -- true; {ennead} lab status"));
        machine.show(&format!("{ennead} up; {ennead} status; {ennead} lab down"));
    });
    visit.run("without sudo, it shows a plan, and says how to get the rest", |machine| {
        // With this flag, sudo cannot become root.
        let answer = machine.answer("setpriv --no-new-privs ./quickstart").succeeds();
        for text in ["cannot use sudo", "privileged container", "crm-svc-ash-2", "No server ran"] {
            assert!(answer.out.contains(text), "no {text:?} in {answer:?}");
        }
    });
    visit.run("the packages of `./test` are installed", |machine| {
        machine.show("scripts/install-packages test programs lints");
        // Debian's Docker would replace Docker's.
        machine.answer("scripts/install-packages docker.io").expect_error("conflicts");
    });
    visit.run("a test runs as root, and leaves no file of root's", |machine| {
        let test = "scripts/as-root sh -ec 'touch by-root; scripts/as-user id -un; id -un'";
        assert_eq!(machine.answer(test).succeeds().out, "user\nroot\n");
        assert_eq!(machine.answer("stat -c %U by-root").out, "user\n");
    });
    visit.run("the removal leaves nothing, and nothing was harmed", |machine| {
        machine.expect_removal_to_leave_nothing();
    });
    visit.checks
}

fn start(lab: &TestLab) -> Machine {
    let root = build_root(lab, "");

    // Kubernetes would take ten minutes more. The log store is enough to try the downloaded Go.
    let artifacts = format!("{root}/home/user/.cache/ennead/artifacts");
    std::fs::create_dir_all(&artifacts).unwrap();
    let mut copy = Command::new("cp");
    copy.args(["-R", &format!("{ARTIFACT_CACHE}/{}", KUBE.id), &artifacts]);
    assert!(copy.status().unwrap().success());
    Machine::container(&root)
}
