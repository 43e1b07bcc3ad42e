//! Compares the spec with the observed state, and plans the steps to take. The executor makes no
//! decisions.
//!
//! ```text
//! fleet + options ──► cloud.rs ────────────────► missing objects, servers that differ
//!                     firewalls.rs ────────────► what is open to the internet
//! inventory ────────► nodes.rs ────────────────► which components need a new order, and why
//!                     causes.rs ───────────────► what a new order changes, in words
//!                     upgrade_binary.rs ───────► nodes and daemons with another ennead
//!                     hold.rs ─────────────────► what must wait while a node does not answer
//!                     order.rs ────────────────► what waits for what, gates, risks, deadlines
//!                     delete_servers.rs ───────► servers that the spec no longer has
//!                     retire_or_replace.rs ────► how they hand over first
//!                     remove_components.rs ────► components that the spec no longer has on a node
//!                     ips_dns_and_volumes.rs ──► floating IPs, names, volumes and backups
//!                     price.rs ────────────────► what replacing a server costs
//!                     doubt.rs ────────────────► whether to observe again before the steps
//!                     after_failure.rs ────────► what may still be done after a step has failed
//!                     upgrade.rs ──────────────► other versions of ennead and of Kubernetes
//! ```
//!
//! `update_and_maintenance.rs` plans operations that take one node after another out of use:
//! maintenance, updates and other server types. `disaster_recovery.rs` plans the recovery of lost
//! data, `lost_site.rs` how one site goes on alone, and `rejoin_site.rs` how another returns. All
//! build their steps with `sequence.rs`.
//!
//! Pure: the same input gives the same plan. A node that does not answer gets only a step that
//! waits until it can be reached; the next plan decides what it needs. So the response to every
//! crash and every uncertainty is the same: observe and plan again.

mod after_failure;
mod causes;
mod cloud;
mod delete_servers;
mod disaster_recovery;
mod dns_drain;
mod doubt;
mod down;
mod firewalls;
mod health_gates;
mod hold;
mod ips_dns_and_volumes;
pub mod lost_site;
mod move_volumes;
mod nodes;
pub mod objects;
mod order;
mod placed_volumes;
mod placement;
mod price;
pub mod rejoin_site;
mod remove_components;
mod render;
mod retire_or_replace;
mod route_dns;
mod sequence;
mod step;
mod take_out;
mod update_and_maintenance;
mod upgrade;
mod upgrade_binary;
mod user_data;

use std::collections::BTreeSet;

use ennead_components::{Component, Context, Options};
use ennead_model::plan::PLAN_FORMAT_VERSION;
use ennead_model::{Fingerprints, Fleet, Inventory, NodeName, NodeOrder, Plan};

use nodes::Standing;

pub use after_failure::{Failures, left_undone, repair_plan};
pub use disaster_recovery::{
    promote_plan, recover_etcd_plan, restore_plan, restores, switchover_plan, until_it_leads,
    write_alone_plan,
};
pub use doubt::is_only_doubt;
pub use down::down_plan;
pub use firewalls::{WantedFirewall, wanted_firewalls};
pub use move_volumes::move_volume_plan;
pub use placement::GROUP_SERVERS_MAX;
pub use render::render_plan;
pub use retire_or_replace::{RETIREMENT, needs_stock, replace_plan, with_departing};
pub use take_out::MAINTENANCE;
pub use update_and_maintenance::{
    UPDATE, maintenance_plan, node_by_node, reboot_plan, resize_plan, update_plan,
};
pub use upgrade::UPGRADE;
pub use user_data::user_data;

