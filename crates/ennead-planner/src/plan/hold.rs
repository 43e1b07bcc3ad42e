//! Holds back changes that must wait while a node does not answer.
//!
//! A node that does not answer may run a healthy member of a quorum, a broken one or none. Until it
//! answers, working members of that quorum are not changed, no member is added, and no new cluster
//! is started, because the node may already be part of one. A clearly broken member is still
//! repaired, because that cannot make things worse. If no member is healthy, each may look broken
//! merely for lack of a majority, so a member is only sent an order that it has already completed.
//! Components that depend on a held one wait too.

use std::collections::BTreeSet;

use ennead_components::Component;

use ennead_model::{ComponentName, components};

use super::nodes::{Need, NodesPart};

/// Returns whether the nodes of a platform in use are about to send through tunnels within their
/// site. One that missed this would come back cut off from its neighbours.
fn starts_mesh_in_use(part: &NodesPart, component: &ComponentName) -> bool {
    component == components::MESH
        && !part.established.contains(components::MESH)
        && part.established.contains(components::HAPROXY)
}

/// Removes needs that have to wait, and records their components as held.
pub(super) fn hold_back(part: &mut NodesPart, components: &[&'static Component]) {
    // Held components, and those that depend on them.
    let mut waiting: BTreeSet<&'static ComponentName> = BTreeSet::new();
    for component in components {
        let name = component.name;
        let needs_all = part.exclusive.contains(name) || starts_mesh_in_use(part, name);
        let silent = needs_all && part.unanswered_by_component.contains_key(name);
        let depends_on_held = component.after.iter().any(|earlier| waiting.contains(earlier));
        if !silent && !depends_on_held {
            continue;
        }

        let established = part.established.contains(name);
        let before = part.needs.len();
        let needs = std::mem::take(&mut part.needs);
        let may_proceed = |need: &Need| {
            need.component.name != name || (established && part.is_plain_repair(need))
        };
        let needs = needs.into_iter().filter(may_proceed).collect();
        part.needs = needs;

        if part.needs.len() < before {
            part.held.insert(name);
        }
        if depends_on_held || part.needs.len() < before {
            waiting.insert(name);
        }
    }
}
