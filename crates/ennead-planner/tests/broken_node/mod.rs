//! Tests what `up` does, and what it leaves alone, after a step has failed on one node.

mod unknown;

use ennead_model::{ComponentName, Digest, NodeName, Observation, components};
use ennead_planner::plan::{left_undone, render_plan};

use super::simulation::{Operator, run};
use super::stand_in::stand_ins;

/// Returns a running platform, and its three database nodes.
fn running() -> (Operator, [NodeName; 3]) {
    let operator = super::crm_with_three_databases();
    run(operator.up());
    let names: Vec<_> =
        operator.fleet.running(components::POSTGRES).map(|it| it.name.clone()).collect();
    (operator, names.try_into().unwrap())
}

fn name(component: &str) -> ComponentName {
    component.parse().unwrap()
}

impl Operator {
    /// Breaks an instance so that no order repairs it, as a full disk or a lost address does.
    fn ruin(&self, node: &NodeName, component: &str) {
        self.world.break_instance(node, component);
        self.world.fail(&format!("{component} on {node}"));
    }

    fn instance(&self, node: &NodeName, component: &str) -> Observation {
        self.world.inventory().observation(node.as_str(), &name(component)).unwrap().clone()
    }

    fn applied(&self, component: &'static str) -> Vec<Option<Digest>> {
        let name = name(component);
        self.fleet.running(&name).map(|it| self.instance(&it.name, component).applied).collect()
    }

    /// Runs `up`, which must break no rule, and returns what it has left undone.
    fn up_leaves(&self) -> String {
        let last = run(self.up());
        assert_eq!(self.world.violations(), Vec::<String>::new());
        left_undone(&last, &self.world.inventory()).unwrap_or_default()
    }
}

#[test]
fn the_other_nodes_are_repaired() {
    let (operator, [lost, second, third]) = running();
    operator.ruin(&lost, "base");
    operator.world.break_instance(&second, "postgres");
    operator.world.drift(&third, "postgres", "somebody was here");
    operator.world.drift(&third, "haproxy", "somebody was here");

    assert_eq!(operator.up_leaves(), format!("base on {lost}"));
}

#[test]
fn a_node_that_was_off_is_repaired_beside_one_that_does_not_answer() {
    let (operator, [silent, off, _]) = running();
    operator.world.silence(&silent);
    operator.world.break_instance(&off, "haproxy");
    operator.world.power_off(&off);

    assert_eq!(operator.up_leaves(), format!("whatever waits for {silent}"));
}

#[test]
fn no_second_member_is_taken_down() {
    let (operator, [lost, second, _]) = running();
    operator.ruin(&lost, "base");
    operator.ruin(&lost, "postgres");
    operator.world.drift(&second, "postgres", "somebody was here");
    operator.world.break_instance(&second, "haproxy");

    operator.up_leaves();

    assert!(!operator.instance(&second, "postgres").drift.is_empty());
    assert!(operator.instance(&second, "haproxy").is_healthy());
}

#[test]
fn no_database_is_restarted_while_etcd_has_no_majority() {
    let (operator, nodes) = running();
    for member in operator.fleet.running(&name("etcd")).skip(1) {
        operator.ruin(&member.name, "etcd");
    }
    for node in &nodes {
        operator.world.drift(node, "postgres", "somebody was here");
    }

    operator.up_leaves();

    assert!(nodes.iter().all(|node| !operator.instance(node, "postgres").drift.is_empty()));
}

#[test]
fn a_change_stops_at_the_first_node_where_it_fails() {
    let (mut operator, nodes) = running();
    let before = ["postgres", "haproxy"].map(|it| operator.applied(it));
    operator.components = stand_ins(&[("postgres", 1), ("haproxy", 1)].into());
    let plan = operator.plan();
    let first = plan.steps.iter().find(|step| step.component().is_some()).unwrap().node().unwrap();
    // The instance stays healthy, so no gate would stop the change.
    operator.world.fail(&format!("postgres on {first}"));
    let other = nodes.iter().find(|node| *node != first).unwrap();
    operator.world.break_instance(other, "pgbouncer");

    let left = operator.up_leaves();

    assert_eq!(["postgres", "haproxy"].map(|it| operator.applied(it)), before);
    assert_eq!(left, "haproxy on 4 nodes, postgres on 3 nodes");
}

#[test]
fn a_broken_instance_gets_a_new_order_unless_its_node_lacks_an_earlier_one() {
    for (changed, is_repaired) in [("base", true), ("wireguard", false)] {
        let (mut operator, [lost, second, _]) = running();
        operator.components = stand_ins(&[(changed, 1), ("postgres", 1)].into());
        operator.ruin(&lost, "base");
        operator.world.break_instance(&second, "postgres");

        let left = operator.up_leaves();

        assert_eq!(operator.instance(&second, "postgres").is_healthy(), is_repaired, "{left}");
    }
}

#[test]
fn nothing_is_deleted() {
    let (mut operator, [lost, second, _]) = running();
    let dropped = operator.fleet.running(components::KUBELET).next().unwrap().name.clone();
    operator.fleet.nodes.remove(&dropped);
    operator.world.power_off(&dropped);
    operator.allow_destroy.insert(dropped.clone());
    operator.ruin(&lost, "base");
    operator.world.break_instance(&second, "haproxy");
    let cloud = operator.world.inventory().cloud;

    let left = operator.up_leaves();

    assert_eq!(operator.world.inventory().cloud.servers, cloud.servers);
    assert!(left.contains(dropped.as_str()), "{left}");
    assert!(operator.instance(&second, "haproxy").is_healthy());
}

#[test]
fn one_run_repairs_a_cluster_with_a_member_that_is_off() {
    // Bits: which of the three members are broken.
    for broken in 1..8 {
        let (operator, nodes) = running();
        for (bit, node) in nodes.iter().enumerate() {
            if broken >> bit & 1 == 1 {
                operator.world.break_instance(node, "postgres");
            }
        }
        operator.world.drift(&nodes[1], "postgres", "somebody was here");
        operator.world.power_off(&nodes[0]);

        assert_eq!(operator.up_leaves(), "", "{broken:b}: {}", render_plan(&operator.plan()));
    }
}
