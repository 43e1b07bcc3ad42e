//! The state of the PostgreSQL cluster and of the guards, read in one transaction.
//!
//! If any part cannot be read, the whole read fails, because unreadable is not the same as empty.
//! Two cases are less strict, and both make the guard more cautious: a member whose own key is
//! invalid does not count as streaming, and standbys in a `sync` key of another leader do not
//! count.
//!
//! Source: Patroni 4.0, `patroni/dcs/etcd3.py` (leader, lease), `dcs/__init__.py` (`SyncState`,
//! `Member`), `ha.py` (`touch_member`).

use std::collections::BTreeSet;

use ennead_guard::intent::Stored;
use ennead_guard::may_fence::{ClusterSnapshot, SyncKey};
use ennead_guard::{Holder, Intent, LeaseId};
use ennead_model::NodeName;
use serde_json::Value;

use super::keys::KeyNames;
use crate::etcd::{Keys, Kv, Part, Txn, TxnAnswer};

// The position of each part in `read_txn` and in its answer.
const PATRONI_LEADER: usize = 0;
const SYNC: usize = 1;
const MEMBERS: usize = 2;
const CONFIG: usize = 3;
const GUARD_ELECTION: usize = 4;
const FENCES: usize = 5;
const INTENT: usize = 6;
const MAINTENANCE: usize = 7;

/// The result of one read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reading {
    /// The store's revision. All other fields are from this revision.
    pub(crate) revision: u64,
    /// The data for the guard's decisions.
    pub(crate) seen: ClusterSnapshot,
    /// The guards' election key.
    pub(crate) elected: Option<Elected>,
    /// The revision at which the record of a fence was last written; 0 if there is none.
    pub(crate) intent_revision: u64,
    /// The highest position in the WAL that a streaming replica reports, in bytes.
    pub(crate) wal: Option<u64>,
}

/// The guards' election key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Elected {
    /// Revision at which it was created: the term.
    pub(crate) created: u64,
    /// The lease that it is attached to.
    pub(crate) lease: LeaseId,
}

/// Returns the transaction that reads everything. Its order must match the positions above.
pub(crate) fn read_txn(keys: &KeyNames) -> Txn {
    Txn::reading(vec![
        Part::Range(Keys::One(keys.patroni_leader())),
        Part::Range(Keys::One(keys.sync())),
        Part::Range(Keys::Prefix(keys.members())),
        Part::Range(Keys::One(keys.config())),
        Part::Names(Keys::One(keys.guard_election())),
        Part::Names(Keys::Prefix(keys.fences())),
        Part::Range(Keys::One(keys.intent())),
        Part::Names(Keys::Prefix(keys.maintenance())),
    ])
}

/// Parses the answer to [`read_txn`].
///
/// # Errors
/// The key that cannot be read, and the reason.
pub(crate) fn parse_reading(answer: &TxnAnswer) -> Result<Reading, String> {
    let one = |part| answer.one(part);
    let all =
        |part| answer.range(part).ok_or_else(|| format!("part {part} of etcd's answer is missing"));

    let leader = holder(one(PATRONI_LEADER)?)?;
    let recent_fences = u32::try_from(all(FENCES)?.len()).unwrap_or(u32::MAX);
    let intent = one(INTENT)?;
    let seen = ClusterSnapshot {
        // The guard sets the time of the request.
        asked_ms: 0,
        sync: sync(one(SYNC)?, leader.as_ref())?,
        leader,
        streaming: all(MEMBERS)?.iter().filter_map(streaming).collect(),
        paused: paused(one(CONFIG)?)?,
        maintenance: !all(MAINTENANCE)?.is_empty(),
        recent_fences,
        intent: intent.map(parse_intent).transpose()?,
        // The daemon decides that.
        is_stalled: false,
    };
    let replicas = all(MEMBERS)?.iter().filter(|kv| streaming(kv).is_some());
    let position = |kv| json(kv, "a member's key").ok()?["xlog_location"].as_u64();

    Ok(Reading {
        revision: answer.header.revision.count(),
        seen,
        wal: replicas.filter_map(position).max(),
        elected: one(GUARD_ELECTION)?.map(elected),
        intent_revision: intent.map_or(0, |kv| kv.mod_revision.count()),
    })
}

