//! What keeps an operation from taking down a second node.
//!
//! The `require_` and `refuse_` functions block the whole plan for what is wrong already. Gates
//! stop it for what goes wrong while it runs.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::{Component, Context, base, components_of, order_for};
use ennead_model::{Blocked, Condition, Gate, Known, Node, NodeName, components};

use super::sequence::{Gates, HEALTHY_S, Steps};
use super::take_out::{MAINTENANCE, ongoing_operation};

/// Timeout in seconds for a reboot. Servers with a lot of memory take minutes.
const BOOT_S: u32 = 900;

/// A command that fails between the request to reboot and the reboot itself.
const REBOOTS: &str = "test ! -e /run/ennead-reboots";

/// For each node, the condition that all its components are healthy.
pub(super) struct HealthChecks(BTreeMap<NodeName, Condition>);

impl HealthChecks {
    pub(super) fn of(context: &Context<'_>) -> Self {
        let mut checks = BTreeMap::new();
        for node in context.fleet.nodes.values() {
            let mut of = Vec::new();
            for component in components_of(context, node) {
                of.extend(component.declare(context, node).health);
            }
            checks.insert(node.name.clone(), Condition::All { of });
        }
        Self(checks)
    }

    pub(super) fn others_are_healthy(&self, node: &Node) -> Gates {
        let why = format!("all others are healthy before {} is taken out of use", node.name);

        let mut all = Vec::new();
        for (other, health) in &self.0 {
            if *other != node.name {
                all.push(Gate { node: other.clone(), condition: health.clone(), why: why.clone() });
            }
        }
        Gates { all, timeout_s: HEALTHY_S }
    }

    /// Returns a gate that waits until a node is healthy, after [`has_rebooted`].
    pub(super) fn is_back(&self, node: &Node) -> Gates {
        let of = self.0.get(&node.name).cloned().into_iter().collect();
        let why = format!("{} is healthy again", node.name);
        let gate = Gate { node: node.name.clone(), condition: Condition::All { of }, why };
        Gates { all: vec![gate], timeout_s: HEALTHY_S }
    }
}

/// Returns a gate that waits until the node has rebooted, if it had to.
pub(super) fn has_rebooted(node: &Node) -> Gates {
    let why = format!("{} is running again", node.name);
    let gate = Gate { node: node.name.clone(), condition: no_reboot_is_due(), why };
    Gates { all: vec![gate], timeout_s: BOOT_S }
}

fn no_reboot_is_due() -> Condition {
    Condition::Command {
        argv: ["sh", "-c", REBOOTS].map(str::to_owned).to_vec(),
        user: "root".to_owned(),
        stdout_contains: None,
    }
}

impl Steps<'_> {
    /// Returns gates that wait until the other instances of the node's components are healthy.
    pub(super) fn partners_are_healthy(&self, node: &Node, components: &[&Component]) -> Gates {
        let why = format!("the others work before {} goes", node.name);

        let mut all = Vec::new();
        for other in self.context.fleet.nodes.values() {
            if other.name == node.name {
                continue;
            }

            let mut of = Vec::new();
            for component in components {
                let is_shared = node.components.contains(component.name)
                    && other.components.contains(component.name)
                    && !component.everywhere(&self.context);
                if is_shared && self.counts(component.name, &other.name) {
                    of.extend(component.declare(&self.context, other).health);
                }
            }

            let condition = Condition::All { of };
            all.push(Gate { node: other.name.clone(), condition, why: why.clone() });
        }
        Gates { all, timeout_s: HEALTHY_S }
    }

    /// Blocks an operation while another member of one of the node's clusters, the site's other
    /// load balancer, or every other worker is missing.
    pub(super) fn require_partners(&mut self, node: &Node) {
        let fleet = self.context.fleet;
        let has_other_worker = fleet.running(components::KUBELET).any(|worker| {
            worker.name != node.name
                && self.answers(&worker.name)
                && !self.is_in_maintenance(worker)
        });

        let mut partners = BTreeSet::new();
        for component in components_of(&self.context, node) {
            if component.name == components::KUBELET && has_other_worker {
                continue;
            }
            for (member, _) in component.gates(&self.context, node) {
                partners.insert(member);
            }
        }

        if node.components.contains(components::KEEPALIVED) {
            for other in fleet.running(components::KEEPALIVED) {
                if other.site == node.site && other.name != node.name {
                    partners.insert(other.name.clone());
                }
            }
        }

        for partner in fleet.nodes.values() {
            if partners.contains(&partner.name) {
                self.require_in_use(partner);
            }
        }
    }

    /// Blocks operations on other nodes while this one is missing.
    pub(super) fn require_in_use(&mut self, node: &Node) {
        let name = node.name.as_str();
        if self.is_in_maintenance(node) {
            let why = "it is in maintenance, so the other nodes must stay in use";
            let hint = format!("`ennead node maintenance {name} --end` puts it back into use");
            self.blocked.push(Blocked::new(name, why, hint));
        } else if !self.answers(&node.name) {
            let hint = "`ennead up` repairs or replaces it";
            self.blocked.push(Blocked::new(name, "it does not answer", hint));
        }
    }

    /// Blocks an operation on a node that would not pass the checks after its reboot: it has
    /// drifted already, or `up` has not yet given it the files that the checks need.
    pub(super) fn refuse_drift(&mut self, node: &Node) {
        let why = if let Some(drift) = self.first_drift(node) {
            format!("it has drifted: {drift}")
        } else if self.has_outdated_base(node) {
            "it lacks changes of the spec or of ennead".to_owned()
        } else {
            return;
        };

        let hint = "run `ennead up`, then the same command again";
        self.blocked.push(Blocked::new(node.name.as_str(), why, hint));
    }

    fn first_drift(&self, node: &Node) -> Option<&String> {
        let facts = self.input.inventory.nodes.get(&node.name).and_then(Known::known)?;
        facts.components.values().find_map(|instance| instance.drift.first())
    }

    fn has_outdated_base(&self, node: &Node) -> bool {
        let order = order_for(&base::COMPONENT, &self.context, node);
        let Ok(wanted) = order.digest_with(self.input.fingerprints) else { return false };

        let instance = self.input.inventory.observation(node.name.as_str(), components::BASE);
        instance.is_some_and(|it| it.applied != Some(wanted))
    }

    fn is_in_maintenance(&self, node: &Node) -> bool {
        ongoing_operation(self.input.inventory, &node.name) == Some(MAINTENANCE)
    }
}
