//! The inputs of a drill.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use ennead_model::{Fleet, components};
use ennead_node::drill_client::{Endpoint, Login, ProbeConfig};

use crate::catalogue::drill_of;
use crate::fault::Fault;
use crate::traffic::client::Client;

/// The platform's data that a drill needs.
#[derive(Debug, Clone)]
pub struct PlatformInfo {
    /// All nodes.
    pub fleet: Fleet,
    /// Whether the spec allows drills. If not, every drill is refused.
    pub drills: bool,
    /// The probe's database login.
    pub login: Login,
    /// The load balancers' port for writes.
    pub write_port: u16,
    /// The load balancers' port for reads.
    pub read_port: u16,
    /// The name and the address of the pooler on each worker.
    pub pooler: (String, std::net::SocketAddr),
}

impl PlatformInfo {
    /// Returns the configuration of a probe that writes and reads through all load balancers.
    pub fn probe(&self, run: &str) -> ProbeConfig {
        let endpoints = |port: u16| {
            let endpoint = |balancer: &ennead_model::Node| Endpoint {
                node: balancer.name.to_string(),
                address: (balancer.address, port).into(),
            };
            self.fleet.running(components::HAPROXY).map(endpoint).collect()
        };

        ProbeConfig::load(
            run,
            endpoints(self.write_port),
            endpoints(self.read_port),
            self.login.clone(),
        )
    }
}

/// The timeouts of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// How long the platform may take to reach the steady state before the fault.
    pub steady_deadline: Duration,
    /// How long writes must have been steady before the fault.
    pub steady_for: Duration,
    /// How long the confirmation of a fault may take: the cloud reports the power as off, the lab
    /// reports its fault as active, or a node reports that its process was killed or that another
    /// node is primary.
    pub power_deadline: Duration,
    /// How long the repair waits for an unconfirmed power-off to take effect, before it switches
    /// the servers on.
    pub doubt: Duration,
    /// How long it may take until writes succeed again.
    pub writes_deadline: Duration,
    /// How long writes must continue afterwards.
    pub keep_writing: Duration,
    /// How long a lost server may take to rejoin, and then the whole platform to be as healthy as
    /// before.
    pub healthy_deadline: Duration,
    /// Interval between checks of a single server.
    pub pause: Duration,
    /// Shortest pause between two observations of nodes; grows to eight times that.
    pub platform_pause: Duration,
}

impl Default for Timing {
    fn default() -> Self {
        Self {
            steady_deadline: Duration::from_mins(1),
            steady_for: Duration::from_secs(3),
            power_deadline: Duration::from_secs(30),
            doubt: Duration::from_secs(15),
            writes_deadline: Duration::from_mins(1),
            keep_writing: Duration::from_secs(5),
            healthy_deadline: Duration::from_mins(3),
            pause: Duration::from_millis(250),
            platform_pause: Duration::from_millis(125),
        }
    }
}

/// What the operator requested.
#[derive(Debug, Clone)]
pub struct DrillOptions {
    /// What to break.
    pub fault: Fault,
    /// Whether the lab blocks the servers' access to the cloud's API during the fault.
    pub without_api: bool,
    /// The number of runs.
    pub runs: u32,
    /// Longest time without an acknowledged write for a run to pass.
    pub rto_limit: Duration,
    /// The timeouts of a run.
    pub timing: Timing,
    /// Number of writes acknowledged so far.
    pub written: Arc<AtomicU64>,
    /// Whether the primary first moves to a replica that the fault hits.
    pub hits_primary: bool,
    /// Visitors who must be served before the repair, and how long that may take.
    pub visitors: Option<(Client, Duration)>,
}

impl DrillOptions {
    /// Returns the options for one run with the drill's default RTO limit.
    pub fn of(fault: Fault) -> Self {
        Self {
            rto_limit: Duration::from_secs(drill_of(&fault).rto_limit_s.into()),
            fault,
            without_api: false,
            runs: 1,
            timing: Timing::default(),
            written: Arc::default(),
            hits_primary: false,
            visitors: None,
        }
    }
}
