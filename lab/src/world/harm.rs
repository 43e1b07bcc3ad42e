//! Faults of servers and of the network. Faults of the API are in [`crate::fault`].

use async_trait::async_trait;
use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use super::WorldError;

/// Selects a server's interfaces.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum Side {
    /// Public interface
    Public,
    /// All private interfaces
    Private,
}

/// A fault of servers or between them.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case", deny_unknown_fields)]
pub enum Harm {
    /// No packet from any of the senders reaches any of the receivers, on any path.
    Partition {
        /// Senders.
        from: Vec<u64>,
        /// Receivers.
        to: Vec<u64>,
    },
    /// Some packets get lost.
    Loss {
        /// Senders.
        from: Vec<u64>,
        /// Receivers.
        to: Vec<u64>,
        /// Percentage of lost packets, 0 to 100.
        percent: f64,
    },
    /// Packets are delayed.
    Delay {
        /// Senders.
        from: Vec<u64>,
        /// Receivers.
        to: Vec<u64>,
        /// Additional delay, in milliseconds.
        ms: f64,
        /// By how many milliseconds the delay can be shorter or longer.
        jitter_ms: f64,
    },
    /// An interface carries no packets. In the server, its link still appears to be up.
    Cut {
        /// The servers.
        servers: Vec<u64>,
        /// The interfaces.
        side: Side,
    },
    /// An interface drops larger packets, and tells nobody.
    Mtu {
        /// The servers.
        servers: Vec<u64>,
        /// The interfaces.
        side: Side,
        /// The largest packet that passes, with IP's header.
        bytes: u16,
    },
    /// The public interfaces lose packets, whoever is at the other end.
    Saturate {
        /// The servers.
        servers: Vec<u64>,
        /// Percentage of lost packets in each direction, 0 to 100.
        percent: u8,
    },
    /// All processes of the servers are frozen. Their addresses still answer pings. A power cycle
    /// ends the fault for that server.
    Freeze {
        /// The servers.
        servers: Vec<u64>,
    },
    /// The servers' disks are completely full.
    FullDisk {
        /// The servers.
        servers: Vec<u64>,
    },
    /// Writes to the servers' disks hang. A power cycle ends the fault for that server.
    StalledDisk {
        /// The servers.
        servers: Vec<u64>,
    },
    /// The servers' disks are slow.
    SlowDisk {
        /// The servers.
        servers: Vec<u64>,
        /// Maximum bytes per second for reads and for writes.
        bytes_per_second: u64,
    },
}

/// Injects and removes faults.
#[async_trait]
pub trait Harmful: Send + Sync {
    /// Makes exactly these faults active, and ends all others.
    async fn set_harm(&self, all: &[Harm]) -> Result<(), WorldError>;
}
