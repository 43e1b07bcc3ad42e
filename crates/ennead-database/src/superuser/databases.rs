//! Creates and deletes databases.

use ennead_model::DatabaseName;
use serde::{Deserialize, Serialize};

use super::Instance;
use super::imports::loader;
use super::roles::{LOGIN_DIGITS, Shares, ensure_role, lock_out, login_endings};
use super::sessions::Sessions;
use super::subscriptions::unsubscribe;
use crate::{Error, Identifier, Password, SlotName, SortOrder, sql};

/// What becomes of an application's former passwords.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum OldPassword {
    Revoke,
    /// Like `Revoke`, while replicas use the current one: that is not set again.
    RevokeOthers,
    /// Old replicas use one of them until new ones are ready.
    Keep,
}

/// The database of an application, and the roles that act as its owner.
#[derive(Debug, Serialize, Deserialize)]
pub struct Application {
    pub database: DatabaseName,
    /// Applies only if the database does not exist yet.
    pub order: SortOrder,
    /// The role of replicas. Each password has its own.
    pub login: Identifier,
    /// The role of migrations.
    pub migrator: Identifier,
    pub password: Password,
    pub old_password: OldPassword,
}

impl Application {
    pub(super) async fn ensure(
        &self,
        instance: &Instance<'_>,
        shares: &Shares,
    ) -> Result<(), Error> {
        let Self { database, order, login, migrator, password, old_password } = self;
        let postgres = &instance.postgres;

        instance.take_turn().await?;
        refuse_adoption(instance, database).await?;
        ensure(instance, database, order).await?;

        for role in [login, migrator] {
            ensure_role(postgres, role).await?;
            postgres
                .run(sql!("GRANT {0} TO {1}; ALTER ROLE {1} SET role = {0}", database, role))
                .await?;
        }
        postgres.run(sql!("ALTER ROLE {} RESET lock_timeout", migrator)).await?;
        postgres.run(sql!("ALTER ROLE {} LOGIN PASSWORD {}", migrator, password)).await?;

        // A new digest, even of the same password, would invalidate the one that the poolers have.
        let can_log_in = "SELECT FROM pg_roles WHERE rolname = $1 AND rolcanlogin";
        let is_in_use = *old_password != OldPassword::Revoke;
        if !(is_in_use && postgres.finds(can_log_in, &[login.as_str()]).await?) {
            postgres.run(sql!("ALTER ROLE {} LOGIN PASSWORD {}", login, password)).await?;
        }

        // An owner without a password can log in only so that its jobs run.
        let others = "SELECT rolname FROM pg_authid WHERE rolcanlogin AND rolpassword IS NOT NULL
            AND rolname ~ $1 AND rolname <> $2";
        let pattern = format!("^{database}(_[0-9a-f]{{{LOGIN_DIGITS}}})?$");
        let others: Vec<Identifier> = postgres.column(others, &[&pattern, login.as_str()]).await?;
        for role in others.iter().filter(|_| *old_password != OldPassword::Keep) {
            postgres.run(sql!("ALTER ROLE {} NOLOGIN", role)).await?;
        }

        shares.apply(instance).await
    }
}

pub(super) async fn create(
    instance: &Instance<'_>,
    database: &DatabaseName,
    password: &Password,
    shares: &Shares,
) -> Result<(), Error> {
    instance.take_turn().await?;
    if instance.has(database).await? {
        return Err(Error::new(format!("the database {database} already exists")));
    }
    refuse_adoption(instance, database).await?;

    ensure_own(instance, database, password).await?;
    shares.apply(instance).await
}

pub(super) async fn ensure_own(
    instance: &Instance<'_>,
    database: &DatabaseName,
    password: &Password,
) -> Result<(), Error> {
    instance.take_turn().await?;
    ensure_role(&instance.postgres, &database.into()).await?;
    instance.postgres.run(sql!("ALTER ROLE {} LOGIN PASSWORD {}", database, password)).await?;
    ensure(instance, database, &SortOrder::Platform).await
}

/// Creates a database and an owner of the same name unless they exist, and closes it to others.
pub(super) async fn ensure(
    instance: &Instance<'_>,
    database: &DatabaseName,
    order: &SortOrder,
) -> Result<(), Error> {
    let postgres = &instance.postgres;
    ensure_role(postgres, &database.into()).await?;
    if !instance.has(database).await? {
        create_closed(instance, database, &database.into(), order).await?;
    }
    open_to_owner(instance, database).await
}

