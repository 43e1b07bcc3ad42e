//! Takes a site's address out of DNS while its holder hands it over, or is out of use without a
//! successor.
//!
//! `ennead node entry` adds a working address back to its name, but not while its holder is
//! labelled as out of use. So an address that an interrupted operation has withdrawn returns as
//! soon as it has moved.

use ennead_components::haproxy;
use ennead_model::cloud::NamedAddress;
use ennead_model::entry::DNS_DELAY_S;
use ennead_model::{CloudAction, Entry, Gate, Node, NodeName, components};

use super::objects::floating_ip_name;
use super::sequence::{Gates, HEALTHY_S, SHORT_S, Steps};

impl<'a> Steps<'a> {
    /// Directs users away from the addresses that the node holds when the step runs.
    pub(super) fn withdraw_addresses(&mut self, node: &Node) {
        let fleet = self.context.fleet;
        for (entry, address, ttl_s) in self.addresses(node) {
            let mut substitutes = Vec::new();
            if fleet.preferred_site(entry) == Some(&node.site) {
                for site in entry.sites.iter().filter(|site| **site != node.site) {
                    substitutes.push(floating_ip_name(&fleet.platform, &entry.name, site));
                }
            }

            let server = node.name.to_string();
            let wait_s = DNS_DELAY_S + ttl_s;
            let action = CloudAction::WithdrawAddress { address, substitutes, server, wait_s };
            let what = format!("withdraw-address/{}", entry.name);
            self.in_cloud(node, &what, action, wait_s + SHORT_S);
        }
    }

    /// Directs users back to the addresses, once they have moved away from `moved_from`, or else
    /// once the node serves again.
    pub(super) fn announce_addresses(&mut self, node: &Node, moved_from: Option<&NodeName>) {
        for (entry, address, _) in self.addresses(node) {
            if self.context.fleet.preferred_site(entry).is_some_and(|site| *site != node.site) {
                continue;
            }

            let mut gates = Gates::default();
            if moved_from.is_none()
                && let Some(condition) = haproxy::COMPONENT.declare(&self.context, node).health
            {
                let why = format!("{} serves users again", node.name);
                let gate = Gate { node: node.name.clone(), condition, why };
                gates = Gates { all: vec![gate], timeout_s: HEALTHY_S };
            }

            let moved_from = moved_from.map(ToString::to_string);
            let action = CloudAction::AnnounceAddress { address, moved_from };
            let what = format!("announce-address/{}", entry.name);
            self.in_cloud(node, &what, action, 2 * SHORT_S).after(gates);
        }
    }

    /// Returns the addresses that the node can hold and that can be withdrawn from DNS, each with
    /// its TTL in seconds.
    fn addresses(&self, node: &Node) -> Vec<(&'a Entry, NamedAddress, u32)> {
        let (fleet, cloud) = (self.context.fleet, &self.input.inventory.cloud);
        let address = |entry: &'a Entry| {
            let dns = entry.steering_dns()?;
            let floating_ip = floating_ip_name(&fleet.platform, &entry.name, &node.site);
            cloud.floating_ips.get(&floating_ip)?;

            cloud.zones.iter().find_map(|(zone, facts)| {
                let name = dns.relative_to(zone)?.to_owned();
                let records = facts.records.get(&name).filter(|records| records.ours)?;
                let (floating_ip, zone) = (floating_ip.clone(), zone.clone());
                let ttl_s = records.ttl_s.unwrap_or(dns.ttl_s);
                Some((entry, NamedAddress { floating_ip, zone, name }, ttl_s))
            })
        };

        // Only the daemon of `keepalived` moves addresses, and adds them to a name again after a
        // replacement.
        let entries = fleet.entries.values().filter(|entry| {
            node.components.contains(&entry.component)
                && node.components.contains(components::KEEPALIVED)
                && entry.sites.contains(&node.site)
        });
        entries.filter_map(address).collect()
    }
}
