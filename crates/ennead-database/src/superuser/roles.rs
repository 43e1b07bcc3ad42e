//! The roles that act for the owners of databases, and the connection limits of logins.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::sessions::Sessions;
use super::{Instance, postgres_database};
use crate::{Connection, Error, Identifier, sql};

/// How many digits of a password's digest are in the name of its role.
pub const LOGIN_DIGITS: usize = 7;
/// The connection limit of each role with which ennead acts for an owner. Such a role may run
/// untrusted code, which must not use up the connections of others.
pub(super) const CONNECTIONS_MAX: u32 = 10;
/// The group of those roles.
const STAND_INS: &str = "ennead-stand-ins";

/// How many connections the logins of each database may have.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Shares {
    /// For the databases that the spec names.
    pub named: BTreeMap<String, u32>,
    /// For each other database.
    pub others: u32,
    /// For all other databases together; `None` means no limit.
    pub others_together: Option<u32>,
    /// Whether they are only for logins without a limit, because a deploy may have set newer ones.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_be_old: bool,
}

impl Shares {
    pub(super) async fn apply(&self, instance: &Instance<'_>) -> Result<(), Error> {
        #[derive(Deserialize)]
        struct Limit {
            role: Identifier,
            connections: u32,
        }

        let postgres = &instance.postgres;
        instance.take_turn().await?;

        let (named, others) = (json!(self.named).to_string(), self.others.to_string());
        let endings = login_endings();
        let together = self.others_together.unwrap_or(u32::MAX).to_string();
        let may_be_old = self.may_be_old.to_string();
        let parameters = [named.as_str(), &others, &endings, &together, &may_be_old];
        let changed: Vec<Limit> = postgres.rows(include_str!("shares.sql"), &parameters).await?;

        for Limit { role, connections } in changed {
            postgres.run(sql!("ALTER ROLE {} CONNECTION LIMIT {}", role, connections)).await?;
        }
        postgres_database::admit(instance).await
    }
}

/// Returns a pattern for what follows a database's name in the names of its logins.
pub(super) fn login_endings() -> String {
    format!("^(|_migrate|_[0-9a-f]{{{LOGIN_DIGITS}}})$")
}

/// Creates a role unless it exists. Returns whether it was created.
pub(super) async fn ensure_role(session: &Connection, role: &Identifier) -> Result<bool, Error> {
    if session.finds("SELECT FROM pg_roles WHERE rolname = $1", &[role.as_str()]).await? {
        return Ok(false);
    }
    session.run(sql!("CREATE ROLE {}", role)).await.map(|()| true)
}

/// Takes a role's login and password, and ends its sessions.
pub(super) async fn lock_out(session: &Connection, role: &Identifier) -> Result<(), Error> {
    // Also before, because a session can hold a lock on its own role.
    let sessions = Sessions::OfRole(role.as_str());
    sessions.end(session).await?;
    session.run(sql!("ALTER ROLE {} NOLOGIN PASSWORD NULL", role)).await?;
    sessions.end(session).await
}

/// Reading or writing an application's objects may run its functions, and `SET ROLE` could be
/// undone. So ennead logs in with a role that has no other rights.
pub(super) async fn stand_in(
    instance: &Instance<'_>,
    database: &Identifier,
    preferred: Option<&Identifier>,
) -> Result<Option<Identifier>, Error> {
    #[derive(Deserialize)]
    struct Chosen {
        owner: Identifier,
        login: Identifier,
        is_ready: bool,
    }

    let postgres = &instance.postgres;
    let limit = CONNECTIONS_MAX.to_string();
    let parameters = [database.as_str(), preferred.map_or("", Identifier::as_str), &limit];
    let chosen = postgres.rows(include_str!("stand-in.sql"), &parameters).await?.pop();
    let Some(Chosen { owner, login, is_ready }) = chosen else { return Ok(None) };
    if is_ready {
        return Ok(Some(login));
    }

    instance.take_turn().await?;
    ensure_role(postgres, &login).await?;
    // An operator's `psql` switches the audit on. Dumps and restores, with all their rows, do not.
    let group: Identifier = STAND_INS.parse().map_err(Error::new)?;
    ensure_role(postgres, &group).await?;
    postgres
        .run(sql!("GRANT SET ON PARAMETER pgaudit.log TO {0}; GRANT {0} TO {1}", group, login))
        .await?;

    // BYPASSRLS is for exports, and has no effect while the session acts as the owner. Failed
    // statements are not logged, because they may contain a password.
    let admit = sql!(
        "GRANT {0} TO {1};
         ALTER ROLE {1} LOGIN BYPASSRLS CONNECTION LIMIT {2};
         ALTER ROLE {1} SET role = {0};
         ALTER ROLE {1} SET log_min_error_statement = panic",
        owner,
        login,
        CONNECTIONS_MAX
    );
    postgres.run(admit).await?;
    Ok(Some(login))
}

pub(super) async fn table_owner(
    instance: &Instance<'_>,
    database: &Identifier,
    schema: &Identifier,
    table: &Identifier,
) -> Result<Option<Identifier>, Error> {
    let owner = "SELECT pg_get_userbyid(relowner) FROM pg_class
        JOIN pg_namespace n ON n.oid = relnamespace WHERE nspname = $1 AND relname = $2";
    let session = instance.connect(database.as_str()).await?;
    session.optional(owner, &[schema.as_str(), table.as_str()]).await
}
