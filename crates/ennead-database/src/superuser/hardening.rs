//! Removes whatever an application could use to run code as the superuser.

use ennead_model::DatabaseName;
use serde::Deserialize;

use super::{Instance, supabase};
use crate::{Connection, Error, RawName, Text, sql};

/// Hardens one database, or all. Returns the tables that have left a publication for it, and that
/// no deploy has named yet.
pub(super) async fn harden(
    instance: &Instance<'_>,
    only: Option<&DatabaseName>,
) -> Result<Vec<Text>, Error> {
    #[derive(Deserialize)]
    struct Database {
        name: RawName,
        is_open: bool,
    }

    let postgres = &instance.postgres;
    instance.take_turn().await?;
    let databases = "SELECT datname AS name, datallowconn AS is_open FROM pg_database
        WHERE oid >= 16384 AND datconnlimit <> -2 AND (datallowconn OR datacl IS NOT NULL)
            AND datname <> 'ennead-platform' AND $1 IN (datname, '') ORDER BY 1";
    let databases = postgres.rows(databases, &[only.map_or("", DatabaseName::as_str)]).await?;

    // One database must not keep the others as they are.
    let (mut unpublished, mut failure) = (Vec::new(), None);
    for Database { name, is_open } in databases {
        // Its owner can open it again at any time.
        if !is_open {
            postgres.run(sql!("ALTER DATABASE {} ALLOW_CONNECTIONS true", name)).await?;
        }
        match harden_one(instance, &name).await {
            Ok(tables) => unpublished.extend(tables),
            Err(error) => failure = Some(error.context(format!("the database {}", name.as_str()))),
        }
        if !is_open {
            postgres.run(sql!("ALTER DATABASE {} ALLOW_CONNECTIONS false", name)).await?;
        }
    }
    failure.map_or(Ok(unpublished), Err)
}

async fn harden_one(instance: &Instance<'_>, database: &RawName) -> Result<Vec<Text>, Error> {
    let session = instance.connect(database.as_str()).await?;
    demote_extensions(&session).await?;

    // By this schema, because a restore keeps Supabase's database under another name.
    if session.value("SELECT to_regnamespace('pg_ennead') IS NULL", &[]).await? {
        return Ok(Vec::new());
    }
    // Only once, because the owner can hold locks on them. After that, deploys replace them.
    if session.value("SELECT to_regclass('pg_ennead.unpublished') IS NULL", &[]).await? {
        supabase::create_routines(&session).await?;
    }
    supabase::unpublished(&session).await
}

/// Keeps the functions and foreign keys of extensions from running as the superuser.
pub(super) async fn demote_extensions(session: &Connection) -> Result<(), Error> {
    session.run(include_str!("demote-extensions.sql")).await
}
