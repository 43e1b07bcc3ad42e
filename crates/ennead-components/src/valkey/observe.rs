//! Observes of which caches this node has the primary.

use ennead_host::Host;
use ennead_model::Observation;
use futures::future::try_join_all;

use super::Cache;
use super::instance::{Local, Seen};
use crate::component::{ComponentError, Facts, Observed};

/// The fact with the caches whose primary is here.
const PRIMARY_OF: &str = "primary_of";
/// The fact with those of them that are nearly full.
const FULL: &str = "full";

pub(super) async fn observe(host: &dyn Host) -> Result<Observed, ComponentError> {
    let local = Local::new(host).await?;
    let caches = &local.nodes.caches;
    let seen = try_join_all(caches.iter().map(|cache| local.inspect_own(cache))).await?;

    let led = || caches.iter().zip(&seen).filter(|(_, seen)| seen.is_primary);
    let names = |pick: fn(&Seen) -> bool| {
        let picked = led().filter(|(_, seen)| pick(seen)).map(|(cache, _)| cache.name.as_str());
        picked.collect::<Vec<_>>().join(",")
    };
    let replicas = led().map(|(_, seen)| seen.replicas).min();
    let facts = [
        (PRIMARY_OF, names(|_| true)),
        (FULL, names(|seen| seen.is_full)),
        ("replicas", replicas.map(|count| count.to_string()).unwrap_or_default()),
    ];
    let facts = facts.into_iter().filter(|(_, value)| !value.is_empty());

    let role = if replicas.is_some() { "primary" } else { "replica" };
    Ok(Observed {
        role: (!caches.is_empty()).then(|| role.to_owned()),
        facts: facts.map(|(name, value)| (name.to_owned(), value)).collect(),
        ..Observed::default()
    })
}

/// Returns whether the observed node has a cache's primary. Its role only says that it has some.
pub fn leads(seen: &Observation, cache: &Cache) -> bool {
    seen.facts.get(PRIMARY_OF).is_some_and(|names| names.split(',').any(|it| it == cache.name))
}

pub(super) fn warnings(_node: &str, facts: &Facts) -> Vec<String> {
    let full = |name| {
        format!(
            "the cache of {name} is full, so its keys are evicted or its writes fail; raise \
             `memory_mib` of [components.valkey], or let {name} store less"
        )
    };
    facts.get(FULL).into_iter().flat_map(|names| names.split(',')).map(full).collect()
}
