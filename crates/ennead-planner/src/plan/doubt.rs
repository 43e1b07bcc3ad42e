//! Detects plans whose only reason is that a health check may have timed out.
//!
//! On a busy machine, a health check may time out although the instance works and nothing has
//! changed. Sending its order again would not help, and would add load. Observing again is cheaper.

use ennead_model::{Health, Inventory, Known, Plan, Step, StepAction};

use super::retire_or_replace::{dropped, is_silent};
use super::{PlanInput, plan};

/// Returns whether the plan sends orders only to instances that look unhealthy, although their last
/// order was completed and nothing has drifted since. Nodes that do not answer are ignored, because
/// the plan already waits for them. Also returns true if such a silent node is to be deleted,
/// because that blocks the plan.
pub fn is_only_doubt(input: &PlanInput<'_>, planned: &Plan) -> bool {
    let mut dropped = dropped(input.fleet, input.inventory);
    if dropped.any(|(name, server)| is_silent(input.inventory, name, server)) {
        return true;
    }

    let sends = |plan: &Plan| {
        let is_sent = |step: &Step| {
            step.task.is_none()
                && matches!(&step.action, StepAction::Converge { order } if !order.once)
        };
        plan.steps.iter().any(is_sent)
    };
    let only_reaches = |plan: &Plan| {
        plan.steps.iter().all(|s| matches!(s.action, StepAction::Reach { .. }) || s.task.is_some())
    };

    if !planned.blocked.is_empty() || !sends(planned) {
        return false;
    }

    let inventory = assuming_health(input.inventory);
    only_reaches(&plan(&PlanInput { inventory: &inventory, ..*input }))
}

/// Returns the inventory with every instance that still matches its order marked as healthy.
fn assuming_health(inventory: &Inventory) -> Inventory {
    let mut inventory = inventory.clone();
    for node in inventory.nodes.values_mut() {
        let Known::Known(facts) = node else { continue };
        for observation in facts.components.values_mut() {
            if observation.applied.is_some() && observation.drift.is_empty() {
                observation.health = Known::Known(Health::Healthy);
            }
        }
    }
    inventory
}
