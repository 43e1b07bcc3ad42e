//! Watches how recent a restore can be: whether the primary's commits arrive in each repository.
//!
//! PostgreSQL's own statistics say only that its command has succeeded, and `/bin/true` does too.
//! So every two minutes, the primary commits an empty transaction as a probe, and asks the
//! repositories for their newest WAL.
//!
//! An idle database gets no probe. Each would end a segment of 16 MiB, and so a replication slot
//! whose reader sees no changes would reach its limit within a day.

use std::collections::BTreeMap;

use ennead_components::backup::arguments::Watch;
use ennead_components::component::ComponentError;
use ennead_components::postgres::query;
use ennead_host::clock::now;
use ennead_host::{FileWrite, Host};
use futures::future::join_all;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::former_primary;
use crate::failure;
use crate::repository::contents::newest_segment;

const STATE_PATH: &str = "/run/ennead-archive.json";
/// Which transactions had ended after the last probe.
const SNAPSHOT_PATH: &str = "/run/ennead-archive.snapshot";

/// How many probes are remembered for a repository: those of a day.
const PROBES_MAX: usize = 720;

/// Prints the cluster's identifier, the segment that must be archived for the next commit, and a
/// snapshot, which changes with each commit. Prints nothing on a replica.
const POSITION: &str = "SELECT system_identifier, pg_walfile_name(pg_current_wal_insert_lsn()), \
    pg_current_snapshot() FROM pg_control_system() WHERE NOT pg_is_in_recovery()";
/// Commits a probe. It writes no data, so it waits for no replica.
const COMMIT: &str = "SELECT pg_current_xact_id()";

#[derive(Debug, Clone, Serialize, Deserialize)]
struct Probe {
    at: Timestamp,
    /// PostgreSQL's system identifier of the cluster.
    system: u64,
    /// The name of its WAL segment.
    segment: String,
}

impl Probe {
    fn timeline(&self) -> &str {
        self.segment.get(..8).unwrap_or_default()
    }

    /// Returns whether a repository with this newest segment has got that far. A restore would
    /// follow a later timeline, which does not have the probe.
    fn has_arrived(&self, newest: &str) -> bool {
        newest.starts_with(self.timeline()) && newest >= self.segment.as_str()
    }
}

/// The probes that have not been seen in a repository yet, by its name, the oldest first.
type Waiting = BTreeMap<String, Vec<Probe>>;

/// Records which probes are still missing, and commits another unless the database is idle. Only
/// the primary keeps a record.
pub(crate) async fn watch(host: &dyn Host, order: &Watch) -> Result<(), ComponentError> {
    former_primary::retry(host).await?;
    let Some((probe, mut snapshot)) = position(host).await? else {
        for path in [STATE_PATH, SNAPSHOT_PATH] {
            host.remove(path.into()).await?;
        }
        return Ok(());
    };

    let ask = |number: &usize| newest_segment(host, &order.stanza, *number, probe.system);
    let answers = join_all(order.repositories.values().map(ask)).await;

    let (mut before, mut waiting) = (read(host).await?, Waiting::new());
    for (name, answer) in order.repositories.keys().zip(answers) {
        let newest = answer.unwrap_or_else(|error| {
            tracing::warn!("cannot read the repository {name}: {error}");
            None
        });

        let mut probes = before.remove(name).unwrap_or_default();
        // After a failover or a restore, the old timeline's last segment is never archived.
        probes.retain(|old| old.system == probe.system && old.timeline() == probe.timeline());
        probes.retain(|old| !newest.as_ref().is_some_and(|newest| old.has_arrived(newest)));
        probes.truncate(PROBES_MAX - 1);
        waiting.insert(name.clone(), probes);
    }

    // If WAL was skipped, only a later segment shows that it arrives again.
    let is_missing = oldest(&waiting).next().is_some();
    let is_idle = host.read(SNAPSHOT_PATH.into()).await?.as_deref() == Some(snapshot.as_bytes());
    if (is_missing || !is_idle) && host.run(&query(COMMIT)).await?.success() {
        for probes in waiting.values_mut() {
            probes.push(Probe { at: now(), ..probe.clone() });
        }
        snapshot = position(host).await?.map_or_default(|(_, after)| after);
    }

    let state = serde_json::to_string(&waiting).map_err(|error| failure(error.to_string()))?;

    for (path, text) in [(STATE_PATH, state), (SNAPSHOT_PATH, snapshot)] {
        let (path, content, root) = (path.into(), text.into(), || "root".to_owned());
        host.write(&FileWrite { path, content, owner: root(), group: root(), mode: 0o644 }).await?;
    }
    Ok(())
}

