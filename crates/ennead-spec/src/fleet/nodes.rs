//! Nodes: the machines, each in a site and a tier, with exceptions where one differs.

use std::borrow::Borrow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use ennead_model::suggest::did_you_mean;
use ennead_model::{Catalogue, ComponentName, Finding, Fleet, Node, NodeName, Tier};

use super::addresses::read_address;
use super::named;
use super::server_types::{check_sold, find_server_type};
use super::tiers::read_components;
use crate::text::Section;

/// The components that a node removes from those of its tier, and the place of this list in the
/// spec.
pub(crate) struct Exceptions {
    pub(crate) remove: BTreeSet<ComponentName>,
    pub(crate) remove_place: String,
}

/// What a node can refer to.
struct FleetContext<'a, 'd, 't> {
    fleet: &'a Fleet,
    catalogue: &'a Catalogue,
    root: &'a Section<'d, 't>,
}

/// Reads the table of nodes into a fleet that already has its sites and tiers. Returns the nodes'
/// exceptions, and whether all nodes are valid.
pub(crate) fn read_nodes(
    root: &Section<'_, '_>,
    section: &Section<'_, '_>,
    fleet: &mut Fleet,
    catalogue: &Catalogue,
) -> (BTreeMap<NodeName, Exceptions>, bool) {
    let mut exceptions = BTreeMap::new();
    let mut taken = BTreeMap::new();
    let entries = section.sections();
    let count = entries.len();

    for (name, entry) in entries {
        let context = FleetContext { fleet, catalogue, root };
        if let Some((node, exception)) = read_node(name, &entry, &context, &mut taken) {
            exceptions.insert(node.name.clone(), exception);
            fleet.nodes.insert(node.name.clone(), node);
        }
    }

    let all_valid = fleet.nodes.len() == count;
    (exceptions, all_valid)
}

fn read_node(
    name: &str,
    entry: &Section<'_, '_>,
    context: &FleetContext<'_, '_, '_>,
    taken: &mut BTreeMap<Ipv4Addr, NodeName>,
) -> Option<(Node, Exceptions)> {
    let catalogue = context.catalogue;
    let name = named(entry, NodeName::new(name));
    let site = member(context, entry, "site", "sites", &context.fleet.sites);
    let tier = member(context, entry, "tier", "tiers", &context.fleet.tiers);
    let address = read_address(entry, site, taken, name.as_ref());

    let own_type = entry.text("server_type");
    let server_type = match (own_type, tier) {
        (Some(own_type), _) => find_server_type(entry, own_type, catalogue),
        (None, Some(tier)) => catalogue.server_type(&tier.server_type),
        (None, None) => None,
    };
    if let (Some(server_type), Some(site)) = (server_type, site) {
        let place = match (own_type, tier) {
            (None, Some(tier)) => format!("tiers.{}.server_type", tier.name),
            _ => entry.place("server_type"),
        };
        check_sold(entry, place, server_type, site, catalogue);
    }

    let add = read_components(entry, "add");
    let remove = read_components(entry, "remove");
    let backups = entry.boolean("backups");
    entry.finish();

    let (tier, site, server_type) = (tier?, site?, server_type?);
    check_exceptions(entry, tier, &add, &remove);
    let components = tier.components.union(&add).filter(|name| !remove.contains(*name)).cloned();
    let node = Node {
        name: name?,
        site: site.name.clone(),
        tier: tier.name.clone(),
        server_type: server_type.name.clone(),
        address: address?,
        memory_bytes: server_type.memory_bytes(),
        cores: server_type.cores,
        components: components.collect(),
        backups: backups.unwrap_or(tier.backups),
    };
    Some((node, Exceptions { remove, remove_place: entry.place("remove") }))
}

/// Returns the site or tier that a node names. If it is in the text but invalid, it already has a
/// finding, and is not reported as missing.
fn member<'f, N: Ord + AsRef<str> + Borrow<str>, T>(
    context: &FleetContext<'_, '_, '_>,
    entry: &Section<'_, '_>,
    key: &'static str,
    table: &'static str,
    members: &'f BTreeMap<N, T>,
) -> Option<&'f T> {
    let example = members.keys().next().map_or("NAME", AsRef::as_ref);
    let name = entry.required_text(key, example)?;
    let member = members.get(name);

    if member.is_none() && !context.root.holds(table, name) {
        let shown: String = name.chars().take(80).collect();
        let message = format!("there is no {key} {shown:?}");
        let hint = did_you_mean(name, table, members.keys().map(AsRef::as_ref));
        let finding = Finding::error(&format!("unknown-{key}"), entry.place(key), message);
        entry.note(finding.hint(hint));
    }
    member
}

/// Reports exceptions that change nothing: the operator probably meant something else.
fn check_exceptions(
    entry: &Section<'_, '_>,
    tier: &Tier,
    add: &BTreeSet<ComponentName>,
    remove: &BTreeSet<ComponentName>,
) {
    let warn = |key: &str, what: &str, component: &ComponentName| {
        let message = format!("changes nothing: tier {} {what} {component}", tier.name);
        entry.note(Finding::warning("exception-idle", entry.place(key), message));
    };
    add.intersection(&tier.components).for_each(|name| warn("add", "has", name));
    remove.difference(&tier.components).for_each(|name| warn("remove", "does not have", name));
}