/// Parses an election key.
pub(crate) fn elected(kv: &Kv) -> Elected {
    Elected { created: kv.create_revision.count(), lease: LeaseId(kv.lease.0) }
}

/// Parses Patroni's leader key.
///
/// # Errors
/// The value is not a member's name, or the key has no lease.
pub(crate) fn holder(kv: Option<&Kv>) -> Result<Option<Holder>, String> {
    let Some(kv) = kv else { return Ok(None) };
    let text = kv.value().ok_or("the leader key is not text")?;
    let member = NodeName::new(text)
        .map_err(|error| format!("the leader key is not a node's name: {error}"))?;

    if kv.lease.0 == 0 {
        return Err("the leader key has no lease".to_owned());
    }
    Ok(Some(Holder { member, lease: LeaseId(kv.lease.0) }))
}

/// Parses the record of a fence.
///
/// # Errors
/// The record is malformed.
pub(crate) fn parse_intent(kv: &Kv) -> Result<Intent, String> {
    let text = kv.value().ok_or("the guards' record is not text")?;
    let stored: Stored = serde_json::from_str(&text)
        .map_err(|error| format!("the guards' record is malformed: {error}"))?;
    Ok(stored.intent)
}

fn json(kv: &Kv, name: &str) -> Result<Value, String> {
    let text = kv.value().ok_or_else(|| format!("{name} is not text"))?;
    let value: Value =
        serde_json::from_str(&text).map_err(|error| format!("{name} is not JSON: {error}"))?;
    if value.is_object() { Ok(value) } else { Err(format!("{name} is not a JSON object")) }
}

fn sync(kv: Option<&Kv>, leader: Option<&Holder>) -> Result<SyncKey, String> {
    let name = "Patroni's sync key";
    let Some(kv) = kv else { return Ok(SyncKey::default()) };
    let value = json(kv, name)?;

    let quorum = match value.get("quorum") {
        None | Some(Value::Null) => 0,
        Some(number) => number
            .as_u64()
            .and_then(|number| u32::try_from(number).ok())
            .ok_or_else(|| format!("{name} has an invalid quorum"))?,
    };

    let mut standbys = BTreeSet::new();
    match value.get("sync_standby") {
        None | Some(Value::Null) => {}
        Some(Value::String(list)) => {
            for text in list.split(',').map(str::trim).filter(|text| !text.is_empty()) {
                let node = NodeName::new(text);
                standbys.insert(node.map_err(|error| format!("{name} has {text:?}: {error}"))?);
            }
        }
        Some(_) => return Err(format!("{name} has an invalid sync_standby")),
    }

    // The key is valid only for the leader that it names. Until a new leader has written its own,
    // the synchronous standbys are unknown.
    let named_leader = value.get("leader").and_then(Value::as_str);
    if leader.is_none_or(|holder| named_leader != Some(holder.member.as_str())) {
        standbys.clear();
    }
    Ok(SyncKey { standbys, quorum })
}

/// Returns the member's name if its key says that it streams. Patroni writes `running` together
/// with the state of the replication.
fn streaming(kv: &Kv) -> Option<NodeName> {
    let key = kv.key()?;
    let name = NodeName::new(key.rsplit('/').next()?).ok()?;
    let value = json(kv, "a member's key").ok()?;
    let text = |field: &str| value.get(field).and_then(Value::as_str).unwrap_or_default();

    let replication = text("replication_state");
    match (text("state"), replication) {
        ("streaming", _) | ("running", "streaming") => Some(name),
        _ => None,
    }
}