/// Returns the next probe and a snapshot; `None` unless the instance answers as the primary.
async fn position(host: &dyn Host) -> Result<Option<(Probe, String)>, ComponentError> {
    let row = host.run(&query(POSITION)).await?.stdout_text();
    let columns: Vec<&str> = row.split('|').collect();
    let [system, segment, snapshot] = columns[..] else { return Ok(None) };
    let Ok(system) = system.parse::<i64>() else { return Ok(None) };

    let probe = Probe { at: now(), system: system.cast_unsigned(), segment: segment.to_owned() };
    Ok(Some((probe, snapshot.to_owned())))
}

async fn read(host: &dyn Host) -> Result<Waiting, ComponentError> {
    let content = host.read(STATE_PATH.into()).await?.unwrap_or_default();
    Ok(serde_json::from_slice(&content).unwrap_or_default())
}

fn oldest(waiting: &Waiting) -> impl Iterator<Item = (&String, Timestamp)> {
    waiting.iter().filter_map(|(name, probes)| Some((name, probes.first()?.at)))
}

/// Returns, by repository, the time of the oldest probe that has not been seen there.
pub(crate) async fn missing_since(
    host: &dyn Host,
) -> Result<BTreeMap<String, Timestamp>, ComponentError> {
    Ok(oldest(&read(host).await?).map(|(name, since)| (name.clone(), since)).collect())
}

#[cfg(test)]
mod tests {
    use ennead_host::FakeHost;
    use ennead_host::fake::output;
    use serde_json::json;

    use super::*;

    const FIRST: &str = "000000010000000000000005";
    const SECOND: &str = "000000010000000000000006";
    const PROMOTED: &str = "000000020000000000000006";

    /// Watches a busy primary of the cluster 7 once. Returns how many earlier probes are missing.
    async fn missing(host: &FakeHost, current: &str, (system, newest): (u64, &str)) -> usize {
        let info = json!([{
            "archive": [{ "database": { "id": 1, "repo-key": 1 }, "max": newest }],
            "db": [{ "id": 1, "repo-key": 1, "system-id": system }], "backup": [], "repo": []
        }]);
        for (program, answer) in
            [("psql", format!("7|{current}|9")), ("pgbackrest", info.to_string())]
        {
            host.clear_answer(program);
            host.set_answer(program, output(0, &answer, ""));
        }

        host.remove(SNAPSHOT_PATH.into()).await.unwrap();
        watch(host, &order()).await.unwrap();
        read(host).await.unwrap()["r1"].len() - 1
    }

    fn order() -> Watch {
        Watch { stanza: "shop".to_owned(), repositories: [("r1".to_owned(), 1)].into() }
    }

    #[tokio::test]
    async fn a_probe_is_missing_until_the_repository_has_its_wal() {
        let host = FakeHost::new("d1");
        assert_eq!(missing(&host, FIRST, (7, "")).await, 0);
        assert_eq!(missing(&host, SECOND, (8, SECOND)).await, 1, "WAL of another cluster");
        assert_eq!(missing(&host, SECOND, (7, PROMOTED)).await, 2, "of another timeline");
        assert_eq!(missing(&host, SECOND, (7, FIRST)).await, 2);

        assert!(missing_since(&host).await.unwrap().contains_key("r1"));
        assert_eq!(missing(&host, SECOND, (7, SECOND)).await, 0);
    }

    #[tokio::test]
    async fn an_idle_database_gets_a_probe_only_while_one_is_missing() {
        for (newest, probes) in [(SECOND, 0), (FIRST, 2)] {
            let host = FakeHost::new("d1");
            missing(&host, SECOND, (7, newest)).await;
            watch(&host, &order()).await.unwrap();
            assert_eq!(read(&host).await.unwrap()["r1"].len(), probes);
        }
    }

    #[tokio::test]
    async fn a_failover_leaves_nothing_missing() {
        let host = FakeHost::new("d1");
        missing(&host, SECOND, (7, FIRST)).await;
        assert_eq!(missing(&host, PROMOTED, (7, FIRST)).await, 0);

        // It is a replica now.
        host.clear_answer("psql");
        host.set_answer("psql", output(0, "", ""));
        watch(&host, &order()).await.unwrap();
        assert!(missing_since(&host).await.unwrap().is_empty());
    }
}
