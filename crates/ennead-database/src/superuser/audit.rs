//! Gives pgaudit's role the tables that the spec names. They may be created later, by a migration.

use std::convert::Infallible;
use std::time::Duration;

use ennead_host::clock::pause_for;

use super::roles::ensure_role;
use super::{connect, keep_trying};
use crate::{Error, Identifier};

/// pgaudit records the statements that this role would be allowed to run.
pub const AUDIT_ROLE: &str = "ennead-audit";
const PERIOD: Duration = Duration::from_secs(10);

const TABLES: &str =
    "SELECT current_setting('ennead.audited_tables', true) WHERE NOT pg_is_in_recovery()";
/// The databases that have tables in `$1`, or had some.
const DATABASES: &str = "SELECT datname FROM pg_database WHERE datallowconn AND (
    ' ' || $1 LIKE '% ' || replace(datname, '_', '\\_') || '.%'
    OR oid IN (SELECT dbid FROM pg_shdepend WHERE refobjid = to_regrole(quote_ident($2))))";

/// Runs until the process ends, also while the instance is down.
pub(super) async fn keep(socket_directory: &str) -> Infallible {
    keep_trying("keep the audited tables", PERIOD, async || watch(socket_directory).await).await
}

async fn watch(socket_directory: &str) -> Result<Infallible, Error> {
    let postgres = connect(socket_directory, "postgres").await?.for_polling();
    loop {
        let tables: Option<Option<String>> = postgres.optional(TABLES, &[]).await?;
        if let Some(tables) = tables.flatten().filter(|tables| !tables.is_empty()) {
            ensure_role(&postgres, &AUDIT_ROLE.parse().map_err(Error::new)?).await?;
            for database in postgres.column::<Identifier>(DATABASES, &[&tables, AUDIT_ROLE]).await?
            {
                // An owner who blocks this must not keep other databases from being audited.
                let granted = async {
                    let session = connect(socket_directory, database.as_str()).await?;
                    session.run_each(include_str!("audit.sql"), &[&tables, AUDIT_ROLE]).await
                };
                if let Err(error) = granted.await {
                    tracing::warn!("tables of {database} may not be audited: {error}");
                }
            }
        }
        pause_for(PERIOD).await;
    }
}
