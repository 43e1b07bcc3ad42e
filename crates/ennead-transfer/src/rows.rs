//! Lists, copies and summarizes the rows of tables and the values of sequences.

use std::collections::BTreeMap;
use std::fmt;
use std::pin::pin;

use ennead_database::{Connection, Error, Generated, RawName, Sql, Text, sql};
use futures::future::try_join;
use futures::{SinkExt as _, TryStreamExt as _};
use serde::Deserialize;

/// What a relation is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub enum Kind {
    #[serde(rename = "r")]
    Table,
    #[serde(rename = "p")]
    Partitioned,
    #[serde(rename = "m")]
    MaterializedView,
    #[serde(rename = "S")]
    Sequence,
}

/// A table, materialized view or sequence. `relations.sql` says which there are.
#[derive(Debug, Clone, Deserialize)]
pub struct Relation {
    pub oid: u32,
    pub schema: RawName,
    pub name: RawName,
    /// The name as PostgreSQL prints it, for people.
    pub shown: String,
    pub kind: Kind,
    /// Sorted by name, because a restore may put inherited columns in another order.
    pub columns: Vec<RawName>,
    /// Those of `columns` that are computed from the others.
    pub generated: Vec<RawName>,
    /// The table at the top, if it is a partition.
    pub root: Option<String>,
    pub is_logged: bool,
    pub is_populated: bool,
    pub forces_policies: bool,
    /// For an extension's table: the `WHERE` clause, possibly empty, that selects the rows which
    /// users have added.
    pub of_users: Option<Generated>,
}

/// The number of some rows, and a digest that depends on neither their order nor their encoding.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Summary {
    pub count: u64,
    pub digest: Option<String>,
}

/// The summaries of a table's rows, split into 4096 parts by the rows' digests. Changing a row
/// affects two parts.
pub(crate) type Parts = BTreeMap<String, Summary>;

/// Lists a database's relations, in the order in which they were created.
pub async fn relations(session: &Connection) -> Result<Vec<Relation>, Error> {
    session.rows(include_str!("sql/relations.sql"), &[]).await
}

/// Fills the materialized views that are empty, and names those for which that fails. The session
/// has the application's settings afterwards.
pub async fn fill_views(session: &Connection) -> Result<Vec<Text>, Error> {
    session.run("SET client_min_messages = error; ANALYZE").await?;
    let mut views = relations(session).await?;
    views.retain(|it| it.kind == Kind::MaterializedView && !it.is_populated);

    // `row_security` stays off, so a view that policies would filter fails and is reported.
    session.run("RESET ALL; SET row_security = off; SET statement_timeout = 0").await?;
    let mut failed = Vec::new();
    for view in views {
        match session.run(sql!("REFRESH MATERIALIZED VIEW {}", view.path())).await {
            Err(error) if error.code.is_some() => failed.push(Text::lossy(format!(
                "not filled: the materialized view {view}: {error}. Repair it, then run REFRESH MATERIALIZED VIEW."
            ))),
            done => done?,
        }
    }
    Ok(failed)
}

impl Relation {
    /// Returns whether logical replication copies its rows.
    pub fn can_be_followed(&self) -> bool {
        self.kind == Kind::Table && self.is_logged && self.of_users.is_none()
    }

    /// Returns its name in SQL.
    pub fn path(&self) -> Sql {
        sql!("{}.{}", self.schema, self.name)
    }

    pub fn is_unlogged_table(&self) -> bool {
        self.kind == Kind::Table && !self.is_logged
    }

    /// Returns its name in SQL, for its rows and those of partitions, but not of tables that
    /// inherit.
    pub fn with_partitions(&self) -> Sql {
        if self.kind == Kind::Table { sql!("ONLY {}", self.path()) } else { self.path() }
    }

    /// Returns the columns that can be written.
    pub fn stored_columns(&self) -> Vec<RawName> {
        self.columns.iter().filter(|column| !self.generated.contains(column)).cloned().collect()
    }

    /// Returns a query with the digest of each row, as `hash`.
    fn hashes(&self) -> Sql {
        sql!(
            "SELECT md5(convert_to(ROW({})::text, 'UTF8')) AS hash FROM {}",
            self.columns,
            self.with_partitions()
        )
    }

