//! How many connections the public HAProxy takes, and what one client address may have of them.
//!
//! Everything follows from the node's memory. The measurements behind the figures are in
//! `docs/reference/measurements.md#load`.

use ennead_model::Node;

use super::Options;

/// Users' connections get an eighth of the memory.
const CONNECTIONS_PER_GIB: u64 = 4000;
/// Hetzner's firewall tracks 80,000 connections for each server. If users took all, the tunnels and
/// SSH would fail. Source: Hetzner Docs, "Firewalls: FAQ".
const DEFAULT_CONNECTIONS_MAX: u32 = 64_000;
/// Memory of an ordinary connection with TLS, in KiB.
const CONNECTION_KIB: u32 = 32;
/// Memory for the requests of one address that reads no answer, in MiB.
const UNREAD_MIB: u32 = 1024;
/// Up to so many requests a second, all of an address are logged.
const LOGGED_PER_S: u32 = 25;

/// 200 people in an office, each with six connections and a WebSocket, and some to spare.
const OFFICE_CONNECTIONS: u32 = 1600;
/// With HTTP/2, those people can ask for 50 files each at the same moment.
const OFFICE_REQUESTS: u32 = 11_000;
/// The default rate. The period is long, so that an office can load its pages at once, but nobody
/// can keep up that pace.
const DEFAULT_RATE: Rate = Rate { requests: 30_000, period_s: 120 };

/// The limits of one public load balancer.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Connections of all users together.
    pub connections: u32,
    /// `None` if the spec switches these limits off.
    pub per_address: Option<AddressLimits>,
    /// The memory that the node's other services leave, in MiB.
    pub(super) room_mib: u32,
}

/// The limits of one IPv4 address, or one /64 network of IPv6.
#[derive(Debug, Clone, Copy)]
pub struct AddressLimits {
    pub connections: u32,
    /// How many of them may use HTTP/2. A browser needs only one, and a hostile one can hold twenty
    /// times the memory of an ordinary connection.
    pub(super) http2_connections: u32,
    pub rate: Rate,
    /// New connections in the period of `rate`, because each handshake takes CPU time.
    pub(super) new_connections: u32,
    /// Requests and WebSockets that applications work on. Further requests wait.
    pub(super) active: u32,
    /// Active and waiting requests together. Further ones are refused.
    pub(super) in_progress: u32,
    /// Requests in the period of `rate` that are all logged.
    pub(super) logged: u32,
    /// Searches for scripts in two minutes that have found nothing, or still run.
    pub(super) searches: u32,
}

/// A number of requests in a period of seconds.
#[derive(Debug, Clone, Copy)]
pub struct Rate {
    pub requests: u32,
    pub period_s: u32,
}

impl Limits {
    pub fn of(options: &Options, node: &Node) -> Self {
        let fitting = u32::try_from((node.memory_bytes * CONNECTIONS_PER_GIB) >> 30);
        let default = fitting.unwrap_or(u32::MAX).min(DEFAULT_CONNECTIONS_MAX);
        let connections = options.connections_max.unwrap_or(default);
        let unlimited = Self { connections, per_address: None, room_mib: u32::MAX };

        let (rate, in_progress) = match options.requests_max {
            Some(0) => return unlimited,
            Some(requests) => (Rate { requests, period_s: 10 }, requests.min(OFFICE_REQUESTS)),
            None => (DEFAULT_RATE, OFFICE_REQUESTS),
        };
        let tenth = (connections / 10).max(1);
        let per_address = AddressLimits {
            connections: tenth,
            http2_connections: tenth.div_ceil(4),
            rate,
            new_connections: tenth.saturating_add(rate.requests),
            active: tenth.min(OFFICE_CONNECTIONS),
            in_progress,
            logged: LOGGED_PER_S * rate.period_s,
            // All active requests may search at once, and some pages name files that never existed.
            searches: OFFICE_CONNECTIONS + 400,
        };
        Self { per_address: Some(per_address), ..unlimited }
    }

    /// Returns the memory that all connections of ordinary users take, in MiB.
    pub(super) fn memory_mib(&self) -> u32 {
        self.connections.saturating_mul(CONNECTION_KIB) / 1024
    }

    /// Returns the memory at which the kernel ends the process, in MiB. It covers the worst
    /// that one address can do, but takes nothing from other services.
    pub(super) fn memory_max_mib(&self) -> u32 {
        (2 * self.memory_mib() + UNREAD_MIB).min(self.room_mib)
    }

    /// Returns the kernel's buffer for each answer of an application, in bytes. Where memory is
    /// short, downloads from another site get slower, so that an office keeps its connections.
    pub(super) fn answer_buffer_bytes(&self) -> u32 {
        if self.room_mib < self.memory_mib() + UNREAD_MIB { 16 << 10 } else { 128 << 10 }
    }

    /// Returns the number of file descriptors: two for each connection, and some for checks.
    pub(super) fn files(&self) -> u64 {
        2 * u64::from(self.connections) + 4000
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_with_16_gib_takes_50_000_users_and_one_with_4_gib_an_office() {
        let node = crate::orders::everything().nodes.into_values().next().unwrap();
        let with = |gib: u64| {
            Limits::of(&Options::default(), &Node { memory_bytes: gib << 30, ..node.clone() })
        };

        assert!(with(16).connections - with(16).per_address.unwrap().connections >= 50_000);
        assert!(with(4).per_address.unwrap().active >= 200 * 7);
        assert!(with(192).connections < 80_000);
    }
}