#[derive(Debug, Clone, Copy)]
pub struct PlanInput<'a> {
    /// The nodes of the spec.
    pub fleet: &'a Fleet,
    /// The options of all components.
    pub options: &'a Options,
    /// The system image of new servers.
    pub image: &'a str,
    /// What was observed.
    pub inventory: &'a Inventory,
    /// Fingerprints of everything that orders refer to. A public address is included once its
    /// server exists.
    pub fingerprints: &'a Fingerprints,
    /// Nodes, floating IPs and volumes that the operator allows to be destroyed, by their names in
    /// the cloud. For a node that stays: its backups, and the data of components that leave it.
    pub allow_destroy: &'a BTreeSet<NodeName>,
}

impl<'a> PlanInput<'a> {
    fn context(&self) -> Context<'a> {
        Context::observed(self.fleet, self.options, self.inventory)
    }
}

/// Returns the plan. If anything is blocked, its steps are only for information: the executor
/// refuses such a plan.
pub fn plan(input: &PlanInput<'_>) -> Plan {
    plan_with(input, ennead_components::ALL)
}

/// Returns a plan for all differences from the spec, for display. [`next_plan`] returns its parts
/// one after another. While nodes have another binary, the later parts are a forecast.
pub fn whole_plan(input: &PlanInput<'_>) -> Plan {
    let mut whole = plan(input);
    if upgrade::refuse(input).is_some() {
        return whole;
    }

    let installs = upgrade_binary::install_steps(input);
    whole.steps.retain(|step| installs.iter().all(|install| install.id != step.id));
    whole.steps.splice(..0, installs);

    let fleet = with_departing(input.fleet, input.inventory);
    for name in fleet.nodes.keys().filter(|name| !input.fleet.nodes.contains_key(*name)) {
        if !whole.steps.iter().any(|step| step.task.as_ref().is_some_and(|it| it.node == *name)) {
            whole.steps.extend(replace_plan(input, name).steps);
        }
    }

    whole.steps.extend(upgrade_binary::restart_plan(input).steps);
    whole.steps.extend(upgrade::workers_plan(input).steps);
    whole.steps.extend(upgrade::finish(input));
    whole.steps.extend(remove_components::leave_plan(input).steps);
    whole.steps.extend(move_volumes::gather_plan(input).steps);
    whole.steps.extend(resize_plan(input).steps);
    whole.steps.splice(..0, upgrade::begin(input));
    whole
}

/// Returns the next plan. While a node has another binary, it only installs this one, unless
/// something is blocked. If there is nothing else to do, it restarts daemons that run old code,
/// finishes an upgrade, removes components from nodes where the spec no longer has them, and brings
/// together volumes that an application now shares. After that, it changes server types, if
/// `may_switch_off` is true and no node is blocked.
pub fn next_plan(input: &PlanInput<'_>, may_switch_off: bool) -> Plan {
    let mut next = plan(input);
    let installs = upgrade_binary::install_steps(input);
    if !installs.is_empty() && next.blocked.is_empty() {
        next.steps = installs;
    }

    if next.is_empty() {
        next = upgrade_binary::restart_plan(input);
    }
    if next.is_empty() {
        next = upgrade::workers_plan(input);
    }
    if next.is_empty() {
        next.steps = upgrade::finish(input);
    }
    if next.is_empty() {
        next = remove_components::leave_plan(input);
    }
    if next.is_empty() {
        next = move_volumes::gather_plan(input);
    }

    if may_switch_off && next.is_empty() {
        let resize = resize_plan(input);
        if resize.blocked.is_empty() {
            next = resize;
        }
    }
    upgrade::labels_first(input, next)
}

/// Returns the orders that instances of these components need, in no particular sequence. The
/// inventory need not have other components.
pub fn needed_orders(input: &PlanInput<'_>, components: &[&'static Component]) -> Vec<NodeOrder> {
    let part = nodes::plan_nodes(input, &input.context(), components, &BTreeSet::new());
    part.needs.into_iter().map(|need| need.order).collect()
}

