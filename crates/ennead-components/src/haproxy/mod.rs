//! The load balancer in front of the database and of applications. See `README.md`.

mod api_keys;
mod availability;
mod check;
pub(crate) mod gate;
mod hosts;
mod limits;
mod notices;
mod plan;
mod public;
mod spec;
mod tables;
mod web;

pub use availability::{
    DATABASES_PATH, FAILURES_SOCKET, PROBE_PASSWORD_PATH, PROBED_PATH, VISITORS_METRICS_PATH,
    probed_routes,
};
pub use limits::Limits;
pub use plan::{DIRECT_PORT, READ_PORT, STATUS_PORT, WRITE_PORT};
pub use public::PUBLIC_UNIT;
pub use spec::Options;
pub use tables::{Server, Statistics, serves};
pub(crate) use web::PODS_PATH;
pub use web::{
    NO_APPLICATION, PUBLIC_PATH, PUBLIC_SOCKET, PUBLIC_STATUS_PORT, REPORT_MAP, THUMBPRINT_PATH,
    backends, entries, health_port, public_names, route_ports,
};

use ennead_model::{ComponentName, components};

use crate::Component;

pub(crate) const NAME: &ComponentName = components::HAPROXY;
/// The runtime socket of the database's HAProxy.
pub const SOCKET: &str = "/run/haproxy/admin.sock";
/// A Lua script for other instances of HAProxy, in place of `on-marked-down shutdown-sessions`.
pub(crate) const CUT_SESSIONS: &str = include_str!("templates/cut-sessions.lua");
/// A Lua script that pauses the checks of a backend's other servers while its primary passes them.
pub(crate) const PAUSE_CHECKS: &str = include_str!("templates/pause-checks.lua");
/// A Lua script that keeps reads away from replicas that are behind. It needs `fresh.cfg`.
pub(crate) const STEER_READS: &str = include_str!("templates/steer-reads.lua");

pub static COMPONENT: Component = Component {
    after: &[
        components::BASE,
        components::WIREGUARD,
        components::MESH,
        components::DISKS,
        components::POSTGRES,
        components::PGBOUNCER,
    ],
    check: check::check,
    host_name: |context| Some(crate::leaf::database_name(context)),
    without: "the database and the public address cannot be reached",
    offers: &plan::offers,
    topics: notices::topics,
    notices: Some(notices::of),
    ..Component::new(NAME, &plan::declare)
};
