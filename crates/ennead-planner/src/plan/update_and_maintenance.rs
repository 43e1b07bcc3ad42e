//! Requested operations on nodes: maintenance, updates, and changes of server types.
//!
//! An update or a change of type goes through these steps on one node after another:
//!
//! 1. Wait until all other nodes are healthy, and label the node's server with the operation's
//!    name. A crash before the label leaves the node as it was.
//! 2. Silence its alerts, hand over the primary and the floating IP, and move its volumes and
//!    pods. A crash leaves a labelled node that does only part of its work; the others do the rest.
//! 3. Install the updates. Wait for the others again, then reboot or change the type. A crash
//!    leaves a labelled node that may be half updated, booting, or off.
//! 4. Wait until its database has caught up and the node is healthy, and check that nothing on it
//!    has drifted. If that fails, it stays out of use, and no other node is touched.
//! 5. Offer it the floating IP and pods again, end the silence, and remove the label last. A crash
//!    leaves a working node that still has its label.
//!
//! The label is the only record. All steps are idempotent, so running the command again repeats
//! them from the first, and begins with the labelled node. Until then, the node raises an alert:
//! only a running command renews its silence.
//!
//! Maintenance has two plans: steps 1 and 2, and later step 5. It does not wait for the others, but
//! is refused while a partner of the node is missing. In between, the node cannot become primary.

use ennead_components::{ALL, Component, Subject, postgres};
use ennead_components::{InstanceStatus as _, base};
use ennead_model::{
    Blocked, Catalogue, CloudAction, Fleet, Inventory, Node, NodeAction, NodeName, Observation,
    Plan, Step, components,
};

use super::PlanInput;
use super::health_gates::{HealthChecks, has_rebooted};
use super::price::type_change_cost;
use super::remove_components::leaving;
use super::retire_or_replace::with_departing;
use super::sequence::{Gates, Steps};
use super::take_out::{MAINTENANCE, ongoing_operation};

/// Value of the maintenance label of a node that is being updated.
pub const UPDATE: &str = "update";
/// Value of the maintenance label of a node whose server changes its type.
const RESIZE: &str = "resize";

/// Timeout in seconds for changing a server's type. Hetzner may move its disk to another machine.
const RESIZE_S: u32 = 1200;

/// Returns the fleet as it is now: nodes in maintenance are marked as such, nodes and healthy
/// components that are still to be removed are included, and a server whose type is to change has
/// the smaller of both memory sizes, so that its settings are valid before and after the change.
pub(super) fn current_fleet(input: &PlanInput<'_>, components: &[&'static Component]) -> Fleet {
    let inventory = input.inventory;
    let mut fleet = with_departing(input.fleet, inventory);

    for (component, name) in leaving(input, components) {
        let instance = inventory.observation(name.as_str(), component);
        if instance.is_some_and(Observation::is_healthy)
            && let Some(node) = fleet.nodes.get_mut(&name)
        {
            node.components.insert(component.clone());
        }
    }

    fleet.maintenance.clear();
    for node in fleet.nodes.values_mut() {
        if ongoing_operation(inventory, &node.name) == Some(MAINTENANCE) {
            fleet.maintenance.insert(node.name.clone());
        }

        if let Some(server) = inventory.cloud.servers.get(node.name.as_str())
            && let Some(current) = Catalogue::embedded().server_type(&server.server_type)
        {
            node.memory_bytes = node.memory_bytes.min(current.memory_bytes());
        }
    }

    fleet
}

/// Takes a node out of use: silences its alerts, keeps it from becoming primary, hands over the
/// primary and the site's floating IP, and moves its pods. If `end` is true, puts the node back
/// into use instead.
pub fn maintenance_plan(input: &PlanInput<'_>, node: &NodeName, end: bool) -> Plan {
    let mut fleet = current_fleet(input, ALL);
    if end {
        fleet.maintenance.remove(node);
    } else {
        fleet.maintenance.insert(node.clone());
    }

    let mut steps = Steps::new(input, &fleet);
    let Some(node) = fleet.nodes.get(node) else { return steps.plan() };
    if end {
        end_maintenance(&mut steps, node);
    } else {
        begin_maintenance(&mut steps, node);
    }
    steps.plan()
}

fn begin_maintenance(steps: &mut Steps<'_>, node: &Node) {
    if ongoing_operation(steps.input.inventory, &node.name).is_none() {
        steps.require_partners(node);
    }

    "its maintenance begins".clone_into(&mut steps.why);
    steps.take_out(node, MAINTENANCE, Gates::default());
    steps.set_failover(node);
    steps.hand_over(node);
    steps.drain(node);
}

fn end_maintenance(steps: &mut Steps<'_>, node: &Node) {
    if ongoing_operation(steps.input.inventory, &node.name).is_none() {
        return;
    }

    if !steps.answers(&node.name) {
        let hint = "start its server, then run the same command again";
        steps.blocked.push(Blocked::new(node.name.as_str(), "it does not answer", hint));
        return;
    }

    "its maintenance ends".clone_into(&mut steps.why);
    steps.set_failover(node);
    steps.put_back(node);
}

/// Installs Debian's updates, and reboots the nodes that need it.
pub fn update_plan(input: &PlanInput<'_>) -> Plan {
    one_by_one(input, Operation::Update)
}

/// Like [`update_plan`], but reboots every node. For drills.
pub fn reboot_plan(input: &PlanInput<'_>) -> Plan {
    one_by_one(input, Operation::Reboot)
}

/// Changes servers to the type in the spec. Each is off during the change.
pub fn resize_plan(input: &PlanInput<'_>) -> Plan {
    one_by_one(input, Operation::Resize)
}

