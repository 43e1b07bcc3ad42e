//! The world as the daemons of one node see it.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::sync::{Arc, MutexGuard};
use std::time::Duration;

use async_trait::async_trait;
use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::bypass;
use ennead_components::postgres::HeldClients;
use ennead_guard::config::Etcd as EtcdConfig;
use ennead_hcloud::{Client, RetryPolicy};
use ennead_host::clock::{pause_for, timeout};
use ennead_host::{Command, HostError, Output};
use ennead_kubernetes::client::ApiError;
use ennead_kubernetes::objects::Objects;
use jiff::Timestamp;
use secrecy::{ExposeSecret as _, SecretString};

use super::layout::{CLOUD_HOST, NodeId};
use super::network::{Fault, SMALL_BYTES_MAX, Size, Way};
use super::state::State;
use super::{Platform, TICK, cloud};
use crate::entry::token_proxy;
use crate::guard::{Port, Probes, Receive};
use crate::haproxy::HaproxyError;
use crate::world::{Held, Machine, Network, Ping, ProxyRequest, World};

/// Linux repeats a lost packet after this time, and then doubles it. Source: `TCP_RTO_MIN`.
const RESEND_AFTER: Duration = Duration::from_millis(200);
/// The same for the first packet of a connection. Source: `TCP_TIMEOUT_INIT`.
const RECONNECT_AFTER: Duration = Duration::from_secs(1);

#[derive(Clone)]
pub(super) struct NodeWorld {
    pub(super) platform: Arc<Platform>,
    pub(super) node: NodeId,
    pub(super) boot: u32,
}

impl std::fmt::Debug for NodeWorld {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.platform.layout.name(self.node))
    }
}

impl NodeWorld {
    pub(super) fn state(&self) -> MutexGuard<'_, State> {
        self.platform.state()
    }

    pub(super) fn note(&self, text: &str) {
        self.state().note_of(self.node, text);
    }

    /// Waits until a packet is answered, and repeats it like TCP.
    async fn send(&self, way: Way, size: Size, mut resend_after: Duration) {
        loop {
            let delay = {
                let mut state = self.state();
                let is_this_boot = state.nodes[self.node].boot == self.boot;
                let is_answered = is_this_boot && state.is_answered(self.node, way, size);
                is_answered.then(|| state.delay(self.node, way))
            };
            match delay {
                Some(Duration::ZERO) => return,
                Some(delay) => return pause_for(delay).await,
                None => pause_for(resend_after).await,
            }
            resend_after *= 2;
        }
    }

    pub(super) async fn open(&self, way: Way) {
        self.send(way, Size::Small, RECONNECT_AFTER).await;
    }

    /// Makes one round trip over an open connection, with large packets.
    pub(super) async fn exchange(&self, way: Way) {
        self.send(way, Size::Large, RESEND_AFTER).await;
    }

    /// Opens a connection, and returns the way to its other end, and the node there.
    async fn open_to(&self, address: Ipv4Addr) -> (Way, NodeId) {
        let way = self.state().way_to(self.node, address);
        let Some(way @ (Way::Private(other) | Way::Public(other))) = way else {
            return std::future::pending().await;
        };
        self.open(way).await;
        (way, other)
    }
}

impl World for NodeWorld {}

#[async_trait]
impl Machine for NodeWorld {
    fn now(&self) -> Timestamp {
        Timestamp::UNIX_EPOCH + self.platform.clock.elapsed()
    }

    async fn run(&self, command: &Command) -> Result<Output, HostError> {
        let mut state = self.state();
        let now = state.now;
        let memory = &mut state.nodes[self.node].memory;
        let input = command.stdin.as_ref().map_or("", |it| it.expose_secret());

        if command.program == "ip" {
            let address = command.args[2].trim_end_matches("/32").parse().unwrap();
            memory.addresses.retain(|it| *it != address);
            if command.args[1] == "replace" {
                memory.addresses.push(address);
            }
        } else if command.args.iter().any(|it| it.ends_with("=nodeshutdown:NoExecute")) {
            state.note_of(self.node, "has a worker's pods replaced");
        } else if input.contains(bypass::TABLE) {
            state.load_detours(self.node, input);
        } else if let Some((_, rest)) = input.split_once("timeout 5s; elements = { ") {
            let addresses = rest.split_once(" }").unwrap().0.split(", ");
            let was_open = memory.closed.1 <= now;
            let addresses = addresses.filter_map(|it| it.parse().ok()).collect();
            memory.closed = (addresses, now + Duration::from_secs(5));
            if was_open {
                state.note_of(self.node, "resets its users' connections");
            }
        }
        Ok(Output { status: 0, stdout: Vec::new(), stderr: Vec::new() })
    }

