//! Keeps clients that never finish their login from taking all connections.
//!
//! PostgreSQL gives a connection a slot before it asks for a password: a session's, or a WAL
//! sender's if the client requests one. Poolers ask for the password first. So the firewalls count
//! the connections that bypass the poolers, and PostgreSQL has extra room for all of those.

use crate::Context;
use crate::postgres::connections_max;

/// The port to which load balancers send applications' sessions. The node's firewall counts them,
/// and passes them on to PostgreSQL's own port, which replicas and poolers use.
pub(crate) const COUNTED_PORT: u16 = 5431;

/// Maximum number of replicas, base backups and subscribers that stream at the same time.
pub(crate) const STREAMS_MAX: u32 = 20;

/// Numbers of connections. They depend only on `connections_max`, because a change restarts
/// PostgreSQL.
pub(crate) struct Limits {
    /// More than the largest share of a database.
    pub(crate) for_one_pod: u32,
    /// For all connections that come through load balancers and bypass the poolers.
    pub(crate) direct: u32,
    /// PostgreSQL's settings of these names. `alerts.yml` and `dashboard.json` know that the first
    /// is 2.5 times `connections_max`.
    pub(crate) max_connections: u32,
    pub(crate) max_wal_senders: u32,
}

impl Limits {
    pub(crate) fn of(context: &Context<'_>) -> Self {
        let sessions = connections_max(context);
        let direct = sessions.saturating_add(sessions / 2);
        Self {
            for_one_pod: sessions,
            direct,
            max_connections: sessions.saturating_add(direct),
            max_wal_senders: STREAMS_MAX.saturating_add(direct),
        }
    }
}
