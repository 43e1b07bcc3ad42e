//! Checks HAProxy's options and placement.

use std::net::IpAddr;

use ennead_model::{Finding, components};

use super::{NAME, Options};
use crate::Context;

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let place = "components.haproxy";
    let mut findings = Vec::new();
    if context.options.haproxy.connections_max == Some(0) {
        findings.push(Finding::error(
            "haproxy-connections",
            "components.haproxy.connections_max",
            "connections_max must be at least 1",
        ));
    }

    findings.extend(super::hosts::check(context));
    findings.extend(check_acme(&context.options.haproxy));
    for network in context.options.haproxy.proxies.iter().filter(|it| !is_network(it)) {
        let place = "components.haproxy.proxies";
        let finding = Finding::error("bad-prefix", place, format!("{network:?} is not a network"));
        findings.push(finding.hint("write one such as 173.245.48.0/20 or 2400:cb00::/32"));
    }

    let balancers = context.fleet.running(NAME).count();
    if balancers == 0 {
        return findings;
    }

    if context.fleet.running(components::PGBOUNCER).next().is_none() {
        findings.push(
            Finding::error(
                "haproxy-without-pgbouncer",
                place,
                "no node runs pgbouncer, to which haproxy connects clients",
            )
            .hint("list pgbouncer beside each postgres"),
        );
    }

    if balancers == 1 {
        findings.push(
            Finding::warning(
                "haproxy-single",
                place,
                "there is only one load balancer: if it fails, clients cannot reach the database",
            )
            .hint("list haproxy on two or three nodes"),
        );
    }

    findings
}

/// Returns whether a text is an IPv4 or IPv6 network, but not `/0`.
fn is_network(text: &str) -> bool {
    let Some((address, bits)) = text.split_once('/') else { return false };
    let Ok(address) = address.parse::<IpAddr>() else { return false };
    let bits_max = if address.is_ipv4() { 32 } else { 128 };
    bits.parse::<u8>().is_ok_and(|bits| (1..=bits_max).contains(&bits))
}

fn check_acme(options: &Options) -> Vec<Finding> {
    let plain = |text: &str| text.chars().all(|c| c.is_ascii_graphic() && !"\"\\".contains(c));
    let mut findings = Vec::new();

    let contact = options.acme_contact.as_ref();
    if let Some(contact) = contact.filter(|it| !it.contains('@') || !plain(it)) {
        let place = "components.haproxy.acme_contact";
        let message = format!("{contact:?} is not an e-mail address");
        let finding = Finding::error("acme-contact", place, message);
        findings.push(finding.hint("write one such as ops@example.com"));
    }

    if !options.acme_directory.starts_with("https://") || !plain(&options.acme_directory) {
        let place = "components.haproxy.acme_directory";
        let message =
            format!("{:?} is not a URL that begins with https://", options.acme_directory);
        findings.push(Finding::error("acme-directory", place, message));
    }

    findings
}