/// An operation that takes one node after another out of use.
#[derive(Clone, Copy)]
enum Operation {
    Update,
    /// An update with a reboot in any case. If it is interrupted, an update finishes it.
    Reboot,
    Resize,
}

impl Operation {
    fn label(self) -> &'static str {
        match self {
            Self::Update | Self::Reboot => UPDATE,
            Self::Resize => RESIZE,
        }
    }

    fn has_begun(self, inventory: &Inventory, node: &Node) -> bool {
        ongoing_operation(inventory, &node.name) == Some(self.label())
    }

    /// Returns why a node needs the operation, if it does.
    fn reason(self, inventory: &Inventory, node: &Node) -> Option<String> {
        let reason = match self {
            Self::Update => why_update(inventory, node),
            Self::Reboot => Some("a drill reboots it".to_owned()),
            Self::Resize => why_resize(inventory, node),
        };

        if reason.is_none() && self.has_begun(inventory, node) {
            return Some(format!("its {} was interrupted", self.label()));
        }
        reason
    }
}

fn one_by_one(input: &PlanInput<'_>, operation: Operation) -> Plan {
    let inventory = input.inventory;
    let fleet = current_fleet(input, ALL);
    let mut steps = Steps::new(input, &fleet);

    let mut nodes = Vec::new();
    for node in fleet.nodes.values() {
        if let Some(why) = operation.reason(inventory, node) {
            nodes.push((node, why));
        }
    }
    if nodes.is_empty() {
        return steps.plan();
    }

    for node in fleet.nodes.values() {
        steps.require_in_use(node);
    }

    // An interrupted node comes first, and the primary's last, so that there is one switchover.
    // Prometheus comes late, so that it can report an update that breaks the first node.
    nodes.sort_by_key(|(node, _)| {
        (
            !operation.has_begun(inventory, node),
            steps.may_lead(components::POSTGRES, node),
            steps.leads(components::POSTGRES, node),
            node.components.contains(components::PROMETHEUS),
        )
    });

    let health = HealthChecks::of(&steps.context);
    for (node, why) in nodes {
        steps.why = steps.with_pause_of_writes(node, why);
        // An interrupted node may still be booting.
        if !operation.has_begun(inventory, node) {
            steps.refuse_drift(node);
            steps.require_status(components::BASE, node);
        }

        steps.take_out(node, operation.label(), health.others_are_healthy(node));
        steps.hand_over(node);
        steps.drain(node);

        // Another node may have failed in the meantime.
        restart(&mut steps, node, operation, health.others_are_healthy(node));

        // A gate has a fixed deadline, but replaying WAL takes as long as it takes.
        if node.components.contains(components::POSTGRES) {
            steps.run(node, &postgres::Action::CatchUp).after(has_rebooted(node));
        } else {
            // Booting may take longer than becoming healthy, so it has a deadline of its own.
            let nothing = steps.one_time_order(&node.name, components::BASE, Vec::new());
            steps.send(node, "check-drift/boot", nothing).after(has_rebooted(node));
        }

        let check = steps.one_time_order(&node.name, components::BASE, vec![NodeAction::NoDrift]);
        steps.send(node, "check-drift", check).after(health.is_back(node));
        steps.put_back(node);
    }

    steps.plan()
}

/// Adds the operation's own work. The step that stops the server waits for `gates`.
fn restart(steps: &mut Steps<'_>, node: &Node, operation: Operation, gates: Gates) {
    match operation {
        Operation::Update => {
            steps.run(node, &base::Action::InstallUpdates(Subject::of(node)));
            steps.run(node, &base::Action::RebootIfNeeded(Subject::of(node))).after(gates);
        }
        Operation::Reboot => {
            steps.run(node, &base::Action::InstallUpdates(Subject::of(node)));
            steps.run(node, &base::Action::Reboot(Subject::of(node))).after(gates);
        }
        Operation::Resize => {
            let action = CloudAction::SetServerType {
                server: node.name.to_string(),
                server_type: node.server_type.clone(),
            };
            steps.in_cloud(node, "change-type", action, RESIZE_S).restarts().after(gates);
        }
    }
}

fn why_update(inventory: &Inventory, node: &Node) -> Option<String> {
    let instance = inventory.observation(node.name.as_str(), components::BASE)?;
    let pending = base::Status::of(instance).into_known().unwrap_or_default();
    match pending.updates {
        None => Some("it is not known whether updates are available".to_owned()),
        Some(0) => pending.reboot.map(|why| format!("it needs a reboot: {why}")),
        Some(1) => Some("1 update is available".to_owned()),
        Some(updates) => Some(format!("{updates} updates are available")),
    }
}

/// Returns how a server's type differs from the spec, and what both types cost.
fn why_resize(inventory: &Inventory, node: &Node) -> Option<String> {
    let server = inventory.cloud.servers.get(node.name.as_str())?;
    if server.server_type == node.server_type {
        return None;
    }
    Some(type_change_cost(server, &node.server_type))
}

/// Splits the plan of an operation into one part for each node, so that it can stop between two
/// nodes. Any other plan has one part.
pub fn node_by_node(plan: &Plan) -> Vec<Plan> {
    if plan.steps.first().is_some_and(|step| step.task.is_none()) {
        return vec![plan.clone()];
    }

    let parts = plan.steps.chunk_by(|one, next| node_of(one) == node_of(next));
    parts.map(|steps| part(plan, steps)).collect()
}

fn node_of(step: &Step) -> Option<&NodeName> {
    step.task.as_ref().map(|task| &task.node)
}

/// Returns a plan with only these consecutive steps, to run once the earlier ones are done.
pub(super) fn part(plan: &Plan, steps: &[Step]) -> Plan {
    let mut steps = steps.to_vec();
    if let Some(first) = steps.first_mut() {
        first.after.clear();
    }
    Plan { steps, ..plan.clone() }
}
