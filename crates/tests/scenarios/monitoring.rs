//! Monitoring fits the tools that a team has. The platform is the preset `staging` with the CRM.

mod logs;
mod metrics;
mod queries;

use std::process::Command;

use super::checks::Checks;
use super::lab::{Platform, TestLab, in_repository};
use ennead_tests::{Answer, preset};

/// The node with PostgreSQL and the load balancer.
const CONTROL: &str = "crm-ctrl-nbg-1";
/// The node with the pods, the logs and Prometheus.
const WORKER: &str = "crm-app-nbg-1";

pub(super) fn checks() -> Checks {
    let spec = [preset("staging"), include_str!("../../../apps/crm/apps.toml")].concat();
    let mut checks = Checks::on(Platform::new(&spec));
    checks.require("the platform comes up with the CRM's API", begin);

    metrics::add(&mut checks);
    // Its alert lasts for five more minutes.
    queries::add(&mut checks);
    // Last, because it cuts power.
    logs::add(&mut checks);

    checks
}

fn begin(lab: &TestLab) {
    let run = |command: &mut Command| Answer::from(command.output().unwrap()).succeeds();

    // First, because a running platform leaves builds little CPU time.
    run(Command::new(in_repository("scripts/base-images")).arg("python"));
    // Copy, because a deploy follows no link out of the project.
    let copy = r#"tar -C "$0" --exclude=node_modules --exclude=dist -c apps/crm | tar -x"#;
    run(lab.place.program("sh", &["-c", copy]).arg(in_repository(".")));
    lab.run("deploy --build-only crm-api").succeeds();

    lab.expect_up();
    lab.run("deploy crm-api").succeeds();
    let sample = "SAMPLE_PASSWORD=only-for-tests python -m crm.sample";
    lab.place.ennead(&["app", "exec", "crm-api", "--", "sh", "-c", sample]).succeeds();
}
