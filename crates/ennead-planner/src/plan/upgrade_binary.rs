//! Brings ennead's own binary to the nodes, and then to their daemons.
//!
//! The binary comes before all orders: another build may report less than the planner needs. The
//! daemons come after them: an order may restart a daemon anyway, and the platform is then known to
//! be healthy.

use ennead_components::{ALL, components_of, guard};
use ennead_model::{Condition, Known, Node, NodeAction, Notice, Plan, Step, components};

use super::PlanInput;
use super::sequence::{HEALTHY_S, Steps};
use super::step::reach_step;
use super::update_and_maintenance::current_fleet;

/// For how many seconds the guards do not fence if `up` is killed during a restart. A restart takes
/// about one.
const HOLD_S: u32 = 60;

/// Returns a step for each node that has another binary. Reaching a node installs the right one.
pub(super) fn install_steps(input: &PlanInput<'_>) -> Vec<Step> {
    let why =
        "it has another build of ennead: it gets this one first, and its daemons restart last";
    // A userspace tunnel is one of those daemons.
    let notices = vec![Notice::Interruption];
    let step = |node| Step { notices: notices.clone(), ..reach_step(node, Vec::new(), why) };
    input.inventory.with_other_binary().map(step).collect()
}

/// Restarts the daemons that run a replaced binary, one node after another.
pub(super) fn restart_plan(input: &PlanInput<'_>) -> Plan {
    let fleet = current_fleet(input, ALL);
    let mut steps = Steps::new(input, &fleet);
    "it has daemons that run an earlier build of ennead".clone_into(&mut steps.why);

    for node in fleet.nodes.values() {
        let facts = input.inventory.nodes.get(&node.name).and_then(Known::known);
        let Some(facts) = facts.filter(|it| !it.old_daemons.is_empty()) else { continue };

        // Without its tunnels, a node looks dead from other sites.
        steps.hold_guards(node, "hold-guards", HOLD_S);
        steps.restart_daemons(node, &facts.old_daemons);
        steps.hold_guards(node, "release-guards", 0);
    }
    steps.plan()
}

impl Steps<'_> {
    fn hold_guards(&mut self, node: &Node, what: &str, seconds: u32) {
        let Some(host) = self.context.fleet.running(components::GUARD).next() else { return };
        let order = self.one_time_order(&host.name, components::GUARD, vec![guard::hold(seconds)]);
        self.send(node, what, order);
    }

    /// The step ends when all of the node's components are healthy, because most use the tunnels.
    fn restart_daemons(&mut self, node: &Node, units: &[String]) {
        let mut argv = ["systemctl", "try-restart", "--"].map(str::to_owned).to_vec();
        argv.extend_from_slice(units);
        let (user, deadline_s) = ("root".to_owned(), HEALTHY_S);
        let restart = NodeAction::Command { argv, stdin: None, user, unless: None, deadline_s };

        let mut of = Vec::new();
        for component in components_of(&self.context, node) {
            of.extend(component.declare(&self.context, node).health);
        }
        let wait = NodeAction::WaitUntil { condition: Condition::All { of }, deadline_s };

        let order = self.one_time_order(&node.name, components::BASE, vec![restart, wait]);
        self.send(node, "restart-daemons", order).restarts();
    }
}
