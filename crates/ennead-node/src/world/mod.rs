//! What the loops of `entry`, `bypass` and the guard see of their node, and do to it. They get all
//! of it through [`World`], so that the same code runs on a node and in `crate::tests`.
//!
//! The methods set no time limit unless they say so: the loops do.

mod icmp;
mod real;

use std::fmt::Debug;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};

use async_trait::async_trait;
use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::postgres::HeldClients;
use ennead_guard::config::Etcd as EtcdConfig;
use ennead_hcloud::{Client, RetryPolicy};
use ennead_host::{Command, HostError, Output};
use ennead_kubernetes::client::ApiError;
use ennead_kubernetes::objects::Objects;
use jiff::Timestamp;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};

use crate::haproxy::HaproxyError;

pub(crate) use real::RealWorld;

/// A node, and the networks around it.
pub(crate) trait World: Machine + Network + Debug + Send + Sync {}

/// The node itself.
#[async_trait]
pub(crate) trait Machine {
    fn now(&self) -> Timestamp;

    /// Runs a command within its deadline. Any status but 0 is [`HostError::Status`].
    async fn run(&self, command: &Command) -> Result<Output, HostError>;

    /// Returns the text of a file; `None` if it is missing or cannot be read.
    fn read(&self, path: &Utf8Path) -> Option<String>;

    fn exists(&self, path: &Utf8Path) -> bool;

    /// Returns the names in a directory.
    fn list(&self, directory: &Utf8Path) -> Result<Vec<String>, HostError>;

    fn write(&self, path: &Utf8Path, text: String) -> Result<(), HostError>;

    /// Writes a file without waiting for that, and logs a failure.
    fn write_in_background(&self, path: &Utf8Path, text: String);

    /// Writes one block to each disk. Returns when all have answered, even with an error, with the
    /// space on the database's disk if there is one.
    async fn test_disks(&self) -> Option<ennead_database::Disk>;

    /// Returns the answer of HAProxy's runtime socket, within two seconds.
    async fn ask_haproxy(&self, socket: &Utf8Path, command: &str) -> Result<String, HaproxyError>;

    /// Returns the source address of a packet to an address; `None` if there is no route.
    fn source_for(&self, address: Ipv4Addr) -> Option<Ipv4Addr>;
}

/// Pings one address.
pub(crate) trait Ping: Send {
    fn send(&mut self);

    /// Returns how many answers have arrived since the last call.
    fn count_answers(&mut self) -> usize;
}

/// The ways from the node to other nodes, and to the cloud.
#[async_trait]
pub(crate) trait Network {
    /// Opens a TCP connection, and closes it.
    async fn connect(&self, host: &str, port: u16) -> io::Result<()>;

    /// Sends a request over TCP, and returns the first packet of the answer.
    async fn request(&self, to: SocketAddrV4, request: &str) -> io::Result<String>;

    /// Connects over TCP, and returns all that the other end sends, up to 64 KiB.
    async fn download(&self, from: SocketAddrV4) -> io::Result<Vec<u8>>;

    /// Asks the node's resolver for the addresses of a name.
    async fn resolve(&self, name: &str) -> io::Result<Vec<IpAddr>>;

    fn ping(&self, own: Ipv4Addr, other: Ipv4Addr) -> io::Result<Box<dyn Ping>>;

    /// Returns the services of Kubernetes and their endpoints, within six seconds. `login` is a
    /// worker's certificate and its key.
    async fn list_services(&self, login: &[Utf8PathBuf; 2]) -> Result<Objects, ApiError>;

    /// Makes the workers' poolers hold their clients, within four seconds. Only a node with a
    /// database may do that.
    async fn hold_clients(&self) -> Result<HeldClients, String>;

    /// Reads the cloud's token, or says why it cannot be used and what to do.
    async fn cloud_token(&self, path: &Utf8Path) -> Result<SecretString, String>;

    fn cloud(
        &self,
        endpoint: &str,
        token: &SecretString,
        policy: RetryPolicy,
    ) -> Result<Client, String>;

    /// Sends a request to the URL of a load balancer that has the cloud's token, within 30 seconds.
    /// This node shows the certificate of `login`.
    async fn ask_token_proxy(
        &self,
        login: &EtcdConfig,
        proxy: &str,
        request: ProxyRequest,
    ) -> Result<Held, String>;
}

/// What a load balancer without the cloud's token wants to do with a floating IP, by its ID.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ProxyRequest {
    Show(u64),
    Take(u64),
}

/// The server that a floating IP is assigned to, and whether this request moved it there.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Held {
    /// The cloud's id of the server.
    pub(crate) server: Option<u64>,
    pub(crate) moved: bool,
}
