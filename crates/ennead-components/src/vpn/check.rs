//! Checks the VPN's options and placement.

use ennead_model::{Finding, Fleet, components};

use super::NAME;
use crate::{Context, wireguard};

/// Longest prefix that the VPN accepts: a /29 has addresses for five people.
const PREFIX_BITS_MAX: u8 = 29;

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let options = &context.options.vpn;
    let gateways = options.gateways.iter().flatten();
    let place = "components.vpn.gateways";
    let mut findings = context.unknown_nodes("vpn-gateway-unknown", place, "gateway", gateways);
    if context.fleet.running(NAME).next().is_none() {
        return findings;
    }

    let wrong_port = match options.port {
        0 => Some("port 0 cannot be used".to_owned()),
        port if wireguard::uses_port(port) => {
            Some(format!("port {port} is already used by the tunnels between sites"))
        }
        _ => None,
    };
    findings.extend(
        wrong_port.map(|message| Finding::error("vpn-port", "components.vpn.port", message)),
    );

    if options.prefix.bits > PREFIX_BITS_MAX {
        let message = format!("{} is too small for the VPN", options.prefix);
        findings.push(Finding::error("vpn-prefix", "components.vpn.prefix", message).hint(
            format!("use a /{PREFIX_BITS_MAX} or a larger network, for example 10.255.255.0/24"),
        ));
    }

    for site in context.fleet.sites.values() {
        if site.private_prefix.overlaps(options.prefix) {
            let (prefix, name) = (options.prefix, &site.name);
            let message = format!("{prefix} overlaps {} of the site {name}", site.private_prefix);
            findings.push(
                Finding::error("vpn-prefix", "components.vpn.prefix", message)
                    .hint("choose a prefix that no site uses"),
            );
        }
    }

    findings.extend(gateways_on_workers(context.fleet));
    findings
}

/// A gateway's pods have the same source address as people on the VPN.
fn gateways_on_workers(fleet: &Fleet) -> Vec<Finding> {
    let internal = fleet.apps.values().find(|app| app.internal && app.route.is_some());
    let Some(app) = internal.map(|app| &app.name) else { return Vec::new() };

    let warn = |node| {
        let message = format!(
            "the gateway {node} runs applications, so they can reach internal ones such as {app}"
        );
        Finding::warning("vpn-gateway-on-worker", "components.vpn.gateways", message)
            .hint("choose gateways without the component kubelet")
    };
    let workers = fleet.running(NAME).filter(|node| node.components.contains(components::KUBELET));
    workers.map(|node| warn(&node.name)).collect()
}
