//! Options of PostgreSQL and Patroni.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Options of PostgreSQL and Patroni. The failover settings depend on each other. They must follow
/// Patroni's rule `loop_wait + 2 * retry_timeout <= ttl`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Major version. Default 17, the distribution's. Effect of a change: refused; a major upgrade
    /// requires a migration.
    pub version: u32,
    /// Lease of the primary in seconds: how long it may be silent before it is replaced. Default
    /// 20, the minimum that Patroni accepts. Effect of a change: nothing restarts.
    pub ttl_s: u32,
    /// Seconds between two checks of the cluster. Default 2: a crash is noticed within this time.
    /// Effect of a change: nothing restarts.
    pub loop_wait_s: u32,
    /// How long etcd or PostgreSQL may fail to answer before a primary steps down, in seconds.
    /// Default 7: two retries and a loop of 2 s leave 4 s of the lease as a margin. Effect of a
    /// change: nothing restarts.
    pub retry_timeout_s: u32,
    /// Number of replicas that must have a commit before it is acknowledged. Default 1: no data
    /// loss if any single node dies, without waiting for the farthest site. With 2, if there are 3
    /// instances, every commit waits for the farthest. Effect of a change: nothing restarts.
    pub synchronous_node_count: u32,
    /// Share of the node's memory for PostgreSQL's own cache, in percent. Default 25, as PostgreSQL
    /// recommends. Range 1 to 40. Effect of a change: restart, one instance after another.
    pub shared_buffers_percent: u32,
    /// Maximum number of connections to PostgreSQL; 0 computes it from the smallest instance's
    /// memory: 25 per GiB, 100 at least, 300 at most, since more only wait for each other. There
    /// can be many more clients: PgBouncer shares these connections among them. Effect of a change:
    /// restart, one instance after another.
    pub connections_max: u32,
    /// How many of these connections a database may have, by its name. Default: the applications'
    /// databases share four fifths, by the memory of their replicas. Effect of a change: reload.
    pub connections: BTreeMap<String, u32>,
    /// Extensions to install, besides those of applications. Effect of a change: some need a
    /// restart, one instance after another.
    pub extensions: BTreeSet<String>,
    /// Locales of the C library, such as `en_US.UTF-8`, for imported databases that sort by them.
    /// Effect of a change: nothing restarts.
    pub locales: BTreeSet<String>,
    /// PostgreSQL's own settings, by name. Effect of a change: reload, or restart if PostgreSQL
    /// needs it.
    pub settings: BTreeMap<String, Value>,
    /// For each database, the tables whose reads and writes by applications are audited too, such
    /// as `shop = ["contacts", "billing.cards"]`. Each such statement is a line in the logs. Effect
    /// of a change: reload.
    pub audit: BTreeMap<String, BTreeSet<String>>,
    /// Slots for logical replication that survive a failover, by name. Effect of a change: a new
    /// one restarts the replicas; a removed one is dropped on all instances.
    pub slots: BTreeMap<String, Slot>,
    /// Size of an additional disk (a Hetzner volume) for each instance, in GB. Default 0: the data
    /// is on the server's own disk, which is faster. Effect of a change: the data moves there, one
    /// instance after another, and stays there. Growing needs no restart.
    pub disk_gb: u32,
    /// The size that the databases are expected to reach, in GB. `check` compares it with the room
    /// for data and backups, and says how long copies take. Effect of a change: a node whose own
    /// disk is too small for the restore test gets an additional one (a Hetzner volume), which
    /// grows with this number.
    pub expected_gb: u32,
}

/// A slot for logical replication.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Slot {
    /// The database whose changes it delivers.
    pub database: String,
    /// The output plugin. Default `pgoutput`, which subscriptions and Debezium use.
    pub plugin: Option<String>,
}

impl Options {
    /// Returns each audited table as `DATABASE.SCHEMA.TABLE`.
    pub(super) fn audited_tables(&self) -> Vec<String> {
        let mut all = Vec::new();
        for (database, tables) in &self.audit {
            for table in tables {
                let schema = if table.contains('.') { "" } else { "public." };
                all.push(format!("{database}.{schema}{table}"));
            }
        }
        all
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            version: 17,
            ttl_s: 20,
            loop_wait_s: 2,
            retry_timeout_s: 7,
            synchronous_node_count: 1,
            shared_buffers_percent: 25,
            connections_max: 0,
            connections: BTreeMap::new(),
            extensions: BTreeSet::new(),
            locales: BTreeSet::new(),
            settings: BTreeMap::new(),
            audit: BTreeMap::new(),
            slots: BTreeMap::new(),
            disk_gb: 0,
            expected_gb: 0,
        }
    }
}
