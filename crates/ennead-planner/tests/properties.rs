//! Tests properties of all plans for random fleets, in a simulated world.
#![expect(clippy::unwrap_used, reason = "a test; helpers are outside its test functions")]

mod broken_node;
mod generate;
mod simulation;
mod stand_in;

use std::collections::BTreeMap;

use ennead_model::{Fleet, Inventory, NodeName, Plan, Step, StepAction, components};
use ennead_planner::plan::{Failures, plan_with, render_plan, repair_plan};
use ennead_spec::Spec;
use generate::any_spec;
use proptest::prelude::*;
use proptest::sample::Index;
use simulation::{Operator, run};
use stand_in::stand_ins;

impl Operator {
    /// Plans for an inventory, and checks the properties of all plans.
    fn plan_for(&self, inventory: &Inventory) -> Plan {
        self.decide(inventory, |input| plan_with(input, &self.components))
    }

    /// Observes and plans.
    fn plan(&self) -> Plan {
        self.plan_for(&self.world.inventory())
    }

    /// Observes, plans and walks like `ennead up`: after a failure, only repairs follow. Returns
    /// the last plan, which is empty if everything succeeded.
    async fn up(&self) -> Plan {
        let mut failures = Failures::default();
        for _ in 0..7 {
            let inventory = self.world.inventory();
            let plan = if failures.is_empty() {
                self.plan_for(&inventory)
            } else {
                self.decide(&inventory, |input| repair_plan(input, &self.components, &failures))
            };
            if plan.steps.is_empty() || !plan.blocked.is_empty() {
                break;
            }

            let Some(report) = self.walk(&plan).await else { break };
            let (done, failed) = report.done_and_failed(&plan);
            if !failed.is_empty() && plan.steps.iter().any(|step| step.task.is_some()) {
                break;
            }
            failures.record(&inventory, &done, &failed);
        }
        self.plan()
    }
}

fn operator(spec: &Spec) -> Operator {
    Operator::new(spec.fleet.clone(), spec.options.clone(), stand_ins(&BTreeMap::new()))
}

/// Returns an operator with the real components.
fn real_operator(spec: &Spec) -> Operator {
    let components = ennead_components::ALL.to_vec();
    Operator::new(spec.fleet.clone(), spec.options.clone(), components)
}

fn config(cases: u32) -> ProptestConfig {
    ProptestConfig { cases, max_shrink_iters: 200, ..ProptestConfig::default() }
}

proptest! {
    #![proptest_config(config(16))]

    #[test]
    fn one_walk_is_enough_and_the_next_plan_is_empty(spec in any_spec()) {
        for operator in [operator(&spec), real_operator(&spec)] {
            let plan = operator.plan();
            prop_assert_eq!(&plan, &operator.plan());

            let report = run(operator.walk(&plan)).unwrap();
            prop_assert!(report.is_done(), "{:?}", report.failed().collect::<Vec<_>>());

            let again = operator.plan();
            prop_assert!(again.is_empty(), "{}", render_plan(&again));
            prop_assert!(operator.world.violations().is_empty());
        }
    }

    #[test]
    fn a_dropped_node_blocks_until_its_loss_is_permitted(spec in any_spec(), index in any::<Index>()) {
        let mut operator = operator(&spec);
        run(operator.up());
        prop_assume!(operator.fleet.nodes.len() > 1);

        let node = drop_node(&mut operator.fleet, index);
        let plan = operator.plan();
        let named = plan.blocked.iter().any(|b| b.destroys.as_deref() == Some(node.as_str()));
        prop_assert!(named, "{:?}", plan.blocked);

        operator.allow_destroy.insert(node.clone());
        prop_assert!(operator.plan().blocked.is_empty());
        // This may take several walks: an order in the first plan may wait until a member is
        // healthy, and the member may become healthy only through the deletion.
        let last = run(operator.up());
        prop_assert!(last.is_empty(), "{}", render_plan(&last));
        prop_assert!(operator.world.violations().is_empty(), "{:?}", operator.world.violations());
    }
}

/// An event in a fleet's life.
#[derive(Debug, Clone)]
enum Event {
    Revise(Index),
    Silence(Index),
    PowerOff(Index),
    Break(Index, Index),
    Drift(Index, Index),
    Fail(Index, Index),
    Up,
    /// A node stops answering or loses power after the plan was made, but before it is carried out.
    UpTooLate(Index, bool),
    Recover,
}

/// The quorums are named more often, because the hard cases need several faults in one of them.
const NAMES: [&str; 10] = [
    "base",
    "wireguard",
    "etcd",
    "etcd",
    "etcd",
    "postgres",
    "postgres",
    "postgres",
    "pgbouncer",
    "haproxy",
];

fn component(index: Index) -> &'static str {
    NAMES[index.index(NAMES.len())]
}

