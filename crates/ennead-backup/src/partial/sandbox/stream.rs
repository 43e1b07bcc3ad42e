//! Copies a database in parallel, without a dump of its rows on any disk.
//!
//! `pg_restore --jobs` cannot read a pipe. So only the schema goes through a file, and the rows
//! arrive between its two halves, in several streams.

use std::collections::{BTreeMap, BTreeSet};

use ennead_database::{Connection, Error};
use ennead_host::{Command, files};
use ennead_transfer::dump::archive::{choose, choose_restorable, split_for_jobs};
use ennead_transfer::rows::{Kind, Relation, relations};
use futures::future::try_join;

use super::sides::{JOBS, Sides, in_lanes, run};

/// The sandbox has its own `/tmp`.
const SCHEMA: &str = "/tmp/schema";
const LIST: &str = "/tmp/list";

/// A smaller table is not worth a stream of its own.
const STREAM_BYTES_MIN: u64 = 1 << 20;
/// Each of those tables is an argument of `pg_dump`, and the kernel limits their total length.
const STREAMS_MAX: usize = 2000;

/// Pipes the dump of `"$@"` into the `pg_restore` in `$0`.
const PIPE: &str = r#"set -o pipefail; "$@" | "$0" --exit-on-error --dbname "$PGDATABASE""#;

/// The entries of the schema that are left to create once the rows are there.
pub(super) struct Remainder(String);

/// Creates what the rows need, in a database that has only the superuser's extensions.
pub(super) async fn begin_schema(sides: &Sides) -> Result<Remainder, Error> {
    let sections = ["--section=pre-data", "--section=post-data"];
    let dump = sides.pg_dump().args(sections).args(["--format=custom", "--file", SCHEMA]);
    run("the copy cannot be read", dump).await?;

    let list = async |options: &[&str]| {
        let list = sides.program("pg_restore").args(options.iter().copied());
        run("the schema cannot be read", list.args(["--list", SCHEMA])).await
    };
    // An owner may have revoked its own right to insert, so privileges come last.
    let early = choose(&list(&["--section=pre-data"]).await?, |entry| !is_grant(entry));
    let early: BTreeSet<&str> = early.lines().collect();

    let live = sides.open_live().await?;
    let schemas: Vec<String> = live.column("SELECT nspname FROM pg_namespace", &[]).await?;
    let is_wanted = |entry: &str| sides.role.is_none() || !is_grant_of_superuser(entry);
    let chosen = choose_restorable(&list(&[]).await?, &schemas, is_wanted);
    let (first, rest): (Vec<&str>, Vec<&str>) = chosen.lines().partition(|it| early.contains(it));

    create(sides, &first.join("\n"), 1).await?;
    Ok(Remainder(rest.join("\n")))
}

/// Creates the indexes, constraints, triggers and privileges.
pub(super) async fn finish_schema(sides: &Sides, remainder: &Remainder) -> Result<(), Error> {
    let (early, late) = split_for_jobs(&remainder.0);
    create(sides, &early, JOBS).await?;
    create(sides, &late, 1).await
}

async fn create(sides: &Sides, entries: &str, jobs: usize) -> Result<(), Error> {
    files::write(LIST.into(), entries)?;
    let restore = sides.program("pg_restore").args(["--dbname", sides.database.as_str()]);
    let restore = restore.arg(format!("--jobs={jobs}"));
    let restore = restore.args(["--exit-on-error", "--use-list", LIST, SCHEMA]);
    run("the schema cannot be loaded", sides.for_live(restore)).await.map(drop)
}

fn is_grant(entry: &str) -> bool {
    entry.starts_with("ACL ") || entry.starts_with("DEFAULT ACL ")
}

/// The superuser's grants are those on the objects of extensions, which the database has already,
/// and on its own future ones.
fn is_grant_of_superuser(entry: &str) -> bool {
    is_grant(entry) && entry.ends_with(" postgres")
}

/// Copies the large tables in lanes. `pg_dump` brings everything else meanwhile: small tables,
/// those of extensions, sequences and large objects.
pub(super) async fn copy_rows(sides: &Sides) -> Result<(), Error> {
    let is_large = |(table, bytes): &(Relation, u64)| {
        table.kind == Kind::Table && table.of_users.is_none() && *bytes >= STREAM_BYTES_MIN
    };
    let mut large = largest_first(&sides.open_copy().await?).await?;
    large.retain(is_large);
    large.truncate(STREAMS_MAX);

    let left_out =
        large.iter().map(|(it, _)| format!("--exclude-table-data={}", it.path().as_str()));
    let dump = sides.pg_dump().args(["--section=data", "--format=custom", "--compress=none"]);
    let pipe = Command::new("bash").args(["-c", PIPE]).arg(sides.program("pg_restore").program);
    let pipe = sides.for_live(pipe.args(dump.args(left_out).into_argv()));

    let open = async || try_join(sides.open_copy(), sides.open_live()).await;
    let send = async |(copy, live): &(Connection, Connection), (table, _): &(Relation, u64)| {
        table.send(copy, live).await.map_err(|error| error.context(format!("cannot copy {table}")))
    };
    try_join(in_lanes(&large, open, send), run("the rows cannot be copied", pipe)).await.map(drop)
}

/// Lists a database's relations with their sizes in bytes. In this order, lanes end together.
pub(super) async fn largest_first(session: &Connection) -> Result<Vec<(Relation, u64)>, Error> {
    let sizes = "SELECT json_build_array(oid::bigint, coalesce(pg_table_size(oid), 0))
        FROM pg_class WHERE relkind IN ('r', 'm') AND oid >= 16384";
    let sizes: BTreeMap<u32, u64> =
        session.column::<(u32, u64)>(sizes, &[]).await?.into_iter().collect();

    let with_size = |relation: Relation| {
        let bytes = sizes.get(&relation.oid).copied().unwrap_or_default();
        (relation, bytes)
    };
    let mut all: Vec<_> = relations(session).await?.into_iter().map(with_size).collect();
    all.sort_by_key(|(_, bytes)| std::cmp::Reverse(*bytes));
    Ok(all)
}
