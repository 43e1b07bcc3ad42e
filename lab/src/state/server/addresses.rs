//! A server's public addresses, which are created and deleted with it. The API calls them primary
//! IPs, and shows an id for each.

use std::net::Ipv4Addr;

use ennead_hcloud::types::{CreateServerPublicNet, PublicIpv4, PublicIpv6, PublicNet};

use super::ServerRecord;
use crate::state::moment::Moment;
use crate::state::public_ip::{PublicIp, reverse_name};
use crate::state::{Refusal, State};

/// The addresses for a new server's public interface.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Addresses {
    /// Id and address of the primary IPv4.
    pub(super) ipv4: Option<(u64, Ipv4Addr)>,
    /// Id of the primary IPv6, from which its address is derived.
    pub(super) ipv6: Option<u64>,
}

impl State {
    /// Chooses the addresses of a new server.
    ///
    /// # Errors
    /// `invalid_input`, `resource_limit_exceeded`.
    pub(super) fn choose_addresses(
        &mut self,
        wanted: Option<&CreateServerPublicNet>,
        has_network: bool,
        moment: &Moment<'_>,
    ) -> Result<Addresses, Refusal> {
        let both = CreateServerPublicNet { enable_ipv4: true, enable_ipv6: true };
        let wanted = wanted.unwrap_or(&both);
        if !wanted.enable_ipv4 && !wanted.enable_ipv6 && !has_network {
            let why = "a server needs an IPv4 address, an IPv6 address or a private network";
            return Err(Refusal::invalid("public_net", why));
        }

        let mut addresses = Addresses::default();
        if wanted.enable_ipv4 {
            let id = self.fresh_id();
            let ip = self.free_public_ip("ipv4", id, "primary_ip_limit", moment)?;
            addresses.ipv4 = ip.ipv4().map(|address| (id, address));
        }
        if wanted.enable_ipv6 {
            addresses.ipv6 = Some(self.fresh_id());
        }
        Ok(addresses)
    }

    /// Returns a server's `public_net` as the API shows it.
    pub(super) fn public_net(&self, server: &ServerRecord) -> PublicNet {
        let ipv4 = server.ipv4.map(|(id, address)| PublicIpv4 {
            id: Some(id),
            ip: address.to_string(),
            blocked: false,
            dns_ptr: Some(reverse_name(address)),
        });
        let ipv6 = server.ipv6.map(|id| PublicIpv6 {
            id: Some(id),
            ip: PublicIp::ipv6_of(id).show(),
            blocked: false,
            dns_ptr: Some(Vec::new()),
        });

        let floating_ips = self.floating_ips_of(server.id).map(|floating| floating.id).collect();
        PublicNet { ipv4, ipv6, floating_ips, firewalls: self.show_firewalls_of(server) }
    }
}
