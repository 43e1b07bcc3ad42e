//! Checks the guard's options and placement.

use std::collections::BTreeSet;

use ennead_model::{Finding, Node, components};

use super::NAME;
use crate::cloud_token::holds_token;
use crate::{Context, etcd};

/// Minimum number of guards: the one on the dead node, and two others that confirm its death.
const GUARDS_MIN: usize = 3;

/// Shortest lease in seconds that etcd grants with its default election timeout.
const LEASE_S_MIN: u32 = 2;

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let witnesses = &context.options.guard.witnesses;
    let place = "components.guard.witnesses";
    let mut findings = context.unknown_nodes("guard-witness-unknown", place, "witness", witnesses);

    let guards: Vec<&Node> = context.fleet.running(NAME).collect();
    if guards.is_empty() {
        return findings;
    }

    findings.extend(settings(context));
    findings.extend(placement(context, &guards));

    let leaders = guards.iter().filter(|guard| holds_token(guard));
    let names: Vec<&str> = leaders.map(|guard| guard.name.as_str()).collect();
    if names.is_empty() {
        let what = "every guard runs beside pods, where the Hetzner token is not allowed, so none \
                    can fence a node";
        let hint = "list guard on a node without kubelet";
        findings.push(Finding::error("guard-beside-pods", "components.guard", what).hint(hint));
        return findings;
    }

    findings.push(
        Finding::note(
            "guard-token",
            "components.guard",
            format!(
                "a token that can switch off and delete every server of the project is on {}",
                names.join(", ")
            ),
        )
        .hint(
            "set a separate one with nodes_token_env in [cloud], so that it can be revoked alone",
        ),
    );
    findings
}

fn settings(context: &Context<'_>) -> Vec<Finding> {
    let options = &context.options.guard;
    let contradictions = options.timing.contradictions();
    let mut findings: Vec<Finding> = contradictions
        .into_iter()
        .map(|what| Finding::error("guard-timing", "components.guard.timing", what))
        .collect();

    let elections_ms = etcd::DATABASE.election_timeout_ms(context.options).saturating_mul(3) / 2;
    let min_s = LEASE_S_MIN.max(elections_ms.div_ceil(1000));
    if options.lease_s < min_s {
        let what =
            format!("etcd grants no lease of {} s: the minimum is {min_s} s", options.lease_s);
        findings.push(Finding::error("guard-lease", "components.guard.lease_s", what));
    } else if options.timing.lease_margin_ms >= u64::from(options.lease_s) * 500 {
        let what = "lease_margin_ms must be less than half of lease_s, or the guard can never fence a node";
        findings.push(Finding::error("guard-timing", "components.guard.timing", what));
    }

    if options.echo_port == 0 {
        let what = "port 0 cannot be reached";
        findings.push(Finding::error("guard-port", "components.guard.echo_port", what));
    }
    findings
}

fn placement(context: &Context<'_>, guards: &[&Node]) -> Vec<Finding> {
    let place = "components.guard";
    let mut findings = Vec::new();

    for needed in [components::POSTGRES, components::ETCD] {
        if context.fleet.running(needed).next().is_none() {
            let what = format!("a guard without {needed} has nothing to guard");
            findings.push(Finding::error("guard-without", place, what));
        }
    }

    if guards.len() < GUARDS_MIN {
        let what = format!(
            "only {} of at least {GUARDS_MIN} guards: when a node dies, two other guards must \
             confirm its death",
            guards.len()
        );
        let hint = "list guard on every database node, and name a witness without a database";
        findings.push(Finding::warning("guard-too-few", place, what).hint(hint));
    }

    let has_database = |guard: &&Node| guard.components.contains(components::POSTGRES);
    if guards.len() >= GUARDS_MIN && guards.iter().all(has_database) {
        let what = "every guard runs beside a database, so a guard is always lost with the primary";
        let hint = "name a node without a database in witnesses";
        findings.push(Finding::note("guard-beside-database", place, what).hint(hint));
    }

    let all_sites: BTreeSet<_> = context.fleet.nodes.values().map(|node| &node.site).collect();
    let guard_sites: BTreeSet<_> = guards.iter().map(|guard| &guard.site).collect();
    if all_sites.len() > 1 && guard_sites.len() == 1 {
        let what = "all guards are in one site, so none is left to confirm the loss of that site";
        let hint = "name a witness in another site";
        findings.push(Finding::warning("guard-one-site", place, what).hint(hint));
    }

    findings
}
