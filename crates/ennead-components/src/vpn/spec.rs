//! Options of the VPN, and the people who use it.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use ennead_model::fleet::Prefix;
use ennead_model::{DatabaseName, NodeName, PersonName};
use jiff::Timestamp;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::pooling;

/// Options of the VPN.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// The nodes that people connect to. Only these run the component, regardless of the components
    /// of tiers and nodes. Default: not set, so every node that lists `vpn` is a gateway. With one
    /// in each site, people can connect as long as any site is up. Effect of a change: people need
    /// a new profile to use a new gateway.
    pub gateways: Option<BTreeSet<NodeName>>,
    /// UDP port on the public address. Default 51821: one above that of the tunnels between sites.
    /// Effect of a change: reload; people need a new profile.
    pub port: u16,
    /// Addresses of people. Default 10.255.255.0/24, the end of 10.0.0.0/8: 253 people. It must not
    /// overlap a site's prefix. Effect of a change: reload; people need a new profile.
    pub prefix: Prefix,
    /// The people who may connect, sorted by name: their access has not expired, and their address
    /// is in `prefix`. They are read from a file beside the spec.
    #[serde(skip)]
    pub people: Vec<Person>,
}

impl Default for Options {
    fn default() -> Self {
        let prefix = Prefix { address: Ipv4Addr::new(10, 255, 255, 0), bits: 24 };
        Self { gateways: None, port: 51821, prefix, people: Vec::new() }
    }
}

/// A person who may connect. Contains no secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Person {
    /// A name, unique on the platform: an RFC 1123 label.
    pub name: PersonName,
    /// WireGuard public key: 44 characters of base64.
    pub public_key: String,
    /// The person's address, inside the prefix.
    pub address: Ipv4Addr,
    /// When access expires; absent means never.
    pub expires: Option<Timestamp>,
    /// If set, the person reaches nothing else.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub login: Option<Login>,
}

/// A person's own login to one database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Login {
    pub database: DatabaseName,
    pub writes: bool,
}

impl Login {
    /// Returns its port on the load balancers.
    pub fn port(&self) -> u16 {
        if self.writes { pooling::DIRECT_PORT } else { pooling::READ_PORT }
    }
}

impl Person {
    /// Returns whether access has expired.
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.expires.is_some_and(|expires| expires <= now)
    }
}
