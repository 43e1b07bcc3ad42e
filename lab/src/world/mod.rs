//! Turns the lab's objects into real ones: the interface between the API's state and this machine.
//!
//! Every method is idempotent, so the daemon can repeat it after it was killed.

pub(crate) mod cause;
pub(crate) mod cgroup;
mod cgroup_root;
pub mod disks;
pub(crate) mod egress;
mod filter;
mod first_start;
pub(crate) mod freezer;
pub mod harm;
pub(crate) mod hold;
pub(crate) mod limits;
pub(crate) mod loops;
pub mod memory;
mod metadata;
pub(crate) mod mounts;
pub mod names;
pub(crate) mod namespace;
pub(crate) mod network;
pub(crate) mod nspawn;
pub(crate) mod own_disk;
pub mod place;
mod power_cut;
pub(crate) mod process;
pub mod public_side;
pub mod real;
mod record;
mod root_files;
mod routes;
mod ruleset;
pub(crate) mod run;
mod throttle;
mod user_data;
mod volume;
mod wires;

pub use disks::{Disks, Password, ServerSize, VolumeSeed, VolumeUse};
pub use harm::{Harm, Harmful};
pub use place::LabPlace;
pub use public_side::{
    Direction, PacketFilter, PacketRule, Protocol, PublicSide, RecordSet, ZoneSeed,
};
pub use real::RealWorld;

use std::net::Ipv4Addr;

use async_trait::async_trait;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// An effect that failed. Shown to the operator and as the action's error.
#[derive(Debug, Clone, Error)]
#[error("{object}: cannot {verb}: {why}")]
pub struct WorldError {
    /// For example `server 12`.
    pub object: String,
    /// For example `start`.
    pub verb: String,
    /// One line: the command or path, and what happened.
    pub why: String,
}

/// A new private network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkSeed {
    /// The API's id.
    pub id: u64,
    /// Its whole range. The first address is the gateway, through which all servers route.
    pub ip_range: String,
    /// Its network zone. `None` until it has a subnet; it carries no traffic before that.
    pub network_zone: Option<String>,
}

/// A server's attachment to a private network.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attachment {
    /// The network's id.
    pub network: u64,
    /// The server's address there, a /32 on its interface.
    pub ip: Ipv4Addr,
    /// The MAC address of its interface.
    pub mac: String,
}

/// A new server, with everything needed for its first start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerSeed {
    /// The API's id.
    pub id: u64,
    /// Its name, and initially its host name.
    pub name: String,
    /// The image's name, for example `debian-13`.
    pub image: String,
    /// The location's name.
    pub location: String,
    /// The location's network zone.
    pub network_zone: String,
    /// Its public address, if it has one.
    pub public_ip: Option<Ipv4Addr>,
    /// The MAC address of its public interface, `96:00:…`.
    pub public_mac: String,
    /// Public keys for root's `authorized_keys`.
    pub ssh_keys: Vec<String>,
    /// Root's initial password; dropped once it is set.
    #[serde(default)]
    pub root_password: Option<Password>,
    /// cloud-init user data.
    pub user_data: Option<String>,
    /// Memory of its type in bytes.
    pub memory_bytes: u64,
    /// Virtual CPUs of its type.
    pub cores: u32,
    /// Size of its disk in GB.
    pub disk_gb: u64,
}

/// The API's port for servers.
pub(crate) const API_PORT: u16 = 80;

/// An event that the server itself caused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorldEvent {
    /// The server's init ended, because of a shutdown from inside or by `shutdown`. A reboot sends
    /// no event.
    Stopped(u64),
}

/// Executes effects.
#[async_trait]
pub trait World: PublicSide + Disks + Harmful {
    /// Creates a network's router.
    async fn create_network(&self, network: &NetworkSeed) -> Result<(), WorldError>;

    /// Removes a network's router. Its servers must be detached.
    async fn delete_network(&self, id: u64) -> Result<(), WorldError>;

    /// Creates a server's disk; does not start it. Its user data takes effect on the first start.
    async fn create_server(&self, server: &ServerSeed) -> Result<(), WorldError>;

    /// Attaches a server, running or not, to a network.
    async fn attach(&self, server: u64, attachment: &Attachment) -> Result<(), WorldError>;

    async fn detach(&self, server: u64, network: u64) -> Result<(), WorldError>;

    /// Creates a server's links and boots it. Returns once its init is running.
    async fn start(&self, server: u64) -> Result<(), WorldError>;

    /// Cuts power to a server: deletes its links, then kills all its processes. Its own disk and
    /// its volumes lose what was not synced. Returns once no process is running and the server can
    /// no longer send packets.
    async fn power_off(&self, server: u64) -> Result<(), WorldError>;

    /// Requests a shutdown from a server's init, and returns immediately. [`WorldEvent::Stopped`]
    /// follows when the server is off.
    async fn shutdown(&self, server: u64) -> Result<(), WorldError>;

    /// Removes a server and its disk, whether or not it is running.
    async fn delete_server(&self, server: u64) -> Result<(), WorldError>;

    /// Returns the servers whose init is running. The daemon calls this when it starts, to adopt
    /// them, and after a server reported a stop.
    async fn running(&self) -> Result<Vec<u64>, WorldError>;

    /// Listens for API requests from servers, on [`API_PORT`] of an address in the lab's internet.
    /// `None` if there are no real servers.
    async fn api_listener(&self) -> Result<Option<std::net::TcpListener>, WorldError> {
        Ok(None)
    }

    /// Waits for the next event.
    async fn next_event(&self) -> WorldEvent;
}
