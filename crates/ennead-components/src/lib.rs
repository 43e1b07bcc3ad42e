//! The components of a node: one directory for each, all with the same structure.
//!
//! A component declares what it needs on each node, as data computed from the fleet and its
//! options. Orders, certificates, firewall rules, metrics and the lab image's package list are
//! derived from these declarations. To add a component, add a directory, its `pub mod` line, one
//! line in [`components!`] below, and its name in [`ennead_model::components`]; no other code has
//! to change. `docs/design.md` says what each component must provide.
//!
//! `shared/` has the parts that components use, and they import no
//! component. Only [`orders`] is above the components. Components use each other in one direction,
//! and only through the items that `xtask/tests/tidy.rs` lists.

#[cfg(test)]
mod access_tests;
pub mod backup;
pub mod base;
pub mod cache_proxy;
#[cfg(test)]
mod component_action_tests;
pub mod disks;
pub mod elasticsearch;
pub mod etcd;
pub mod firewall;
pub mod guard;
pub mod haproxy;
pub mod heartbeats;
pub mod home;
pub mod journal;
pub mod keepalived;
pub mod kubelet;
pub mod kubernetes;
pub mod kubernetes_etcd;
pub mod logs;
pub mod mesh;
pub mod metrics;
pub mod orders;
pub mod pgbouncer;
pub mod pooler;
pub mod postgres;
pub mod prometheus;
pub mod registry;
mod shared;
pub mod tang;
pub mod valkey;
pub mod volume_backup;
pub mod volumes;
pub mod vpn;
pub mod wireguard;

pub use shared::{
    access, artifact, bucket, bypass, component, declaration, leaf, limits, liveness, processes,
    scripts, stall, status, supabase, wal_archive,
};
use shared::{
    action, cloud_token, component_action, memory, monitoring, notice, pooling, priority, render,
    secret, system_disk,
};

pub use cloud_token::holds_token;
pub use component::{Component, ComponentError, Context};
pub use component_action::{ComponentAction, Subject};
pub use declaration::{
    Certificate, Declaration, Disruption, Endpoint, Exporter, Interface, Peers, Port, Protocol,
    Usage,
};
pub use notice::{Topics, notices};
pub use orders::{RequiredCredentials, image_packages, order_for, wanted};
pub use priority::Priority;
pub use secret::{SecretKind, SecretRequest};
pub use status::InstanceStatus;

use ennead_model::Node;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Timeout for copying a whole database, in seconds: 10 TB at 20 MB/s. Copies that stop advancing
/// end much sooner: see [`stall`].
pub const COPY_DEADLINE_S: u32 = 7 * 24 * 3600;

/// The directory on a node in which a long action reports its progress: one line, in a file named
/// after its component.
pub const PROGRESS_DIR: &str = "/run/ennead-progress";

/// The address of DNS and of the cache on every node, for its own pods only.
pub const PODS_ADDRESS: &str = "169.254.20.10";

/// The empty options of a component without settings.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NoOptions {}

/// Generates the list of components and the options section of the spec from one list, in the order
/// in which components are applied.
macro_rules! components {
    ($($(#[$attribute:meta])* $module:ident),+ $(,)?) => {
        /// All components. Each comes after those that it depends on.
        pub static ALL: &[&Component] = &[$(&$module::COMPONENT),+];

        /// The options of every component: the `[components.NAME]` tables of a spec.
        #[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        #[serde(default, deny_unknown_fields)]
        pub struct Options {
            $(
                #[doc = concat!("Options of ", stringify!($module), ".")]
                $(#[$attribute])*
                pub $module: $module::Options,
            )+
        }
    };
}

components! {
    base,
    firewall,
    wireguard,
    mesh,
    vpn,
    tang,
    disks,
    etcd,
    postgres,
    pgbouncer,
    haproxy,
    keepalived,
    #[serde(rename = "cache-proxy")]
    cache_proxy,
    valkey,
    registry,
    #[serde(rename = "kubernetes-etcd")]
    kubernetes_etcd,
    kubernetes,
    pooler,
    kubelet,
    home,
    backup,
    #[serde(rename = "volume-backup")]
    volume_backup,
    volumes,
    logs,
    journal,
    elasticsearch,
    metrics,
    prometheus,
    heartbeats,
    guard,
}

/// Finds a component by name.
pub fn find(name: &str) -> Option<&'static Component> {
    ALL.iter().copied().find(|component| component.name.as_str() == name)
}

/// Returns whether a node runs the component: the node lists it, or every node runs it.
pub fn runs_on(component: &Component, context: &Context<'_>, node: &Node) -> bool {
    node.components.contains(component.name) || component.everywhere(context)
}

/// Returns the components of a node in the order in which they converge.
pub fn components_of(context: &Context<'_>, node: &Node) -> Vec<&'static Component> {
    ALL.iter().copied().filter(|component| runs_on(component, context, node)).collect()
}
