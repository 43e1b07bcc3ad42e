//! The reactions of components to a confirmed death.
//!
//! A component that would otherwise wait for a timeout defines here how it reacts when a node is
//! certainly off. A reaction must be idempotent. No reaction happens without proof that the node is
//! off, because only a [`Confirmed`] can create an order for one.

use std::fmt;

use ennead_model::{ComponentName, NodeName};
use serde::{Deserialize, Serialize};

use crate::fence::{Confirmed, NotRevoked, ReactionOrder, RevokeOrder};
use crate::timing::Timing;
use crate::words::Holder;

/// What to do about a dead node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ReactionKind {
    /// A load balancer marks all servers on the dead node as down, without waiting for its own
    /// checks (HAProxy's runtime socket, `set server BACKEND/NAME health down`). The checks
    /// continue and mark a server as up when it answers again, so nothing has to be undone.
    MarkDown,
    /// A living node's kernel refuses connections to the dead node's private address for a few
    /// seconds, so that services do not wait for answers. Before a takeover, Patroni queries every
    /// member twice, with a timeout of two seconds for a dead one (`patroni/ha.py`,
    /// `fetch_node_status`). The rule expires, so nothing has to be undone.
    Refuse,
}

/// A component's reaction to a confirmed death.
pub trait Reaction: fmt::Debug + Send + Sync {
    /// Returns the component's orders about this death. Default: none.
    fn orders(&self, _proof: &Confirmed) -> Vec<ReactionOrder> {
        Vec::new()
    }

    /// Returns the revocation of the dead member's lease, if this component is responsible for it.
    /// Default: `None`.
    ///
    /// `reread` is the leader key, read again after the confirmation.
    fn revocation(
        &self,
        _proof: &Confirmed,
        _reread: Option<&Holder>,
        _now_ms: u64,
        _timing: &Timing,
    ) -> Option<Result<RevokeOrder, NotRevoked>> {
        None
    }
}

/// PostgreSQL's reaction: the dead primary's lease is revoked. That removes its leader key, so a
/// replica takes over at once instead of waiting until the lease expires.
#[derive(Debug)]
pub struct Postgres;

impl Reaction for Postgres {
    fn revocation(
        &self,
        proof: &Confirmed,
        reread: Option<&Holder>,
        now_ms: u64,
        timing: &Timing,
    ) -> Option<Result<RevokeOrder, NotRevoked>> {
        Some(proof.revoke(reread, now_ms, timing))
    }
}

/// The load balancers' reaction: each marks the dead node's servers as down.
#[derive(Debug)]
pub struct Balancers {
    component: ComponentName,
    nodes: Vec<NodeName>,
}

impl Balancers {
    /// Creates the reaction, under the component's name, for the nodes that run a load balancer.
    pub fn new(component: ComponentName, nodes: Vec<NodeName>) -> Self {
        Self { component, nodes }
    }
}

impl Reaction for Balancers {
    fn orders(&self, proof: &Confirmed) -> Vec<ReactionOrder> {
        orders(proof, &self.component, &self.nodes, ReactionKind::MarkDown)
    }
}

/// The reaction of the nodes' kernels: each refuses connections to the dead node.
#[derive(Debug)]
pub struct Kernels {
    component: ComponentName,
    nodes: Vec<NodeName>,
}

impl Kernels {
    /// Creates the reaction, under the component's name, for the nodes that run a guard.
    pub fn new(component: ComponentName, nodes: Vec<NodeName>) -> Self {
        Self { component, nodes }
    }
}

impl Reaction for Kernels {
    fn orders(&self, proof: &Confirmed) -> Vec<ReactionOrder> {
        orders(proof, &self.component, &self.nodes, ReactionKind::Refuse)
    }
}

/// Returns the same order for each living node.
fn orders(
    proof: &Confirmed,
    component: &ComponentName,
    nodes: &[NodeName],
    doing: ReactionKind,
) -> Vec<ReactionOrder> {
    let living = nodes.iter().filter(|node| *node != proof.node());
    living.map(|node| proof.order(component.clone(), node.clone(), doing)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::words::{LeaseId, ServerId};

    #[test]
    fn every_living_node_gets_an_order_and_the_dead_one_does_not() {
        let node = |text: &str| NodeName::new(text).unwrap();
        let component = ComponentName::new("some").unwrap();
        let nodes = vec![node("n1"), node("n2"), node("n3")];
        let proof = Confirmed::forged(node("n2"), ServerId(2), LeaseId(1), 0);
        let reactions: [(Box<dyn Reaction>, ReactionKind); 2] = [
            (Box::new(Balancers::new(component.clone(), nodes.clone())), ReactionKind::MarkDown),
            (Box::new(Kernels::new(component, nodes)), ReactionKind::Refuse),
        ];

        for (reaction, doing) in reactions {
            let orders = reaction.orders(&proof);
            let at: Vec<&str> = orders.iter().map(|order| order.at().as_str()).collect();
            assert_eq!(at, ["n1", "n3"]);
            assert!(
                orders.iter().all(|order| order.dead().as_str() == "n2" && order.doing() == doing)
            );
        }
    }
}
