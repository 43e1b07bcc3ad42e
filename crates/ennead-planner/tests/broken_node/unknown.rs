//! Tests plans while an observer has no answer.

use ennead_model::{Inventory, Known, NodeName, Plan};
use ennead_planner::plan::{
    PlanInput, plan_with, recover_etcd_plan, render_plan, restore_plan, update_plan,
};

use super::running;

fn hide(inventory: &mut Inventory, node: &NodeName, component: &str) {
    let Some(Known::Known(facts)) = inventory.nodes.get_mut(node) else { return };
    // This simulation has no stand-in for backups.
    if component == "backup" {
        facts.components.insert(component.parse().unwrap(), facts.components["base"].clone());
    }
    if let Some(instance) = facts.components.get_mut(component) {
        (instance.role, instance.status) = (None, Known::unknown("its observer hangs"));
    }
}

#[test]
fn no_step_depends_on_an_unknown_status_and_the_rest_is_repaired() {
    let (operator, [first, second, _]) = running();
    let without = |component, decide: &dyn Fn(&PlanInput<'_>) -> Plan| {
        let mut inventory = operator.world.inventory();
        for node in operator.fleet.nodes.keys() {
            hide(&mut inventory, node, component);
        }
        operator.decide(&inventory, decide)
    };

    for plan in [
        without("backup", &|input| restore_plan(input, None)),
        without("etcd", &|input| recover_etcd_plan(input, &first)),
        without("base", &update_plan),
    ] {
        let text = render_plan(&plan);
        assert!(!plan.blocked.is_empty() && text.contains("its observer hangs"), "{text}");
    }

    operator.world.break_instance(&second, "haproxy");
    let plan = without("postgres", &|input| plan_with(input, &operator.components));
    let repaired: Vec<_> = plan.steps.iter().filter_map(|it| it.component()).collect();
    assert!(repaired.len() == 1 && plan.blocked.is_empty(), "{}", render_plan(&plan));
}