    /// Counts the rows, with those of partitions.
    pub async fn count(&self, session: &Connection) -> Result<u64, Error> {
        let condition = self.of_users.as_ref().map_or_else(|| "".into(), |it| sql!("{}", it));
        let count = sql!("SELECT count(*) FROM {} {}", self.with_partitions(), condition);
        session.value(count, &[]).await.map_err(|error| error.context(self))
    }

    pub(crate) async fn summary(&self, session: &Connection) -> Result<Summary, Error> {
        let query = sql!("SELECT {} FROM ({}) hashes", Sql::from(SUMMARY), self.hashes());
        session.value(query, &[]).await.map_err(|error| error.context(self))
    }

    pub(crate) async fn parts(&self, session: &Connection) -> Result<Parts, Error> {
        let query = sql!(
            "SELECT json_build_array(left(hash, 3), {}) FROM ({}) hashes GROUP BY left(hash, 3)",
            Sql::from(SUMMARY),
            self.hashes()
        );
        let parts = session.column(query, &[]).await.map_err(|error| error.context(self))?;
        Ok(parts.into_iter().collect())
    }

    /// Replaces the target's rows with those of the source, within their transactions, and
    /// compares them. Returns their number.
    pub async fn copy(&self, source: &Connection, target: &Connection) -> Result<u64, Error> {
        let copy = async {
            // COPY refuses tables to which policies apply.
            if self.forces_policies {
                target.run(sql!("ALTER TABLE {} NO FORCE ROW LEVEL SECURITY", self.path())).await?;
            }
            target.run(sql!("DELETE FROM ONLY {}", self.path())).await?;

            let count = self.fill(source, target).await?;
            if self.forces_policies {
                target.run(sql!("ALTER TABLE {} FORCE ROW LEVEL SECURITY", self.path())).await?;
            }
            Ok(count)
        };
        copy.await.map_err(|error: Error| error.context(format!("cannot copy {self}")))
    }

    /// Copies the source's rows into the target's table.
    pub async fn send(&self, source: &Connection, target: &Connection) -> Result<(), Error> {
        let columns = self.stored_columns();
        let list = if columns.is_empty() { "".into() } else { sql!("({})", columns) };
        let read = sql!("COPY (SELECT {} FROM {}) TO STDOUT", columns, self.with_partitions());
        let write = sql!("COPY {} {} FROM STDIN", self.path(), list);

        let mut rows = pin!(source.client().copy_out(read.as_str()).await?);
        let mut sink = pin!(target.client().copy_in(write.as_str()).await?);
        while let Some(row) = rows.try_next().await? {
            sink.feed(row).await?;
        }
        sink.finish().await?;
        Ok(())
    }

    /// Copies the source's rows into the target's empty table, and compares them.
    pub async fn fill(&self, source: &Connection, target: &Connection) -> Result<u64, Error> {
        self.send(source, target).await?;

        let (there, here) = try_join(self.summary(source), self.summary(target)).await?;
        if there == here {
            return Ok(here.count);
        }
        Err(Error::new(format!(
            "its {} rows differ from the source's {}; do its columns have the same types?",
            here.count, there.count
        )))
    }

    /// Returns the next value of a sequence, as a number of any size.
    pub async fn next_value(&self, session: &Connection) -> Result<String, Error> {
        let query = sql!(
            "SELECT (last_value::numeric + is_called::int * seqincrement)::text
             FROM {} own JOIN pg_sequence ON seqrelid = own.tableoid",
            self.path()
        );
        session.value(query, &[]).await.map_err(|error| error.context(self))
    }

    /// Gives a sequence the value that it has in the source. A rollback does not undo this.
    pub async fn copy_value(&self, source: &Connection, target: &Connection) -> Result<(), Error> {
        let read = sql!("SELECT json_build_array(last_value, is_called) FROM {}", self.path());
        let (last, is_called): (i64, bool) = source.value(read, &[]).await?;

        let write = "SELECT setval($1::regclass, $2::bigint, $3::bool)";
        target
            .execute(write, &[self.path().as_str(), &last.to_string(), &is_called.to_string()])
            .await
    }
}

/// A [`Summary`] of the column `hash`.
const SUMMARY: &str = "json_build_object('count', count(*), \
    'digest', sum(('x' || right(hash, 16))::bit(64)::bigint)::text)";

impl fmt::Display for Relation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.shown)
    }
}
