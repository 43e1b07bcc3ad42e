//! Copies a Supabase project: first the files, then all rows in one transaction.
//!
//! The tables come from the project's migrations and from the services, so no SQL of the source
//! runs anywhere. That is why this needs no sandbox.

mod access;
mod files;

use ennead_database::{Connection, Error, Text, sql};

pub use self::files::Storage;
use crate::Source;
use crate::rows::{Kind, Relation, relations};

/// The schemas of the services, which differ between their versions.
const SERVICES: [&str; 2] = ["auth", "storage"];
/// The schemas of Supabase's own parts.
const INTERNAL: [&str; 15] = [
    "_analytics",
    "_realtime",
    "_supavisor",
    "cron",
    "extensions",
    "graphql",
    "graphql_public",
    "net",
    "pgbouncer",
    "pgsodium",
    "pgsodium_masks",
    "realtime",
    "supabase_functions",
    "supabase_migrations",
    "vault",
];
/// The services' lists of migrations.
const HISTORIES: [&str; 2] = ["auth.schema_migrations", "storage.migrations"];

/// One side of the import.
pub struct Project {
    pub database: Source,
    pub storage: Storage,
}

/// How much was copied and compared.
#[derive(Debug)]
pub struct Copied {
    pub tables: usize,
    pub rows: u64,
    /// Only those that were new or changed.
    pub files: usize,
}

/// Replaces the rows of `target` with those of `source`, and copies the files that it lacks.
/// Refuses a target whose clients may do more, unless that is allowed.
pub async fn import(
    source: &Project,
    target: &Project,
    allow_more_open: bool,
    say: &(dyn Fn(Text) + Sync),
) -> Result<Copied, Error> {
    let say = &|line: String| say(Text::lossy(line));
    let here = target
        .database
        .connect()
        .await
        .map_err(|it| it.context("cannot log in to the platform"))?;
    let there =
        source.database.connect().await.map_err(|it| it.context("cannot log in to the source"))?;
    there.run("BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY").await?;

    let (ours, theirs) = (of_project(&here).await?, of_project(&there).await?);
    let tables = match_tables(&there, &theirs, &ours, say).await?;
    if access::is_wider(&there, &here, say).await? && !allow_more_open {
        return Err(Error::new(
            "nothing was copied, because clients may do more here than at the source: close what is \
             listed above with a migration, or accept it with --allow-more-open",
        ));
    }
    let files = files::copy((&there, &source.storage), (&here, &target.storage), say).await?;

    here.run("BEGIN; SET LOCAL session_replication_role = replica").await?;

    let has_files = files::has_storage(&here).await?;
    if has_files {
        files::note_uploads(&here).await?;
    }

    let mut rows = 0;
    for table in &tables {
        say(format!("copying {table}"));
        rows += table.copy(&there, &here).await?;
    }

    if has_files {
        files::point_at_uploads(&here, say).await?;
    }

    for view in ours.iter().filter(|it| it.kind == Kind::MaterializedView) {
        say(format!("refreshing {view}"));
        let refresh = sql!("REFRESH MATERIALIZED VIEW {}", view.path());
        here.run(refresh).await.map_err(|error| error.context(view))?;
    }

    // Last, because a rollback does not undo it.
    let sequences = ours.iter().filter(|it| it.kind == Kind::Sequence);
    for sequence in sequences.filter(|it| twin(it, &theirs).is_some()) {
        sequence.copy_value(&there, &here).await.map_err(|error| error.context(sequence))?;
    }

    here.run("COMMIT").await?;
    Ok(Copied { tables: tables.len(), rows, files })
}

async fn of_project(session: &Connection) -> Result<Vec<Relation>, Error> {
    let mut relations = relations(session).await?;
    relations.retain(|it| {
        it.of_users.is_none()
            && !INTERNAL.contains(&it.schema.as_str())
            && !HISTORIES.contains(&it.shown.as_str())
    });
    Ok(relations)
}

fn twin<'a>(of: &Relation, among: &'a [Relation]) -> Option<&'a Relation> {
    among.iter().find(|it| (&it.schema, &it.name, it.kind) == (&of.schema, &of.name, of.kind))
}

/// Returns the tables that both sides have, with their common columns. Fails if data of the project
/// has no place here.
async fn match_tables(
    source: &Connection,
    there: &[Relation],
    here: &[Relation],
    say: &impl Fn(String),
) -> Result<Vec<Relation>, Error> {
    if !here.iter().any(|table| table.shown == "auth.users") {
        return Err(Error::new("there is no table for users: deploy supabase-auth first"));
    }

    let (mut tables, mut lacking) = (Vec::new(), Vec::new());
    for table in there.iter().filter(|it| it.kind == Kind::Table) {
        let mut unmatched = Vec::new();
        if let Some(mut target) = twin(table, here).cloned() {
            target.columns.retain(|column| {
                table.columns.contains(column) && !target.generated.contains(column)
            });
            let stored = table.columns.iter().filter(|column| !table.generated.contains(column));
            for column in stored.filter(|column| !target.columns.contains(column)) {
                unmatched.push((format!("{table}.{column}"), sql!("{} IS NOT NULL", column)));
            }
            tables.push(target);
        } else {
            unmatched.push((table.to_string(), "true".into()));
        }

        for (name, has_data) in unmatched {
            let query = sql!("SELECT FROM ONLY {} WHERE {}", table.path(), has_data);
            if !source.finds(query, &[]).await? {
                continue;
            }
            if SERVICES.contains(&table.schema.as_str()) {
                say(format!("left out, because the service here lacks it: {name}"));
            } else {
                lacking.push(name);
            }
        }
    }

    if lacking.is_empty() {
        return Ok(tables);
    }
    Err(Error::new(format!(
        "the platform lacks {}: deploy the migrations that create them",
        lacking.join(", ")
    )))
}
