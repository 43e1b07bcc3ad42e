//! Checks the workers' options and placement.

use std::collections::BTreeMap;

use ennead_model::{Finding, components};

use super::network::subnet;
use super::{NAME, plan};
use crate::{Context, etcd};

/// Minimum memory for a few small pods, in MiB. An estimate.
const MEMORY_LEAST_MIB: u32 = 256;

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut subnets = BTreeMap::new();

    for node in context.fleet.running(NAME) {
        if context.fleet.running(components::KUBERNETES).next().is_none() {
            let message = "it runs kubelet, but no node runs kubernetes, the control plane";
            findings.push(
                Finding::error("kubelet-without-api", format!("nodes.{}", node.name), message)
                    .hint("add \"kubernetes\" to the components of a tier"),
            );
        }

        let memory = plan::pods_memory_mib(context, node);
        if memory < MEMORY_LEAST_MIB {
            let message = format!("only {memory} MiB of memory are left for pods");
            findings.push(
                Finding::error("kubelet-memory", format!("nodes.{}", node.name), message)
                    .hint("choose a larger server_type, or run kubelet on other nodes"),
            );
        }

        let mut beside = etcd::DATABASE.clients.iter().filter(|it| node.components.contains(**it));
        if let Some(component) = beside.next() {
            let message = format!(
                "it runs pods beside {component}, which may write to etcd: code that escapes from a container there \
                 can take over the database"
            );
            findings.push(
                Finding::note("pods-beside-etcd", format!("nodes.{}", node.name), message).hint(
                    format!("run {component} on a node without pods, if pods run untrusted code"),
                ),
            );
        }

        if let Some(other) = subnets.insert(subnet(node), &node.name) {
            let message = format!("its pods would have the same addresses as those of {other}");
            findings.push(
                Finding::error("kubelet-subnet", format!("nodes.{}.address", node.name), message)
                    .hint("give one of them another private address"),
            );
        }
    }

    findings.extend(super::capacity::check(context));
    findings
}
