//! The cache: a Valkey primary with replicas, and Valkey Sentinel for failover. See `README.md`.

mod apply;
mod check;
mod observe;
mod plan;
mod spec;
mod users;

pub use plan::console;
pub use spec::Options;
pub use users::ADMIN_SECRET;
pub(crate) use users::cache_secret;
pub(crate) use users::host;
pub(crate) use users::variables;

use crate::{Component, Context};

pub const NAME: &str = "valkey";
/// The port of Valkey, and of the load balancer on each worker that leads to it.
pub const PORT: u16 = 6379;
/// Minimum number of nodes for failover: after the loss of one, a majority is left.
const QUORUM_NODES: usize = 3;

/// Returns how many replicas the primary needs to accept writes. With three nodes or more, a primary that is cut off
/// from the majority therefore soon stops accepting them.
pub(crate) fn replicas_least(context: &Context<'_>) -> usize {
    let nodes = context.fleet.running(NAME).count();
    if nodes < QUORUM_NODES { 0 } else { (nodes - 1) / 2 }
}

pub static COMPONENT: Component = Component {
    after: &["base", "wireguard", "disks"],
    check: check::check,
    has_leader: true,
    kept_secrets: &[(
        ADMIN_SECRET,
        "nodes must first accept the new one; it changes with the certificate authority: `ennead certs rotate --ca`",
    )],
    observe: |host| Box::pin(observe::observe(host)),
    warnings: observe::warnings,
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    without: "the cache pauses and starts empty",
    ..Component::new(NAME, &plan::declare)
};
