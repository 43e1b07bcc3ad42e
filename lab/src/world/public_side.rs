//! A server's floating addresses, filters and DNS names, which the cloud provides.

use std::net::Ipv4Addr;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};

use super::WorldError;
use crate::state::Prefix;

/// Direction of a packet, from the server's point of view.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Direction {
    /// To the server.
    In,
    /// From the server.
    Out,
}

/// Protocol and ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Protocol {
    /// TCP, from the first to the last port.
    Tcp(u16, u16),
    /// UDP, from the first to the last port.
    Udp(u16, u16),
    Icmp,
    Gre,
    Esp,
}

/// A rule that allows packets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PacketRule {
    pub direction: Direction,
    pub protocol: Protocol,
    /// Source (`In`) or destination (`Out`); an empty list matches nothing.
    pub peers: Vec<Prefix>,
}

/// The rules of all firewalls of one server. Inbound packets without a matching rule are dropped.
/// Outbound packets without a matching rule are dropped only if there is any rule for outbound
/// packets. Replies are always allowed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PacketFilter {
    pub rules: Vec<PacketRule>,
}

/// Records with the same name and type.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordSet {
    /// Relative to the zone; `@` is the zone itself.
    pub name: String,
    /// For example `A`.
    pub kind: String,
    /// TTL in seconds.
    pub ttl: u32,
    /// Values in the format of zone files.
    pub values: Vec<String>,
}

/// A zone for the name server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneSeed {
    /// For example `example.com`.
    pub name: String,
    /// All its records, `SOA` and `NS` included.
    pub records: Vec<RecordSet>,
}

/// Operations on a server's public side. Idempotent, like all operations of the
/// world.
#[async_trait]
pub trait PublicSide: Send + Sync {
    /// Sets the packet filter of a server's public interface; `None` allows everything. Private
    /// interfaces are never filtered.
    async fn set_filter(
        &self,
        server: u64,
        filter: Option<&PacketFilter>,
    ) -> Result<(), WorldError>;

    /// Routes a floating address to a server's public interface, or nowhere. The server's system
    /// must configure the address itself.
    async fn route_floating(&self, ip: Ipv4Addr, server: Option<u64>) -> Result<(), WorldError>;

    /// Publishes a zone, or replaces the published one.
    async fn publish_zone(&self, zone: &ZoneSeed) -> Result<(), WorldError>;

    /// Stops publishing a zone.
    async fn withdraw_zone(&self, name: &str) -> Result<(), WorldError>;
}
