//! What `pg_restore` leaves to do for a whole database: materialized views, and the comparison.

use ennead_database::{Connection, Error, Identifier, Text};
use ennead_transfer::compare::{self, Depth, Entry, Side, differences};
use ennead_transfer::rows::{Relation, fill_views, relations};
use futures::future::try_join;

use super::sides::{Sides, in_lanes};
use super::stream::largest_first;

/// The kind of entries that are not restored: they would repeat their effects outside the database.
const LEFT_OUT: &str = "subscription";

/// How a restored database compares with the copy.
#[derive(Debug, Default)]
pub(super) struct Verdict {
    pub(super) tables: usize,
    /// What must not differ.
    pub(super) differences: Vec<Text>,
    /// What a restore cannot bring back.
    pub(super) gaps: Vec<Text>,
}

/// Fills the materialized views, and compares the restored database with the copy.
pub(super) async fn check(sides: &Sides, owner: &Identifier) -> Result<Verdict, Error> {
    let gaps = fill_views(&sides.open_live().await?).await?;
    let mut verdict = Verdict { gaps, ..Verdict::default() };

    let open_restored = async || {
        let session = sides.open_live().await?;
        // The role that has logged in sees the rows that policies hide from the owner.
        session.run("SET ROLE NONE").await.map(|()| session)
    };
    let expected = describe(async || sides.open_copy().await, owner);
    let (expected, found) = try_join(expected, describe(&open_restored, owner)).await?;

    let restored = &open_restored().await?;
    verdict.tables = found.iter().filter(|entry| entry.kind == compare::ROWS).count();

    for difference in differences(restored, &expected, &found).await? {
        if difference.kind == LEFT_OUT {
            verdict.gaps.push(Text::lossy(format!(
                "not restored: the {} {}",
                difference.kind, difference.name
            )));
        } else if !difference.is_intended() && difference.name != "pg_cron" {
            verdict.differences.push(Text::lossy(difference));
        }
    }

    for table in relations(restored).await?.iter().filter(|it| it.is_unlogged_table()) {
        verdict
            .gaps
            .push(Text::lossy(format!("empty: {table} is unlogged, so no backup has its rows")));
    }
    Ok(verdict)
}

async fn describe(
    open: impl AsyncFn() -> Result<Connection, Error>,
    owner: &Identifier,
) -> Result<Vec<Entry>, Error> {
    let session = &open().await?;
    // No publication or subscription here belongs to an import, so any name will do.
    let side = Side { session, database: "", app_role: "", publication: owner, is_server: false };
    let mut entries = side.schema().await?;
    // The superuser restores these.
    entries.retain(|entry| !entry.kind.ends_with("setting") && entry.kind != "scheduled job");

    entries.extend(compare::sequences(session).await?);
    entries.push(compare::large_objects(session, Depth::Digests).await?);

    let rows = async |session: &Connection, (relation, _): &(Relation, u64)| {
        compare::rows_of(session, relation, Depth::Digests).await
    };
    let rows = in_lanes(&largest_first(session).await?, open, rows).await?;
    entries.extend(rows.into_iter().flatten());
    Ok(entries)
}
