//! Prepares Supabase's database, and finds what is unprotected there.

use ennead_model::DatabaseName;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::sessions::Sessions;
use super::{Instance, databases, hardening};
use crate::{Connection, Error, Identifier, Password, SortOrder, Text, sql};

/// An object that anyone with the public key can use, bypassing row-level security or a grant.
#[derive(Debug, Deserialize, Serialize)]
#[serde(tag = "kind", content = "name", rename_all = "snake_case")]
pub enum Open {
    Table(Text),
    View(Text),
    MaterializedView(Text),
    Function(Text),
    /// A table on which a client has a privilege that was also granted for only some columns.
    Columns(Text),
    /// Why the database could not be queried.
    Unknown(Text),
}

/// The name that the SQL files use.
pub(super) fn database() -> DatabaseName {
    DatabaseName::new("supabase").expect("this is a valid name")
}

/// Returns the tables that have left a publication since the last call.
pub(super) async fn ensure(
    instance: &Instance<'_>,
    logins: &[(Identifier, Password)],
) -> Result<Vec<Text>, Error> {
    instance.take_turn().await?;
    databases::ensure(instance, &database(), &SortOrder::Platform).await?;
    let session = instance.connect(database().as_str()).await?;
    hardening::demote_extensions(&session).await?;

    // One transaction, so if the schema `extensions` exists, so does everything else.
    session.run("BEGIN").await?;
    session.run(include_str!("supabase-roles.sql")).await?;
    if session.value("SELECT to_regnamespace('extensions') IS NULL", &[]).await? {
        session.run(include_str!("supabase-once.sql")).await?;
    }
    session.run(include_str!("supabase-close.sql")).await?;
    // A restore loses these. Projects put functions of their own there too.
    let share = "GRANT USAGE ON SCHEMA extensions TO anon, authenticated, service_role;
        GRANT USAGE, CREATE ON SCHEMA extensions TO supabase; COMMIT";
    session.run(share).await?;
    create_routines(&session).await?;

    for (role, password) in logins {
        instance.postgres.run(sql!("ALTER ROLE {} LOGIN PASSWORD {}", role, password)).await?;
    }

    let tables = unpublished(&session).await?;
    session.run("DELETE FROM pg_ennead.unpublished").await?;
    Ok(tables)
}

/// Creates or replaces everything in the schema `pg_ennead`, and removes row filters.
pub(super) async fn create_routines(session: &Connection) -> Result<(), Error> {
    session.run(include_str!("supabase-triggers.sql")).await?;

    // In a restored database, a session may have added a row filter before the trigger existed, and
    // could commit it later.
    if session.value("SELECT to_regproc('pg_ennead.realtime_read') IS NULL", &[]).await? {
        let name: String = session.value("SELECT current_database()", &[]).await?;
        Sessions::OfOthersIn(&name).end(session).await?;

        let prepared = "SELECT FROM pg_prepared_xacts WHERE database = current_database()";
        if session.finds(prepared, &[]).await? {
            return Err(Error::new(format!(
                "{name} has a prepared transaction: find it in pg_prepared_xacts, end it, and try again"
            )));
        }
    }

    session.run("BEGIN").await?;
    session.run(include_str!("supabase-routines.sql")).await?;
    session.run(include_str!("supabase-unpublish.sql")).await?;
    session.run("COMMIT").await
}

/// Returns `TABLE in PUBLICATION` for each table that had a row filter.
pub(super) async fn unpublished(session: &Connection) -> Result<Vec<Text>, Error> {
    let names: Vec<String> =
        session.column("SELECT name FROM pg_ennead.unpublished ORDER BY 1", &[]).await?;
    Ok(names.iter().map(Text::lossy).collect())
}

pub(super) async fn open_objects(
    instance: &Instance<'_>,
    schemas: &[Identifier],
) -> Result<Vec<Open>, Error> {
    // The first deploy creates the database.
    if !instance.has(&database()).await? {
        return Ok(Vec::new());
    }
    let session = instance.connect(database().as_str()).await?;
    session.rows(include_str!("supabase-open.sql"), &[&json!(schemas).to_string()]).await
}
