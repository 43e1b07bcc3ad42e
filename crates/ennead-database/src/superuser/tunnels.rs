//! The roles with which people use a database through a tunnel.

use ennead_model::DatabaseName;
use serde::{Deserialize, Serialize};

use super::Instance;
use super::roles::{CONNECTIONS_MAX, lock_out};
use crate::{Error, Identifier, Password, Text, sql};

/// How long the role of a tunnel can log in, as a PostgreSQL interval.
pub const TUNNEL_LIFE: &str = "8 hours";

/// The role of one tunnel.
#[derive(Debug, Serialize, Deserialize)]
pub struct Tunnel {
    pub database: DatabaseName,
    /// It must contain `-tunnel-`, to be removed once it has expired.
    pub role: Identifier,
    pub password: Password,
    pub writes: bool,
}

impl Tunnel {
    pub(super) async fn open(&self, instance: &Instance<'_>) -> Result<(), Error> {
        let Self { database, role, password, writes } = self;
        close(instance, database, Some(role)).await?;
        let session = instance.connect(database.as_str()).await?;

        let end: Text = session.value("SELECT now() + $1::interval", &[TUNNEL_LIFE]).await?;
        let create = sql!(
            "BEGIN; CREATE ROLE {0} LOGIN PASSWORD {1} CONNECTION LIMIT {2} VALID UNTIL {3};
             COMMENT ON ROLE {0} IS {4}",
            role,
            password,
            CONNECTIONS_MAX,
            end,
            Text::lossy(database)
        );
        session.run(create).await?;

        if *writes {
            session
                .run(sql!("GRANT {0} TO {1}; ALTER ROLE {1} SET role = {0}", database, role))
                .await?;
        } else {
            let read = sql!(
                "GRANT CONNECT ON DATABASE {0} TO {1}; ALTER ROLE {1} BYPASSRLS;
                 ALTER ROLE {1} SET default_transaction_read_only = on",
                database,
                role
            );
            session.run(read).await?;
            session.run_each(include_str!("grant-reading.sql"), &[role.as_str()]).await?;
        }
        session.run("COMMIT").await
    }
}

pub(super) async fn close(
    instance: &Instance<'_>,
    database: &DatabaseName,
    role: Option<&Identifier>,
) -> Result<(), Error> {
    instance.take_turn().await?;
    let session = instance.connect(database.as_str()).await?;

    let ended = "SELECT rolname FROM pg_roles WHERE rolname ~ '-tunnel-'
        AND shobj_description(oid, 'pg_authid') = $1 AND ($2 IN (rolname, '') OR rolvaliduntil < now())";
    let parameters = [database.as_str(), role.map_or("", Identifier::as_str)];
    for role in session.column::<Identifier>(ended, &parameters).await? {
        lock_out(&session, &role).await?;
        let remove =
            sql!("REASSIGN OWNED BY {0} TO {1}; DROP OWNED BY {0}; DROP ROLE {0}", role, database);
        session.run(remove).await?;
    }
    Ok(())
}