/// Creates a database that nobody can open. Otherwise, every role could until [`open_to_owner`],
/// and would keep its session.
pub(super) async fn create_closed(
    instance: &Instance<'_>,
    database: &DatabaseName,
    owner: &Identifier,
    order: &SortOrder,
) -> Result<(), Error> {
    let create = sql!(
        "CREATE DATABASE {} OWNER {} TEMPLATE template0 ALLOW_CONNECTIONS false {}",
        database,
        owner,
        order.options()
    );
    instance.postgres.run(create).await
}

/// Closes a database to the public, and opens it if it is new.
pub(super) async fn open_to_owner(
    instance: &Instance<'_>,
    database: &DatabaseName,
) -> Result<(), Error> {
    let postgres = &instance.postgres;
    let revoke = sql!("REVOKE CONNECT ON DATABASE {} FROM PUBLIC", database);

    let is_new = "SELECT FROM pg_database WHERE datname = $1 AND datacl IS NULL";
    if !postgres.finds(is_new, &[database.as_str()]).await? {
        return postgres.run(revoke).await;
    }
    postgres.run(sql!("{}; ALTER DATABASE {} ALLOW_CONNECTIONS true", revoke, database)).await
}

/// Fails if the role or the database with this name was made for another purpose. Locks out the
/// logins of an earlier database of this name, which are left if its owner has dropped it.
pub(super) async fn refuse_adoption(
    instance: &Instance<'_>,
    database: &DatabaseName,
) -> Result<(), Error> {
    if instance.postgres.value(include_str!("is-foreign.sql"), &[database.as_str()]).await? {
        return Err(Error::new(format!(
            "the role or database {database} exists for another purpose: choose another name"
        )));
    }

    if !instance.has(database).await? {
        let left = "SELECT login.rolname FROM pg_roles login JOIN pg_roles owner ON owner.rolname = $1
            WHERE starts_with(login.rolname, $1) AND substr(login.rolname, length($1) + 1) ~ $2
                AND login.rolcanlogin AND NOT login.rolsuper AND pg_has_role(login.oid, owner.oid, 'MEMBER')";
        let (postgres, endings) = (&instance.postgres, login_endings());
        for login in postgres.column::<Identifier>(left, &[database.as_str(), &endings]).await? {
            lock_out(postgres, &login).await?;
        }
    }
    Ok(())
}

pub(super) async fn delete(
    instance: &Instance<'_>,
    database: &DatabaseName,
    shares: &Shares,
) -> Result<Vec<SlotName>, Error> {
    #[derive(Deserialize)]
    struct Left {
        role: Identifier,
        is_stand_in: bool,
        is_needed: bool,
    }

    let (postgres, loader) = (&instance.postgres, loader(database));
    instance.take_turn().await?;
    let slots = unsubscribe(instance, database).await?;

    // Forces a commit, so that a restore to an earlier time stops here, before the drop has done
    // anything.
    postgres.run("SELECT pg_current_xact_id()").await?;

    let pattern = format!("^{database}(|_migrate|_[0-9a-f]{{{LOGIN_DIGITS}}})$");
    let parameters = [database.as_str(), loader.as_str(), &pattern];
    let roles = async || postgres.rows::<Left>(include_str!("left-roles.sql"), &parameters).await;

    // A password would open the next database of this name. So could a session in a database that a
    // restore has kept, which acts as their common owner.
    let has_own_roles =
        "SELECT FROM pg_database WHERE datname = $1 AND pg_get_userbyid(datdba) = $1";
    if postgres.finds(has_own_roles, &[database.as_str()]).await? {
        for Left { role, is_stand_in, .. } in roles().await? {
            if is_stand_in {
                Sessions::OfRole(role.as_str()).end(postgres).await?;
            } else {
                lock_out(postgres, &role).await?;
            }
        }
    }

    postgres.run(sql!("DROP DATABASE {} WITH (FORCE)", database)).await?;

    if postgres.finds("SELECT FROM pg_roles WHERE rolname = $1", &[loader.as_str()]).await? {
        postgres.run(sql!("DROP OWNED BY {}", loader)).await?;
    }
    for Left { role, is_needed, .. } in roles().await? {
        if !is_needed {
            postgres.run(sql!("DROP ROLE {}", role)).await?;
        }
    }

    shares.apply(instance).await?;
    Ok(slots)
}
