//! Everything that changes during a simulation.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use rand::SeedableRng as _;
use rand::rngs::StdRng;
use tokio::sync::mpsc::UnboundedSender;

use super::layout::{Layout, NodeId};
use super::network::Fault;
use super::{cloud, etcd, haproxy, keepalived, patroni, visitors};

/// How long a server needs from its power-on until its services run.
const BOOT: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Power {
    Running,
    /// It runs nothing, although the cloud shows it as running.
    Hung,
    Off,
    Booting {
        until: Duration,
    },
}

pub(super) struct NodeState {
    pub(super) power: Power,
    /// Counts its boots, so that the tasks of an earlier one have no effect.
    pub(super) boot: u32,
    pub(super) faults: Vec<Fault>,
    /// When [`Fault::Flapping`] has begun.
    pub(super) flaps_since: Duration,
    /// When Kubernetes has last heard of it.
    pub(super) reported_at: Duration,
    /// How often a daemon has tested whether it accepts a connection.
    pub(super) connections: u32,
    pub(super) memory: Memory,
}

/// What a node loses with its power.
#[derive(Default)]
pub(super) struct Memory {
    /// The files that its daemons have written, by path.
    pub(super) files: BTreeMap<String, String>,
    /// The floating IPs on its interface.
    pub(super) addresses: Vec<Ipv4Addr>,
    /// Those on which it resets users' connections, and until when.
    pub(super) closed: (Vec<Ipv4Addr>, Duration),
    /// Takes the datagrams for its guard, or for the daemon that sends its heartbeats.
    pub(super) guard: Option<UnboundedSender<(SocketAddr, Vec<u8>)>>,
    /// The workers that get its pods' calls, if `bypass` has chosen some.
    pub(super) detours: Vec<NodeId>,
    pub(super) haproxy: haproxy::Haproxy,
    pub(super) keepalived: keepalived::Keepalived,
}

pub(super) struct State {
    pub(super) layout: Layout,
    /// The time since the start.
    pub(super) now: Duration,
    pub(super) random: StdRng,
    pub(super) nodes: Vec<NodeState>,
    /// A site that reaches no other one.
    pub(super) cut_off_site: Option<usize>,
    /// Whether large packets are lost between the sites.
    pub(super) has_small_tunnels: bool,
    pub(super) etcd: etcd::Cluster,
    pub(super) database: patroni::Cluster,
    pub(super) cloud: cloud::Cloud,
    pub(super) visitors: visitors::Visitors,
    /// When an address or the primary has moved.
    pub(super) moves: Vec<Duration>,
    /// How often a guard has made the poolers hold their clients.
    pub(super) holds: usize,
    pub(super) timeline: Vec<String>,
    ticks: u32,
}

impl State {
    pub(super) fn new(layout: &Layout, seed: u64) -> Self {
        let node = |_| NodeState {
            power: Power::Running,
            boot: 1,
            faults: Vec::new(),
            flaps_since: Duration::ZERO,
            reported_at: Duration::ZERO,
            connections: 0,
            memory: Memory::default(),
        };
        Self {
            layout: layout.clone(),
            now: Duration::ZERO,
            random: StdRng::seed_from_u64(seed),
            nodes: layout.nodes.iter().map(node).collect(),
            cut_off_site: None,
            has_small_tunnels: false,
            etcd: etcd::Cluster::new(layout),
            database: patroni::Cluster::new(layout),
            cloud: cloud::Cloud::new(layout),
            visitors: visitors::Visitors::default(),
            moves: Vec::new(),
            holds: 0,
            timeline: Vec::new(),
            ticks: 0,
        }
    }

    /// Forgets what the start of the platform has caused.
    pub(super) fn begin_to_count(&mut self) {
        self.moves.clear();
        self.visitors.failures.clear();
    }

    pub(super) fn tick(&mut self) {
        for node in 0..self.nodes.len() {
            if matches!(self.nodes[node].power, Power::Booting { until } if until <= self.now) {
                self.nodes[node].power = Power::Running;
                self.nodes[node].boot += 1;
                self.note_of(node, "has booted");
            }
        }

        self.tick_cloud();
        self.tick_etcd();
        self.tick_patroni();
        if self.ticks.is_multiple_of(2) {
            self.tick_keepalived();
            self.tick_haproxy();
            self.tick_kubernetes();
            self.tick_visitors();
        }
        self.ticks += 1;
    }

    pub(super) fn runs(&self, node: NodeId) -> bool {
        matches!(self.nodes[node].power, Power::Running)
    }

    pub(super) fn stop(&mut self, node: NodeId, power: Power) {
        self.nodes[node].power = power;
        self.nodes[node].memory = Memory::default();
    }

    pub(super) fn power_on(&mut self, node: NodeId) {
        if self.nodes[node].power == Power::Off {
            self.nodes[node].power = Power::Booting { until: self.now + BOOT };
        }
    }

    pub(super) fn note(&mut self, text: &str) {
        self.timeline.push(format!("{:7.2} s  {text}", self.now.as_secs_f64()));
    }

    pub(super) fn note_of(&mut self, node: NodeId, text: &str) {
        self.note(&format!("{}: {text}", self.layout.name(node)));
    }

    pub(super) fn has_noted(&self, text: &str) -> bool {
        self.timeline.iter().any(|line| line.contains(text))
    }
}
