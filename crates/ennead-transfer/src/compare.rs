//! Describes a database as a list of entries, and finds how two such lists differ.

use std::fmt;

use ennead_database::{Connection, Error, Identifier};
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::rows::{Kind, Relation, relations};

/// The settings that any user may set, and that change what queries return. An import copies the
/// values that the source's server has for them. Source: PostgreSQL 17, chapter 19.
pub(crate) const RESULT_SETTINGS: [&str; 21] = [
    "array_nulls",
    "backslash_quote",
    "bytea_output",
    "datestyle",
    "default_text_search_config",
    "default_transaction_deferrable",
    "default_transaction_isolation",
    "extra_float_digits",
    "gin_fuzzy_search_limit",
    "intervalstyle",
    "lc_monetary",
    "lc_numeric",
    "lc_time",
    "quote_all_identifiers",
    "row_security",
    "standard_conforming_strings",
    "timezone",
    "timezone_abbreviations",
    "transform_null_equals",
    "xmlbinary",
    "xmloption",
];

pub const ROWS: &str = "rows of";
const VIEW_ROWS: &str = "rows of the view";
const NEXT_VALUE: &str = "next value of";
const ROLE_SETTINGS: &str = "settings of the role";

/// The kinds of entries that an import never copies, or that cannot be repaired before the cutover.
const UNFIXABLE: [&str; 7] = [
    "user name in the policy",
    "setting",
    ROLE_SETTINGS,
    "event trigger",
    "publication",
    "subscription",
    "scheduled job",
];

/// One fact about a database. `describe-schema.sql` says more.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Entry {
    pub kind: String,
    name: String,
    definition: Option<String>,
    query: Option<String>,
}

impl Entry {
    pub(crate) fn new(kind: &str, name: impl fmt::Display, definition: Option<String>) -> Self {
        Self { kind: kind.to_owned(), name: name.to_string(), definition, query: None }
    }
}

/// A setting that a new session of the application gets.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Setting {
    /// Whether it comes from the server, and not from the database or the role.
    is_servers: bool,
    pub(crate) name: String,
    pub(crate) value: String,
}

/// A database to describe.
pub struct Side<'a> {
    pub session: &'a Connection,
    /// The database's name on the platform.
    pub database: &'a str,
    /// The application's role on this side; empty for the database's owner.
    pub app_role: &'a str,
    pub publication: &'a Identifier,
    /// Whether the import's source is a server, and not a dump.
    pub is_server: bool,
}

impl Side<'_> {
    pub(crate) async fn settings(&self) -> Result<Vec<Setting>, Error> {
        let (is_server, names) = (self.is_server.to_string(), json!(RESULT_SETTINGS).to_string());
        self.session
            .rows(include_str!("sql/settings.sql"), &[self.app_role, &is_server, &names])
            .await
    }

    /// Describes the objects of the schema, the settings, and the jobs of `pg_cron`.
    pub async fn schema(&self) -> Result<Vec<Entry>, Error> {
        let session = self.session;
        let parameters = [self.database, self.app_role, self.publication.as_str()];
        let mut entries: Vec<Entry> =
            session.rows(include_str!("sql/describe-schema.sql"), &parameters).await?;

        for Setting { is_servers, name, value } in self.settings().await? {
            let kind = if is_servers { "server setting" } else { "setting" };
            entries.push(Entry::new(kind, name, Some(value)));
        }

        let has_jobs =
            "SELECT FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace, pg_extension
            WHERE (extname, nspname, relname) = ('pg_cron', 'cron', 'job')
                AND has_schema_privilege(n.oid, 'usage') AND NOT row_security_active(c.oid)";
        if session.finds(has_jobs, &[]).await? {
            let jobs = "SELECT coalesce(to_json(job)->>'jobname', jobid::text) FROM cron.job";
            let jobs: Vec<String> = session.column(jobs, &[]).await?;
            entries.extend(jobs.iter().map(|job| Entry::new("scheduled job", job, None)));
        }
        Ok(entries)
    }

    /// Names the roles whose settings an import leaves out.
    pub(crate) async fn other_roles(&self) -> Result<Vec<Entry>, Error> {
        let roles: Vec<String> =
            self.session.column(include_str!("sql/other-roles.sql"), &[self.app_role]).await?;
        Ok(roles.iter().map(|role| Entry::new(ROLE_SETTINGS, role, None)).collect())
    }
}

/// Describes the next value of each sequence.
pub async fn sequences(session: &Connection) -> Result<Vec<Entry>, Error> {
    let mut entries = Vec::new();
    for sequence in relations(session).await?.iter().filter(|it| it.kind == Kind::Sequence) {
        entries.push(Entry::new(NEXT_VALUE, sequence, Some(sequence.next_value(session).await?)));
    }
    Ok(entries)
}

