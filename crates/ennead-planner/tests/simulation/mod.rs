//! An operator in a simulated world, who observes, plans and walks repeatedly.

use std::collections::BTreeSet;
use std::time::Duration;

use ennead_components::orders::order_for;
use ennead_components::{Component, Context, Options};
use ennead_executor::walk::simulated::SimulatedWorld;
use ennead_executor::walk::{Limits, NoProgress, WalkReport, walk_within};
use ennead_model::{Fingerprints, Fleet, Inventory, NodeName, Plan};
use ennead_planner::plan::{PlanInput, with_departing};
use tokio_util::sync::CancellationToken;

/// Timeout of each step in seconds. Gates get only one, because nothing recovers by itself in this
/// world.
const DEADLINE_S: u32 = 30;

/// An operator, with the spec and the components.
pub(crate) struct Operator {
    pub(crate) world: SimulatedWorld,
    pub(crate) fleet: Fleet,
    pub(crate) options: Options,
    pub(crate) components: Vec<&'static Component>,
    pub(crate) allow_destroy: BTreeSet<NodeName>,
}

impl Operator {
    /// Starts with an empty world.
    pub(crate) fn new(fleet: Fleet, options: Options, components: Vec<&'static Component>) -> Self {
        let world = SimulatedWorld::new();
        Self { world, fleet, options, components, allow_destroy: BTreeSet::new() }
    }

    /// Returns the fingerprints of everything that orders for this inventory refer to.
    pub(crate) fn fingerprints(&self, inventory: &Inventory) -> Fingerprints {
        let fleet = with_departing(&self.fleet, inventory);
        let context = Context::observed(&fleet, &self.options, inventory);

        let mut references = Vec::new();
        for node in fleet.nodes.values() {
            for component in &self.components {
                references.extend(
                    order_for(component, &context, node).references().expect("orders can be read"),
                );
            }
        }
        self.world.fingerprints(references)
    }

    /// Creates a plan, and checks the properties of all plans.
    pub(crate) fn decide(
        &self,
        inventory: &Inventory,
        decide: impl FnOnce(&PlanInput<'_>) -> Plan,
    ) -> Plan {
        let fingerprints = self.fingerprints(inventory);
        let input = PlanInput {
            fleet: &self.fleet,
            options: &self.options,
            image: "debian-13",
            inventory,
            fingerprints: &fingerprints,
            allow_destroy: &self.allow_destroy,
        };

        let plan = decide(&input);
        assert_well_formed(&plan);
        plan
    }

    /// Walks a plan to its end, or until the operator's process is killed.
    pub(crate) async fn walk(&self, plan: &Plan) -> Option<WalkReport> {
        let inventory = self.world.inventory();
        let mut fleet = with_departing(&self.fleet, &inventory);
        if plan.steps.iter().any(|step| step.task.is_some()) {
            fleet.nodes.retain(|name, _| inventory.cloud.servers.contains_key(name.as_str()));
        }
        let context = Context::observed(&fleet, &self.options, &inventory);
        self.world.set_members(&context, &self.components);

        let mut plan = plan.clone();
        for step in &mut plan.steps {
            let only_for_gates = matches!(step.action, ennead_model::StepAction::Converge { .. });
            step.deadline_s = if only_for_gates { 1 } else { DEADLINE_S };
        }

        let limits = Limits { gate_pause: Duration::from_secs(1), ..Limits::default() };
        let cancel = CancellationToken::new();
        let walk = walk_within(&plan, &self.world, &NoProgress, &cancel, limits);
        tokio::select! {
            biased;
            () = self.world.killed() => None,
            report = walk => Some(report),
        }
    }
}

/// Checks that step IDs are unique, and that each step comes after those that it waits for.
fn assert_well_formed(plan: &Plan) {
    let mut earlier = BTreeSet::new();
    for step in &plan.steps {
        for id in &step.after {
            assert!(earlier.contains(id), "{} comes before {id}", step.id);
        }
        assert!(earlier.insert(step.id.clone()), "{} occurs twice", step.id);

        // An order runs as long as it makes progress.
        let is_order = matches!(step.action, ennead_model::StepAction::Converge { .. });
        let may_wait = step.deadline_s > 0 || (is_order && step.gates.is_empty());
        assert!(may_wait && !step.why.is_empty(), "{}", step.id);
    }
}

/// Runs a future on this thread. Whenever it only waits, the clock jumps ahead.
pub(crate) fn run<T>(future: impl Future<Output = T>) -> T {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_time().start_paused(true).build().expect("a runtime").block_on(future)
}
