//! Determines what happens to the cache, the Kubernetes control plane and the applications after a loss.

use ennead_components::{kubelet, valkey};
use ennead_model::Fleet;

use super::layout::Layout;
use super::outcome::{Outcome, Reason, Verdict};
use super::set::Servers;

/// The servers that a service needs to keep running.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Needs {
    /// Any one server.
    One,
    /// More than half of all its servers, including lost ones.
    Majority,
}

/// The properties of a service that matter here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlacedService {
    pub name: String,
    /// Its servers in the order of their names.
    pub servers: Vec<usize>,
    /// The servers that must be left.
    pub needs: Needs,
    /// Seconds until the remaining servers have taken over.
    pub after_s: u32,
    /// Whether promises cover it.
    pub promised: bool,
}

/// Returns the services that a fleet runs.
pub(super) fn lay(fleet: &Fleet) -> Vec<PlacedService> {
    let laid = |name: &str, component: &str, needs, after_s, promised| {
        let nodes = fleet.nodes.values().enumerate();
        let servers = nodes.filter(|(_, node)| node.components.contains(component));
        let servers: Vec<usize> = servers.map(|(at, _)| at).collect();
        let name = name.to_owned();
        (!servers.is_empty()).then_some(PlacedService { name, servers, needs, after_s, promised })
    };
    // The times are the limits of the drills; for applications, they are those of the load balancers' checks. The cache
    // and the control plane are not promised: without a cache, applications are only slower, and without a control
    // plane, they keep running.
    let all = [
        laid("applications", kubelet::NAME, Needs::One, 3, true),
        laid("cache", valkey::NAME, Needs::Majority, 13, false),
        laid("kubernetes", "kubernetes-etcd", Needs::Majority, 3, false),
    ];
    all.into_iter().flatten().collect()
}

/// Returns what happens to each service if only these servers are left and can reach each other.
pub(super) fn judge(layout: &Layout, side: Servers) -> Vec<Verdict> {
    layout.services.iter().enumerate().map(|(at, service)| alone(at, service, side)).collect()
}

fn alone(at: usize, service: &PlacedService, side: Servers) -> Verdict {
    let all = service.servers.len();
    let left = service.servers.iter().filter(|it| side.has(**it)).count();
    let majority = all / 2 + 1;
    let needed = if service.needs == Needs::One { 1 } else { majority };
    let outcome = match left {
        _ if left == all => Outcome::Up,
        0 => Outcome::Down,
        _ if left < needed => Outcome::ByHand,
        _ => Outcome::UpAfter { seconds: service.after_s },
    };
    let why = if left == all { Reason::Whole } else { Reason::Parts { at, left, all, needed } };
    Verdict::new(outcome, why)
}
