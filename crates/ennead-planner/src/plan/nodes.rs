//! Determines which components need their order sent to which nodes, and why.
//!
//! The decision is based on the node's report: the digest of the last applied order, drift since
//! then, and whether the health condition holds. Unknown health counts as unhealthy.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::declaration::Disruption;
use ennead_components::{Component, Context, notices, order_for, runs_on};
use ennead_model::{
    Blocked, Changes, ComponentName, Fingerprints, Health, Known, Node, NodeFacts, NodeName,
    NodeOrder, Notice, Observation, Ref, RefKind, ResolveError, Risk, Role, ServerFacts,
};

use super::retire_or_replace::{RETIREMENT, has_a_role};
use super::{PlanInput, causes};

/// The observed state of an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// It does not exist yet: converging it adds a member.
    Absent,
    /// It is observed to be broken: converging it cannot make things worse.
    Broken,
    /// Its node answers, but it is not known whether the instance works.
    Unclear,
    /// It is observed to work.
    Working,
}

/// A component on a node that needs its order.
pub(super) struct Need {
    pub(super) component: &'static Component,
    /// The order, without a generation.
    pub(super) order: NodeOrder,
    /// What is known about the instance.
    pub(super) standing: Standing,
    /// Whether it is its cluster's leader or primary. That is changed last, so that the cluster
    /// fails over only once.
    pub(super) leads: bool,
    /// The same, or its role is unknown.
    pub(super) may_lead: bool,
    /// Whether it has answered as a replica.
    pub(super) is_replica: bool,
    /// Whether health is the only reason: sending the order again changes nothing that works.
    pub(super) only_health: bool,
    /// What sending the order can do to the instance.
    pub(super) risk: Risk,
    /// What users can notice of that.
    pub(super) notices: Vec<Notice>,
    /// The reason, as a sentence.
    pub(super) why: String,
}

impl Need {
    /// Returns whether to send the order. An instance that is in the spec always gets it. Any other
    /// needs all its certificates, and either its node is still in the spec, or it leads or works
    /// and is not half retired.
    pub(super) fn is_worth_sending(&self, spec: &PlanInput<'_>) -> bool {
        let context = spec.context();
        let node = spec.fleet.nodes.get(&self.order.node);
        if node.is_some_and(|node| runs_on(self.component, &context, node)) {
            return true;
        }

        let is_lost = |reference: &Ref| {
            reference.kind == RefKind::Cert && !spec.fingerprints.contains_key(reference)
        };

        let server = spec.inventory.cloud.servers.get(self.order.node.as_str());
        let label = server.and_then(ServerFacts::maintenance);
        // On a half-retired node, the remaining components would be set up as if the removed ones
        // had never been there.
        let is_half_gone = label == Some(RETIREMENT) && has_a_role(self.component.name);
        let is_serving = self.may_lead || self.standing == Standing::Working;
        let is_still_needed = node.is_some() || (is_serving && !is_half_gone);
        let has_lost_cert = self.order.references().unwrap_or_default().iter().any(is_lost);
        is_still_needed && !has_lost_cert
    }
}

