//! Public addresses, primary and floating: allocation and reverse names.

use std::net::{Ipv4Addr, Ipv6Addr};

use ennead_hcloud::types::DnsPointer;
use serde::{Deserialize, Serialize};

use super::effect::Effect;
use super::moment::Moment;
use super::server::create::find_location;
use super::{Refusal, State};

/// Number of addresses at the start of the public prefix that are never assigned: this machine's
/// and the name server's.
const RESERVED: usize = 2;

/// A public address in the lab.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PublicIp {
    Ipv4(Ipv4Addr),
    /// A /64 network. The lab has no IPv6, but clients expect such an address. It is from the
    /// documentation range, so packets to it never reach a real host.
    Ipv6(Ipv6Addr),
}

impl PublicIp {
    pub fn ipv6_of(id: u64) -> Self {
        let [.., a, b, c, d] = id.to_be_bytes();
        let (high, low) = (u16::from_be_bytes([a, b]), u16::from_be_bytes([c, d]));
        Self::Ipv6(Ipv6Addr::new(0x2001, 0xdb8, high, low, 0, 0, 0, 0))
    }

    /// Returns its name in JSON.
    pub fn kind(self) -> &'static str {
        match self {
            Self::Ipv4(_) => "ipv4",
            Self::Ipv6(_) => "ipv6",
        }
    }

    /// Formats it as in JSON: an address, or a /64.
    pub fn show(self) -> String {
        match self {
            Self::Ipv4(address) => address.to_string(),
            Self::Ipv6(network) => format!("{network}/64"),
        }
    }

    /// Returns the address if it is IPv4. The lab routes no others.
    pub fn ipv4(self) -> Option<Ipv4Addr> {
        match self {
            Self::Ipv4(address) => Some(address),
            Self::Ipv6(_) => None,
        }
    }

    /// Returns its reverse DNS names. An IPv6 network has none.
    pub fn reverse_names(self) -> Vec<DnsPointer> {
        let pointer = |ip: Ipv4Addr| DnsPointer { ip: ip.to_string(), dns_ptr: reverse_name(ip) };
        self.ipv4().map(pointer).into_iter().collect()
    }
}

/// Returns the reverse DNS name of an address, in the form of Hetzner's default names.
pub(crate) fn reverse_name(address: Ipv4Addr) -> String {
    let [a, b, c, d] = address.octets();
    format!("static.{d}.{c}.{b}.{a}.clients.lab.internal")
}

impl State {
    /// Returns a free address of this kind for the object with this id.
    ///
    /// # Errors
    /// `invalid_input` for an unknown kind, `resource_limit_exceeded` if none is free.
    pub(crate) fn free_public_ip(
        &self,
        kind: &str,
        id: u64,
        limit: &str,
        moment: &Moment<'_>,
    ) -> Result<PublicIp, Refusal> {
        match kind {
            "ipv4" => {}
            "ipv6" => return Ok(PublicIp::ipv6_of(id)),
            _ => return Err(Refusal::invalid("type", "must be one of: ipv4, ipv6")),
        }

        let words = limit.replace('_', " ").replace(" ip ", " IP ");
        let full = || Refusal::limit_exceeded(limit, &format!("{words} exceeded"));
        let hosts = moment.rules.public_prefix.hosts().skip(RESERVED);
        hosts
            .map(PublicIp::Ipv4)
            .find(|ip| !self.public_ips().any(|taken| taken == *ip))
            .ok_or_else(full)
    }

    /// Returns the name of the location for a new address: that of `server`, or `location`.
    /// `fields` are the names of these two arguments in the request.
    ///
    /// # Errors
    /// `not_found`; `invalid_input` unless exactly one of them is given.
    pub(crate) fn ip_location(
        &self,
        server: Option<u64>,
        location: Option<&str>,
        fields: [&str; 2],
    ) -> Result<String, Refusal> {
        let why = match (server, location) {
            (Some(server), None) => return Ok(self.server_record(server)?.location.clone()),
            (None, Some(location)) => return Ok(find_location(location)?.name.clone()),
            (Some(_), Some(_)) => "only one of the two may be given",
            (None, None) => "is missing",
        };
        Err(Refusal::invalid_fields(&fields.map(|name| (name.to_owned(), why.to_owned()))))
    }

    /// Returns every public address in use. The address of a deleted floating IP stays in use until
    /// its route is gone.
    fn public_ips(&self) -> impl Iterator<Item = PublicIp> {
        let of_servers = self.servers.values().filter_map(|server| server.ipv4);
        let routed =
            self.jobs.iter().flat_map(|job| &job.effects).filter_map(|effect| match effect {
                Effect::RouteFloating(address, _) => Some(*address),
                _ => None,
            });

        of_servers
            .map(|(_, address)| address)
            .chain(routed)
            .map(PublicIp::Ipv4)
            .chain(self.floating_ips.values().map(|floating| floating.ip))
    }
}
