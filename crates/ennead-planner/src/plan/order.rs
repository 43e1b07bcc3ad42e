//! Determines the order of the steps and their dependencies.
//!
//! - A component converges on a node only after everything that it depends on has converged on all
//!   nodes. So a database never starts before its quorum.
//! - The members of a new cluster start together, because the first ones wait for a majority.
//! - In an existing cluster, broken members are repaired first, all together. Then new members are
//!   added and working ones changed, one after another and the leader last. Each of these steps
//!   waits until the other members are healthy (its gates).
//! - In a cluster without a healthy member, it is unclear which members are broken and which only
//!   lack a majority. If it has lost its leader, all are repaired together, because each waits for
//!   the others. Otherwise it may still serve: first, orders that change nothing are sent, then the
//!   others, one after another.
//! - An entry's DNS name is published after all of that.
//! - Servers that are no longer in the spec are deleted last, unless a new one needs their address.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::{Component, Context};
use ennead_model::{
    ComponentName, Gate, NodeName, Ref, RefKind, Step, StepAction, StepId, components,
};

use super::cloud::CloudPart;
use super::delete_servers::DroppedPart;
use super::nodes::{Need, NodesPart, Standing};
use super::step::{GATES_S, converge_id, reach_id, reach_step};

/// Input for ordering the nodes' steps.
struct Arrangement<'a> {
    context: &'a Context<'a>,
    components: &'a [&'static Component],
    generation: u64,
    created: &'a BTreeMap<NodeName, StepId>,
    floating_ips: &'a BTreeMap<String, StepId>,
    volumes: &'a BTreeMap<String, StepId>,
    nodes: &'a NodesPart,
}