fn any_event() -> impl Strategy<Value = Event> {
    let pair = || (any::<Index>(), any::<Index>());
    prop_oneof![
        1 => any::<Index>().prop_map(Event::Revise),
        1 => any::<Index>().prop_map(Event::Silence),
        1 => any::<Index>().prop_map(Event::PowerOff),
        6 => pair().prop_map(|(node, name)| Event::Break(node, name)),
        3 => pair().prop_map(|(node, name)| Event::Drift(node, name)),
        1 => pair().prop_map(|(node, name)| Event::Fail(node, name)),
        3 => Just(Event::Up),
        2 => (any::<Index>(), any::<bool>()).prop_map(|(node, off)| Event::UpTooLate(node, off)),
        1 => Just(Event::Recover),
    ]
}

/// An operator whose fleet experiences events.
struct Story {
    operator: Operator,
    nodes: Vec<NodeName>,
    revisions: BTreeMap<&'static str, u32>,
    failing: Vec<String>,
}

impl Story {
    fn happen(&mut self, event: &Event) {
        let world = &self.operator.world;
        match event {
            Event::Revise(name) => {
                *self.revisions.entry(component(*name)).or_default() += 1;
                self.operator.components = stand_ins(&self.revisions);
            }
            Event::Silence(node) => world.silence(node.get(&self.nodes)),
            Event::PowerOff(node) => world.power_off(node.get(&self.nodes)),
            Event::Break(node, name) => {
                world.break_instance(node.get(&self.nodes), component(*name));
            }
            Event::Drift(node, name) => {
                world.drift(node.get(&self.nodes), component(*name), "somebody was here");
            }
            Event::Fail(node, name) => {
                let effect = format!("{} on {}", component(*name), node.get(&self.nodes));
                world.fail(&effect);
                self.failing.push(effect);
            }
            Event::Up => {
                run(self.operator.up());
            }
            Event::UpTooLate(node, off) => {
                let plan = self.operator.plan();
                let node = node.get(&self.nodes);
                if *off {
                    world.power_off(node);
                } else {
                    world.silence(node);
                }
                run(self.operator.walk(&plan));
            }
            Event::Recover => self.recover(),
        }
    }

    fn recover(&mut self) {
        for effect in self.failing.drain(..) {
            self.operator.world.mend(&effect);
        }
        for node in &self.nodes {
            self.operator.world.unsilence(node);
        }
    }
}

proptest! {
    #![proptest_config(config(24))]

    #[test]
    fn at_most_one_member_at_a_time_is_disturbed(
        spec in any_spec(),
        events in prop::collection::vec(any_event(), 1..16),
    ) {
        let operator = operator(&spec);
        run(operator.up());

        let members = [components::ETCD, components::POSTGRES].into_iter().flat_map(|name| operator.fleet.running(name));
        let nodes = operator.fleet.nodes.values().chain(members).map(|it| it.name.clone()).collect();
        let (revisions, failing) = (BTreeMap::new(), Vec::new());
        let mut story = Story { operator, nodes, revisions, failing };

        for event in &events {
            story.happen(event);
            let violations = story.operator.world.violations();
            prop_assert!(violations.is_empty(), "{event:?}: {violations:?}");
        }

        story.recover();
        let last = run(story.operator.up());
        prop_assert!(last.is_empty(), "{}", render_plan(&last));
        let violations = story.operator.world.violations();
        prop_assert!(violations.is_empty(), "{violations:?}");
    }
}

fn crm() -> Operator {
    operator_of(ennead_spec::preset("default").unwrap().text)
}

/// Returns the nine servers with three instances of PostgreSQL, of which two are a majority.
fn crm_with_three_databases() -> Operator {
    operator_of(include_str!("scripts/default_of_0_4_0.toml"))
}

fn operator_of(text: &str) -> Operator {
    operator(&ennead_spec::parse_spec(text, ennead_model::Catalogue::embedded()).spec.unwrap())
}

#[test]
fn gates_keep_a_quorum_that_loses_a_member_after_the_plan_was_made() {
    let voters: Vec<NodeName> =
        crm().fleet.running(components::ETCD).map(|n| n.name.clone()).collect();
    for lost in &voters {
        for loses_power in [false, true] {
            let mut operator = crm();
            run(operator.up());

            operator.components = stand_ins(&[("etcd", 1)].into());
            let plan = operator.plan();
            let world = &operator.world;
            if loses_power {
                world.power_off(lost);
            } else {
                world.silence(lost);
            }

            let report = run(operator.walk(&plan)).unwrap();
            assert!(operator.world.violations().is_empty(), "{:?}", operator.world.violations());
            assert_eq!(report.changed(), 0, "{lost}");
            let failed = format!("{:?}", report.failed().collect::<Vec<_>>());
            assert!(failed.contains(&format!("{lost} does not answer")), "{failed}");
        }
    }
}