/// The nodes' part of a plan.
#[derive(Default)]
pub(super) struct NodesPart {
    /// The needs, sorted by component, then by node.
    pub(super) needs: Vec<Need>,
    /// What is known about every instance on a node that answers or has no server.
    pub(super) standings: BTreeMap<(&'static ComponentName, NodeName), Standing>,
    /// Components of which one instance at a time may be disturbed.
    pub(super) exclusive: BTreeSet<&'static ComponentName>,
    /// Components whose working instances change one after another, without gates.
    pub(super) in_turn: BTreeSet<&'static ComponentName>,
    /// Components with an instance that has worked before.
    pub(super) established: BTreeSet<&'static ComponentName>,
    /// Components with at least one healthy instance, whether or not it is in the spec. Such a
    /// component has a quorum, so an unhealthy instance is itself at fault.
    pub(super) quorate: BTreeSet<&'static ComponentName>,
    /// Components that need a leader and have none. They serve nobody, so a restart cannot make
    /// things worse.
    pub(super) leaderless: BTreeSet<&'static ComponentName>,
    /// Instances that do not work, on nodes that are about to be removed. Nothing waits for them.
    pub(super) ignored: BTreeSet<(&'static ComponentName, NodeName)>,
    /// Nodes with a server that do not answer, and why.
    pub(super) unanswered: BTreeMap<NodeName, String>,
    /// These nodes, by the components that they run.
    pub(super) unanswered_by_component: BTreeMap<&'static ComponentName, BTreeSet<NodeName>>,
    /// Components whose changes wait for a node that does not answer.
    pub(super) held: BTreeSet<&'static ComponentName>,
    /// What is blocked.
    pub(super) blocked: Vec<Blocked>,
}

impl NodesPart {
    /// Returns whether the order can be sent regardless of the other members: the instance itself
    /// is broken, or its order changes nothing. Without a majority, all members look unhealthy,
    /// even those that only wait for the others.
    pub(super) fn is_plain_repair(&self, need: &Need) -> bool {
        // If the component has a quorum, a broken instance is itself at fault.
        let has_quorum = self.quorate.contains(need.component.name);
        need.standing == Standing::Broken && (has_quorum || need.only_health)
    }

    /// Returns whether a node may already have an instance of the component.
    pub(super) fn may_be_member(&self, component: &'static ComponentName, node: &NodeName) -> bool {
        match self.standings.get(&(component, node.clone())) {
            Some(standing) => *standing != Standing::Absent,
            None => self.unanswered.contains_key(node),
        }
    }
}

/// What a node reported, or why it did not.
enum Answer<'a> {
    NoServer,
    Silent(String),
    Facts(&'a NodeFacts),
}

/// Compares every instance with its order.
pub(super) fn plan_nodes(
    input: &PlanInput<'_>,
    context: &Context<'_>,
    components: &[&'static Component],
    leaving: &BTreeSet<(&'static ComponentName, NodeName)>,
) -> NodesPart {
    let mut part = NodesPart::default();
    for component in components {
        if has_worked(input, component.name) {
            part.established.insert(component.name);
        }
        if observations(input, component.name).any(Observation::is_healthy) {
            part.quorate.insert(component.name);
        }

        if component.has_leader && !observations(input, component.name).any(Observation::may_lead) {
            part.leaderless.insert(component.name);
        }
    }

    for node in input.fleet.nodes.values() {
        plan_node(input, context, components, node, &mut part);
    }

    part.needs.retain(|need| !leaving.contains(&(need.component.name, need.order.node.clone())));
    let position = |component: &Component| {
        components.iter().position(|candidate| candidate.name == component.name)
    };
    part.needs.sort_by_cached_key(|need| (position(need.component), need.order.node.clone()));
    part
}

/// Returns whether any instance, wanted or not, was applied completely or is healthy.
fn has_worked(input: &PlanInput<'_>, component: &ComponentName) -> bool {
    observations(input, component)
        .any(|observation| observation.applied.is_some() || observation.is_healthy())
}

/// Returns what all answering nodes report about a component.
fn observations<'a>(
    input: &PlanInput<'a>,
    component: &'a ComponentName,
) -> impl Iterator<Item = &'a Observation> {
    let facts = input.inventory.nodes.values().filter_map(Known::known);
    facts.filter_map(move |facts| facts.components.get(component))
}

fn plan_node(
    input: &PlanInput<'_>,
    context: &Context<'_>,
    components: &[&'static Component],
    node: &Node,
    part: &mut NodesPart,
) {
    let runs = |component: &&&'static Component| runs_on(component, context, node);
    let on_node: Vec<_> = components.iter().filter(runs).copied().collect();
    let answer = answer_of(input, node);
    if let Answer::Silent(why) = &answer {
        part.unanswered.insert(node.name.clone(), why.clone());
        for component in &on_node {
            let runs = part.unanswered_by_component.entry(component.name).or_default();
            runs.insert(node.name.clone());
        }
    }

    for component in on_node {
        match component.declare(context, node).disruption {
            Disruption::Any => {}
            Disruption::InTurn => part.in_turn.extend([component.name]),
            Disruption::OneAtATime => part.exclusive.extend([component.name]),
        }

        let observed = match &answer {
            Answer::Silent(_) => continue,
            Answer::NoServer => Observed::NoServer,
            Answer::Facts(facts) => {
                facts.components.get(component.name).map_or(Observed::Nothing, Observed::Instance)
            }
        };
        let standing = observed.standing();
        part.standings.insert((component.name, node.name.clone()), standing);

        let mut order = order_for(component, context, node);
        match order.digest_with(input.fingerprints) {
            Ok(digest) => order.digest = Some(digest),
            Err(ResolveError::Unknown { .. }) => {}
            Err(error @ ResolveError::Malformed { .. }) => {
                let what = format!("{} on {}", component.name, node.name);
                let why = format!("its order cannot be read: {error}");
                let hint = "this is a defect of the component; please report it";
                part.blocked.push(Blocked::new(what, why, hint));
                continue;
            }
        }

        let changes = observed.changes(&order, input.fingerprints);
        let Some((why, risk)) = observed.need(&order, changes.as_ref()) else { continue };
        // The outline does not tell what it takes to undo drift.
        let known = changes.as_ref().filter(|_| !observed.has_drifted());
        let notices =
            if risk == Risk::None { Vec::new() } else { notices(component, context, node, known) };

        let leads = observed.role().is_some_and(Role::leads);
        let may_lead = matches!(observed, Observed::Instance(it) if it.may_lead());
        let only_health = observed.is_as_ordered(&order);
        part.needs.push(Need {
            component,
            order,
            standing,
            leads,
            may_lead,
            is_replica: observed.role() == Some(&Role::Replica),
            only_health,
            risk,
            notices,
            why,
        });
    }
}

fn answer_of<'a>(input: &PlanInput<'a>, node: &Node) -> Answer<'a> {
    let name = node.name.as_str();
    if !input.inventory.cloud.servers.contains_key(name) {
        return Answer::NoServer;
    }
    match input.inventory.nodes.get(name) {
        Some(Known::Known(facts)) => Answer::Facts(facts),
        Some(Known::Unknown { why }) => Answer::Silent(why.clone()),
        None => Answer::Silent("it was not asked".to_owned()),
    }
}

/// What was observed where an instance should run.
#[derive(Clone, Copy)]
enum Observed<'a> {
    NoServer,
    Nothing,
    Instance(&'a Observation),
}

impl<'a> Observed<'a> {
    fn standing(self) -> Standing {
        let Self::Instance(observation) = self else { return Standing::Absent };
        match observation.health {
            Known::Known(Health::Healthy) => Standing::Working,
            Known::Known(Health::Unhealthy { .. }) => Standing::Broken,
            Known::Unknown { .. } => Standing::Unclear,
        }
    }

