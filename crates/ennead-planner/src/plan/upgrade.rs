//! What a new version of ennead adds to `up`, in this order:
//!
//! 1. Refuse a wrong direction, of ennead or of Kubernetes.
//! 2. Label every server with the new version and the one that it comes from. From then on, older
//!    versions refuse the platform.
//! 3. The usual steps, but without workers that get a new minor version of Kubernetes.
//! 4. Drain and change these workers, one after another. So the control plane is first.
//! 5. Remove the label with the old version. From then on, `deploy` works again.

use ennead_components::kubernetes::minor::{self, Minor};
use ennead_components::{ALL, kubelet, order_for};
use ennead_model::inventory::{LABEL_UPGRADE_FROM, LABEL_VERSION};
use ennead_model::{Blocked, CloudAction, Known, Node, NodeName, Plan, Step, StepId, components};

use super::PlanInput;
use super::health_gates::HealthChecks;
use super::nodes::Need;
use super::sequence::Steps;
use super::step::{cloud_step, server_id};
use super::take_out::{MAINTENANCE, ongoing_operation};
use super::update_and_maintenance::current_fleet;
use crate::version::{Difference, OWN, Versions};

/// Value of the maintenance label of a worker that gets a new minor version of Kubernetes.
pub const UPGRADE: &str = "upgrade";

/// Returns the steps that label the servers which this version has not changed yet.
pub(super) fn begin(input: &PlanInput<'_>) -> Vec<Step> {
    let mut steps = Vec::new();
    for (name, server) in &input.inventory.cloud.servers {
        // The cloud locks a server in any other state. A later plan labels it.
        let is_settled = server.is_running() || server.status == "off";
        if is_settled && server.labels.get(LABEL_VERSION).is_none_or(|it| it != OWN) {
            let node = input.inventory.nodes.get(name.as_str()).and_then(Known::known);
            let from = Versions::of_server(&server.labels, node).oldest.to_string();
            steps.push(label(name, Some(from), "older versions of ennead must not change it back"));
        }
    }
    steps
}

/// Makes all steps of a plan wait for those of [`begin`].
pub(super) fn labels_first(input: &PlanInput<'_>, mut plan: Plan) -> Plan {
    let labels = begin(input);
    if labels.is_empty() || !plan.blocked.is_empty() {
        return plan;
    }

    // An operation is a plan of its own, and comes again later.
    plan.steps.retain(|step| step.task.is_none());
    let labelled: Vec<StepId> = labels.iter().map(|step| step.id.clone()).collect();
    for step in plan.steps.iter_mut().filter(|step| step.after.is_empty()) {
        step.after.clone_from(&labelled);
    }
    plan.steps.splice(..0, labels);
    plan
}

/// Returns the steps that end an upgrade, for when nothing else is left of it.
pub(super) fn finish(input: &PlanInput<'_>) -> Vec<Step> {
    let servers = input.inventory.cloud.servers.iter();
    let begun = servers.filter(|(_, server)| server.labels.contains_key(LABEL_UPGRADE_FROM));
    begun.map(|(name, _)| label(name, None, "its upgrade is complete")).collect()
}

fn label(server: &str, from: Option<String>, why: &str) -> Step {
    let id = server_id(server, if from.is_some() { "begin-upgrade" } else { "finish-upgrade" });
    let action =
        CloudAction::SetVersion { server: server.to_owned(), version: OWN.to_owned(), from };
    cloud_step(id, action, Vec::new(), why)
}

/// Returns why this ennead must not change the platform, if there is a reason.
pub(super) fn refuse(input: &PlanInput<'_>) -> Option<Blocked> {
    refuse_ennead(input).or_else(|| refuse_kubernetes(input))
}

fn refuse_ennead(input: &PlanInput<'_>) -> Option<Blocked> {
    let mismatch = Versions::of(input.inventory)?.mismatch()?;
    let why = format!("it {}", mismatch.what);
    (mismatch.difference != Difference::Upgradable)
        .then(|| Blocked::new(&input.fleet.platform, why, mismatch.hint))
}

