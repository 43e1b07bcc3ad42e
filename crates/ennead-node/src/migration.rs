//! Watches over a database while a migration runs, with that migration's privileges.
//!
//! PostgreSQL's `lock_timeout` would also cancel waits that block no other query. A cancelled
//! concurrent build leaves its index invalid, and tools such as golang-migrate refuse to continue
//! after any failure.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_backup::partial::MARK;
use ennead_components::leaf::CA_PATH;
use ennead_database::superuser::MIGRATED;
use ennead_host::clock::{Stopwatch, pause_for, wait_until};
use ennead_host::{files, with_causes};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::time::timeout;
use tokio_postgres::config::SslMode;
use tokio_postgres::types::ToSql;
use tokio_postgres::{Client, Config};

const CONNECT_MAX: Duration = Duration::from_secs(8);
/// How long a migration waits for open transactions before it starts.
const OPEN_MAX: Duration = Duration::from_secs(20);
/// How long sessions may take to end.
const END_MAX: Duration = Duration::from_secs(10);
/// How long one request watches a migration. This is short, because the request is not cancelled
/// when the migration ends.
const WATCH: Duration = Duration::from_secs(2);
/// How long it goes on while a transaction that has held up a query is open.
const WATCH_MAX: Duration = Duration::from_secs(30);
const PAUSE: Duration = Duration::from_millis(200);

/// The transactions of clients that use this database's tables.
const OPEN: &str = "SELECT DISTINCT virtualtransaction FROM pg_locks JOIN pg_stat_activity USING (pid)
    WHERE database = datid AND datname = current_database() AND relation >= 16384 AND usesysid IS NOT NULL";

/// Finds the session that marks a restore into this database. `$1` is [`MARK`].
const RESTORING: &str = "SELECT pid::text FROM pg_stat_activity
    WHERE usename = 'postgres' AND application_name = left($1::text || current_database(), 63)";

/// Ends the migration's sessions, and lists them. After a cancelled statement, `psql -f` would
/// continue with the next one, and record a version that is not applied. Two watchers may do this
/// at once, and one that lost its session would finish late, during the next migration.
const END: &str = "SELECT pg_terminate_backend(pid)::text FROM pg_stat_activity
    WHERE usename = session_user AND application_name <> current_setting('application_name')";

/// The indexes that are neither valid nor being built. Leftovers of a failed `REINDEX` are
/// excluded, because the original index is still valid.
const INVALID: &str = "SELECT indexrelid::regclass::text FROM pg_index JOIN pg_class c ON c.oid = indexrelid
    WHERE NOT indisvalid AND relkind = 'i' AND relname !~ '_cc(new|old)[0-9]*$' AND NOT EXISTS (
        SELECT FROM pg_locks JOIN pg_stat_activity USING (pid) WHERE database = datid AND datname = current_database()
            AND relation = indrelid AND mode = 'ShareUpdateExclusiveLock' AND usesysid IS NOT NULL)
    ORDER BY 1";

/// The extensions, the roles that log in as the owner, and whether an import has its schema here.
const CONTENTS: &str = "SELECT ARRAY(SELECT extname::text FROM pg_extension),
    ARRAY(SELECT rolname::text FROM pg_roles, pg_database
        WHERE datname = current_database() AND rolcanlogin AND pg_has_role(pg_roles.oid, datdba, 'MEMBER')),
    EXISTS (SELECT FROM pg_namespace WHERE nspname = 'ennead_import')";

/// The database's OID, and the start of its comment: the owner can make that a gigabyte long.
const COMMENT: &str =
    "SELECT unnest(ARRAY[oid::text, coalesce(substr(shobj_description(oid, 'pg_database'), 1, 100000), '')])
    FROM pg_database WHERE datname = current_database()";

