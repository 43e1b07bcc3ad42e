//! Builds the plan of an operation: a sequence of steps, each of which waits for the previous one.
//!
//! Each step belongs to a task of one node, and its ID is `NODE/WHAT`. If a task has several steps,
//! `WHAT` tells them apart by a suffix after a slash.

use ennead_components::{Component, ComponentAction, Context, order_for};
use ennead_model::plan::PLAN_FORMAT_VERSION;
use ennead_model::{
    Blocked, CloudAction, ComponentName, Fleet, Gate, Node, NodeAction, NodeName, NodeOrder,
    Notice, Observation, Plan, Risk, Role, Step, StepAction, StepId, Task,
};

use super::PlanInput;
use super::placed_volumes::Placement;
use super::step::REACH_S;

/// Timeout in seconds for a small change in the cloud.
pub(super) const SHORT_S: u32 = 60;
/// Timeout in seconds for nodes to become healthy, before a step that relies on them.
pub(super) const HEALTHY_S: u32 = 300;

/// What a step waits for. The default is nothing.
#[derive(Default)]
pub(super) struct Gates {
    pub(super) all: Vec<Gate>,
    pub(super) timeout_s: u32,
}

/// A step that is already in the sequence.
pub(super) struct Added<'a>(&'a mut Step);

impl Added<'_> {
    /// Makes the step wait until the gates hold.
    pub(super) fn after(&mut self, gates: Gates) {
        self.0.gates.extend(gates.all);
        self.0.deadline_s += gates.timeout_s;
    }

    /// Marks the step as one that restarts something. A component's action knows this itself.
    pub(super) fn restarts(&mut self) -> &mut Self {
        self.0.risk = self.0.risk.max(Risk::Restart);
        self
    }

    /// Says what users can notice, if that is known.
    pub(super) fn notices(&mut self, notices: Vec<Notice>) {
        self.0.notices = notices;
    }
}

/// The steps of an operation so far.
pub(super) struct Steps<'a> {
    pub(super) input: &'a PlanInput<'a>,
    pub(super) context: Context<'a>,
    pub(super) generation: u64,
    /// The reason that all steps from now on give.
    pub(super) why: String,
    /// Where the volumes of applications are after the steps so far.
    pub(super) volumes: Placement<'a>,
    list: Vec<Step>,
    /// The index of the first step that the next one may wait for.
    branch: usize,
    pub(super) blocked: Vec<Blocked>,
}

impl<'a> Steps<'a> {
    pub(super) fn new(input: &'a PlanInput<'a>, fleet: &'a Fleet) -> Self {
        Self {
            input,
            context: input.context().with_fleet(fleet),
            generation: input.inventory.generation().saturating_add(1),
            why: String::new(),
            volumes: Placement::of(input),
            list: Vec::new(),
            branch: 0,
            blocked: Vec::new(),
        }
    }

    pub(super) fn plan(self) -> Plan {
        Plan {
            format_version: PLAN_FORMAT_VERSION,
            platform: self.context.fleet.platform.clone(),
            generation: self.generation,
            steps: self.list,
            blocked: self.blocked,
        }
    }