/// How closely rows are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Depth {
    Digests,
    /// Only row counts. Partitions are counted together, because a dump may load them through their
    /// parent table.
    Counts,
}

/// Describes the rows of each table, and the large objects.
pub(crate) async fn rows(session: &Connection, depth: Depth) -> Result<Vec<Entry>, Error> {
    let mut entries = Vec::new();
    for relation in relations(session).await? {
        entries.extend(rows_of(session, &relation, depth).await?);
    }

    entries.push(large_objects(session, depth).await?);
    Ok(entries)
}

/// Describes the rows of a relation; `None` if they are not compared.
pub async fn rows_of(
    session: &Connection,
    relation: &Relation,
    depth: Depth,
) -> Result<Option<Entry>, Error> {
    let (kind, definition) = match (depth, relation.kind) {
        (Depth::Digests, Kind::Table) if relation.of_users.is_none() => {
            let summary = relation.summary(session).await?;
            (ROWS, format!("{} {}", summary.count, summary.digest.unwrap_or_default()))
        }
        (Depth::Digests, Kind::Table) => (ROWS, relation.count(session).await?.to_string()),
        (Depth::Digests, Kind::MaterializedView) if relation.is_populated => {
            (VIEW_ROWS, relation.count(session).await?.to_string())
        }
        (Depth::Counts, Kind::Table | Kind::Partitioned) if relation.root.is_none() => {
            (ROWS, relation.count(session).await?.to_string())
        }
        _ => return Ok(None),
    };
    Ok(Some(Entry::new(kind, relation, Some(definition))))
}

pub async fn large_objects(session: &Connection, depth: Depth) -> Result<Entry, Error> {
    let digests = (depth == Depth::Digests).to_string();
    let summary = session.value(include_str!("sql/large-objects.sql"), &[&digests]).await?;
    Ok(Entry::new("contents of", "the large objects", Some(summary)))
}

/// How the copy differs from its source in one entry.
#[derive(Debug, Serialize, Deserialize)]
pub struct Difference {
    pub kind: String,
    pub name: String,
    is_extra: bool,
    is_missing: bool,
    /// The first word of each definition.
    in_source: Option<String>,
    in_target: Option<String>,
}

impl Difference {
    /// Returns the difference of a table whose rows are not the same.
    pub(crate) fn in_rows_of(table: impl fmt::Display) -> Self {
        Self {
            kind: ROWS.to_owned(),
            name: table.to_string(),
            is_extra: false,
            is_missing: false,
            in_source: None,
            in_target: None,
        }
    }

    /// Returns whether this difference is expected: it is shown, but does not count.
    pub fn is_intended(&self) -> bool {
        [ROLE_SETTINGS, VIEW_ROWS].contains(&self.kind.as_str())
    }

    pub(crate) fn is_fixable(&self) -> bool {
        !UNFIXABLE.contains(&self.kind.as_str())
    }
}

/// Definitions are not shown: settings and functions may hold secrets.
impl fmt::Display for Difference {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { kind, name, .. } = self;
        let source = self.in_source.as_deref().unwrap_or_default();
        let target = self.in_target.as_deref().unwrap_or_default();
        match kind.as_str() {
            ROLE_SETTINGS => write!(f, "left out: the settings of the role {name}"),
            VIEW_ROWS => {
                write!(
                    f,
                    "refreshed: the materialized view {name} has {target} rows, and had {source}"
                )
            }
            _ if self.is_missing => write!(f, "missing here: {kind} {name}"),
            _ if self.is_extra => write!(f, "only here: {kind} {name}"),
            ROWS | NEXT_VALUE if target != source => {
                write!(f, "different: {kind} {name}: {target} here, {source} in the source")
            }
            _ => write!(f, "different: {kind} {name}"),
        }
    }
}

/// Compares two descriptions in the target, which can tell whether two texts are the same query.
pub async fn differences(
    target: &Connection,
    expected: &[Entry],
    found: &[Entry],
) -> Result<Vec<Difference>, Error> {
    let create = "BEGIN; CREATE TEMPORARY TABLE expected (kind text, name text, definition text, query text);
        CREATE TEMPORARY TABLE found (LIKE expected)";
    target.run(create).await?;
    for (fill, entries) in [
        (
            "INSERT INTO expected SELECT * FROM json_populate_recordset(NULL::expected, $1::json)",
            expected,
        ),
        ("INSERT INTO found SELECT * FROM json_populate_recordset(NULL::found, $1::json)", found),
    ] {
        target.execute(fill, &[&json!(entries).to_string()]).await?;
    }

    target.run(include_str!("sql/compare.sql")).await?;
    let mut differences: Vec<Difference> =
        target.rows("TABLE differences ORDER BY name, kind", &[]).await?;
    target.run("ROLLBACK").await?;

    differences.sort_by_key(|difference| !difference.is_intended());
    Ok(differences)
}
