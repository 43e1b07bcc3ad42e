//! Faults, and which packets arrive despite them.

use std::net::Ipv4Addr;
use std::time::Duration;

use rand::RngExt as _;

use super::layout::NodeId;
use super::state::{Power, State};

/// What can be wrong with a node. Most are those of `ennead drill gray-failure`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Fault {
    PowerLoss,
    /// It runs nothing, but the cloud shows it as running.
    Hang,
    PrivateCut,
    PublicCut,
    /// It hears no other server, but they hear it.
    OneWay,
    /// It loses this percentage of the packets to and from other servers.
    Loss(u8),
    /// Its public link is full, and loses 70 % of all packets.
    Flood,
    /// Its private network drops large packets.
    SmallMtu,
    /// Its private network is cut for 20 s in every 40.
    Flapping,
    StalledDisk,
    /// Only the guards notice it: the simulated database keeps writing.
    FullDisk,
    FrozenHaproxy,
    /// Its applications answer no check.
    SilentApplications,
    /// The next test of its disks panics.
    Bug,
}

/// The way to another node.
#[derive(Debug, Clone, Copy)]
pub(super) enum Way {
    /// To its private address. Between sites, that is a tunnel through the public links.
    Private(NodeId),
    Public(NodeId),
    /// To the cloud's API, a resolver or a visitor.
    Internet,
}

/// Whether packets are larger than [`SMALL_BYTES_MAX`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Size {
    Small,
    Large,
}

/// What a link with a wrong MTU still carries.
pub(super) const SMALL_BYTES_MAX: usize = 1200;

/// A request is in time if one of this many tries gets through. TCP needs 1.4 s for four.
const PROMPT_TRIES: u32 = 4;

impl State {
    pub(super) fn cause(&mut self, node: NodeId, fault: Fault) {
        self.note_of(node, &format!("FAULT {fault:?}"));
        if fault == Fault::Flapping {
            self.nodes[node].flaps_since = self.now;
        }
        match fault {
            Fault::PowerLoss => self.stop(node, Power::Off),
            Fault::Hang if self.runs(node) => self.stop(node, Power::Hung),
            _ => self.nodes[node].faults.push(fault),
        }
    }

    pub(super) fn cut_off(&mut self, site: usize) {
        self.note_of(self.layout.in_site(site)[0], "FAULT its site is cut off");
        self.cut_off_site = Some(site);
    }

    /// Ends all faults, and starts the servers that are off or hang.
    pub(super) fn repair(&mut self) {
        self.note("REPAIR");
        self.cut_off_site = None;
        self.has_small_tunnels = false;
        for node in 0..self.nodes.len() {
            self.nodes[node].faults.clear();
            if self.nodes[node].power == Power::Hung {
                self.stop(node, Power::Off);
            }
            self.power_on(node);
        }
    }

    pub(super) fn has(&self, node: NodeId, fault: Fault) -> bool {
        self.nodes[node].faults.contains(&fault)
    }

    /// Returns the way from a node to an address; `None` if it leads nowhere.
    pub(super) fn way_to(&self, from: NodeId, address: Ipv4Addr) -> Option<Way> {
        if address.is_loopback() || self.nodes[from].memory.addresses.contains(&address) {
            return Some(Way::Private(from));
        }
        if address.is_private() {
            return self.layout.at(address).map(Way::Private);
        }
        let server = self.layout.nodes.iter().position(|it| it.public == address);
        server.or_else(|| self.node_behind(address)).map(Way::Public)
    }

    /// Returns the node that takes the packets for a floating IP.
    pub(super) fn node_behind(&self, address: Ipv4Addr) -> Option<NodeId> {
        let id = self.layout.addresses.iter().position(|it| it.ip == address)?;
        self.cloud.holders[id].filter(|node| self.nodes[*node].memory.addresses.contains(&address))
    }

    /// Returns the share of the packets from one node to another that arrive.
    fn share(&self, from: NodeId, to: NodeId, is_public: bool, size: Size) -> f64 {
        if !self.runs(from) || !self.runs(to) {
            return 0.0;
        }
        if from == to {
            return 1.0;
        }

        let sites = [self.layout.nodes[from].site, self.layout.nodes[to].site];
        let is_far = sites[0] != sites[1];
        if is_far && self.cut_off_site.is_some_and(|site| sites.contains(&site)) {
            return 0.0;
        }
        if is_far && self.has_small_tunnels && size == Size::Large {
            return 0.0;
        }

        let is_public = is_public || is_far;
        let mut share = 1.0;
        for node in [from, to] {
            for fault in &self.nodes[node].faults {
                share *= match fault {
                    Fault::PrivateCut if !is_public => 0.0,
                    Fault::Flapping if !is_public && self.is_flapping_down(node) => 0.0,
                    Fault::SmallMtu if !is_public && size == Size::Large => 0.0,
                    Fault::PublicCut if is_public => 0.0,
                    Fault::Flood if is_public => 0.3,
                    Fault::OneWay if node == to => 0.0,
                    Fault::Loss(percent) => 1.0 - f64::from(*percent) / 100.0,
                    _ => 1.0,
                };
            }
        }
        share
    }

    fn is_flapping_down(&self, node: NodeId) -> bool {
        self.now.saturating_sub(self.nodes[node].flaps_since).as_secs() % 40 < 20
    }

    /// Returns the share of the packets that arrive and are answered.
    fn share_answered(&self, from: NodeId, way: Way, size: Size) -> f64 {
        match way {
            Way::Private(to) => {
                self.share(from, to, false, size) * self.share(to, from, false, size)
            }
            Way::Public(to) => self.share(from, to, true, size) * self.share(to, from, true, size),
            Way::Internet if !self.runs(from) || self.has(from, Fault::PublicCut) => 0.0,
            Way::Internet if self.has(from, Fault::Flood) => 0.3 * 0.3,
            Way::Internet => 1.0,
        }
    }

    fn happens(&mut self, share: f64) -> bool {
        share >= 1.0 || (share > 0.0 && self.random.random_bool(share))
    }

    /// Returns whether one datagram reaches a node's private address.
    pub(super) fn arrives(&mut self, from: NodeId, to: NodeId, size: Size) -> bool {
        self.happens(self.share(from, to, false, size))
    }

    /// Returns whether one packet arrives, and its answer too.
    pub(super) fn is_answered(&mut self, from: NodeId, way: Way, size: Size) -> bool {
        self.happens(self.share_answered(from, way, size))
    }

    /// Returns whether a request over TCP is answered within about two seconds.
    pub(super) fn is_prompt(&mut self, from: NodeId, way: Way) -> bool {
        (0..PROMPT_TRIES).any(|_| self.is_answered(from, way, Size::Large))
    }

    /// The same for a health check without TLS, whose packets are small.
    pub(super) fn passes_check(&mut self, from: NodeId, way: Way) -> bool {
        (0..PROMPT_TRIES).any(|_| self.is_answered(from, way, Size::Small))
    }

    /// Returns whether a lasting TCP connection between two nodes works. It outlasts some loss.
    pub(super) fn are_linked(&self, one: NodeId, other: NodeId) -> bool {
        self.share_answered(one, Way::Private(other), Size::Large) > 0.2
    }

    pub(super) fn delay(&self, from: NodeId, way: Way) -> Duration {
        match way {
            Way::Private(to) | Way::Public(to) => self.layout.round_trip(from, to),
            Way::Internet => Duration::from_millis(100),
        }
    }
}
