//! The roles with which people use a database: through a tunnel, or with a login of their own.

use ennead_model::DatabaseName;
use serde::{Deserialize, Serialize};

use super::roles::{CONNECTIONS_MAX, lock_out};
use super::{Instance, Swap};
use crate::{Connection, Error, Identifier, Password, Text, sql};

/// How long the role of a tunnel can log in, as a PostgreSQL interval.
pub const TUNNEL_LIFE: &str = "8 hours";

/// The role of one tunnel.
#[derive(Debug, Serialize, Deserialize)]
pub struct Tunnel {
    pub database: DatabaseName,
    /// It must contain `-tunnel-` or end with `-login`, to be removed once it has expired.
    pub role: Identifier,
    pub password: Password,
    pub writes: bool,
    /// The end of a personal login, as PostgreSQL reads times. It also reads later tables.
    #[serde(default)]
    pub until: Option<Text>,
}

/// Some of the roles that people have for a database.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Roles {
    Named(Identifier),
    Tunnels,
    /// Personal logins too.
    All,
}

impl Tunnel {
    pub(super) async fn open(&self, instance: &Instance<'_>) -> Result<(), Error> {
        let Self { database, role, password, writes, until } = self;
        close(instance, database, &Roles::Named(role.clone())).await?;
        let session = instance.connect(database.as_str()).await?;

        let end: Text = session.value("SELECT now() + $1::interval", &[TUNNEL_LIFE]).await?;
        let create = sql!(
            "BEGIN; CREATE ROLE {0} LOGIN PASSWORD {1} CONNECTION LIMIT {2} VALID UNTIL {3};
             COMMENT ON ROLE {0} IS {4}; ALTER ROLE {0} SET pgaudit.log = 'all, -function'",
            role,
            password,
            CONNECTIONS_MAX,
            until.as_ref().unwrap_or(&end),
            Text::lossy(database)
        );
        session.run(create).await?;

        if *writes {
            session
                .run(sql!("GRANT {0} TO {1}; ALTER ROLE {1} SET role = {0}", database, role))
                .await?;
        } else {
            // A forgotten transaction would keep a connection of the application's pool.
            let read_only = sql!(
                "ALTER ROLE {0} BYPASSRLS; ALTER ROLE {0} SET default_transaction_read_only = on;
                 ALTER ROLE {0} SET idle_in_transaction_session_timeout = '5min'",
                role
            );
            session.run(read_only).await?;
            let owner = until.as_ref().map(|_| Identifier::from(database));
            let_read(&session, database, role, owner.as_ref()).await?;
        }
        session.run("COMMIT").await
    }
}

/// Lets a role read the session's database, and what `later_of` creates in it.
async fn let_read(
    session: &Connection,
    database: &DatabaseName,
    role: &Identifier,
    later_of: Option<&Identifier>,
) -> Result<(), Error> {
    session.run(sql!("GRANT CONNECT ON DATABASE {} TO {}", database, role)).await?;
    session.run_each(include_str!("grant-reading.sql"), &[role.as_str()]).await?;
    let Some(owner) = later_of else { return Ok(()) };
    let later = sql!(
        "ALTER DEFAULT PRIVILEGES FOR ROLE {0} GRANT SELECT ON TABLES TO {1};
         ALTER DEFAULT PRIVILEGES FOR ROLE {0} GRANT USAGE ON SCHEMAS TO {1}",
        owner,
        role
    );
    session.run(later).await
}

/// Moves the personal logins of a database to the one that replaces it. A role with privileges in a
/// database of another name could not be dropped later.
pub(super) async fn move_logins(instance: &Instance<'_>, swap: &Swap) -> Result<(), Error> {
    let Swap { restored, name, owner, .. } = swap;
    let logins = "SELECT json_build_array(rolname, rolbypassrls) FROM pg_roles
        WHERE rolname ~ '-login$' AND shobj_description(oid, 'pg_authid') = $1";
    let logins: Vec<(Identifier, bool)> =
        instance.postgres.column(logins, &[name.as_str()]).await?;

    for (role, only_reads) in logins {
        if swap.keep_as.is_some() {
            let disown = sql!("REASSIGN OWNED BY {0} TO {1}; DROP OWNED BY {0}", role, owner);
            instance.connect(name.as_str()).await?.run(disown).await?;
        }
        if only_reads {
            let session = instance.connect(restored.as_str()).await?;
            let_read(&session, restored, &role, Some(owner)).await?;
        }
    }
    Ok(())
}

/// Removes the roles of a database that have expired, and those that `which` names.
pub(super) async fn close(
    instance: &Instance<'_>,
    database: &DatabaseName,
    which: &Roles,
) -> Result<(), Error> {
    instance.take_turn().await?;
    let session = instance.connect(database.as_str()).await?;

    let ended = "SELECT rolname FROM pg_roles WHERE rolname ~ '-tunnel-|-login$'
        AND shobj_description(oid, 'pg_authid') = $1
        AND (rolname = $2 OR rolname LIKE $3 OR rolvaliduntil < now())";
    let (name, pattern) = match which {
        Roles::Named(role) => (role.as_str(), ""),
        Roles::Tunnels => ("", "%-tunnel-%"),
        Roles::All => ("", "%"),
    };
    for role in session.column::<Identifier>(ended, &[database.as_str(), name, pattern]).await? {
        lock_out(&session, &role).await?;
        let remove =
            sql!("REASSIGN OWNED BY {0} TO {1}; DROP OWNED BY {0}; DROP ROLE {0}", role, database);
        session.run(remove).await?;
    }
    Ok(())
}