#[test]
fn taking_a_platform_down_deletes_everything() {
    let operator = crm();
    run(operator.up());
    let plan = ennead_planner::plan::down_plan("crm", &operator.world.inventory());
    assert!(run(operator.walk(&plan)).unwrap().is_done());
    assert_eq!(operator.world.inventory(), Inventory::empty());
    assert!(ennead_planner::plan::down_plan("other", &crm().world.inventory()).is_empty());
}

#[test]
fn a_silent_member_is_reached_and_its_quorum_left_alone() {
    let mut operator = crm();
    run(operator.up());

    let voter = operator.fleet.running(components::ETCD).next().unwrap().name.clone();
    operator.world.silence(&voter);
    operator.components = stand_ins(&[("etcd", 1), ("haproxy", 1)].into());

    let plan = operator.plan();
    assert!(plan.steps.iter().all(|step| step.component().is_none()), "{}", render_plan(&plan));
    let reach = plan.steps.iter().find(|s| matches!(s.action, StepAction::Reach { .. })).unwrap();
    assert!(reach.why.contains("changes to etcd"), "{}", reach.why);
}

/// Returns a platform whose first database has drifted and whose second is broken, and the names of
/// the three database nodes.
fn crm_without_majority() -> (Operator, Vec<NodeName>) {
    let operator = crm_with_three_databases();
    run(operator.up());
    let names: Vec<NodeName> =
        operator.fleet.running(components::POSTGRES).map(|node| node.name.clone()).collect();
    assert_eq!(names.len(), 3);

    operator.world.drift(&names[0], "postgres", "somebody was here");
    operator.world.break_instance(&names[1], "postgres");
    (operator, names)
}

/// All workers look broken while Kubernetes' control plane is away, but their pods still serve.
#[test]
fn workers_that_only_look_broken_are_changed_one_after_another() {
    let mut operator = crm();
    operator.components = ennead_components::ALL.to_vec();
    run(operator.up());

    for node in operator.fleet.running(components::KUBELET) {
        operator.world.break_instance(&node.name, "kubelet");
        operator.world.drift(&node.name, "kubelet", "somebody was here");
    }

    let plan = operator.plan();
    let is_worker = |step: &&Step| step.component().is_some_and(|name| name.as_str() == "kubelet");
    let steps: Vec<&Step> = plan.steps.iter().filter(is_worker).collect();
    let in_a_row = steps.windows(2).all(|pair| pair[1].after.contains(&pair[0].id));
    assert!(steps.len() > 1 && in_a_row, "{}", render_plan(&plan));
}

#[test]
fn a_changed_order_repairs_a_cluster_that_has_no_majority() {
    // Bits: which of the three members are broken, and which have drifted. Without drift, all have
    // a new order.
    for (broken, drifted) in [(0b111, 0), (0b110, 0), (0b011, 0), (0b110, 0b110), (0b101, 0b111)] {
        let mut operator = crm();
        run(operator.up());

        for (bit, node) in operator.fleet.running(components::POSTGRES).enumerate() {
            if broken >> bit & 1 == 1 {
                operator.world.break_instance(&node.name, "postgres");
            }
            if drifted >> bit & 1 == 1 {
                operator.world.drift(&node.name, "postgres", "somebody was here");
            }
        }
        if drifted == 0 {
            operator.components = stand_ins(&[("postgres", 1)].into());
        }

        let last = run(operator.up());
        assert!(last.is_empty(), "{broken:b} {drifted:b}: {}", render_plan(&last));
        assert_eq!(operator.world.violations(), Vec::<String>::new(), "{broken:b} {drifted:b}");
    }
}

#[test]
fn without_a_majority_a_member_that_may_work_waits_for_a_silent_one() {
    let (operator, names) = crm_without_majority();
    operator.world.power_off(&names[2]);

    let plan = operator.plan();
    let sent: Vec<&str> = plan
        .steps
        .iter()
        .filter(|step| step.component().is_some_and(|name| name.as_str() == "postgres"))
        .map(|step| step.id.0.as_str())
        .collect();
    assert_eq!(sent.len(), 1, "{sent:?}");
    assert!(sent.iter().all(|id| id.contains(names[1].as_str())), "{sent:?}");

    assert!(run(operator.up()).is_empty());
    assert_eq!(operator.world.violations(), Vec::<String>::new());
}

/// Removes a node from the spec, and returns its name.
fn drop_node(fleet: &mut Fleet, index: Index) -> NodeName {
    let names: Vec<NodeName> = fleet.nodes.keys().cloned().collect();
    let name = index.get(&names).clone();
    fleet.nodes.remove(&name);
    name
}
