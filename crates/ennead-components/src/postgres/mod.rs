//! The database: PostgreSQL under Patroni. See `README.md`.

mod apply;
mod check;
pub mod drill;
mod memory;
mod metrics;
mod observe;
mod plan;
mod restart;
mod settings;
mod spec;

pub(crate) use memory::connections_max;
pub use spec::Options;

use crate::Component;

pub(crate) use apply::{OWN_FUNCTIONS_ONLY, query};
pub use apply::{interactive_psql, psql};
pub(crate) use plan::{PATRONI, USER, data_directory};

pub(crate) const NAME: &str = "postgres";
pub(crate) const PORT: u16 = 5432;
/// The port of Patroni's REST API.
pub(crate) const REST_PORT: u16 = 8008;
/// The directory of PostgreSQL's Unix socket, for local clients.
pub(crate) const SOCKET_DIRECTORY: &str = "/var/run/postgresql";
/// SQL expression: whether a replica receives WAL. A replica that requests deleted WAL reconnects twice a second, so a
/// connection counts only after a second.
pub(crate) const RECEIVES: &str = "EXISTS (SELECT FROM pg_stat_wal_receiver JOIN pg_stat_activity USING (pid) \
    WHERE status = 'streaming' AND backend_start < clock_timestamp() - interval '1 s')";
/// The application's database and role.
pub(crate) const APP: &str = "app";
/// The role with which the pooler looks up the passwords of other roles. It has no other rights.
pub(crate) const POOLER: &str = "pooler";
/// Roles that the platform itself uses. No application gets one, and the pooler does not look them up.
pub const RESERVED_ROLES: [&str; 6] =
    ["postgres", "replicator", "rewind", POOLER, "pgbouncer", APP];
/// The secret of the application's role.
pub(crate) const APP_SECRET: &str = "postgres-app";

/// Why the passwords between members are not rotated.
const BETWEEN_MEMBERS: &str = "replicas could not log in while nodes change one at a time; works only inside the private network";

pub static COMPONENT: Component = Component {
    after: &["base", "wireguard", "etcd"],
    check: check::check,
    holds_data: true,
    // See `docs/decisions/0009-password-rotation.md`.
    kept_secrets: &[
        ("postgres-superuser", BETWEEN_MEMBERS),
        ("postgres-replication", BETWEEN_MEMBERS),
        ("postgres-rewind", BETWEEN_MEMBERS),
    ],
    observe: |host| Box::pin(observe::observe(host)),
    warnings: observe::warnings,
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    ..Component::new(NAME, &plan::declare)
};
