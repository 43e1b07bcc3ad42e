//! Prepares Supabase's database, and finds what is unprotected there.

use ennead_model::DatabaseName;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Instance, databases};
use crate::{Error, Identifier, Password, SortOrder, Text, sql};

/// Something that anyone with the public key can use, past row-level security.
#[derive(Debug, Deserialize, Serialize)]
#[serde(tag = "kind", content = "name", rename_all = "snake_case")]
pub enum Open {
    Table(Text),
    View(Text),
    MaterializedView(Text),
    Function(Text),
    /// Why the database could not be asked.
    Unknown(Text),
}

/// The name that the SQL files use.
fn database() -> DatabaseName {
    DatabaseName::new("supabase").expect("this is a valid name")
}

pub(super) async fn ensure(
    instance: &Instance<'_>,
    logins: &[(Identifier, Password)],
    has_studio: bool,
) -> Result<(), Error> {
    instance.take_turn().await?;
    databases::ensure(instance, &database(), &SortOrder::Platform).await?;
    let session = instance.connect(database().as_str()).await?;

    // One transaction, so if the schema `extensions` exists, so does everything else.
    session.run("BEGIN").await?;
    session.run(include_str!("supabase-roles.sql")).await?;
    if session.value("SELECT to_regnamespace('extensions') IS NULL", &[]).await? {
        session.run(include_str!("supabase-once.sql")).await?;
    }
    session.run("COMMIT").await?;

    // Studio can read and change the whole database, as on Supabase's own platform.
    if has_studio {
        instance.postgres.run("ALTER ROLE supabase BYPASSRLS").await?;
    }
    for (role, password) in logins {
        instance.postgres.run(sql!("ALTER ROLE {} LOGIN PASSWORD {}", role, password)).await?;
    }
    Ok(())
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