/// Like [`plan`], but with another list of components. Each must come after those that it depends
/// on.
pub fn plan_with(input: &PlanInput<'_>, components: &[&'static Component]) -> Plan {
    let mut plan = converge_plan(input, components);

    let fleet = with_departing(input.fleet, input.inventory);
    let departing = retire_or_replace::dropped(input.fleet, input.inventory);
    let departing = departing.filter_map(|(name, server)| {
        Some((retire_or_replace::heir(input, server), &fleet.node(name)?.name))
    });
    let departing: Vec<_> = departing.collect();

    // A new node that needs a departing server's address or volume waits until that server is gone.
    if departing.iter().any(|(heir, _)| heir.is_some()) {
        let mut before = input.fleet.clone();
        before.nodes.retain(|_, node| departing.iter().all(|(heir, _)| *heir != Some(node)));
        plan.steps = converge_plan(&PlanInput { fleet: &before, ..*input }, components).steps;
    }

    // Retire one node at a time, so that clusters learn their new size in between.
    if let Some((_, name)) = departing.iter().min_by_key(|(heir, _)| heir.is_none())
        && plan.steps.is_empty()
    {
        let retire = retire_or_replace::retire_plan(input, components, name);
        plan.steps = retire.steps;
        plan.blocked.extend(retire.blocked);
    }

    if let Some(refused) = upgrade::refuse(input) {
        // Other findings would only come from comparing with the wrong version.
        (plan.steps, plan.blocked) = (Vec::new(), vec![refused]);
    }
    plan
}

/// Returns how many plans it may take until the platform matches the spec. The first creates
/// servers and their components. The second handles nodes that did not answer before. Changing
/// server types takes one more, and the settings that depend on them another. Each server that is
/// removed takes two, and so does a new binary. The end of an upgrade takes two. The rest allows
/// for concurrent changes.
pub fn rounds_max(fleet: &Fleet, inventory: &Inventory) -> u32 {
    retire_or_replace::dropped(fleet, inventory).fold(12, |rounds, _| rounds + 2)
}

fn converge_plan(spec: &PlanInput<'_>, components: &[&'static Component]) -> Plan {
    let leaving = remove_components::leaving(spec, components);
    let mut blocked = remove_components::refuse(spec, components);

    let fleet = update_and_maintenance::current_fleet(spec, components);
    let input = &PlanInput { fleet: &fleet, ..*spec };
    let context = input.context();
    let cloud = cloud::plan_cloud(input);

    let mut nodes = nodes::plan_nodes(input, &context, components, &leaving);
    nodes.needs.retain(|need| need.is_worth_sending(spec) && !upgrade::postpones(spec, need));
    let is_ignored = |((_, node), standing): &(&(_, NodeName), &Standing)| {
        !spec.fleet.nodes.contains_key(node) && **standing != Standing::Working
    };
    nodes.ignored = nodes.standings.iter().filter(is_ignored).map(|(key, _)| key.clone()).collect();
    hold::hold_back(&mut nodes, components);

    let mut dropped = delete_servers::plan_dropped(spec, &context, components, &nodes, &cloud);
    blocked.extend(cloud.blocked.iter().cloned());
    blocked.append(&mut nodes.blocked);
    blocked.extend(dropped.blocked.iter().cloned());

    let (steps, refused) = ips_dns_and_volumes::plan_dropped_objects(spec, &cloud);
    // A node that has yet to hand over still uses its address and its volume.
    if fleet.nodes.len() == spec.fleet.nodes.len() {
        dropped.late.extend(steps);
    }
    blocked.extend(refused);

    let generation = input.inventory.generation().saturating_add(1);
    Plan {
        format_version: PLAN_FORMAT_VERSION,
        platform: input.fleet.platform.clone(),
        generation,
        steps: order::arrange(&context, components, generation, cloud, &nodes, dropped),
        blocked,
    }
}

/// Returns the conflicts in the cloud that block `up`. Needs neither the nodes' facts nor
/// fingerprints.
pub fn blocked_in_cloud(input: &PlanInput<'_>) -> Vec<ennead_model::Blocked> {
    cloud::plan_cloud(input).blocked
}
