//! Plans what `up` may still do after a step has failed: repairs on the other nodes.
//!
//! The failure may be the fault of the node or of the change, and nothing here can tell which. So:
//!
//! - A node or a component whose step has failed is left alone for the rest of the run.
//! - An instance that may still serve gets only the order that it has completed before. So no
//!   change spreads. A new order goes only to an instance that is broken already.
//! - A member of a quorum that may still serve is disturbed only while all others work, and while
//!   the quorums that it relies on have a majority.
//! - Nothing is added, and nothing is changed or deleted in the cloud.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::Component;
use ennead_model::{ComponentName, Inventory, NodeName, Plan, Risk, Step, StepAction, StepId};

use super::cloud::CloudPart;
use super::delete_servers::DroppedPart;
use super::nodes::{Need, NodesPart, Standing, plan_nodes};
use super::{
    PlanInput, hold, order, plan_with, remove_components, retire_or_replace, update_and_maintenance,
};

/// What has failed in a run of `up`.
#[derive(Debug, Default)]
pub struct Failures {
    steps: BTreeSet<StepId>,
    nodes: BTreeSet<NodeName>,
    components: BTreeSet<ComponentName>,
}

impl Failures {
    /// Adds the failed steps of a plan that was made from `before`.
    ///
    /// If the plan has brought back a node that did not answer, a failed repair does not count. It
    /// may have lacked a majority, and the next plan is the first that sees all members.
    pub fn record(&mut self, before: &Inventory, done: &[&Step], failed: &[&Step]) {
        let is_back = |step: &&Step| {
            let StepAction::Reach { node } = &step.action else { return false };
            before.cloud.servers.contains_key(node.as_str()) && !before.answers(node)
        };
        let is_repair = |step: &Step| {
            let StepAction::Converge { order } = &step.action else { return false };
            let instance = before.observation(order.node.as_str(), &order.component);
            step.risk == Risk::None && instance.is_some_and(|it| !it.is_healthy())
        };

        let sees_more = done.iter().any(is_back);
        for step in failed {
            if sees_more && is_repair(step) {
                continue;
            }
            self.steps.insert(step.id.clone());
            self.nodes.extend(step.node().cloned());
            self.components.extend(step.component().cloned());
        }
    }

    /// Returns whether no failure counts, so that the run may go on as usual.
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty()
    }

    /// Returns whether a step's failure counts.
    pub fn has(&self, step: &StepId) -> bool {
        self.steps.contains(step)
    }

    /// Returns the nodes on which a step has failed.
    pub fn nodes(&self) -> impl Iterator<Item = &NodeName> {
        self.nodes.iter()
    }
}

/// Returns the repairs that are safe after these failures. It has no steps if anything is blocked.
pub fn repair_plan(
    spec: &PlanInput<'_>,
    components: &[&'static Component],
    failures: &Failures,
) -> Plan {
    let whole = plan_with(spec, components);
    if !whole.blocked.is_empty() {
        return Plan { steps: Vec::new(), ..whole };
    }

    let fleet = update_and_maintenance::current_fleet(spec, components);
    let input = &PlanInput { fleet: &fleet, ..*spec };
    let context = input.context();
    let mut nodes =
        plan_nodes(input, &context, components, &remove_components::leaving(spec, components));
    nodes.needs.retain(|need| need.is_worth_sending(spec));
    keep_safe_repairs(spec, &mut nodes, failures);
    hold::hold_back(&mut nodes, components);

    // The run has waited for these nodes already.
    nodes.unanswered.clear();
    let (cloud, dropped) = (CloudPart::default(), DroppedPart::default());
    let steps = order::arrange(&context, components, whole.generation, cloud, &nodes, dropped);
    Plan { steps, ..whole }
}

fn keep_safe_repairs(spec: &PlanInput<'_>, part: &mut NodesPart, failures: &Failures) {
    // While a server has to go, new orders may name a successor that does not exist yet.
    let has_departure = retire_or_replace::dropped(spec.fleet, spec.inventory).next().is_some();
    // Nodes that lack the new order of an earlier component, on which later new orders may rely.
    let mut behind = BTreeSet::new();

    for need in std::mem::take(&mut part.needs) {
        let order = &need.order;
        let instance = spec.inventory.observation(order.node.as_str(), need.component.name);
        let is_known = order.digest.is_some();
        let is_repeat = is_known && instance.is_some_and(|it| it.applied == order.digest);

        let is_safe = if is_lost_anyway(part, &need) {
            is_repeat || (is_known && !has_departure && !behind.contains(&order.node))
        } else {
            is_repeat && others_work(part, &need) && !relies_on_lost_quorum(part, &need)
        };
        let has_failed =
            failures.nodes.contains(&order.node) || failures.components.contains(&order.component);

        if is_safe && !has_failed {
            part.needs.push(need);
        } else if !is_repeat {
            behind.insert(order.node.clone());
        }
    }
}

/// Returns whether no order can make an instance serve less than it does.
fn is_lost_anyway(part: &NodesPart, need: &Need) -> bool {
    let name = need.component.name;
    let has_no_leader = need.standing == Standing::Broken && part.leaderless.contains(name);
    part.established.contains(name) && (part.is_plain_repair(need) || has_no_leader)
}

/// Returns whether the other members work, if the instance is one of a quorum.
fn others_work(part: &NodesPart, need: &Need) -> bool {
    let name = need.component.name;
    let mut others = part
        .standings
        .iter()
        .filter(|((component, node), _)| *component == name && *node != need.order.node);
    !part.exclusive.contains(name) || others.all(|(_, standing)| *standing == Standing::Working)
}

/// Returns whether the instance relies on a quorum without a majority. PostgreSQL may go on serving
/// without etcd, but once it is restarted, no primary can be elected.
fn relies_on_lost_quorum(part: &NodesPart, need: &Need) -> bool {
    let mut earlier = need.component.after.iter();
    earlier.any(|name| part.exclusive.contains(name) && !part.quorate.contains(name))
}

/// Says in one line what a plan has yet to do; `None` if it has no steps.
pub fn left_undone(plan: &Plan, inventory: &Inventory) -> Option<String> {
    let mut parts = Vec::new();
    let mut orders: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    let mut in_cloud = Vec::new();
    for step in &plan.steps {
        match &step.action {
            StepAction::Converge { order } => {
                orders.entry(order.component.as_str()).or_default().push(order.node.as_str());
            }
            StepAction::Reach { node } if !inventory.answers(node) => {
                parts.push(format!("whatever waits for {node}"));
            }
            StepAction::Reach { .. } => {}
            StepAction::Cloud { .. } => in_cloud.push(step.summary()),
        }
    }

    for (component, nodes) in orders {
        parts.push(match nodes.as_slice() {
            [_] | [_, _] => format!("{component} on {}", nodes.join(" and ")),
            _ => format!("{component} on {} nodes", nodes.len()),
        });
    }
    if in_cloud.len() > 2 {
        parts.push(format!("{} changes in the cloud", in_cloud.len()));
    } else {
        parts.extend(in_cloud);
    }
    (!parts.is_empty()).then(|| parts.join(", "))
}
