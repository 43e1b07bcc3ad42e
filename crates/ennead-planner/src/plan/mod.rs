//! Compares the spec with the observed state, and plans the steps to take. The executor makes no decisions.
//!
//! ```text
//! fleet + options ──► cloud.rs ──► missing objects, servers that differ
//!                   firewalls.rs ► what is open to the internet
//! inventory ────────► nodes.rs ──► which component on which node needs a new order, and why
//!                     hold.rs  ──► what must wait while a node does not answer
//!                     order.rs ──► what waits for what, gates, risks, deadlines
//!                     dropped.rs ► servers that the spec no longer has
//!                     leave.rs ──► components that the spec no longer has on a node
//!                     entries.rs ► floating IPs, names, volumes and backups
//!                     price.rs ──► what replacing a server costs
//!                     doubt.rs ──► whether to observe again before the steps
//! ```
//!
//! `operate.rs` plans operations that take one node after another out of use: maintenance, updates and other server
//! types. `recover.rs` plans the recovery of lost data.
//!
//! Pure: the same input gives the same plan. A node that does not answer gets only a step that waits
//! until it can be reached; the next plan decides what it needs. So the response to every crash and
//! every uncertainty is the same: observe and plan again.

mod cloud;
mod doubt;
mod down;
mod dropped;
mod entries;
mod firewalls;
mod hold;
mod leave;
mod nodes;
pub mod objects;
mod operate;
mod order;
mod placement;
mod price;
mod recover;
mod render;
mod step;
mod user_data;

use std::collections::BTreeSet;

use ennead_components::{Component, Context, Options};
use ennead_model::plan::PLAN_FORMAT_VERSION;
use ennead_model::{Fingerprints, Fleet, Inventory, NodeName, Plan};

pub use doubt::is_only_doubt;
pub use down::down_plan;
pub use firewalls::{WantedFirewall, wanted_firewalls};
pub use operate::{MAINTENANCE, UPDATE, maintenance_plan, node_by_node, resize_plan, update_plan};
pub use placement::GROUP_SERVERS_MAX;
pub use recover::{promote_plan, recover_etcd_plan, restore_plan, restores, until_it_leads};
pub use render::render_plan;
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
    /// Fingerprints of everything that orders refer to. A public address is included once its server
    /// exists.
    pub fingerprints: &'a Fingerprints,
    /// Nodes, floating IPs and volumes that the operator allows to be destroyed, by their names in the
    /// cloud. For a node that stays: its backups, and the data of components that leave it.
    pub allow_destroy: &'a BTreeSet<NodeName>,
}

/// Returns the plan. If anything is blocked, its steps are only for information: the executor refuses such a plan.
pub fn plan(input: &PlanInput<'_>) -> Plan {
    plan_with(input, ennead_components::ALL)
}

/// Returns a plan for all differences from the spec, for display. [`next_plan`] returns its parts one after another.
pub fn whole_plan(input: &PlanInput<'_>) -> Plan {
    let mut whole = plan(input);
    whole.steps.extend(leave::leave_plan(input).steps);
    whole.steps.extend(resize_plan(input).steps);
    whole
}

/// Returns the next plan. If there is nothing else to do, it removes components from nodes where the spec no longer has
/// them. After that, it changes server types, if `may_switch_off` is true and no node is blocked.
pub fn next_plan(input: &PlanInput<'_>, may_switch_off: bool) -> Plan {
    let mut next = plan(input);
    if next.is_empty() {
        next = leave::leave_plan(input);
    }
    if !may_switch_off || !next.is_empty() {
        return next;
    }
    let resize = resize_plan(input);
    if resize.blocked.is_empty() { resize } else { next }
}

/// Like [`plan`], but with another list of components. Each must come after those that it depends on.
pub fn plan_with(input: &PlanInput<'_>, components: &[&'static Component]) -> Plan {
    let leaving = leave::leaving(input, components);
    let mut blocked = leave::refuse(input, components);
    let fleet = operate::as_it_is(input, components);
    let input = &PlanInput { fleet: &fleet, ..*input };
    let context = Context { fleet: &fleet, options: input.options, inventory: input.inventory };
    let cloud = cloud::plan_cloud(input);
    let mut nodes = nodes::plan_nodes(input, &context, components, &leaving);
    hold::hold_back(&mut nodes, components);
    let mut dropped = dropped::plan_dropped(input, &context, components, &nodes, &cloud);
    blocked.extend(cloud.blocked.iter().cloned());
    blocked.append(&mut nodes.blocked);
    blocked.extend(dropped.blocked.iter().cloned());
    let (steps, refused) = entries::plan_dropped_beside(input);
    dropped.late.extend(steps);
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

/// Returns what in the cloud blocks `up`. Needs neither the nodes' facts nor fingerprints.
pub fn blocked_in_cloud(input: &PlanInput<'_>) -> Vec<ennead_model::Blocked> {
    cloud::plan_cloud(input).blocked
}
