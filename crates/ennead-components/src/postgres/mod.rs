//! The database: PostgreSQL under Patroni. See `README.md`.

mod action;
mod apply;
mod backup_forecast;
mod catch_up;
mod check;
mod checksums;
mod client;
pub mod collation;
mod connection_limits;
mod copy;
pub mod drill;
pub mod extensions;
mod home;
mod hung_replay;
mod kept;
mod late;
mod members;
mod memory;
mod metrics;
mod notices;
mod observe;
mod patroni;
mod pause_for_switchover;
mod plan;
mod rejoin;
mod replay;
mod restart;
mod settings;
mod slots;
mod spec;
mod status;
mod storage;
mod strict;
mod survey;
mod tunnel;
mod unstarted;
mod vacuum;
mod wal_limits;

pub use action::{Action, HandOver};
pub(crate) use connection_limits::before_login::{COUNTED_PORT, Limits};
pub use connection_limits::lowered::{RunningShare, falling_shares, running_shares};
pub(crate) use connection_limits::per_database::Shares;
pub use connection_limits::per_database::shares;
pub use late::Late;
pub(crate) use memory::connections_max;
pub use observe::subscription_error;
pub use pause_for_switchover::{HeldClients, hold_clients};
pub use plan::{apply_settings, bootstrap, data_directory, program_directory};
pub use spec::Options;
pub use status::{Alone, Status};
pub use storage::volumes;
pub(crate) use tunnel::TUNNEL_PORT;
pub(crate) use wal_limits::WalLimits;

use ennead_database::superuser::LOGIN_DIGITS;
pub use ennead_database::superuser::PLATFORM;
use ennead_model::{ComponentName, components};

use crate::Component;
use crate::status::{observed, warnings};

pub use client::OWN_FUNCTIONS_ONLY;
pub use client::confined;
pub use client::confined_with;
pub use client::{
    idle_session, interactive_psql, log_in, query, query_in, query_platform, relay, request,
};
pub use plan::PATRONI;
pub use plan::USER;
pub(crate) use plan::add_software;

pub(crate) const NAME: &ComponentName = components::POSTGRES;
pub const PORT: u16 = 5432;
/// The port of Patroni's REST API.
pub(crate) const REST_PORT: u16 = 8008;
/// The directory of PostgreSQL's Unix socket, for local clients.
pub const SOCKET_DIRECTORY: &str = "/var/run/postgresql";
/// Prints `settled primary`, `settled replica` if it receives WAL, or nothing. A replica that
/// requests deleted WAL reconnects twice a second, so a connection counts only after a second.
const SETTLED_ROLE: &str = "SELECT CASE WHEN NOT pg_is_in_recovery() THEN 'settled primary' \
    WHEN EXISTS (SELECT FROM pg_stat_wal_receiver JOIN pg_stat_activity USING (pid) \
    WHERE status = 'streaming' AND backend_start < clock_timestamp() - interval '1 s') \
    THEN 'settled replica' END";
/// The application's database and role.
pub const APP: &str = "app";
/// The role with which the pooler looks up the passwords of other roles. It has no other rights.
pub(crate) const POOLER: &str = "pooler";
/// The role, and the system user, of pgBackRest's server on database nodes. No database can have
/// this name.
pub(crate) const BACKUP: &str = "ennead-backup";
/// Roles that the platform itself uses. No application gets one, and the pooler does not look them
/// up.
pub(crate) const RESERVED_ROLES: [&str; 6] =
    ["postgres", "replicator", "rewind", POOLER, "pgbouncer", APP];

/// Returns whether a name belongs to PostgreSQL, to the platform or to the roles of another
/// database, so that no database may have it.
pub fn is_reserved(name: &str) -> bool {
    let of_postgres = ["template0", "template1", "public", "none"];
    let of_supabase = ["anon", "authenticated", "authenticator", "service_role", "dashboard_user"];
    let is_login = |(_, end): (&str, &str)| {
        end == "migrate"
            || (end.len() == LOGIN_DIGITS && end.chars().all(|digit| digit.is_ascii_hexdigit()))
    };

    [&RESERVED_ROLES[..], &of_postgres, &of_supabase].concat().contains(&name)
        || ["pg_", "supabase_"].iter().any(|prefix| name.starts_with(prefix))
        || name.rsplit_once('_').is_some_and(is_login)
}

/// Returns whether the platform or Supabase manages a role's password.
pub fn is_platforms_role(role: &str) -> bool {
    RESERVED_ROLES.contains(&role) || role == "authenticator" || role.starts_with("supabase_")
}

/// The secret of the application's role.
pub(crate) const APP_SECRET: &str = "postgres-app";

pub static COMPONENT: Component = Component {
    after: &[components::BASE, components::WIREGUARD, components::DISKS, components::ETCD],
    check: check::check,
    has_leader: true,
    holds_data: true,
    observe: |host| observed(observe::observe(host)),
    warnings: warnings::<Status>,
    lasting_metrics: &[
        "ennead_checksum_",
        "ennead_collation_",
        "ennead_database_xid_",
        "ennead_sequence_",
        "ennead_setting_",
        "ennead_survey_",
    ],
    apply: Some(|host, verb, arguments| Box::pin(apply::apply(host, verb, arguments))),
    topics: notices::topics,
    notices: Some(notices::of),
    ..Component::new(NAME, &plan::declare)
};
