//! Observes which caches have their primary on this node.

use ennead_host::Host;
use ennead_model::{Observation, Role};
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};

use super::Cache;
use super::instance::Local;
use crate::component::ComponentError;
use crate::status::InstanceStatus;

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Status {
    /// How many caches there are.
    caches: usize,
    /// The caches whose primary is here.
    primary_of: Vec<String>,
    /// Those of them that are nearly full.
    full: Vec<String>,
    /// The fewest replicas that one of them has.
    replicas: Option<usize>,
}

pub(super) async fn observe(host: &dyn Host) -> Result<Status, ComponentError> {
    let local = Local::new(host).await?;
    let caches = &local.nodes.caches;
    let infos = try_join_all(caches.iter().map(|cache| local.inspect_own(cache))).await?;

    let replicas = infos.iter().filter(|info| info.is_primary).map(|info| info.replicas).min();
    let mut status = Status { caches: caches.len(), replicas, ..Status::default() };
    for (cache, info) in caches.iter().zip(infos).filter(|(_, info)| info.is_primary) {
        status.primary_of.push(cache.name.clone());
        if info.is_full {
            status.full.push(cache.name.clone());
        }
    }
    Ok(status)
}

/// Returns whether the observed node is known to have this cache's primary. The node's role only
/// says that it has the primary of some cache.
pub fn leads(observation: &Observation, cache: &Cache) -> bool {
    Status::of(observation).known().is_some_and(|it| it.primary_of.contains(&cache.name))
}

impl InstanceStatus for Status {
    fn role(&self) -> Option<Role> {
        let role = if self.primary_of.is_empty() { Role::Replica } else { Role::Primary };
        (self.caches > 0).then_some(role)
    }

    fn warnings(&self, _node: &str) -> Vec<String> {
        let full = |name| {
            format!(
                "the cache of {name} is full, so its writes may fail; raise `memory_mib` of \
                 [components.valkey], give it an `eviction` there, or let {name} store less"
            )
        };
        self.full.iter().map(full).collect()
    }
}
