//! Observes a PostgreSQL instance.

use std::collections::BTreeMap;

use ennead_host::{Command, Host};
use ennead_model::Role;
use serde::Deserialize;

use super::catch_up::{NEAR, describe};
use super::client::query;
use super::copy::Copy;
use super::replay::Replay;
use super::{NAME, restart};
use crate::component::{ComponentError, Facts, Observed};

/// Query that returns one row of JSON, so that the order of columns does not matter.
const SQL: &str = include_str!("observe.sql");

/// The fact with a sentence about a replica that is far behind.
const CATCHING_UP: &str = "catching_up";
/// The fact of an instance that passes its health check, but whose own answer is an error.
pub const UNKNOWN_ROLE: &str = "unknown_role";

pub(super) const SUBSCRIPTION_ERROR: &str = "/etc/patroni/subscription-error";

/// Returns the command that prints why a subscription on its node has just failed; nothing if it
/// has not.
pub fn subscription_error(subscription: &str) -> Command {
    Command::new(SUBSCRIPTION_ERROR).arg(subscription)
}

#[derive(Debug, Deserialize)]
struct Row {
    in_recovery: bool,
    timeline: u32,
    version: String,
    streaming: bool,
    received_timeline: Option<u32>,
    lag_bytes: Option<i64>,
    /// Whether it is a replica that has not asked the primary for WAL yet.
    #[serde(default)]
    replays_own_wal: bool,
    /// A sentence about the WAL for replicas that are away.
    kept: Option<String>,
    replicas: u32,
    synchronous: Option<String>,
    /// The WAL segment that could not be archived, if the last attempt failed.
    unarchived: Option<String>,
    /// The name of each subscription, and a sentence about its database.
    #[serde(default)]
    following: Vec<(String, String)>,
    /// The names of the settings from `ALTER SYSTEM`. Their values may be secret.
    overridden: Option<String>,
    /// The limit and the open connections of each database, as JSON.
    shares: Option<String>,
    connections: u32,
}

pub(super) async fn observe(host: &dyn Host) -> Result<Observed, ComponentError> {
    // One process for both queries: starting psql costs more than the queries.
    let both = query(SQL).args(["--command", restart::PENDING]);
    let text = match host.run_ok(&both).await {
        Ok(output) => output.stdout_text(),
        Err(error) => {
            let fact = if let Some(copy) = Copy::find(host).await {
                ("copy".to_owned(), copy.describe())
            } else {
                // A replica that is near the primary refuses for another reason.
                let bytes = behind(host).await.filter(|bytes| *bytes > NEAR);
                (CATCHING_UP.to_owned(), describe(bytes.ok_or(error)?))
            };
            let facts = [fact].into();
            return Ok(Observed { facts, ..Observed::default() });
        }
    };

    let mut lines = text.lines();
    let mut row: Row = serde_json::from_str(lines.next().unwrap_or_default()).map_err(|error| {
        ComponentError::Answer { component: NAME, what: format!("PostgreSQL answered {error}") }
    })?;

    for (subscription, sentence) in &mut row.following {
        if let Ok(error) = host.run_ok(&subscription_error(subscription)).await
            && !error.stdout.is_empty()
        {
            *sentence = format!("{sentence}; it fails: {}", error.stdout_text().trim());
        }
    }

    if row.replays_own_wal {
        row.lag_bytes = behind(host).await.and_then(|bytes| bytes.try_into().ok());
    }

    let drift = lines.map(str::to_owned).collect();
    Ok(Observed { drift, ..observed(row) })
}

/// Returns the bytes of WAL that a replica lacks while it receives none.
async fn behind(host: &dyn Host) -> Option<u64> {
    Replay::find(host).await?.behind(host).await
}

