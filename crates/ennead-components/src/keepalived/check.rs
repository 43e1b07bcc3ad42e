//! Checks that load balancers can hold the addresses of entries.

use ennead_model::{Finding, Node, components};

use super::NAME;
use crate::cloud_token::holds_token;
use crate::{Context, haproxy};

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let fleet = context.fleet;
    let is_entry = |node: &&Node| haproxy::entries(fleet, node).next().is_some();
    let runs = |node: &&Node| node.components.contains(NAME);
    let mut findings = Vec::new();

    let without: Vec<&str> = fleet
        .nodes
        .values()
        .filter(|node| is_entry(node) && !runs(node))
        .map(|node| node.name.as_str())
        .collect();
    for entry in fleet.entries.values().filter(|entry| entry.component == *components::HAPROXY) {
        for site in
            entry.sites.iter().filter(|site| !fleet.holders(entry, site).any(|it| runs(&it)))
        {
            let what = format!(
                "no load balancer in site {site} runs keepalived, so its address would never answer"
            );
            let place = format!("entries.{}", entry.name);
            let finding = Finding::error("entry-without-keepalived", place, what);
            findings.push(finding.hint("list keepalived beside haproxy"));
        }
    }
    if findings.is_empty() && !without.is_empty() {
        let what = format!("{} cannot take over the address of the entry", without.join(", "));
        findings.push(
            Finding::warning("entry-without-keepalived", "entries", what)
                .hint("list keepalived beside haproxy"),
        );
    }

    if fleet.running(NAME).next().is_some() && !fleet.running(NAME).any(holds_token) {
        let what = "every load balancer runs beside pods, where the Hetzner token is not allowed, \
                    so none can take over an address";
        let hint = "list haproxy and keepalived on a node without kubelet";
        findings.push(Finding::error("entry-beside-pods", "entries", what).hint(hint));
    }

    for node in fleet.running(NAME).filter(|node| !is_entry(node)) {
        let what = format!("{} runs keepalived, but has no floating IP to hold", node.name);
        let hint = if fleet.entries.is_empty() {
            "add [entries.public] with component = \"haproxy\", or remove keepalived"
        } else {
            "list haproxy there and its site in the entry's `sites`, or remove keepalived"
        };
        let place = format!("nodes.{}", node.name);
        findings.push(Finding::error("keepalived-without-entry", place, what).hint(hint));
    }
    findings
}