    /// Adds a step in which `node` runs an action of one of its components.
    pub(super) fn run(&mut self, node: &Node, action: &impl ComponentAction) -> Added<'_> {
        self.run_on(node, node, action)
    }

    /// Adds a step in which `host` runs an action for `node`.
    pub(super) fn run_on<A: ComponentAction>(
        &mut self,
        host: &Node,
        node: &Node,
        action: &A,
    ) -> Added<'_> {
        let order = self.one_time_order(&host.name, A::COMPONENT, vec![action.to_node_action()]);
        self.push(node, &action.verb(), StepAction::Converge { order }, action.risk(), 0)
    }

    /// Returns an order that `host` carries out but does not record.
    pub(super) fn one_time_order(
        &self,
        host: &NodeName,
        component: &'static ComponentName,
        actions: Vec<NodeAction>,
    ) -> NodeOrder {
        let component = component.parse().expect("a component's name");
        let empty = NodeOrder::new(&self.context.fleet.platform, host.clone(), component);
        NodeOrder { once: true, generation: self.generation, actions, ..empty }
    }

    /// Adds a step that sends an order. The order's actions have their own timeouts.
    pub(super) fn send(&mut self, node: &Node, what: &str, order: NodeOrder) -> Added<'_> {
        self.push(node, what, StepAction::Converge { order }, Risk::None, 0)
    }

    /// Adds a step that changes the cloud.
    pub(super) fn in_cloud(
        &mut self,
        node: &Node,
        what: &str,
        action: CloudAction,
        timeout_s: u32,
    ) -> Added<'_> {
        let risk = if action.destroys() { Risk::Destroys } else { Risk::None };
        self.push(node, what, StepAction::Cloud { action }, risk, timeout_s)
    }

    /// Adds a step that sends a component's order, unless the node has it already.
    pub(super) fn converge(&mut self, node: &Node, what: &str, component: &Component) {
        let mut order = order_for(component, &self.context, node);
        order.digest = order.digest_with(self.input.fingerprints).ok();
        order.generation = self.generation;

        let instance = self.input.inventory.observation(node.name.as_str(), component.name);
        if !instance.is_some_and(|it| it.applied == order.digest && it.drift.is_empty()) {
            self.send(node, what, order);
        }
    }

    /// Adds a step that waits until a node answers.
    pub(super) fn reach(&mut self, node: &Node) {
        let action = StepAction::Reach { node: node.name.clone() };
        self.push(node, "reach", action, Risk::None, REACH_S);
    }

    /// Begins another sequence, which runs beside the steps so far.
    pub(super) fn branch(&mut self) {
        self.branch = self.list.len();
    }

    pub(super) fn first(&mut self) -> Option<Added<'_>> {
        self.list.first_mut().map(Added)
    }

    fn push(
        &mut self,
        node: &Node,
        what: &str,
        action: StepAction,
        risk: Risk,
        deadline_s: u32,
    ) -> Added<'_> {
        let task = what.split('/').next().unwrap_or(what);
        let previous = self.list[self.branch..].last().map(|step| step.id.clone());

        let index = self.list.len();
        self.list.push(Step {
            id: StepId(format!("{}/{what}", node.name)),
            action,
            task: Some(Task { node: node.name.clone(), name: task.to_owned() }),
            after: previous.into_iter().collect(),
            gates: Vec::new(),
            risk,
            // Operations take nodes out of use, or replace their data.
            notices: vec![Notice::Interruption],
            deadline_s,
            why: self.why.clone(),
        });
        Added(&mut self.list[index])
    }

    pub(super) fn answers(&self, node: &NodeName) -> bool {
        self.input.inventory.answers(node)
    }

    /// Returns whether a node answers and still has a component. An interrupted run may already
    /// have removed it.
    pub(super) fn has(&self, component: &ComponentName, node: &Node) -> bool {
        self.input.inventory.observation(node.name.as_str(), component).is_some()
    }

    pub(super) fn leads(&self, component: &ComponentName, node: &Node) -> bool {
        let instance = self.input.inventory.observation(node.name.as_str(), component);
        let role = instance.and_then(|it| it.role.as_ref());
        role.is_some_and(Role::leads)
    }

    /// Like [`Steps::leads`], but also holds for an instance that has not said whether it does.
    pub(super) fn may_lead(&self, component: &ComponentName, node: &Node) -> bool {
        let instance = self.input.inventory.observation(node.name.as_str(), component);
        instance.is_some_and(Observation::may_lead)
    }

    /// Blocks the plan if a node answers, but does not know the status of its instance.
    pub(super) fn require_status(&mut self, component: &ComponentName, node: &Node) {
        let instance = self.input.inventory.observation(node.name.as_str(), component);
        if let Some(why) = instance.and_then(|it| it.status.why_unknown()) {
            self.blocked.push(Blocked::new(
                format!("{component} on {}", node.name),
                format!("the next step depends on its status, which is unknown: {why}"),
                "try again; if it stays unknown, repair it, or switch its server off",
            ));
        }
    }

    /// Returns whether other steps should wait for an instance. They skip one that does not work
    /// and whose node is about to be removed.
    pub(super) fn counts(&self, component: &ComponentName, node: &NodeName) -> bool {
        let instance = self.input.inventory.observation(node.as_str(), component);
        self.input.fleet.nodes.contains_key(node) || instance.is_some_and(Observation::is_healthy)
    }
}
