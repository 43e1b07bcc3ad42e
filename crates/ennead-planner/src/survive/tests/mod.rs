//! Tests which losses layouts survive.

mod entries;
mod reactions;
mod services;
mod table;

use ennead_components::Options;

use super::*;

/// Creates a layout of unnamed servers, from the site of each and the servers of each component.
pub(super) fn layout(
    sites: &[usize],
    voters: &[usize],
    members: &[usize],
    balancers: &[usize],
    synchronous: usize,
) -> Layout {
    let set = |indexes: &[usize]| indexes.iter().copied().collect::<Servers>();
    let count = sites.iter().max().map_or(0, |most| most + 1);
    let at = |site: usize| (0..sites.len()).filter(|index| sites[*index] == site).collect();
    Layout {
        names: (0..sites.len()).map(|index| format!("n{index}").parse().unwrap()).collect(),
        sites: (0..count).map(|site| (format!("s{site}").parse().unwrap(), at(site))).collect(),
        all: (0..sites.len()).collect(),
        voters: set(voters),
        members: set(members),
        poolers: set(members),
        balancers: set(balancers),
        guards: Servers::NONE,
        fencers: Servers::NONE,
        address_movers: Servers::NONE,
        synchronous,
        settings: Settings::of(&Options::default()),
        services: Vec::new(),
        pods: Pods::default(),
        entries: Vec::new(),
        unsynced_s: std::collections::BTreeMap::new(),
    }
}
