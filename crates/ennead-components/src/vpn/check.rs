//! Checks the VPN's options and placement.

use ennead_model::Finding;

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
    findings
}
