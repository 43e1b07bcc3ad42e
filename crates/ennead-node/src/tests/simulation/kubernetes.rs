//! A model of Kubernetes: one service with a replica on every worker, and the calls to it.

use std::net::SocketAddrV4;
use std::time::Duration;

use ennead_kubernetes::objects::{Kind, Objects};
use ennead_model::components;
use rand::seq::IndexedRandom as _;
use serde_json::json;

use super::layout::NodeId;
use super::network::Way;
use super::state::State;

/// How long the replica on a silent worker stays in the service.
const GRACE: Duration = Duration::from_secs(20);

impl State {
    pub(super) fn tick_kubernetes(&mut self) {
        let mut servers = self.layout.running(components::KUBERNETES);
        servers.retain(|server| self.runs(*server));
        for worker in self.layout.running(components::KUBELET) {
            // Without an API server, nothing changes.
            if servers.is_empty() || servers.iter().any(|it| self.are_linked(worker, *it)) {
                self.nodes[worker].reported_at = self.now;
            }
        }
    }

    pub(super) fn reaches_kubernetes(&self, node: NodeId) -> bool {
        self.layout.running(components::KUBERNETES).iter().any(|it| self.are_linked(node, *it))
    }

    fn ready_workers(&self) -> Vec<NodeId> {
        let mut workers = self.layout.running(components::KUBELET);
        workers.retain(|worker| self.now < self.nodes[*worker].reported_at + GRACE);
        workers
    }

    pub(super) fn list_services(&self) -> Objects {
        let pods = self.ready_workers().into_iter().filter_map(|it| self.layout.pod_on(it));
        let service = json!({
            "metadata": { "name": "shop" },
            "spec": { "clusterIP": "100.127.0.5", "ports": [{ "port": 80 }] },
        });
        let slice = json!({
            "metadata": { "labels": { "kubernetes.io/service-name": "shop" } },
            "ports": [{ "port": 80, "protocol": "TCP" }],
            "endpoints": pods.map(|pod| json!({ "addresses": [pod] })).collect::<Vec<_>>(),
        });
        let endpoint_slices = Objects::of_kind(Kind::EndpointSlice, &[slice]).endpoint_slices;
        Objects { endpoint_slices, ..Objects::of_kind(Kind::Service, &[service]) }
    }

    /// Takes the rules that a worker's `bypass` has given to nftables.
    pub(super) fn load_detours(&mut self, node: NodeId, script: &str) {
        let mut workers = Vec::new();
        for (_, replica) in script.lines().filter_map(|line| line.split_once(" dnat to ")) {
            let pod = *replica.parse::<SocketAddrV4>().unwrap().ip();
            workers.extend((0..self.nodes.len()).find(|it| self.layout.pod_on(*it) == Some(pod)));
        }
        self.nodes[node].memory.detours = workers;
    }

    /// Lets a pod call the service.
    pub(super) fn call_from(&mut self, worker: NodeId) -> Result<(), String> {
        let mut replicas = self.nodes[worker].memory.detours.clone();
        if replicas.is_empty() {
            replicas = self.ready_workers();
        }
        let replica = replicas.choose(&mut self.random).copied().unwrap_or(worker);
        if self.is_prompt(worker, Way::Private(replica)) {
            return Ok(());
        }
        Err(format!("a call to {} gets no answer", self.layout.name(replica)))
    }
}
