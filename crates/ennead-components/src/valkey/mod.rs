//! The caches: for each a Valkey primary with replicas, and Sentinel for failover. See `README.md`.

mod action;
mod apply;
mod caches;
mod check;
mod instance;
mod lost_disk;
mod observe;
mod plan;
mod spec;

pub use action::Action;
pub use caches::cache_secret;
pub use caches::{ADMIN_SECRET, Cache, NAME_VARIABLE, caches, is_cache_secret};
pub(crate) use caches::{PROBE_SECRET, host, variables};
pub use instance::console;
pub use observe::leads;
pub use plan::forget_primaries;
pub use spec::{EVICTIONS, Options};

use ennead_model::{ComponentName, components};

use crate::notice::each;
use crate::status::{observed, warnings};
use crate::{Component, Context};

pub const NAME: &ComponentName = components::VALKEY;
/// Minimum number of nodes for failover: after the loss of one, a majority is left.
const QUORUM_NODES: usize = 3;

/// Returns how many replicas the primary needs to accept writes. With three nodes or more, a
/// primary that is cut off from the majority therefore soon stops accepting them.
pub(crate) fn replicas_least(context: &Context<'_>) -> usize {
    let nodes = context.fleet.running(NAME).count();
    if nodes < QUORUM_NODES { 0 } else { (nodes - 1) / 2 }
}

/// Returns the memory of all caches on a node, in MiB. There is always room for the first.
fn memory_mib(context: &Context<'_>) -> u32 {
    let count = u32::try_from(caches(context.fleet).len()).unwrap_or(u32::MAX);
    context.options.valkey.memory_mib.saturating_mul(count.max(1))
}

pub static COMPONENT: Component = Component {
    // The proxies must know an instance before it can become the primary, and have a password
    // before the instances ask for it.
    after: &[components::BASE, components::WIREGUARD, components::DISKS, components::CACHE_PROXY],
    check: check::check,
    has_leader: true,
    new_instance_may_lead: true,
    phased_secrets: &[ADMIN_SECRET, PROBE_SECRET],
    observe: |host| observed(observe::observe(host)),
    warnings: warnings::<observe::Status>,
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    without: "the cache pauses and starts empty",
    topics: |context, _| each("cache", caches(context.fleet).iter().map(|it| &it.name)),
    notices: Some(caches::notices),
    ..Component::new(NAME, &plan::declare)
};
