//! Restores a table's earlier rows in place, so that everything that uses the table sees them.
//!
//! [`Table::find`] changes nothing. [`Table::restore`] takes these steps in one transaction:
//!
//! 1. Create the table, if it was dropped.
//! 2. Drop the foreign keys from and to it.
//! 3. Copy its current rows to a new table, if it was not dropped.
//! 4. Replace its rows with those of the copy, while its triggers are disabled.
//! 5. Add the foreign keys again.
//! 6. Advance its sequences. The caller commits.
//!
//! After an error or a crash before the commit, PostgreSQL rolls everything back, except that
//! sequences may stay advanced.

use ennead_database::{Connection, Error, Generated, Identifier, Sql, Text, sql};
use ennead_transfer::rows::{Kind, Relation, relations};
use serde::Deserialize;

use super::keys::{ForeignKey, add};

/// The schema that keeps the rows which a restore has replaced.
const KEPT_SCHEMA: &str = "ennead_before";
/// The table `$1`, its partitions, and the tables of which it is a partition.
const FAMILY: &str = "WITH RECURSIVE family (oid) AS (SELECT $1::regclass
    UNION SELECT relid FROM pg_partition_tree($1::regclass) UNION SELECT relid FROM pg_partition_ancestors($1::regclass))";

/// A table, as it was and as it is.
pub(super) struct Table<'a> {
    copy: &'a Connection,
    /// A session of the table's owner in the running database.
    live: &'a Connection,
    /// The table in the copy.
    original: Relation,
    /// The table in the running database; `None` if it was dropped.
    current: Option<Relation>,
    /// The tables that inherited from it or were its partitions, in the copy.
    children: Vec<Child>,
}

/// What a restore has done.
#[derive(Debug, Default)]
pub(super) struct Restored {
    pub(super) rows: u64,
    /// The table with the rows that were replaced.
    pub(super) kept: Option<Text>,
    /// What does not use the restored rows, or is not as it was.
    pub(super) gaps: Vec<Text>,
}

/// Something that is switched off for a while.
#[derive(Deserialize)]
struct Switch {
    disable: Generated,
    enable: Generated,
}

/// A row of `children.sql`.
#[derive(Deserialize)]
struct Child {
    name: String,
    is_part: bool,
    is_unlogged: bool,
}

#[derive(PartialEq, Deserialize)]
struct Dependent {
    name: String,
    is_materialized: bool,
}

impl<'a> Table<'a> {
    /// Finds a table on both sides. Fails if restoring it would do harm.
    pub(super) async fn find(
        (copy, live): (&'a Connection, &'a Connection),
        schema: &Identifier,
        name: &Identifier,
    ) -> Result<Self, Error> {
        let Some(original) = find_table(&relations(copy).await?, schema, name) else {
            return Err(Error::new(format!("{schema}.{name} was not a table of an application")));
        };
        let live_relations = relations(live).await?;
        let current = find_table(&live_relations, schema, name);

        // Views, foreign keys and sequences follow a table that is renamed.
        if current.is_none()
            && let Some(moved) = live_relations.iter().find(|it| it.oid == original.oid)
        {
            return Err(Error::new(format!(
                "{original} is now called {moved}, and everything that used it now refers to that \
                 name: restore its old name and schema first"
            )));
        }

        let query = include_str!("sql/children.sql");
        let children: Vec<Child> = copy.rows(query, &[original.path().as_str()]).await?;
        if current.is_some() {
            require_restorable_partitions(&children, &live_relations)?;
        }

        Ok(Self { copy, live, original, current, children })
    }

    /// Returns whether the running database has the table.
    pub(super) fn exists(&self) -> bool {
        self.current.is_some()
    }

    /// Returns how many bytes a restore writes: the table as it was, with its indexes, and the
    /// current rows, which it keeps.
    pub(super) async fn bytes(&self) -> Result<u64, Error> {
        let query = "SELECT json_build_array(sum(pg_total_relation_size(oid)), sum(pg_table_size(oid)))
            FROM (SELECT $1::regclass UNION SELECT relid FROM pg_partition_tree($1::regclass)) parts (oid)";
        let path = self.original.path();

        let (restored, _): (u64, u64) = self.copy.value(query, &[path.as_str()]).await?;
        if !self.exists() {
            return Ok(restored);
        }
        let (_, kept): (u64, u64) = self.live.value(query, &[path.as_str()]).await?;
        Ok(restored.saturating_add(kept))
    }

