//! Patroni's settings that live in etcd and are the same for all members.
//!
//! A new cluster gets them from Patroni's settings file, which is YAML and can contain JSON. The
//! action `configure` applies them to a running cluster.

use std::collections::BTreeMap;

use ennead_model::Node;
use serde_json::{Value, json};

use super::connection_limits::before_login::{Limits, STREAMS_MAX};
use super::spec::Slot;
use super::wal_limits::WalLimits;
use super::{NAME, strict};
use crate::Context;
use crate::wal_archive::{ARCHIVE_COMMAND, has_repository};

/// How many bytes a replica may lag behind and still be promoted: practically unlimited. The
/// synchronous mode protects acknowledged commits, and a primary that dies during a bulk load is
/// far ahead with writes that were never acknowledged.
const LAG_BYTES_MAX: u64 = 1 << 50;
/// Seconds after which a primary that is demoted in synchronous mode is killed.
const PRIMARY_STOP_TIMEOUT_S: u32 = 10;
/// Settings that a spec may change, but that Patroni takes only from the cluster's settings, each
/// with its default.
const OF_CLUSTER: [(&str, &str); 4] = [
    ("max_locks_per_transaction", "64"),
    ("max_prepared_transactions", "0"),
    ("max_worker_processes", "16"),
    ("track_commit_timestamp", "off"),
];
/// Maximum time until a write is archived, even if its WAL segment is not full.
const ARCHIVE_TIMEOUT: &str = "60s";

/// Returns the cluster's settings.
pub(super) fn cluster_settings(context: &Context<'_>) -> Value {
    let options = &context.options.postgres;
    // Archiving is on even without backups, because turning it on later requires a restart of
    // PostgreSQL.
    let bucket = context.options.backup.bucket_in(context.fleet);
    let (archive_command, archive_timeout) = if has_repository(context.fleet, bucket) {
        (ARCHIVE_COMMAND, ARCHIVE_TIMEOUT)
    } else {
        ("/bin/true", "0")
    };

    let slot = |slot: &Slot| json!({ "type": "logical", "database": slot.database, "plugin": slot.plugin.as_deref().unwrap_or("pgoutput") });
    let logical = options.slots.iter().map(|(name, it)| (name.clone(), slot(it)));
    // Every instance keeps the WAL that another member lacks, however long that one is away.
    let members =
        context.fleet.running(NAME).map(|it| (slot_name(it), json!({ "type": "physical" })));
    let slots: BTreeMap<_, _> = logical.chain(members).collect();
    let (limits, wal) = (Limits::of(context), WalLimits::of(context));

    let mut settings = json!({
        "slots": slots,
        // Otherwise, Patroni drops the slots that it does not know. `ennead-slots.service` drops
        // those that were removed from the spec.
        "ignore_slots": [{ "type": "logical" }],
        // The slot of a member that has left the spec goes as soon as the member does.
        "member_slots_ttl": 0,
        "ttl": options.ttl_s,
        "loop_wait": options.loop_wait_s,
        "retry_timeout": options.retry_timeout_s,
        "primary_start_timeout": 0,
        "primary_stop_timeout": PRIMARY_STOP_TIMEOUT_S,
        "maximum_lag_on_failover": LAG_BYTES_MAX,
        "check_timeline": true,
        "failsafe_mode": true,
        "synchronous_mode": "quorum",
        "synchronous_node_count": options.synchronous_node_count,
        "postgresql": {
            "use_pg_rewind": true,
            "use_slots": true,
            "parameters": {
                "archive_command": archive_command,
                "archive_mode": "on",
                "archive_timeout": archive_timeout,
                "hot_standby": "on",
                "max_connections": limits.max_connections,
                "max_replication_slots": STREAMS_MAX,
                "max_slot_wal_keep_size": format!("{}GB", wal.kept_gib),
                "max_wal_senders": limits.max_wal_senders,
                "max_wal_size": format!("{}GB", wal.between_checkpoints_gib),
                "wal_level": "logical",
                "wal_log_hints": "on",
            },
        },
    });

    if context.fleet.running(NAME).count() == 1 {
        settings[strict::SETTING] = false.into();
    }
    for (name, default) in OF_CLUSTER {
        let value = options.settings.get(name).map(text);
        settings["postgresql"]["parameters"][name] = value.as_deref().unwrap_or(default).into();
    }
    settings
}

/// Returns the name that Patroni gives to a member's slot.
pub(super) fn slot_name(member: &Node) -> String {
    member.name.as_str().replace('-', "_")
}

/// Returns the settings of the spec that belong in each instance's own file, with their values as
/// text.
pub(super) fn own_settings<'a>(context: &Context<'a>) -> Vec<(&'a str, String)> {
    let all =
        context.options.postgres.settings.iter().map(|(name, value)| (name.as_str(), text(value)));
    all.filter(|(name, _)| OF_CLUSTER.iter().all(|(other, _)| name != other)).collect()
}

/// Returns a value as PostgreSQL shows it.
pub(super) fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Bool(is_on) => (if *is_on { "on" } else { "off" }).to_owned(),
        other => other.to_string(),
    }
}
