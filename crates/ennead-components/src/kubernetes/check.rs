//! Checks the control plane's options and placement.

use ennead_model::{ComponentName, Finding, Node, components};

use super::{NAME, is_k3s};
use crate::Context;

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = super::secrets::check(context);
    let apps = context.fleet.apps.values();
    findings.extend(apps.flat_map(|app| super::variables::check(context, app)));

    let has = |component: &ComponentName| context.fleet.running(component).next().is_some();
    if has(NAME) && !has(components::KUBELET) {
        let message = "no node runs kubelet, so no pod can run";
        let finding = Finding::warning("kubernetes-without-workers", "tiers", message);
        findings.push(finding.hint("add \"kubelet\" to the components of a tier"));
    }

    if has(NAME) && is_k3s(context) {
        let message = "ennead has never run with K3s, so expect faults";
        let finding = Finding::warning(
            "kubernetes-k3s-untested",
            "components.kubernetes.distribution",
            message,
        );
        findings.push(finding.hint("leave out `distribution`, unless the platform already runs"));
    }

    let runs_both = |node: &&Node| is_k3s(context) && node.components.contains(components::KUBELET);
    for node in context.fleet.running(NAME).filter(runs_both) {
        let message = "it runs kubernetes and kubelet, but K3s needs a separate node for each";
        findings.push(
            Finding::error("kubernetes-k3s-both", format!("nodes.{}", node.name), message)
                .hint("give workers their own tier, or leave out `distribution`"),
        );
    }
    findings
}