fn observed(row: Row) -> Observed {
    let mut facts = BTreeMap::from([
        // A checkpoint may be older than the timeline that is being received.
        ("timeline".to_owned(), row.received_timeline.unwrap_or(row.timeline).to_string()),
        ("version".to_owned(), row.version),
        ("connections".to_owned(), row.connections.to_string()),
    ]);
    facts.extend(row.overridden.map(|names| ("overridden".to_owned(), names)));
    facts.extend(row.shares.map(|json| (super::falls::FACT.to_owned(), json)));

    if row.in_recovery {
        facts.insert("streaming".to_owned(), row.streaming.to_string());
        if let Some(lag) = row.lag_bytes.map(|lag| u64::try_from(lag).unwrap_or(0)) {
            facts.insert("lag_bytes".to_owned(), lag.to_string());
            facts.extend((lag > NEAR).then(|| (CATCHING_UP.to_owned(), describe(lag))));
        }
    } else {
        facts.insert("replicas".to_owned(), row.replicas.to_string());
        facts.insert("synchronous".to_owned(), row.synchronous.unwrap_or_default());
        facts.extend(row.unarchived.map(|segment| ("unarchived".to_owned(), segment)));
        facts.extend(row.kept.map(|text| ("kept".to_owned(), text)));
        if !row.following.is_empty() {
            let sentences: Vec<String> = row.following.into_iter().map(|(_, text)| text).collect();
            facts.insert("following".to_owned(), sentences.join("; "));
        }
    }

    let role = if row.in_recovery { Role::Replica } else { Role::Primary };
    Observed { role: Some(role), facts, ..Observed::default() }
}

pub(super) fn warnings(node: &str, facts: &Facts) -> Vec<String> {
    let hint = format!("`ennead ssh {node} -- tail /var/log/pgbackrest/*` may show why");
    let unarchived = facts
        .get("unarchived")
        .map(|_| format!("the newest WAL on {node} does not reach the backups; {hint}"));
    let [copy, catching_up, kept] = ["copy", CATCHING_UP, "kept"]
        .map(|name| facts.get(name).map(|text| format!("postgres on {node}: {text}")));
    let overridden = facts.get("overridden").map(|names| {
        format!(
            "postgres on {node}: ALTER SYSTEM overrides {names}; in `ennead ssh {node}`, run `runuser \
             -u postgres -- psql -c 'ALTER SYSTEM RESET NAME' -c 'SELECT pg_reload_conf()'`, and use \
             `settings` in [components.postgres] instead"
        )
    });
    let unknown = facts.get(UNKNOWN_ROLE).map(|_| {
        format!(
            "postgres on {node} runs, but does not report its role, lag or archiving; `ennead ssh \
             {node} -- journalctl -t postgres -n 50` may show why"
        )
    });
    [unknown, unarchived, copy, catching_up, kept, overridden, facts.get("following").cloned()]
        .into_iter()
        .flatten()
        .collect()
}

#[cfg(test)]
mod tests {
    use ennead_host::LocalHost;

    use super::*;

    #[tokio::test]
    async fn only_the_subscription_that_fails_has_an_error() {
        let log = r#"1.0 postgres[5]: ERROR:  duplicate key
1.1 postgres[1]: LOG:  background worker "logical replication apply worker" (PID 5) exited with 1
1.2 postgres[6]: LOG:  logical replication apply worker for subscription "shop" has started
1.3 postgres[6]: ERROR:  duplicate key
1.4 postgres[1]: LOG:  background worker "logical replication apply worker" (PID 6) exited with 1
"#;
        let script = ["journalctl() { cat; }\n", include_str!("templates/subscription-error")];
        for (name, expected) in [("shop", "duplicate key"), ("blog", "")] {
            let print = Command::new("sh").args(["-c", &script.concat(), "sh", name]).stdin(log);
            let output = LocalHost::new("node").run_ok(&print).await.unwrap();
            assert_eq!(output.stdout_text().trim(), expected);
        }
    }

    #[test]
    fn the_row_has_role_and_facts() {
        let replica = r#"{"in_recovery":true,"timeline":1,"version":"17.11","streaming":true,
            "received_timeline":2,"lag_bytes":-8,"replicas":0,"synchronous":null,"connections":1,
            "overridden":"archive_command"}"#;
        let instance = observed(serde_json::from_str(replica).unwrap());
        assert_eq!(instance.role, Some(Role::Replica));
        assert_eq!(instance.facts["timeline"], "2");
        assert_eq!(instance.facts["lag_bytes"], "0");
        assert!(warnings("n1", &instance.facts)[0].contains("overrides archive_command"));

        let primary = r#"{"in_recovery":false,"timeline":2,"version":"17.11","streaming":false,
            "received_timeline":null,"lag_bytes":null,"replicas":2,"synchronous":"n1,n2",
            "connections":9}"#;
        let instance = observed(serde_json::from_str(primary).unwrap());
        assert_eq!(instance.role, Some(Role::Primary));
        assert_eq!(instance.facts["synchronous"], "n1,n2");
    }
}
