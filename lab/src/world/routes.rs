//! Routes to floating addresses.
//!
//! When power to a server is cut, its routes disappear with its link. They are restored from its
//! record at the next start.

use std::net::Ipv4Addr;

use super::names::router_link;

/// The protocol number of routes to floating addresses. Numbers from 192 on are not assigned to any
/// program.
const FLOATING: u8 = 201;

/// Returns the internet router's route to a floating address.
pub(crate) fn floating_line(ip: Ipv4Addr, server: u64) -> String {
    format!("route replace {ip}/32 dev {} proto {FLOATING}", router_link(server))
}

/// Returns the line that removes the route to a floating address; no-op if there is none.
pub(crate) fn no_floating_line(ip: Ipv4Addr) -> String {
    format!("route flush exact {ip}/32 proto {FLOATING}")
}
