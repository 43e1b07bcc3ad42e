//! Browsers that follow DNS, and try the next address if a connection fails. Each request calls
//! another application, and writes a row. On a platform without an entry, they are clients of the
//! database's load balancers.

use std::net::Ipv4Addr;
use std::time::Duration;

use ennead_model::components;
use rand::seq::{IndexedRandom as _, SliceRandom as _};

use super::layout::NodeId;
use super::network::{Fault, Way};
use super::state::State;

/// That of the presets' DNS records.
const TTL: Duration = Duration::from_mins(1);

#[derive(Default)]
pub(super) struct Visitors {
    /// What their resolver answers, and until when.
    resolved: (Vec<Ipv4Addr>, Duration),
    /// When visits have failed.
    pub(super) failures: Vec<Duration>,
    /// Why the last visit has failed; `None` if it was served.
    problem: Option<String>,
}

impl State {
    pub(super) fn tick_visitors(&mut self) {
        let problem = self.visit().err();
        if problem.is_some() {
            self.visitors.failures.push(self.now);
        }
        if problem != self.visitors.problem {
            self.note(&format!("visits: {}", problem.as_deref().unwrap_or("served")));
            self.visitors.problem = problem;
        }
    }

    fn visit(&mut self) -> Result<(), String> {
        if self.layout.addresses.is_empty() {
            let mut balancers = self.layout.running(components::HAPROXY);
            balancers.retain(|it| self.runs(*it) && !self.has(*it, Fault::FrozenHaproxy));
            let is_written =
                balancers.into_iter().any(|balancer| self.write_from(balancer).is_ok());
            return is_written.then_some(()).ok_or_else(|| "no load balancer can write".to_owned());
        }

        if self.now >= self.visitors.resolved.1 {
            self.visitors.resolved = (self.cloud.record.clone(), self.now + TTL);
        }
        let mut addresses = self.visitors.resolved.0.clone();
        addresses.shuffle(&mut self.random);
        let accepted = addresses.into_iter().find_map(|address| self.accept(address));
        let balancer = accepted.ok_or("no address accepts a connection")?;

        // Workers outside the home site are only backups.
        let mut workers = self.nodes[balancer].memory.haproxy.workers();
        if workers.iter().any(|worker| self.layout.is_at_home(*worker)) {
            workers.retain(|worker| self.layout.is_at_home(*worker));
        }
        let worker = workers.choose(&mut self.random).copied();
        let worker = worker.filter(|it| self.is_prompt(balancer, Way::Private(*it)));
        let worker =
            worker.ok_or_else(|| format!("{} reaches no worker", self.layout.name(balancer)))?;
        self.call_from(worker)?;
        self.write_from(worker)
    }

    /// Returns the load balancer that accepts a connection to an address.
    fn accept(&mut self, address: Ipv4Addr) -> Option<NodeId> {
        let node = self.node_behind(address)?;
        let (closed, until) = &self.nodes[node].memory.closed;
        let is_closed = self.now < *until && closed.contains(&address);
        let accepts = !is_closed && !self.has(node, Fault::FrozenHaproxy);
        (accepts && self.is_prompt(node, Way::Internet)).then_some(node)
    }

    fn write_from(&mut self, node: NodeId) -> Result<(), String> {
        let primary = self.nodes[node].memory.haproxy.primary();
        let Some(primary) = primary.filter(|it| self.is_prompt(node, Way::Private(*it))) else {
            return Err("no primary is in reach".to_owned());
        };
        if self.commit(primary) { Ok(()) } else { Err("a commit is not confirmed".to_owned()) }
    }
}
