//! Data for the "Data" page: databases, backups and the cache, as in `ennead status` and
//! `backup list`.

use std::time::Duration;

use ennead_backup::restore::restore_test::Outcome;
use ennead_console::audit_report::Section;
use ennead_console::view::{Database, Repository, Tone};
use ennead_console::{OpenPages, Page};
use ennead_host::clock;
use ennead_model::{Role, components};
use ennead_platform::backups::{Listed, look, repositories};
use ennead_platform::database::primary;
use ennead_platform::metrics::{self, named};
use ennead_platform::session::Session;
use ennead_platform::status::Status;
use ennead_terminal::units::{ago, minute, size};
use jiff::Timestamp;

use super::{Shown, change, in_words, pause_after, wait_for_visitors};
use crate::queries::Report;

/// Pause between two updates. It is long, because listing a repository's backups keeps its node
/// busy for a second or two.
const PAUSE: Duration = Duration::from_mins(1);
/// How many characters of a query are shown.
const QUERY_WIDTH: usize = 200;

/// Keeps the data up to date while a page is open. Never returns.
pub(super) async fn keep_asking(session: &Session, shown: &Shown, pages: &OpenPages) {
    loop {
        wait_for_visitors(shown, pages, Page::Data).await;

        let began = clock::now();
        let (mut error, mut listed) = (None, Vec::new());
        match repositories(session.spec()) {
            Ok(all) => listed = look(session, &all).await.iter().map(repository).collect(),
            Err(none) => error = Some(in_words(&none)),
        }
        let (cache, queries) = (cache(session).await, queries(session).await);

        change(shown, |model| {
            let data = &mut model.data;
            (data.error, data.repositories, data.cache) = (error, listed, cache);
            data.queries = queries;
            model.observed.data = Some(began);
        });
        pause_after(began, PAUSE).await;
    }
}

fn repository(listed: &Listed<'_>) -> Repository {
    let (tone, text) = match (&listed.error, listed.restorable_until) {
        (Some(error), _) => (Tone::Bad, format!("does not answer: {error}")),
        (None, None) => (Tone::Warn, "has no backup yet".to_owned()),
        (None, Some(until)) if listed.gaps.is_empty() => {
            (Tone::Good, format!("restores to any time until {}", minute(until)))
        }
        (None, Some(until)) => {
            (Tone::Warn, format!("restores to times until {}, with gaps", minute(until)))
        }
    };

    let now = clock::now();
    let mut notes = Vec::new();
    let tone = match listed.last_proof.as_ref().map(|proof| &proof.outcome) {
        Some(Outcome::Failed { .. }) => Tone::Bad,
        None if tone == Tone::Good => {
            notes.push("Never proved: no restore test has read these backups".to_owned());
            Tone::Unknown
        }
        _ => tone,
    };
    if let Some(proof) = &listed.last_proof {
        let since = ago(now.duration_since(proof.at).as_secs());
        notes.push(match &proof.outcome {
            Outcome::Whole { tables, rows, .. } => {
                format!(
                    "Proved {since} ago: restored, and all {tables} tables with {rows} rows read"
                )
            }
            Outcome::Failed { why } => format!("The proof {since} ago failed: {why}"),
        });
    }
    if let Some(newest) = listed.backups.last() {
        let (of, stored) = (size(newest.database_bytes), size(newest.stored_bytes));
        let since = ago(now.duration_since(newest.finished).as_secs());
        notes.push(format!("Newest backup {since} ago: {of}, stored in {stored}"));
    }

    let gap_end = |until: Option<Timestamp>| until.unwrap_or(now).as_second();
    Repository {
        name: listed.repository.to_owned(),
        tone,
        text,
        backups: listed.backups.iter().map(|backup| backup.finished.as_second()).collect(),
        until: listed.restorable_until.unwrap_or_default().as_second(),
        gaps: listed.gaps.iter().map(|gap| (gap.from.as_second(), gap_end(gap.until))).collect(),
        notes,
    }
}

/// Returns every instance of the database, the primary first.
pub(super) fn databases(status: &Status) -> Vec<Database> {
    let mut databases: Vec<Database> = Vec::new();
    for node in &status.nodes {
        let Some(db) = node.components.iter().find(|it| it.name == components::POSTGRES.as_str())
        else {
            continue;
        };
        let own: ennead_components::postgres::Status =
            serde_json::from_value(db.facts.clone().into()).unwrap_or_default();
        let replication = match (own.replicas, own.streaming, own.lag_bytes) {
            (Some(replicas), ..) => format!("{replicas} replicas follow"),
            (None, Some(true), Some(0)) => "up to date".to_owned(),
            (None, Some(true), Some(lag)) => format!("{} KiB behind", lag.div_ceil(1024)),
            (None, Some(false), _) => "does not follow".to_owned(),
            (None, ..) => "unknown".to_owned(),
        };

        databases.push(Database {
            server: node.name.clone(),
            role: db.role.as_ref().map_or("unknown", Role::as_str).to_owned(),
            replication,
            connections: own.connections.map_or("-".to_owned(), |count| count.to_string()),
        });
    }

    databases.sort_by_key(|it| it.role != Role::Primary.as_str());
    databases
}

async fn cache(session: &Session) -> Vec<(&'static str, String)> {
    let hits = "sum(rate(redis_keyspace_hits_total[1h]))";
    let misses = "sum(rate(redis_keyspace_misses_total[1h]))";
    let question = [
        // Of a few reads, the share says nothing.
        named("hits", &format!("100 * {hits} / ({hits} + {misses} > 100 / 3600)")),
        named("memory", "100 * max(redis_memory_used_bytes / redis_memory_max_bytes)"),
        named("keys", "sum(max by (cache, db) (redis_db_keys))"),
        named("clients", "sum(redis_connected_clients)"),
        named("evicted", "sum(increase(redis_evicted_keys_total[1h]))"),
    ];
    let answer = metrics::query(session, &question.join(" or ")).await;

    let figure =
        |title, name, unit: &str| Some((title, format!("{:.0}{unit}", answer.find(name)?.value())));
    let figures = [
        figure("Found in the cache", "hits", " %"),
        figure("Memory used", "memory", " %"),
        figure("Keys", "keys", ""),
        figure("Connections", "clients", ""),
        figure("Evicted in an hour", "evicted", ""),
    ];
    figures.into_iter().flatten().collect()
}

/// Returns the tables of `ennead database queries`, or one that says why they are missing.
async fn queries(session: &Session) -> Vec<Section> {
    if session.spec().fleet.running(components::POSTGRES).next().is_none() {
        return Vec::new();
    }
    let report = async { Report::ask(session, &primary(session).await?, None).await };
    match report.await {
        Ok(report) => report.sections(QUERY_WIDTH),
        Err(error) => {
            let section = Section::new("Queries", "On the primary.", &[]);
            vec![Section {
                if_empty: "They are not known.",
                gaps: vec![in_words(&error)],
                ..section
            }]
        }
    }
}
