//! What PostgreSQL, its two connection poolers and the ways to them agree on.

/// The load balancers' port for reads, which connects to the replicas.
pub const READ_PORT: u16 = 5001;
/// Their port for writes without the pooler: sessions keep their locks, settings and notifications.
pub const DIRECT_PORT: u16 = 5002;
/// The port for clients of `pgbouncer`, which runs beside each instance.
pub(crate) const PGBOUNCER_PORT: u16 = 6432;
/// The port of `pooler` on which a database node holds its clients, for as long as the node's
/// connection is open.
pub(crate) const HOLD_PORT: u16 = 5005;
/// The system user of `pooler`, and the role that looks up the passwords of applications. No
/// database can have this name.
pub(crate) const USER: &str = "ennead-pooler";