/// Sorts all steps so that each comes after those it waits for.
pub(super) fn arrange(
    context: &Context<'_>,
    components: &[&'static Component],
    generation: u64,
    cloud: CloudPart,
    nodes: &NodesPart,
    dropped: DroppedPart,
) -> Vec<Step> {
    let CloudPart { steps: mut cloud_steps, last, created, late, floating_ips, volumes, .. } =
        cloud;
    for step in &mut cloud_steps {
        step.after.extend(dropped.frees.get(&step.id).cloned());
    }

    let mut steps = dropped.early;
    steps.extend(cloud_steps);
    steps.extend(reach_steps(nodes, &last));

    let (created, floating_ips, volumes) = (&created, &floating_ips, &volumes);
    let arrangement =
        Arrangement { context, components, generation, created, floating_ips, volumes, nodes };
    let converge = arrangement.converge_steps();
    let all_converged: Vec<StepId> = converge.iter().map(|step| step.id.clone()).collect();
    steps.extend(converge);

    steps.extend(late.into_iter().chain(dropped.late).map(|mut step| {
        step.after.extend(all_converged.iter().cloned());
        step
    }));
    steps
}

fn reach_steps(nodes: &NodesPart, last: &BTreeMap<NodeName, StepId>) -> Vec<Step> {
    let sent: BTreeSet<&NodeName> = nodes.needs.iter().map(|need| &need.order.node).collect();
    let reached: BTreeSet<&NodeName> = sent.into_iter().chain(nodes.unanswered.keys()).collect();

    let step = |node: &NodeName| {
        let after = last.get(node).cloned().into_iter().collect();
        let why = match nodes.unanswered.get(node) {
            None => "orders are sent over this connection".to_owned(),
            Some(silence) => {
                let held = |name: &&ComponentName| {
                    nodes.unanswered_by_component.get(*name).is_some_and(|runs| runs.contains(node))
                };
                let waiting: Vec<&str> =
                    nodes.held.iter().copied().filter(held).map(ComponentName::as_str).collect();
                let waiting = match waiting.as_slice() {
                    [] => String::new(),
                    names => format!("; changes to {} wait for it", names.join(", ")),
                };
                format!("it does not answer: {silence}; plan again when it does{waiting}")
            }
        };
        reach_step(node, after, why)
    };

    reached.into_iter().map(step).collect()
}

impl Arrangement<'_> {
    fn converge_steps(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        for component in self.components {
            let needs: Vec<&Need> = self.needs_of(component.name).collect();
            let one_at_a_time = self.nodes.exclusive.contains(component.name)
                && self.nodes.established.contains(component.name);
            if one_at_a_time {
                steps.extend(self.one_at_a_time(&needs));
            } else if self.nodes.in_turn.contains(component.name) {
                steps.extend(self.in_turn(needs));
            } else {
                steps.extend(needs.iter().map(|need| self.step(need, Vec::new(), Vec::new())));
            }
        }
        steps
    }

    fn needs_of(&self, component: &ComponentName) -> impl Iterator<Item = &Need> {
        self.nodes.needs.iter().filter(move |need| need.component.name == component)
    }

    /// Working instances change one after another, the leader last. The others wait for nothing.
    fn in_turn(&self, mut needs: Vec<&Need>) -> Vec<Step> {
        needs.sort_by_key(|need| (need.may_lead, need.leads));

        let (mut steps, mut previous) = (Vec::new(), Vec::new());
        for need in needs {
            if need.standing == Standing::Working {
                let step = self.step(need, previous, Vec::new());
                previous = vec![step.id.clone()];
                steps.push(step);
            } else {
                steps.push(self.step(need, Vec::new(), Vec::new()));
            }
        }
        steps
    }

    /// Clearly broken members are repaired together, then possibly broken ones one after another;
    /// without a leader, all together. The rest follows one after another, behind gates.
    fn one_at_a_time(&self, needs: &[&Need]) -> Vec<Step> {
        let is_broken = |need: &&&Need| need.standing == Standing::Broken;
        let broken = || needs.iter().filter(is_broken).copied();

        // If one of these members has stopped answering since the plan was made, `hold.rs` would
        // have held the repairs back. So they wait until all of them are reached.
        let mut reach_ids = Vec::new();
        if !broken().all(|need| self.nodes.is_plain_repair(need)) {
            reach_ids.extend(broken().map(|need| reach_id(&need.order.node)));
        }

        // Such members start together, because any of them may be the one that others wait for.
        // A broken member that does not run must come first, because it may have the only data.
        let only_replicas_wait = broken().next().is_some() && broken().all(|need| need.is_replica);
        let comes_first = |need: &Need| {
            let is_new = need.standing == Standing::Absent;
            is_new && need.component.new_instance_may_lead && only_replicas_wait
        };
        let new = needs.iter().filter(|need| comes_first(need));
        let mut steps: Vec<Step> =
            new.map(|need| self.step(need, Vec::new(), Vec::new())).collect();
        let added: Vec<StepId> = steps.iter().map(|step| step.id.clone()).collect();

        let repair = |need: &Need, mut before: Vec<StepId>| {
            before
                .extend(reach_ids.iter().filter(|id| **id != reach_id(&need.order.node)).cloned());
            self.step(need, before, Vec::new())
        };

        let (first, doubtful): (Vec<&Need>, Vec<&Need>) = broken().partition(|need| {
            self.nodes.is_plain_repair(need) || self.nodes.leaderless.contains(need.component.name)
        });
        steps.extend(first.into_iter().map(|need| repair(need, added.clone())));
        let mut previous: Vec<StepId> = steps.iter().map(|step| step.id.clone()).collect();

        // No gates: two broken members would wait for each other's health forever.
        for need in doubtful {
            let step = repair(need, previous);
            previous = vec![step.id.clone()];
            steps.push(step);
        }

        let mut chain: Vec<&Need> = needs.iter().filter(|need| !is_broken(need)).copied().collect();
        chain.retain(|need| !comes_first(need));
        chain.sort_by_key(|need| (need.standing != Standing::Absent, need.may_lead, need.leads));
        let absent = chain.iter().filter(|need| need.standing == Standing::Absent);
        let mut pending: BTreeSet<&NodeName> = absent.map(|need| &need.order.node).collect();

        for need in chain {
            pending.remove(&need.order.node);
            let step = self.step(need, previous, self.gates(need, &pending));
            previous = vec![step.id.clone()];
            steps.push(step);
        }
        steps
    }

    /// Returns the component's gates, except those on members that are added later.
    fn gates(&self, need: &Need, pending: &BTreeSet<&NodeName>) -> Vec<Gate> {
        let Some(node) = self.context.fleet.nodes.get(&need.order.node) else { return Vec::new() };
        let name = need.component.name;
        let why = format!("{name} on {} is changed only while the other members work", node.name);
        need.component
            .gates(self.context, node)
            .into_iter()
            .filter(|(gate, _)| !pending.contains(gate))
            .filter(|(gate, _)| !self.nodes.ignored.contains(&(name, gate.clone())))
            .map(|(node, condition)| Gate { node, condition, why: why.clone() })
            .collect()
    }

    fn step(&self, need: &Need, before: Vec<StepId>, gates: Vec<Gate>) -> Step {
        let node = &need.order.node;
        let mut after = vec![reach_id(node)];
        after.extend(self.addresses(need));

        // Once a new load balancer is in the host names, clients would wait for it, so reach new
        // servers first.
        if need.component.name == components::BASE && need.standing != Standing::Absent {
            let is_reached =
                |new: &&NodeName| self.nodes.needs.iter().any(|it| it.order.node == **new);
            after.extend(self.created.keys().filter(is_reached).map(reach_id));
        }

        after.extend(self.barrier(need.component));
        after.extend(before);

        let mut order = need.order.clone();
        order.generation = self.generation;
        let deadline_s = if gates.is_empty() { 0 } else { GATES_S };
        Step {
            id: converge_id(node, need.component.name),
            action: StepAction::Converge { order },
            task: None,
            after,
            gates,
            risk: need.risk,
            notices: need.notices.clone(),
            deadline_s,
            why: need.why.clone(),
        }
    }

    /// Returns the steps that create the servers, floating IPs and volumes that the order refers
    /// to.
    fn addresses(&self, need: &Need) -> Vec<StepId> {
        let references = need.order.references().unwrap_or_default();
        let creation = |reference: &Ref| match reference.kind {
            kind if kind.is_of_server() && reference.name != need.order.node.as_str() => {
                self.created.get(reference.name.as_str()).cloned()
            }
            RefKind::FloatingIp | RefKind::FloatingIpId => {
                self.floating_ips.get(reference.name.as_str()).cloned()
            }
            RefKind::VolumeId => self.volumes.get(reference.name.as_str()).cloned(),
            _ => None,
        };
        references.iter().filter_map(creation).collect()
    }

    /// Returns the steps of the component's dependencies. A dependency without steps is replaced by
    /// its own dependencies.
    fn barrier(&self, component: &Component) -> BTreeSet<StepId> {
        let mut ids = BTreeSet::new();
        let mut to_visit = component.after.to_vec();
        while let Some(name) = to_visit.pop() {
            if self.needs_of(name).next().is_some() {
                ids.extend(self.needs_of(name).map(|need| converge_id(&need.order.node, name)));
            } else if let Some(earlier) = self.components.iter().find(|c| c.name == name) {
                to_visit.extend(earlier.after);
            }
        }
        ids
    }
}
