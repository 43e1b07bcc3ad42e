//! Plans how a site returns after it was given up.
//!
//! [`clear_plan`] starts each of its servers without the private network, and makes it like a new
//! one, but with its backups, logs and images, and with its database kept aside. So `up` can add
//! the site as it adds any nodes, whether their servers have survived or not.

use ennead_components::{
    ALL, Component, ComponentAction as _, Subject, disks, etcd, postgres, runs_on, valkey,
};
use ennead_model::inventory::LOST;
use ennead_model::{Blocked, CloudAction, Node, NodeAction, Plan, SiteName, components};

use super::lost_site::{fence, is_healthy};
use super::objects::volume_name;
use super::retire_or_replace::has_a_role;
use super::sequence::{SHORT_S, Steps};
use super::step::SERVER_S;
use super::take_out::ongoing_operation;
use super::{PlanInput, switchover_plan};

/// Value of the maintenance label of a server that is cleared. It keeps the site out of DNS.
pub const REJOIN: &str = "rejoin";

/// Clears the servers of a site that are labelled as lost, and leaves them off.
pub fn clear_plan(input: &PlanInput<'_>, site: &SiteName) -> Plan {
    let mut steps = Steps::new(input, input.fleet);
    let fleet = input.fleet;
    let is_lost = |node: &&Node| ongoing_operation(input.inventory, &node.name) == Some(LOST);
    let lost: Vec<&Node> =
        fleet.nodes.values().filter(|it| it.site == *site).filter(is_lost).collect();
    if lost.is_empty() && !fleet.lost_sites.contains(site) {
        return steps.plan();
    }

    // Otherwise, this site may have the only data that works.
    for component in [components::ETCD, components::KUBERNETES_ETCD, components::POSTGRES] {
        let mut others = fleet.running(component).filter(|it| it.site != *site && !is_lost(it));
        let serves = |it: &Node| steps.leads(component, it) && is_healthy(&steps, component, it);
        if fleet.running(component).next().is_some() && !others.any(serves) {
            let why = format!("it has no healthy leader outside {site}");
            let hint =
                "see `ennead status`; if `ennead site promote` was interrupted, run it again";
            steps.blocked.push(Blocked::new(component.as_str(), why, hint));
        }
    }

    refuse_inherited_databases(&mut steps, site);

    "it joins like a new server".clone_into(&mut steps.why);
    for node in lost {
        steps.branch();
        clear(&mut steps, node);
    }
    steps.plan()
}

/// A new server takes over the database on its node's volume, and Patroni then rewinds that.
fn refuse_inherited_databases(steps: &mut Steps<'_>, site: &SiteName) {
    let PlanInput { fleet, options, inventory, .. } = *steps.input;
    for volume in postgres::volumes(fleet, &options.postgres) {
        let name = volume_name(&fleet.platform, &volume.name);
        if fleet.nodes.get(&volume.node).is_some_and(|node| node.site == *site)
            && !inventory.cloud.servers.contains_key(volume.node.as_str())
            && inventory.cloud.volumes.contains_key(&name)
        {
            let why =
                format!("it has the former database of {}, whose server is gone", volume.node);
            let hint = "to keep its last commits, rename it and remove its labels in the Hetzner \
                        Console; otherwise delete it there";
            steps.blocked.push(Blocked::new(format!("volume/{name}"), why, hint));
        }
    }
}

fn clear(steps: &mut Steps<'_>, node: &Node) {
    let (context, server) = (steps.context.clone(), || node.name.to_string());
    fence(steps, node);
    steps.in_cloud(
        node,
        "start-without-network",
        CloudAction::PowerOn { server: server() },
        SERVER_S,
    );
    steps.reach(node);

    if runs_on(&disks::COMPONENT, &context, node) {
        let unlock = disks::COMPONENT.declare(&context, node).prepare;
        let order = steps.one_time_order(&node.name, components::DISKS, unlock);
        steps.send(node, "open-disks", order);
    }
    if node.components.contains(components::POSTGRES) {
        let data = postgres::data_directory(context.options.postgres.version);
        steps.run(node, &postgres::Action::KeepAside(data));
    }

    for component in ALL.iter().rev().filter(|it| runs_on(it, &context, node)) {
        let name = component.name;
        if has_a_role(name) && ![components::DISKS, components::TANG].contains(&name) {
            let order = steps.one_time_order(&node.name, name, removal(component, node));
            steps.send(node, &format!("remove-services/{name}"), order);
        }
    }

    // Services that still wait for the private address would start when it comes.
    steps.in_cloud(node, "switch-off/last", CloudAction::PowerOff { server: server() }, SHORT_S);
    steps.label(node, "label-as-cleared", Some(REJOIN));
}

/// Returns the actions that remove a component, and what it knows of its former cluster.
fn removal(component: &Component, node: &Node) -> Vec<NodeAction> {
    if [components::ETCD, components::KUBERNETES_ETCD].contains(&component.name) {
        vec![etcd::Action::SetAside(Subject::of(node)).to_node_action(), NodeAction::Removed]
    } else if component.name == components::VALKEY {
        vec![NodeAction::Removed, valkey::forget_primaries()]
    } else {
        vec![NodeAction::Removed]
    }
}

/// Moves the primary to the site if that is its home, after `up` has added the site's nodes.
pub fn return_plan(input: &PlanInput<'_>, site: &SiteName) -> Plan {
    let steps = Steps::new(input, input.fleet);
    let is_home = input.fleet.home_of(components::POSTGRES).is_some_and(|it| it.site == *site);
    let mut there = input.fleet.running(components::POSTGRES).filter(|it| it.site == *site);
    if !is_home || there.any(|node| steps.leads(components::POSTGRES, node)) {
        return steps.plan();
    }
    // Patroni prefers the home site.
    switchover_plan(input, None)
}

/// Removes the labels of the site's cleared servers.
pub fn finish_plan(input: &PlanInput<'_>, site: &SiteName) -> Plan {
    let mut steps = Steps::new(input, input.fleet);
    "it has rejoined".clone_into(&mut steps.why);

    for node in input.fleet.nodes.values().filter(|node| node.site == *site) {
        if ongoing_operation(input.inventory, &node.name) == Some(REJOIN) {
            steps.label(node, "put-back-into-use", None);
        }
    }
    steps.plan()
}