fn paused(kv: Option<&Kv>) -> Result<bool, String> {
    let name = "Patroni's config key";
    let Some(kv) = kv else { return Ok(false) };
    match json(kv, name)?.get("pause") {
        None | Some(Value::Null) => Ok(false),
        Some(Value::Bool(paused)) => Ok(*paused),
        Some(_) => Err(format!("{name} has an invalid pause")),
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use serde_json::json;

    use super::*;

    fn kv(key: &str, value: &str, lease: i64) -> Value {
        let base64 = |text: &str| base64::engine::general_purpose::STANDARD.encode(text);
        json!({ "key": base64(key), "value": base64(value), "create_revision": "5",
            "mod_revision": "6", "version": "1", "lease": lease.to_string() })
    }

    fn answer(parts: &[Vec<Value>; 8]) -> TxnAnswer {
        let responses: Vec<Value> =
            parts.iter().map(|kvs| json!({ "response_range": { "kvs": kvs } })).collect();
        let answer = json!({ "header": { "revision": "9" }, "succeeded": true,
            "responses": responses });
        serde_json::from_value(answer).unwrap()
    }

    const MEMBER: &str = r#"{"conn_url":"postgres://10.0.0.2:5432/postgres","api_url":
        "https://10.0.0.2:8008/patroni","state":"running","role":"replica","version":"4.0.7",
        "xlog_location":67109024,"replication_state":"streaming","timeline":2}"#;

    fn usual() -> [Vec<Value>; 8] {
        [
            vec![kv("/service/s/leader", "n1", 77)],
            vec![kv("/service/s/sync", r#"{"leader":"n1","sync_standby":"n2,n3","quorum":1}"#, 0)],
            vec![
                kv("/service/s/members/n1", r#"{"state":"running","role":"primary"}"#, 77),
                kv("/service/s/members/n2", MEMBER, 78),
                kv("/service/s/members/n3", "odd", 79),
            ],
            vec![kv("/service/s/config", r#"{"ttl":20,"loop_wait":2,"pause":null}"#, 0)],
            vec![kv("/ennead/guard/s/leader", "", 80)],
            vec![kv("/ennead/guard/s/acts/3-1", "", 81)],
            vec![],
            vec![],
        ]
    }

    #[test]
    fn patronis_usual_values_are_read() {
        let reading = parse_reading(&answer(&usual())).unwrap();
        let seen = &reading.seen;
        assert_eq!((reading.revision, reading.intent_revision), (9, 0));
        assert_eq!(reading.wal, Some(67_109_024));
        assert_eq!(reading.elected, Some(Elected { created: 5, lease: LeaseId(80) }));
        let holder = seen.leader.clone().unwrap();
        assert_eq!((holder.member.as_str(), holder.lease), ("n1", LeaseId(77)));
        assert_eq!((seen.sync.standbys.len(), seen.sync.quorum, seen.recent_fences), (2, 1, 1));
        let streaming: Vec<&str> = seen.streaming.iter().map(NodeName::as_str).collect();
        assert_eq!(streaming, ["n2"]);
        assert!(!seen.paused && !seen.maintenance && seen.intent.is_none());
    }

    #[test]
    fn missing_keys_are_read_as_empty() {
        let seen = parse_reading(&answer(&Default::default())).unwrap().seen;
        assert_eq!((seen.leader, seen.sync, seen.recent_fences), (None, SyncKey::default(), 0));
    }

    #[test]
    fn an_unreadable_key_fails_the_whole_read() {
        let malformed: [(usize, Value); 9] = [
            (0, kv("/service/s/leader", "n1", 0)),
            (0, kv("/service/s/leader", "No Name", 7)),
            (1, kv("/service/s/sync", "odd", 0)),
            (1, kv("/service/s/sync", r#"{"sync_standby":7}"#, 0)),
            (1, kv("/service/s/sync", r#"{"quorum":"many"}"#, 0)),
            (1, kv("/service/s/sync", r#"{"sync_standby":"No Name"}"#, 0)),
            (3, kv("/service/s/config", "[]", 0)),
            (3, kv("/service/s/config", r#"{"pause":"yes"}"#, 0)),
            (6, kv("/ennead/guard/s/intent", "{}", 0)),
        ];

        for (part, kv) in malformed {
            let mut parts = usual();
            parts[part] = vec![kv.clone()];
            assert!(parse_reading(&answer(&parts)).is_err(), "{kv}");
        }
    }

    #[test]
    fn standbys_of_another_leader_do_not_count() {
        let mut parts = usual();
        parts[0] = vec![kv("/service/s/leader", "n2", 78)];
        assert!(parse_reading(&answer(&parts)).unwrap().seen.sync.standbys.is_empty());
    }

    #[test]
    fn a_pause_and_maintenance_are_recognized() {
        let mut parts = usual();
        parts[3] = vec![kv("/service/s/config", r#"{"pause":true}"#, 0)];
        parts[7] = vec![kv("/ennead/guard/s/maintenance/n2", "", 0)];
        let seen = parse_reading(&answer(&parts)).unwrap().seen;
        assert!(seen.paused && seen.maintenance);
    }
}