    fn read(&self, path: &Utf8Path) -> Option<String> {
        let declared = self.platform.layout.nodes[self.node].files.get(path.as_str());
        declared.or(self.state().nodes[self.node].memory.files.get(path.as_str())).cloned()
    }

    fn exists(&self, path: &Utf8Path) -> bool {
        let is_public_socket = path == ennead_components::haproxy::PUBLIC_SOCKET;
        is_public_socket && self.platform.layout.nodes[self.node].entry.is_some()
    }

    fn list(&self, _directory: &Utf8Path) -> Result<Vec<String>, HostError> {
        Ok(Vec::new())
    }

    fn write(&self, path: &Utf8Path, text: String) -> Result<(), HostError> {
        self.write_in_background(path, text);
        Ok(())
    }

    fn write_in_background(&self, path: &Utf8Path, text: String) {
        self.state().nodes[self.node].memory.files.insert(path.to_string(), text);
    }

    async fn test_disks(&self) -> Option<ennead_database::Disk> {
        let has_bug = self.state().has(self.node, Fault::Bug);
        self.state().nodes[self.node].faults.retain(|fault| *fault != Fault::Bug);
        assert!(!has_bug, "a simulated bug");

        while self.state().has(self.node, Fault::StalledDisk) {
            pause_for(TICK).await;
        }
        let free = if self.state().has(self.node, Fault::FullDisk) { 0 } else { 100 << 30 };
        Some(ennead_database::Disk { size: 160 << 30, free })
    }

    async fn ask_haproxy(&self, socket: &Utf8Path, command: &str) -> Result<String, HaproxyError> {
        if self.state().has(self.node, Fault::FrozenHaproxy) {
            pause_for(Duration::from_secs(2)).await;
            return Err(HaproxyError::Silent { path: socket.to_string() });
        }
        Ok(self.state().ask_haproxy(self.node, socket, command))
    }

    fn source_for(&self, address: Ipv4Addr) -> Option<Ipv4Addr> {
        let declared = &self.platform.layout.nodes[self.node];
        if address.is_private() {
            return Some(declared.node.address);
        }

        let state = self.state();
        let memory = &state.nodes[self.node].memory;
        // Keepalived marks its master with a link-local address.
        let is_mark = address.is_link_local() && memory.keepalived.is_master;
        Some(if is_mark || memory.addresses.contains(&address) { address } else { declared.public })
    }
}

#[async_trait]
impl Network for NodeWorld {
    async fn connect(&self, host: &str, _port: u16) -> io::Result<()> {
        if host == CLOUD_HOST {
            self.open(Way::Internet).await;
        } else {
            let (_, other) = self.open_to(host.parse().unwrap()).await;
            self.state().nodes[other].connections += 1;
        }
        Ok(())
    }

    /// Only the public HAProxy gets such requests.
    async fn request(&self, to: SocketAddrV4, _request: &str) -> io::Result<String> {
        let (way, other) = self.open_to(*to.ip()).await;
        self.send(way, Size::Small, RESEND_AFTER).await;
        if self.state().has(other, Fault::FrozenHaproxy) {
            return std::future::pending().await;
        }
        let report = self.state().nodes[other].memory.haproxy.report.clone();
        Ok(format!("HTTP/1.1 200 OK\r\nennead-report: {report}\r\n\r\n"))
    }

    /// Only a worker's list of volumes is downloaded.
    async fn download(&self, from: SocketAddrV4) -> io::Result<Vec<u8>> {
        let (way, worker) = self.open_to(*from.ip()).await;
        self.send(way, Size::Small, RESEND_AFTER).await;
        Ok(serde_json::to_vec(&self.state().cloud.volumes_at(worker))?)
    }

    async fn resolve(&self, _name: &str) -> io::Result<Vec<IpAddr>> {
        if !self.state().is_prompt(self.node, Way::Internet) {
            return Err(ErrorKind::TimedOut.into());
        }
        Ok(self.state().cloud.record.iter().copied().map(IpAddr::V4).collect())
    }

