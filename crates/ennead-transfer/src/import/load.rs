//! Copies a dump or a source once.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use ennead_database::{Connection, Error, Locale};

use super::restore::{COPY, Restore};
use super::{Job, scratch};
use crate::compare::{self, Depth, Entry};
use crate::dump::FILE;
use crate::dump::archive::Rows;
use crate::rows::{Kind, relations};

const OTHER_CLIENTS: &str = "SELECT FROM pg_stat_activity WHERE datname = current_database()
    AND usesysid IS NOT NULL AND application_name <> current_setting('application_name')";

impl Job<'_> {
    pub(super) async fn load(&self) -> Result<(), Error> {
        if self.order.source.is_some() {
            return self.load_from(Depth::Digests, "the source when the copy began").await;
        }

        let (depth, dump) = if scratch::contents()?.has_rows {
            (Depth::Digests, "the dump")
        } else {
            (Depth::Counts, "the dump, whose rows were only counted")
        };
        scratch::start().await?;
        scratch::until_done(self.load_from(depth, dump)).await
    }

    async fn load_from(&self, depth: Depth, source_name: &str) -> Result<(), Error> {
        let source = self.open_source().await?;
        let expected = self.read(&source, depth).await?;

        self.say("loading");
        // The text of `money` depends on this setting.
        let monetary = "SELECT coalesce(nullif(reset_val, ''), 'C') FROM pg_settings WHERE name = 'lc_monetary'";
        let monetary: Locale = source.value(monetary, &[]).await?;
        let settings = &format!("-c synchronous_commit=off -c lc_monetary={}", monetary.in_utf8());
        let archive = if depth == Depth::Digests { COPY } else { FILE };
        let restore = Restore { archive, into: self.target()?, settings };
        restore.run_in_parallel(&["--role", self.order.database.as_str()]).await?;

        // Views are filled before policies could hide rows from them.
        self.copy_settings().await?;
        self.fill_views().await?;
        self.copy_policies().await?;

        self.say("comparing");
        let target = self.open_target().await?;
        let mut found = self.target_side(&target).schema().await?;
        found.extend(compare::sequences(&target).await?);
        found.extend(compare::rows(&target, depth).await?);

        if self.order.source.is_some() && source.finds(OTHER_CLIENTS, &[]).await? {
            self.say(
                "The source has other clients. What they wrote after the copy began was not \
                 imported; use --follow to include it.",
            );
        }

        self.conclude(&expected, &found, source_name).await
    }

    /// Dumps the source unless its rows are in an archive already, and describes it as it was then.
    async fn read(&self, source: &Connection, depth: Depth) -> Result<Vec<Entry>, Error> {
        // Snapshots do not apply to sequences, so they are read both before and after the dump.
        let mut expected = compare::sequences(source).await?;
        source.run("BEGIN ISOLATION LEVEL REPEATABLE READ").await?;

        if depth == Depth::Digests {
            self.say("reading the source");
            let snapshot: String = source.value("SELECT pg_export_snapshot()", &[]).await?;
            let snapshot = format!("--snapshot={snapshot}");
            self.dump(&["--format=directory", "--jobs=4", "--compress=lz4", &snapshot]).await?;
        }

        expected.extend(compare::sequences(source).await?);
        expected.extend(self.source_side(source).schema().await?);
        expected.extend(self.source_side(source).other_roles().await?);
        expected.extend(match depth {
            Depth::Digests => compare::rows(source, depth).await?,
            Depth::Counts => count_rows(source).await?,
        });
        source.run("COMMIT").await?;
        Ok(expected)
    }
}

/// Describes the rows of an archive, by counting its lines. `scratch` has its empty tables.
async fn count_rows(scratch: &Connection) -> Result<Vec<Entry>, Error> {
    let rows = Rows::of_dump(|_| false).await?;
    let relations = relations(scratch).await?;
    let tables = relations
        .iter()
        .filter(|it| matches!(it.kind, Kind::Table | Kind::Partitioned) && it.root.is_none());
    let mut counts: BTreeMap<&str, u64> = tables.map(|table| (table.shown.as_str(), 0)).collect();

    let hex = |name: &[u8]| {
        name.iter().fold(String::new(), |mut text, byte| {
            write!(text, "{byte:02x}").expect("writing to a string does not fail");
            text
        })
    };
    let decode = "SELECT json_build_array(convert_from(decode($1, 'hex'), $3::name), convert_from(decode($2, 'hex'), $3::name))";

    for ((schema, name), count) in &rows.counts {
        let (schema, name): (String, String) =
            scratch.value(decode, &[&hex(schema), &hex(name), &rows.encoding]).await?;
        if let Some(table) =
            relations.iter().find(|it| it.schema.as_str() == schema && it.name.as_str() == name)
        {
            *counts.entry(table.root.as_ref().unwrap_or(&table.shown)).or_default() += count;
        }
    }

    let entry =
        |(name, count): (&str, u64)| Entry::new(compare::ROWS, name, Some(count.to_string()));
    let mut entries: Vec<Entry> = counts.into_iter().map(entry).collect();
    entries.push(compare::large_objects(scratch, Depth::Counts).await?);
    Ok(entries)
}