/// The input of `ennead node migration`. Its output is a list of texts, or [`Contents`].
#[derive(Serialize, Deserialize)]
pub struct Request {
    /// The migration's own URL, with its password.
    pub url: String,
    pub task: Task,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Task {
    /// Waits a while for the transactions that are open now. Lists those that are still open. Fails
    /// during a restore into the database, which could undo the migration.
    WaitForTransactions,
    /// Watches for a moment, and describes what has held up queries for this long, if anything
    /// has. Changes nothing.
    Watch {
        lock_timeout_s: u32,
    },
    /// Ends the migration's sessions. Lists those that are left.
    EndSessions,
    ListInvalidIndexes,
    /// Answers with [`Contents`]. Any of the database's roles may ask. Fails during a restore or an
    /// import.
    Describe,
    /// Records the digest of an application's last successful migration; `None` removes it.
    Stamp {
        app: String,
        digest: Option<String>,
    },
}

/// What a database has.
#[derive(Serialize, Deserialize)]
pub struct Contents {
    pub extensions: Vec<String>,
    /// The roles that log in as the owner.
    pub logins: Vec<String>,
    /// The digest of the last successful migration, by application.
    pub stamps: BTreeMap<String, String>,
}

/// Carries out a request.
///
/// # Errors
/// Why the database cannot be queried.
pub(crate) async fn execute(request: &Request) -> Result<Value, String> {
    let connected = timeout(CONNECT_MAX, connect(&request.url)).await;
    let client = &connected.map_err(|_| "it does not answer".to_owned())??;

    let texts = match &request.task {
        Task::WaitForTransactions => {
            refuse_restoring(client).await?;
            let open = query(client, OPEN, &[]).await?;
            let still_open = || async {
                let mut current = query(client, OPEN, &[]).await?;
                current.retain(|transaction| open.contains(transaction));
                Ok::<_, String>(current)
            };

            let ended = wait_until(OPEN_MAX, PAUSE, || async {
                still_open().await?.is_empty().then_some(()).ok_or_else(String::new)
            });
            if ended.await.is_ok() { Ok(Vec::new()) } else { still_open().await }
        }
        Task::Watch { lock_timeout_s } => watch(client, f64::from(*lock_timeout_s)).await,
        Task::EndSessions => {
            let ended = wait_until(END_MAX, PAUSE, || async {
                query(client, END, &[]).await?.is_empty().then_some(()).ok_or_else(String::new)
            });
            if ended.await.is_ok() { Ok(Vec::new()) } else { query(client, END, &[]).await }
        }
        Task::ListInvalidIndexes => query(client, INVALID, &[]).await,
        Task::Describe => return Ok(json!(describe(client).await?)),
        Task::Stamp { app, digest } => stamp(client, app, digest.as_deref()).await,
    };
    texts.map(Value::from)
}

/// Counts from the first query that a transaction has held up, because clients may give up sooner
/// than the limit, one after another.
async fn watch(client: &Client, limit_s: f64) -> Result<Vec<String>, String> {
    const TRANSACTIONS: &str =
        "SELECT pid || ' ' || xact_start FROM pg_stat_activity WHERE usename = session_user";
    let (clock, mut since_s) = (Stopwatch::start(), BTreeMap::new());

    loop {
        let rows = client.query(include_str!("migration-blocking.sql"), &[]).await;
        let now_s = clock.elapsed().as_secs_f64();
        for row in rows.map_err(|error| with_causes(&error))? {
            let (table, statement, waits): (&str, &str, bool) =
                (row.get(1), row.get(2), row.get(3));
            let first_s = since_s.entry(row.get(0)).or_insert(now_s - row.get::<_, f64>(4));
            if now_s - *first_s >= limit_s {
                let verb = if waits { "waited for" } else { "held" };
                return Ok(vec![format!("it {verb} a lock on {table}, in `{statement}`")]);
            }
        }

        if !since_s.is_empty() {
            let open = query(client, TRANSACTIONS, &[]).await?;
            since_s.retain(|transaction: &String, _| open.contains(transaction));
        }
        if clock.elapsed() >= if since_s.is_empty() { WATCH } else { WATCH_MAX } {
            return Ok(Vec::new());
        }
        pause_for(PAUSE).await;
    }
}

async fn refuse_restoring(client: &Client) -> Result<(), String> {
    if query(client, RESTORING, &[&MARK]).await?.is_empty() {
        return Ok(());
    }
    Err("its database is being restored; deploy again afterwards".to_owned())
}

/// Returns how this database's stamps end, and its comment. A dump may bring another's stamps.
async fn read_comment(client: &Client) -> Result<(String, String), String> {
    let mut texts = query(client, COMMENT, &[]).await?.into_iter();
    Ok((format!(" in {}", texts.next().unwrap_or_default()), texts.next().unwrap_or_default()))
}

async fn describe(client: &Client) -> Result<Contents, String> {
    refuse_restoring(client).await?;
    let row = client.query_one(CONTENTS, &[]).await.map_err(|error| with_causes(&error))?;
    let is_imported: bool = row.get(2);
    if is_imported {
        return Err("its database is being imported".to_owned());
    }

    let (end, comment) = read_comment(client).await?;
    let stamps = comment.lines().filter_map(|line| {
        let (app, digest) = line.strip_prefix(MIGRATED)?.strip_suffix(&end)?.split_once(' ')?;
        Some((app.to_owned(), digest.to_owned()))
    });
    Ok(Contents { extensions: row.get(0), logins: row.get(1), stamps: stamps.collect() })
}

/// Replaces an application's line in the database's comment, and keeps all other lines.
async fn stamp(client: &Client, app: &str, digest: Option<&str>) -> Result<Vec<String>, String> {
    let (end, old) = read_comment(client).await?;
    let start = format!("{MIGRATED}{app} ");
    let new = digest.map(|digest| format!("{start}{digest}{end}"));
    let others = old.split_terminator('\n').filter(|line| !line.starts_with(&start));
    let comment = others.chain(new.as_deref()).collect::<Vec<_>>().join("\n");

    if comment != old.trim_end_matches('\n') {
        // The session's default role is the owner.
        let write = "SELECT format('RESET ROLE; COMMENT ON DATABASE %I IS %L', current_database(), $1::text)";
        let write = query(client, write, &[&comment]).await?.concat();
        client.batch_execute(&write).await.map_err(|error| with_causes(&error))?;
    }
    Ok(Vec::new())
}

async fn connect(url: &str) -> Result<Client, String> {
    let mut login: Config = url.parse().map_err(|_| "its URL is not valid".to_owned())?;
    let ca = files::read_text(CA_PATH.into()).map_err(|error| error.to_string())?;
    let tls = crate::drill_client::tls(ca.unwrap_or_default().as_bytes())?;

    let connected =
        login.ssl_mode(SslMode::Require).application_name("ennead-watcher").connect(tls).await;
    let (client, connection) = connected.map_err(|error| with_causes(&error))?;
    tokio::spawn(connection);

    // Only the role that has logged in may end its sessions.
    let prepared = client.batch_execute("SET ROLE NONE; SET search_path = pg_catalog").await;
    prepared.map_err(|error| with_causes(&error))?;
    Ok(client)
}

async fn query(
    client: &Client,
    sql: &str,
    parameters: &[&(dyn ToSql + Sync)],
) -> Result<Vec<String>, String> {
    let rows = client.query(sql, parameters).await.map_err(|error| with_causes(&error))?;
    Ok(rows.iter().filter_map(|row| row.try_get(0).ok()).collect())
}
