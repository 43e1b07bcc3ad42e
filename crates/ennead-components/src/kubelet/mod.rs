//! A Kubernetes worker: kubelet, containerd, and the network and DNS of its pods. See `README.md`.

mod capacity;
mod check;
mod disk;
mod k3s;
mod name_servers;
mod network;
mod observe;
mod plan;
mod spec;

pub use capacity::Room;
pub(crate) use plan::{KUBELET, METRICS_PORT};
pub use spec::Options;

use ennead_model::{ComponentName, Node, Notice, components};

use crate::notice::when;
use crate::status::{observed, warnings};
use crate::{Component, Context, Declaration};

pub const NAME: &ComponentName = components::KUBELET;
/// How many lines a second each application may log on one worker, apart from bursts.
pub const LOG_LINES_PER_S: u64 = 250;
/// Has the number of lines that each application has lost to that limit, as JSON.
pub const DROPPED_LINES_PATH: &str = "/run/ennead-containers/counts/dropped.json";

pub static COMPONENT: Component = Component {
    // Pods reach the database through the pooler.
    after: &[
        components::WIREGUARD,
        components::MESH,
        components::DISKS,
        components::KUBERNETES,
        components::POOLER,
        components::CACHE_PROXY,
        components::VALKEY,
    ],
    check: check::check,
    observe: |host| observed(observe::observe(host)),
    warnings: warnings::<observe::Status>,
    // If the component left a node, the pods' containers and networks would stay behind.
    can_leave: |_| false,
    // The disk's reserve depends on the other components, and without the option, so does the
    // pods' memory.
    offers: &|context, node| {
        plan::declare(context, node, context.options.kubelet.pods_memory_mib.unwrap_or(0), 0)
    },
    constants: |context, node, to| {
        to.add("ennead_disk_reserve_bytes", &[], disk::reserve_mib(context, node) << 20);
    },
    without: "all applications pause",
    // Pods keep running, but their network, DNS or readiness may pause.
    notices: Some(|_, changes| {
        let pauses = !changes.restarts.is_empty() || !changes.stops.is_empty();
        when(pauses, Notice::Wait("applications".to_owned()))
    }),
    ..Component::new(NAME, &declare)
};

/// Declares the component. Its pods get the memory that the spec sets, or else what other
/// components leave.
fn declare(context: &Context<'_>, node: &Node) -> Declaration {
    plan::declare(
        context,
        node,
        plan::pods_limit_mib(context, node),
        disk::reserve_mib(context, node),
    )
}
