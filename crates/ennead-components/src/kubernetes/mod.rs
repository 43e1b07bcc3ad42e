//! The control plane of Kubernetes: API server, controllers and scheduler. See `README.md`.
//! `ennead-kubernetes` observes it, and runs its actions.

mod access;
mod action;
mod admission;
pub mod apps;
mod check;
pub mod database_tls;
pub mod deploy_keys;
pub(crate) mod k3s;
pub mod minor;
pub mod placement;
pub mod plan;
pub mod pod_volumes;
mod secrets;
pub mod shell;
pub mod snapshot;
mod spec;
mod spread_timer;
pub mod status;
#[cfg(test)]
mod types_tests;
pub mod variables;

pub use access::{ADMIN, PUSHER, administrator, kubectl};
pub(crate) use access::{Login, program};
pub use action::Action;
pub use placement::has_standby;
pub use plan::{API_PORT, NODE_PORTS, SECRET};
pub use spec::{Distribution, Options};
pub use status::{Status, short_of_replicas};

use ennead_model::fleet::Prefix;
use ennead_model::{ComponentName, Node, components};

use crate::status::warnings;
use crate::{Component, Context, Declaration};

pub const NAME: &ComponentName = components::KUBERNETES;

/// Addresses of services inside the cluster. Like the addresses of pods, they are in the shared
/// address space of RFC 6598, which no private network of the cloud can use.
pub(crate) const SERVICES: &str = "100.127.0.0/16";

/// Addresses of pods and services.
pub fn cluster_prefix() -> Prefix {
    Prefix { address: std::net::Ipv4Addr::new(100, 64, 0, 0), bits: 10 }
}

/// Returns whether the distribution of Kubernetes is K3s.
pub(crate) fn is_k3s(context: &Context<'_>) -> bool {
    context.options.kubernetes.distribution == Distribution::K3s
}

pub static COMPONENT: Component = Component {
    after: &[components::WIREGUARD, components::DISKS, components::KUBERNETES_ETCD],
    check: check::check,
    // If the component left a node, workers would still use the node's address, and the cluster
    // would still list the node.
    can_leave: |_| false,
    kept_secrets: &[
        (
            k3s::TOKEN_SECRET,
            "K3s could not decrypt its own keys with a new token; inside the private network, the \
         token gives all rights in Kubernetes; only a new platform has another one",
        ),
        (
            k3s::JOIN_SECRET,
            "with a new one, K3s would refuse to start; it lets a worker join, and only inside the \
         private network",
        ),
    ],
    phased_secrets: &[plan::SECRET],
    warnings: warnings::<Status>,
    without: "applications are neither moved nor updated",
    ..Component::new(NAME, &declare)
};

fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    let mut declaration = plan::declare(context, node);
    spread_timer::declare(&mut declaration);
    declaration
}
