//! Provides the data of gateways for VPN profiles.

use std::net::Ipv4Addr;

use ennead_model::{NodeName, Ref, RefKind, RefResolver as _};
use ennead_terminal::error::{CommandError, OrExit};
use ennead_terminal::exit_code::Exit;

use super::Session;

impl Session {
    /// Returns a node's public address, if its server was observed.
    pub fn public_ip(&self, node: &NodeName) -> Option<Ipv4Addr> {
        self.resolver.public_ip(node.as_str())
    }

    /// Returns a gateway's WireGuard public key.
    pub fn wireguard_public_key(&self, node: &NodeName) -> Result<String, CommandError> {
        self.resolver.resolve(&Ref::new(RefKind::WgPublic, node)).or_exit(Exit::Internal)
    }
}