    /// Restores it in one transaction, which it leaves open. `definition` is the output of `pg_dump
    /// --schema-only` for a table that is gone. `keep_as` names the table for the rows of one that
    /// exists.
    pub(super) async fn restore(
        &self,
        definition: &str,
        keep_as: &Identifier,
    ) -> Result<Restored, Error> {
        let live = self.live;
        let mut restored = Restored::default();
        let before = relations(live).await?;
        live.run("BEGIN; SET LOCAL lock_timeout = '30s'; SET CONSTRAINTS ALL IMMEDIATE").await?;

        if self.current.is_none() {
            // Default privileges are switched off: the definition grants the table's privileges,
            // but would not revoke the defaults.
            let defaults: Vec<Switch> =
                live.rows(include_str!("sql/default-privileges.sql"), &[]).await?;
            let definition = without_psql_commands(definition);
            self.disable(&defaults).await?;
            live.client().batch_execute(&definition).await?;
            self.enable(&defaults).await?;
        }

        // The role that has logged in sees the rows that policies hide from the owner.
        live.run("SET LOCAL ROLE NONE; SET LOCAL lock_timeout = '30s'").await?;
        let mut keys = self.foreign_keys(live).await?;
        for ForeignKey { table, name, .. } in &keys {
            live.run(sql!("ALTER TABLE {} DROP CONSTRAINT {}", table, name)).await?;
        }

        if let Some(current) = &self.current {
            restored.kept = Some(self.keep_rows(current, keep_as, &mut restored.gaps).await?);
        } else {
            keys = self.with_lost_keys(keys).await?;
        }
        restored.rows = self.replace_rows(&mut restored.gaps).await?;

        for key in &keys {
            if let Some(gap) = add(live, key).await? {
                restored.gaps.push(gap);
            }
        }
        restored.gaps.extend(self.left_behind().await?);
        self.raise_sequences(&before).await?;
        Ok(restored)
    }

    /// Runs a query that begins after [`FAMILY`].
    async fn query<T: serde::de::DeserializeOwned>(
        &self,
        side: &Connection,
        query: &'static str,
    ) -> Result<Vec<T>, Error> {
        side.rows(
            sql!("{}\n{}", Sql::from(FAMILY), Sql::from(query)),
            &[self.original.path().as_str()],
        )
        .await
    }

    async fn foreign_keys(&self, side: &Connection) -> Result<Vec<ForeignKey>, Error> {
        self.query(side, include_str!("sql/foreign-keys.sql")).await
    }

    /// Adds the foreign keys of other tables that were dropped along with this one.
    async fn with_lost_keys(&self, mut keys: Vec<ForeignKey>) -> Result<Vec<ForeignKey>, Error> {
        let is_free =
            "SELECT FROM pg_class c WHERE oid = to_regclass($1) AND pg_has_role(relowner, 'usage')
            AND NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND conname = $2)";