    fn role(self) -> Option<&'a Role> {
        match self {
            Self::Instance(observation) => observation.role.as_ref(),
            Self::NoServer | Self::Nothing => None,
        }
    }

    /// Returns whether the order was applied completely and nothing has drifted since.
    fn is_as_ordered(self, order: &NodeOrder) -> bool {
        let Self::Instance(observation) = self else { return false };
        order.digest.is_some()
            && order.digest == observation.applied
            && observation.drift.is_empty()
    }

    fn has_drifted(self) -> bool {
        matches!(self, Self::Instance(observation) if !observation.drift.is_empty())
    }

    /// Returns how the order differs from the last completed one; `None` if it does not, or if
    /// that is not known.
    fn changes(self, order: &NodeOrder, fingerprints: &Fingerprints) -> Option<Changes> {
        let Self::Instance(observation) = self else { return None };
        let outline = observation.outline.as_ref()?;
        (order.digest != observation.applied).then(|| outline.changes(order, fingerprints))
    }

    /// Returns why the order has to be sent and the risk of doing so, or `None` if nothing is
    /// needed.
    fn need(self, order: &NodeOrder, changes: Option<&Changes>) -> Option<(String, Risk)> {
        let observation = match self {
            Self::NoServer => return Some(("its server is new".to_owned(), Risk::None)),
            Self::Nothing => return Some(("it was never applied there".to_owned(), Risk::None)),
            Self::Instance(observation) => observation,
        };

        if observation.applied.is_none() {
            let broken = self.standing() == Standing::Broken;
            let risk = if broken { Risk::None } else { Risk::Restart };
            return Some(("its last order was not completed".to_owned(), risk));
        }

        let mut reasons = Vec::new();
        if order.digest != observation.applied {
            let unknown = "it differs, but an earlier ennead set it up and recorded no details";
            reasons.push(changes.map_or_else(|| unknown.to_owned(), causes::describe));
        }
        if let [first, rest @ ..] = observation.drift.as_slice() {
            let more = if rest.is_empty() { String::new() } else { format!(" (+{})", rest.len()) };
            reasons.push(format!("it drifted: {first}{more}"));
        }
        if !reasons.is_empty() {
            return Some((reasons.join("; "), Risk::Restart));
        }

        match &observation.health {
            Known::Known(Health::Healthy) => None,
            Known::Known(Health::Unhealthy { why }) => {
                Some((format!("it is unhealthy: {why}"), Risk::None))
            }
            Known::Unknown { why } => Some((format!("its health is unknown: {why}"), Risk::None)),
        }
    }
}
