//! Checks PgBouncer's options and placement.

use ennead_model::{Finding, components};

use super::NAME;
use crate::Context;

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for node in
        context.fleet.running(NAME).filter(|node| !node.components.contains(components::POSTGRES))
    {
        let place = format!("nodes.{}.components", node.name);
        let message = format!("{} runs pgbouncer without postgres", node.name);
        let finding = Finding::error("pgbouncer-without-postgres", place, message);
        findings.push(finding.hint("list both on the same nodes"));
    }

    if context.options.pgbouncer.clients_max == 0 {
        findings.push(Finding::error(
            "pgbouncer-clients",
            "components.pgbouncer.clients_max",
            "clients_max must be at least 1",
        ));
    }
    findings
}