        for key in self.foreign_keys(self.copy).await? {
            let is_new = keys.iter().all(|other| other.shown != key.shown);
            if is_new && self.live.finds(is_free, &[&key.shown.0, key.name.as_str()]).await? {
                keys.push(key);
            }
        }
        Ok(keys)
    }

    async fn disable(&self, switches: &[Switch]) -> Result<(), Error> {
        for switch in switches {
            self.live.run(sql!("{}", switch.disable)).await?;
        }
        Ok(())
    }

    async fn enable(&self, switches: &[Switch]) -> Result<(), Error> {
        for switch in switches {
            self.live.run(sql!("{}", switch.enable)).await?;
        }
        Ok(())
    }

    /// Copies the table's current rows to a new table with the same owner, and returns the new
    /// table's name.
    async fn keep_rows(
        &self,
        current: &Relation,
        name: &Identifier,
        gaps: &mut Vec<Text>,
    ) -> Result<Text, Error> {
        let live = self.live;
        // Each owner has its own schema.
        let place = "SELECT json_build_array(pg_get_userbyid(relowner), $1 || coalesce((
            SELECT '_' || relowner FROM pg_namespace WHERE nspname = $1 AND nspowner <> relowner), ''))
            FROM pg_class WHERE oid = $2::regclass";
        let (owner, schema): (Identifier, Identifier) =
            live.value(place, &[KEPT_SCHEMA, current.path().as_str()]).await?;
        if !live.finds("SELECT FROM pg_namespace WHERE nspname = $1", &[schema.as_str()]).await? {
            live.run(sql!("CREATE SCHEMA {} AUTHORIZATION {}", schema, owner)).await?;
        }

        // Subscribers would stop at the rows of a table that they do not have.
        let is_published = live.finds("SELECT FROM pg_publication WHERE puballtables", &[]).await?;
        if is_published {
            gaps.push(Text::lossy(
                "a publication has all tables, so the replaced rows are kept unlogged: the next switchover deletes them",
            ));
        }

        let kept = sql!("{}.{}", schema, name);
        let keep = sql!(
            "LOCK TABLE {0}; CREATE {3} TABLE {1} AS SELECT * FROM {0}; ALTER TABLE {1} OWNER TO {2}",
            current.with_partitions(),
            kept,
            owner,
            Sql::from(if is_published { "UNLOGGED" } else { "" })
        );
        live.run(keep).await?;
        live.value("SELECT $1::regclass::text", &[kept.as_str()]).await
    }

    async fn replace_rows(&self, gaps: &mut Vec<Text>) -> Result<u64, Error> {
        let live = self.live;
        let mut table = self.original.clone();
        if let Some(current) = &self.current {
            for column in table.stored_columns().iter().filter(|it| !current.columns.contains(it)) {
                gaps.push(Text::lossy(format!("not restored: the column {column}, which {current} no longer has; add it, and restore again")));
            }
            for column in current.stored_columns().iter().filter(|it| !table.columns.contains(it)) {
                gaps.push(Text::lossy(format!(
                    "the column {column} was added after this backup, so all restored rows have \
                     its default value"
                )));
            }

            table.columns = current.stored_columns();
            table.columns.retain(|column| self.original.columns.contains(column));
            table.generated.clear();
            table.kind = current.kind;
        }

        for Child { name, is_part, is_unlogged } in &self.children {
            if !is_part {
                gaps.push(Text::lossy(format!(
                    "not restored: the rows of {name}, which inherits from it; restore that too"
                )));
            } else if *is_unlogged {
                gaps.push(Text::lossy(format!(
                    "empty: {name} is unlogged, so no backup has its rows"
                )));
            }
        }

        // These rows have passed the triggers already.
        let triggers: Vec<Switch> = self.query(live, include_str!("sql/triggers.sql")).await?;
        self.disable(&triggers).await?;
        live.run(sql!("TRUNCATE {}", table.with_partitions())).await?;
        let rows = table.fill(self.copy, live).await?;
        self.enable(&triggers).await?;

        live.run(sql!("ANALYZE {}", table.path())).await?;
        Ok(rows)
    }

    /// Names the objects that used the table before, but do not get the restored rows.
    async fn left_behind(&self) -> Result<Vec<Text>, Error> {
        let query = include_str!("sql/dependents.sql");
        let original: Vec<Dependent> = self.query(self.copy, query).await?;
        let current: Vec<Dependent> = self.query(self.live, query).await?;

        let mut gaps = Vec::new();
        for dependent in &original {
            if !current.contains(dependent) {
                let name = &dependent.name;
                gaps.push(Text::lossy(format!(
                    "not restored: {name} is gone, or uses another table"
                )));
            }
        }
        for Dependent { name, is_materialized } in &current {
            if *is_materialized {
                gaps.push(Text::lossy(format!(
                    "not refreshed: {name} keeps its rows until REFRESH MATERIALIZED VIEW"
                )));
            }
        }
        Ok(gaps)
    }

    /// Advances the table's sequences, so that they return no number twice. No sequence goes
    /// backwards.
    async fn raise_sequences(&self, before: &[Relation]) -> Result<(), Error> {
        #[derive(Deserialize)]
        struct Use {
            sequence: String,
            raise: Option<Generated>,
        }

        let uses: Vec<Use> = self.query(self.live, include_str!("sql/sequences.sql")).await?;
        for sequence in relations(self.copy).await? {
            if !uses.iter().any(|it| it.sequence == sequence.shown) {
                continue;
            }

            let is_new = before.iter().all(|it| it.shown != sequence.shown);
            let ascends = uses.iter().any(|it| it.sequence == sequence.shown && it.raise.is_some());
            if is_new || (ascends && self.is_ahead_in_copy(&sequence).await?) {
                sequence.copy_value(self.copy, self.live).await?;
            }
        }

        for raise in uses.iter().filter_map(|it| it.raise.as_ref()) {
            self.live.run(sql!("{}", raise)).await?;
        }
        Ok(())
    }

    async fn is_ahead_in_copy(&self, sequence: &Relation) -> Result<bool, Error> {
        let in_copy: i128 = sequence.next_value(self.copy).await?.parse().map_err(Error::new)?;
        let live: i128 = sequence.next_value(self.live).await?.parse().map_err(Error::new)?;
        Ok(in_copy > live)
    }
}

fn find_table(relations: &[Relation], schema: &Identifier, name: &Identifier) -> Option<Relation> {
    let table = relations.iter().find(|relation| {
        matches!(relation.kind, Kind::Table | Kind::Partitioned)
            && relation.schema.as_str() == schema.as_str()
            && relation.name.as_str() == name.as_str()
    });
    table.cloned()
}

/// Fails unless each partition can get its own rows back.
fn require_restorable_partitions(children: &[Child], live: &[Relation]) -> Result<(), Error> {
    for partition in children.iter().filter(|child| child.is_part) {
        let name = &partition.name;
        if partition.is_unlogged {
            return Err(Error::new(format!("{name} is unlogged, so no backup has its rows")));
        }
        // Its rows would have no place, or would go to the default partition.
        if live.iter().all(|relation| relation.shown != *name) {
            return Err(Error::new(format!("its partition {name} is gone: restore that first")));
        }
    }
    Ok(())
}

/// Removes the lines with which a dump disables and re-enables the meta-commands of `psql`.
fn without_psql_commands(dump: &str) -> String {
    let Some((_, key)) = dump.lines().find_map(|line| line.split_once("\\restrict ")) else {
        return dump.to_owned();
    };
    dump.replace(&format!("\\restrict {key}"), "").replace(&format!("\\unrestrict {key}"), "")
}
