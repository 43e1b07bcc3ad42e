//! Opens the database `postgres` to applications, which can write nothing there.
//!
//! `pg_hba.conf` admits only members of a role that exists once the database has been cleaned. So
//! it is closed on a new instance, and in an older backup.

use super::Instance;
use super::roles::login_endings;
use crate::{Error, Identifier, sql};

/// The role whose members may open `postgres`. It has no rights.
pub const GUESTS: &str = "ennead-guests";

/// The logins of databases that are not members yet. Each has a connection limit, which counts its
/// sessions in all databases. `$1` matches what follows the database's name in a login's.
const NEWCOMERS: &str = "SELECT login.rolname FROM pg_database JOIN pg_authid login
        ON starts_with(rolname, datname) AND substr(rolname, length(datname) + 1) ~ $1
    JOIN pg_roles guests ON guests.rolname = 'ennead-guests'
    WHERE pg_get_userbyid(datdba) = datname AND NOT login.rolsuper AND login.rolcanlogin
        AND login.rolpassword IS NOT NULL AND login.rolconnlimit >= 0 AND NOT pg_is_in_recovery()
        AND NOT EXISTS (SELECT FROM pg_auth_members WHERE (roleid, member) = (guests.oid, login.oid))";

/// Cleans and opens the database, unless it is open.
pub(super) async fn open(instance: &Instance<'_>) -> Result<(), Error> {
    instance.take_turn().await?;
    if !instance.postgres.finds("SELECT FROM pg_roles WHERE rolname = $1", &[GUESTS]).await? {
        instance.connect("postgres").await?.run(include_str!("postgres_database.sql")).await?;
    }
    admit(instance).await
}

/// Admits the logins of all databases. Does nothing while `postgres` is closed.
pub(super) async fn admit(instance: &Instance<'_>) -> Result<(), Error> {
    let (postgres, endings) = (&instance.postgres, login_endings());
    for login in postgres.column::<Identifier>(NEWCOMERS, &[&endings]).await? {
        postgres.run(sql!("GRANT \"ennead-guests\" TO {} WITH SET FALSE", login)).await?;
    }
    Ok(())
}