fn refuse_kubernetes(input: &PlanInput<'_>) -> Option<Blocked> {
    let wanted = minor::wanted(input.options);
    let mut running: Vec<(Minor, &NodeName)> = Vec::new();
    for node in input.inventory.nodes.keys() {
        for component in [components::KUBERNETES, components::KUBELET] {
            let instance = input.inventory.observation(node.as_str(), component);
            running.extend(instance.and_then(minor::reported).map(|it| (it, node)));
        }
    }

    let (newest, oldest) = (*running.iter().max()?, *running.iter().min()?);
    let ((has, node), rule, needed) = if newest.0 > wanted {
        (newest, "it cannot go back", newest.0)
    } else if oldest.0.next() < wanted {
        (oldest, "it cannot skip a minor version", oldest.0.next())
    } else {
        return None;
    };

    let why = format!("it runs Kubernetes {has}, and this ennead brings {wanted}; {rule}");
    let hint =
        format!("run `ennead up` with a release that has Kubernetes {needed}: see the changelog");
    Some(Blocked::new(node.as_str(), why, hint))
}

/// Returns whether an order is left to [`workers_plan`].
pub(super) fn postpones(input: &PlanInput<'_>, need: &Need) -> bool {
    need.component.name == components::KUBELET && awaits_drain(input, &need.order.node)
}

/// Returns whether a worker must be drained for its next order. One that is broken or in
/// maintenance gets it at once: it serves nobody, and the others may be waiting for it.
fn awaits_drain(input: &PlanInput<'_>, node: &NodeName) -> bool {
    let Some(worker) = input.inventory.observation(node.as_str(), components::KUBELET) else {
        return false;
    };
    let is_broken = worker.health.known().is_some() && !worker.is_healthy();
    minor::reported(worker).is_some_and(|has| has < minor::wanted(input.options))
        && !is_broken
        && ongoing_operation(input.inventory, node) != Some(MAINTENANCE)
}

/// Gives one worker after another the new minor version of Kubernetes, while it has no pods.
pub(super) fn workers_plan(input: &PlanInput<'_>) -> Plan {
    let fleet = current_fleet(input, ALL);
    let mut steps = Steps::new(input, &fleet);

    let has_begun = |node: &Node| ongoing_operation(input.inventory, &node.name) == Some(UPGRADE);
    let mut workers: Vec<&Node> = input.fleet.running(components::KUBELET).collect();
    workers.retain(|node| has_begun(node) || awaits_drain(input, &node.name));
    if workers.is_empty() {
        return steps.plan();
    }
    workers.sort_by_key(|node| !has_begun(node));

    for node in fleet.nodes.values() {
        steps.require_in_use(node);
    }

    let health = HealthChecks::of(&steps.context);
    for node in workers.iter().filter_map(|node| fleet.nodes.get(&node.name)) {
        steps.why = format!("it gets Kubernetes {}", minor::wanted(input.options));
        steps.take_out(node, UPGRADE, health.others_are_healthy(node));
        steps.drain(node);

        let mut order = order_for(&kubelet::COMPONENT, &steps.context, node);
        order.digest = order.digest_with(input.fingerprints).ok();
        order.generation = steps.generation;
        // Another node may have failed in the meantime. The order ends when the worker is ready.
        steps
            .send(node, "upgrade-kubelet", order)
            .restarts()
            .after(health.others_are_healthy(node));
        steps.put_back(node);
    }
    steps.plan()
}

#[cfg(test)]
mod tests {
    use ennead_components::artifact::{K3S, KUBE};

    use super::*;
    use crate::version::{UPGRADES_FROM, Version};

    /// Otherwise, a node that is off could hide a skipped minor version until the servers have
    /// their labels, and the release in between would be refused as older.
    #[test]
    fn the_oldest_release_that_is_upgraded_is_at_most_one_minor_of_kubernetes_behind() {
        let (release, its_kubernetes) = (Version::new(0, 4, 0), Minor(36));
        assert_eq!(UPGRADES_FROM, release, "name its Kubernetes here");
        for artifact in [KUBE, K3S] {
            assert!(Minor::of(artifact) <= its_kubernetes.next(), "raise UPGRADES_FROM");
        }
    }
}
