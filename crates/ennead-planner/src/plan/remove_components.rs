//! Removes components from nodes where the spec no longer has them.
//!
//! Until a component has been removed, all plans still include it, so its ports stay open, and its
//! replacements on other nodes join first. Components are removed when nothing else is left to do:
//! one instance after another, and only while the other members of the quorum are healthy.

use std::collections::BTreeSet;

use ennead_components::{ALL, Component, ComponentAction as _, Context, postgres, runs_on};
use ennead_model::{
    Blocked, ComponentName, Gate, Known, Node, NodeAction, NodeName, Plan, components,
};

use super::PlanInput;
use super::sequence::{Gates, HEALTHY_S, Steps};
use super::update_and_maintenance::current_fleet;

/// Returns the instances that are no longer in the spec. `input` must have the fleet of the spec,
/// without the components that plans add to it.
pub(super) fn leaving(
    input: &PlanInput<'_>,
    components: &[&'static Component],
) -> BTreeSet<(&'static ComponentName, NodeName)> {
    let context @ Context { fleet, inventory, .. } = input.context();
    let mut leaving = BTreeSet::new();
    for node in fleet.nodes.values() {
        let Some(Known::Known(facts)) = inventory.nodes.get(&node.name) else { continue };
        let installed =
            components.iter().filter(|component| facts.components.contains_key(component.name));
        let surplus = installed.filter(|it| !runs_on(it, &context, node));
        leaving.extend(surplus.map(|component| (component.name, node.name.clone())));
    }
    leaving
}

/// Blocks removals that are impossible, or that need the operator's permission.
pub(super) fn refuse(input: &PlanInput<'_>, components: &[&'static Component]) -> Vec<Blocked> {
    let context @ Context { fleet, inventory, .. } = input.context();
    let refuse = |(name, node): (&ComponentName, NodeName)| {
        let component = components.iter().find(|it| it.name == name)?;
        let has_cluster = component.holds_data
            && !component.declare(&context, fleet.nodes.get(&node)?).leave.is_empty();
        let revert = format!("add {name} to {node} in the spec again");

        let (why, hint, destroys) = if !(component.can_leave)(inventory) {
            let hint = format!("{revert}, or replace the node with one of another name");
            ("it cannot be removed from a node", hint, None)
        } else if has_cluster && fleet.running(name).next().is_none() {
            ("no other node runs it, so none could take over", revert, None)
        } else if component.holds_data && !input.allow_destroy.contains(&node) {
            let hint = format!("{revert}, or permit the loss with `ennead up --confirm {node}`");
            ("its data there is given up", hint, Some(node.to_string()))
        } else {
            return None;
        };

        let why = format!("the spec no longer lists it for this node; {why}");
        Some(Blocked { what: format!("{name} on {node}"), why, hint, destroys })
    };

    leaving(input, components).into_iter().filter_map(refuse).collect()
}

/// Removes components from the nodes where the spec no longer has them.
pub(super) fn leave_plan(input: &PlanInput<'_>) -> Plan {
    let leaving = leaving(input, ALL);
    let fleet = current_fleet(input, ALL);
    let mut steps = Steps::new(input, &fleet);
    "the spec no longer lists every component that runs there".clone_into(&mut steps.why);

    // Load balancers find the primary through its pooler, which is removed before PostgreSQL.
    let loses_postgres =
        |node: &&Node| leaving.contains(&(components::POSTGRES, node.name.clone()));
    for node in fleet.nodes.values().filter(loses_postgres) {
        if steps.may_lead(components::POSTGRES, node) {
            steps.hand_over_primary(node);
        }
    }

    // Dependent components go first.
    for component in ALL.iter().rev() {
        let name = component.name;
        let leaves = |node: &&Node| leaving.contains(&(name, node.name.clone()));
        let mut nodes: Vec<&Node> = fleet.nodes.values().filter(leaves).collect();
        // Unhealthy instances, which `fleet` leaves out, go first, and the leader last.
        nodes.sort_by_key(|node| {
            (
                fleet.running(name).any(|it| it == *node),
                steps.may_lead(name, node),
                steps.leads(name, node),
            )
        });

        let mut gone = BTreeSet::new();
        for node in nodes {
            steps.remove(component, node, &gone);
            gone.insert(node.name.clone());
        }
    }

    steps.plan()
}

impl Steps<'_> {
    /// Adds to the reason for a node's absence that the primary has no replica meanwhile, if so.
    pub(super) fn with_pause_of_writes(&self, node: &Node, why: String) -> String {
        let instances = self.context.fleet.running(components::POSTGRES).count();
        if instances != 2 || !node.components.contains(components::POSTGRES) {
            return why;
        }
        format!("{why}; writes wait until it is back, or for `ennead database write-alone`")
    }

    /// Removes a component from a node, once the instances on other nodes are ready. `gone` lists
    /// the nodes from which earlier steps remove it.
    pub(super) fn remove(&mut self, component: &Component, node: &Node, gone: &BTreeSet<NodeName>) {
        let (name, context) = (component.name, self.context.clone());
        let stays = |other: &&Node| {
            other.name != node.name && !gone.contains(&other.name) && self.counts(name, &other.name)
        };
        let others: Vec<&Node> = context.fleet.running(name).filter(stays).collect();

        let declaration = component.declare(&context, node);
        if !declaration.take_over.is_empty() {
            for other in &others {
                for action in component.declare(&context, other).take_over {
                    let order = self.one_time_order(&other.name, name, vec![action]);
                    self.send(node, &format!("hand-over-{name}/{}", other.name), order);
                }
            }
        }

        // Otherwise, the last instance's commits would wait for a replica that never returns.
        if let [last] = others[..]
            && name == components::POSTGRES
            && self.input.fleet.running(name).map(|it| &it.name).eq([&last.name])
        {
            let mut fleet = context.fleet.clone();
            fleet.nodes.retain(|_, it| it.name == last.name || !it.components.contains(name));
            let settings = postgres::apply_settings(&context.with_fleet(&fleet));
            let order = self.one_time_order(&last.name, name, vec![settings.to_node_action()]);
            self.send(node, &format!("commit-alone/{}", last.name), order);
        }

        let why = format!("{name} is removed from {} only while the other members work", node.name);
        let mut gates = Gates { all: Vec::new(), timeout_s: HEALTHY_S };
        for (other, condition) in component.gates(&context, node) {
            if !gone.contains(&other) && self.counts(name, &other) {
                gates.all.push(Gate { node: other, condition, why: why.clone() });
            }
        }

        let mut actions = if others.is_empty() { Vec::new() } else { declaration.leave };
        actions.push(NodeAction::Removed);
        let order = self.one_time_order(&node.name, name, actions);
        self.send(node, &format!("remove-{name}"), order).after(gates);
    }
}