    fn ping(&self, _own: Ipv4Addr, other: Ipv4Addr) -> io::Result<Box<dyn Ping>> {
        let (world, way) = (self.clone(), Way::Private(self.platform.layout.at(other).unwrap()));
        Ok(Box::new(Echoes { world, way, answers: 0 }))
    }

    async fn list_services(&self, _login: &[Utf8PathBuf; 2]) -> Result<Objects, ApiError> {
        while !self.state().reaches_kubernetes(self.node) {
            pause_for(Duration::from_secs(1)).await;
        }
        Ok(self.state().list_services())
    }

    /// There are no poolers here, but the request of a switchover waits for them.
    async fn hold_clients(&self) -> Result<HeldClients, String> {
        self.state().holds += 1;
        pause_for(Duration::from_millis(500)).await;
        Ok(HeldClients::default())
    }

    async fn cloud_token(&self, path: &Utf8Path) -> Result<SecretString, String> {
        self.read(path).map(SecretString::from).ok_or_else(|| format!("{path} does not exist"))
    }

    fn cloud(
        &self,
        endpoint: &str,
        _: &SecretString,
        policy: RetryPolicy,
    ) -> Result<Client, String> {
        let policy = RetryPolicy { jitter_seed: Some(self.node as u64), ..policy };
        Ok(Client::over(cloud::ApiConnection::new(self.clone(), policy), endpoint, policy))
    }

    async fn ask_token_proxy(
        &self,
        _login: &EtcdConfig,
        proxy: &str,
        request: ProxyRequest,
    ) -> Result<Held, String> {
        let layout = &self.platform.layout;
        let node = layout.at_url(proxy);
        let opened = timeout(RECONNECT_AFTER, self.open(Way::Private(node))).await;
        opened.ok_or("no connection")?;

        let boot = self.state().nodes[node].boot;
        let proxy = Self { platform: Arc::clone(&self.platform), node, boot };
        let config = layout.nodes[node].entry.as_ref().unwrap();
        let caller = &layout.nodes[self.node].node.name;
        token_proxy::handle(&proxy, config, caller, request).await.map_err(|(_, why)| why)
    }
}

struct Echoes {
    world: NodeWorld,
    way: Way,
    answers: usize,
}

impl Ping for Echoes {
    fn send(&mut self) {
        let is_answered = self.world.state().is_answered(self.world.node, self.way, Size::Small);
        self.answers += usize::from(is_answered);
    }

    fn count_answers(&mut self) -> usize {
        std::mem::take(&mut self.answers)
    }
}

#[async_trait]
impl Port for NodeWorld {
    async fn send(&self, bytes: &[u8], to: SocketAddrV4) -> io::Result<()> {
        let layout = &self.platform.layout;
        let from = SocketAddr::from((layout.nodes[self.node].node.address, to.port()));
        let receiver = layout.at(*to.ip()).unwrap();

        let size = if bytes.len() > SMALL_BYTES_MAX { Size::Large } else { Size::Small };
        let mut state = self.state();
        if state.arrives(self.node, receiver, size)
            && let Some(guard) = &state.nodes[receiver].memory.guard
        {
            // Its guard may have ended.
            let _ = guard.send((from, bytes.to_vec()));
        }
        Ok(())
    }

    async fn serve(&self, other: Receive<'_>) -> io::Result<()> {
        let (sender, mut datagrams) = tokio::sync::mpsc::unbounded_channel();
        self.state().nodes[self.node].memory.guard = Some(sender);
        while let Some((from, bytes)) = datagrams.recv().await {
            other(from, &bytes);
        }
        std::future::pending().await
    }
}

#[async_trait]
impl Probes for NodeWorld {
    async fn echo(&self, node: Ipv4Addr) -> bool {
        let other = self.platform.layout.at(node).unwrap();
        let is_answered = {
            let mut state = self.state();
            let guard = state.nodes[other].memory.guard.as_ref();
            guard.is_some_and(|it| !it.is_closed())
                && state.is_answered(self.node, Way::Private(other), Size::Small)
        };
        if is_answered { true } else { std::future::pending().await }
    }

    async fn ask_patroni(&self, node: Ipv4Addr) -> bool {
        self.open_to(node).await;
        true
    }

    async fn takes_writes(&self, node: Ipv4Addr) -> bool {
        let opened = timeout(Duration::from_secs(2), self.open_to(node)).await;
        opened.is_some_and(|(_, other)| self.state().is_primary(other))
    }
}
