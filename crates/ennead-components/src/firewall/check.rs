//! Checks the firewall's options.

use ennead_model::Finding;

use super::OPERATOR_PLACE;
use crate::Context;
use crate::access::{EVERYWHERE, private_prefixes};

/// Maximum number of prefixes in one rule. Source: Hetzner Cloud API, firewalls: 100 per rule.
pub const PREFIXES_MAX: usize = 100;

/// Checks the operator's networks. The planner warns about open access, because it knows whether
/// this is a lab.
pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let options = &context.options.firewall;
    let mut findings = Vec::new();

    if options.ssh_from.len() > PREFIXES_MAX {
        let count = options.ssh_from.len();
        let message = format!(
            "there are {count} prefixes, but a rule in Hetzner's firewall can have only \
             {PREFIXES_MAX}"
        );
        findings.push(Finding::error("ssh-from-long", OPERATOR_PLACE, message));
    }

    for site in private_prefixes(context) {
        let inside =
            options.ssh_from.iter().find(|from| **from != EVERYWHERE && from.overlaps(site));
        if let Some(from) = inside {
            let message = format!("{from} overlaps the private network {site}");
            findings.push(
                Finding::warning("ssh-from-private", OPERATOR_PLACE, message)
                    .hint("SSH is never open to nodes: list public addresses only"),
            );
        }
    }

    if let Some(address) = options.operator_address
        && !options.ssh_from.is_empty()
        && !options.ssh_from.iter().any(|from| from.contains(address))
    {
        let message =
            format!("these rules would lock out {address}, the address in operator_address");
        findings.push(
            Finding::error("ssh-from-shuts-out", OPERATOR_PLACE, message)
                .hint(format!("add \"{address}/32\", or correct operator_address")),
        );
    }

    findings
}
