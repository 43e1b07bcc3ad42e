//! Plans the deletion of servers that are no longer in the spec, because their nodes were removed
//! or renamed.
//!
//! A typo in a spec must not delete a server, so each deletion is blocked until the operator names
//! the server. A working server hands over first (`retire_or_replace.rs`). Empty or dead servers
//! are deleted one after another, and only while the remaining cluster members are healthy.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use ennead_components::{Component, Context};
use ennead_model::{
    Blocked, CloudAction, ComponentName, Gate, Known, NodeFacts, NodeName, ServerFacts, Step,
    StepId,
};

use super::PlanInput;
use super::cloud::CloudPart;
use super::nodes::NodesPart;
use super::price::replacement_cost;
use super::retire_or_replace::{dropped, heir, is_silent, refuse_silent};
use super::step::{action_id, cloud_step, server_id};

/// The deletions of a plan.
#[derive(Debug, Default)]
pub(super) struct DroppedPart {
    /// Deletions that come first, because a new server needs the address or the volume.
    pub(super) early: Vec<Step>,
    /// Deletions that run when everything else has converged.
    pub(super) late: Vec<Step>,
    /// For each attachment that waits for an address or a volume, the deletion that releases it.
    pub(super) frees: BTreeMap<StepId, StepId>,
    /// What is blocked.
    pub(super) blocked: Vec<Blocked>,
}

/// The data that is lost with a server.
enum Loss {
    Nothing,
    Data(Vec<String>),
    Unknown(String),
}

/// Plans the deletion of each server that is not a node of the spec, unless it is still in the
/// fleet of `context`.
pub(super) fn plan_dropped(
    input: &PlanInput<'_>,
    context: &Context<'_>,
    components: &[&'static Component],
    nodes: &NodesPart,
    cloud: &CloudPart,
) -> DroppedPart {
    let mut part = DroppedPart::default();
    let wanted: BTreeMap<Ipv4Addr, StepId> = cloud
        .attached
        .iter()
        .filter_map(|name| input.fleet.nodes.get(name))
        .map(|node| (node.address, server_id(node.name.as_str(), "attach")))
        .collect();

    for (name, server) in dropped(input.fleet, input.inventory) {
        let facts = input.inventory.nodes.get(name.as_str());
        let loss = loss(components, facts);
        let allowed = input.allow_destroy.contains(name.as_str());

        let mut waiting: Vec<StepId> = attachments(server, &wanted);
        let volumes = input.inventory.cloud.volumes.iter();
        let volumes = volumes.filter(|(_, volume)| volume.server == Some(server.id));
        waiting.extend(volumes.map(|(name, _)| action_id("volume", name, "attach")));

        let heir_cost = heir(input, server).map(|node| replacement_cost(server, &node.server_type));
        if !allowed {
            part.blocked.push(refuse(name, &loss, heir_cost.as_deref()));
        }
        part.blocked.extend(is_silent(input.inventory, name, server).then(|| refuse_silent(name)));
        if context.fleet.node(name).is_some() {
            continue;
        }

        let id = server_id(name, "delete");
        let can_wait = heir_cost.is_none();
        let chain = if can_wait { &mut part.late } else { &mut part.early };
        let after = chain.last().map(|step| step.id.clone()).into_iter().collect();
        let action = CloudAction::DeleteServer { name: name.clone() };
        let mut step = cloud_step(id.clone(), action, after, why(&loss, heir_cost.as_deref()));
        step.gates = gates(context, components, nodes, name, facts, can_wait);
        if !step.gates.is_empty() {
            step.deadline_s = step.deadline_s.saturating_mul(2);
        }

        chain.push(step);
        part.frees.extend(waiting.into_iter().map(|attach| (attach, id.clone())));
    }
    part
}

fn attachments(server: &ServerFacts, wanted: &BTreeMap<Ipv4Addr, StepId>) -> Vec<StepId> {
    server.private_ips.values().filter_map(|address| wanted.get(address).cloned()).collect()
}

fn find(components: &[&'static Component], name: &ComponentName) -> Option<&'static Component> {
    components.iter().copied().find(|component| component.name == name)
}

/// Returns the data on a server's disk, as reported by the node.
fn loss(components: &[&'static Component], facts: Option<&Known<NodeFacts>>) -> Loss {
    let facts = match facts {
        Some(Known::Known(facts)) => facts,
        Some(Known::Unknown { why }) => return Loss::Unknown(why.clone()),
        None => return Loss::Unknown("it was not asked".to_owned()),
    };

    let data: Vec<String> = facts
        .components
        .iter()
        .filter(|(name, _)| find(components, name).is_none_or(|it| it.holds_data))
        .map(|(name, observation)| match &observation.role {
            Some(role) => format!("{name} ({role})"),
            None => name.to_string(),
        })
        .collect();
    if data.is_empty() { Loss::Nothing } else { Loss::Data(data) }
}

/// Returns the reason for a deletion. `heir_cost` describes the cost of a new server that needs
/// this server's address, if there is one.
fn why(loss: &Loss, heir_cost: Option<&str>) -> String {
    let lost = match loss {
        Loss::Nothing => "it holds no data".to_owned(),
        Loss::Data(data) => format!("its data of {} is lost", data.join(", ")),
        Loss::Unknown(why) => format!("it may hold data, which is lost ({why})"),
    };

    let heir =
        heir_cost.map(|cost| format!("; a new server needs its address or volume, and {cost}"));
    format!("it is no longer in the spec; {lost}{}", heir.unwrap_or_default())
}

fn refuse(name: &str, loss: &Loss, heir_cost: Option<&str>) -> Blocked {
    Blocked {
        what: format!("server/{name}"),
        why: format!("{}: deleting it cannot be undone", why(loss, heir_cost)),
        hint: format!(
            "put {name} back into the spec (a new name is a new server), or permit the loss with \
             `ennead up --confirm {name}`"
        ),
        destroys: Some(name.to_owned()),
    }
}

/// Returns gates on the health of the remaining members, for every quorum that may include the
/// server.
fn gates(
    context: &Context<'_>,
    components: &[&'static Component],
    nodes: &NodesPart,
    server: &str,
    facts: Option<&Known<NodeFacts>>,
    after_converging: bool,
) -> Vec<Gate> {
    let instances = facts.and_then(Known::known).map(|facts| &facts.components);
    let may_run =
        |name: &&&ComponentName| instances.is_none_or(|components| components.contains_key(**name));
    let quorums = nodes.exclusive.intersection(&nodes.established).filter(may_run);

    let mut gates = Vec::new();
    for component in quorums.filter_map(|name| find(components, name)) {
        let stays =
            |node: &&NodeName| after_converging || nodes.may_be_member(component.name, node);
        let staying: BTreeSet<&NodeName> = context.fleet.nodes.keys().filter(stays).collect();
        for node in context.fleet.running(component.name) {
            if let Some(condition) = component.declare(context, node).health
                && staying.contains(&node.name)
                && !nodes.ignored.contains(&(component.name, node.name.clone()))
            {
                let name = component.name;
                let why =
                    format!("{name} on {server} is removed only while the other members work");
                gates.push(Gate { node: node.name.clone(), condition, why });
            }
        }
    }
    gates
}
