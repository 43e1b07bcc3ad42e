//! The superuser's part in restoring one database: creating an empty one like the original, and
//! swapping it in. A restored database has the owner of its original, whatever its name is.
//!
//! 1. **Create** an empty database under a temporary name, mark it with [`UNFINISHED`], and create
//!    the roles that are missing. A crash before the mark leaves a database that the next restore
//!    asks the operator to drop.
//! 2. The caller **fills** it, and compares it with the copy. A crash leaves the marked database,
//!    which the next restore deletes. The database in use has not been touched.
//! 3. **Swap:** one transaction renames both databases, so after a crash either both have their new
//!    names or neither has. The replaced database is kept.
//! 4. **Disconnect** the replicas' clients. After a crash, they read the replaced database until
//!    they connect again.
//! 5. **Restore the jobs** of `pg_cron`, which can be created only under the final name. After a
//!    crash, they are missing until the restore is repeated.

use std::time::Duration;

use ennead_host::clock::{pause_for, wait_until};
use ennead_model::DatabaseName;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::privileges::{self, DefaultPrivileges, Privileges};
use super::roles::ensure_role;
use super::{Extension, Instance, databases, extensions, jobs, tunnels};
use crate::{Connection, Error, Identifier, SortOrder, Text, sql};

/// The comment of a database that is being filled. Only a database with this comment is replaced
/// silently.
const UNFINISHED: &str = "ennead is restoring this database";
/// The comment of an earlier or a replaced state of a database. `is-foreign.sql` has the same text.
const OTHER_STATE: &str = "ennead keeps this state of another database";
const REPLAY_MAX: Duration = Duration::from_mins(1);
const PAUSE: Duration = Duration::from_millis(100);

/// What a dump lacks about its database.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Blueprint {
    pub owner: Identifier,
    pub order: SortOrder,
    /// Those that the superuser must create. Without `pg_cron`, which exists only in a database
    /// with the right name.
    pub extensions: Vec<Extension>,
    /// The extensions that belong to the database's owner.
    released: Vec<Identifier>,
    /// Those on the superuser's objects in extensions.
    pub(super) privileges: Vec<Privileges>,
    /// Those of the superuser.
    #[serde(default)]
    pub defaults: Vec<DefaultPrivileges>,
    /// The rows of `cron.job`; `None` without `pg_cron`.
    pub(super) jobs: Option<Vec<Value>>,
    /// The roles that own something in it, or have privileges or settings there.
    pub roles: Vec<Identifier>,
    /// As in `pg_db_role_setting`: a role, or none for all; and a list of `NAME=VALUE`.
    pub(super) settings: Vec<(Option<Identifier>, Vec<String>)>,
    /// The privileges on the database itself: a role, and for example `CONNECT`.
    grants: Vec<(Identifier, String)>,
}

/// The end of a restore.
#[derive(Debug, Serialize, Deserialize)]
pub struct Swap {
    /// The database that has been filled.
    pub restored: DatabaseName,
    /// Its name from now on.
    pub name: DatabaseName,
    /// The new name of the database that has that name now; `None` if there must be none.
    pub keep_as: Option<DatabaseName>,
    pub owner: Identifier,
    /// From the blueprint. They need the schemas, which exist only now.
    #[serde(default)]
    pub defaults: Vec<DefaultPrivileges>,
}

pub(super) async fn describe(
    instance: &Instance<'_>,
    database: &DatabaseName,
) -> Result<Blueprint, Error> {
    let session = instance.connect(database.as_str()).await?;
    let query = privileges::with_objects(include_str!("blueprint.sql"));
    let blueprint: Blueprint = session.value(query, &[]).await?;
    Ok(Blueprint { jobs: jobs::read(&session).await?, ..blueprint })
}

/// Deletes what an interrupted restore has left under this name.
pub(super) async fn abandon(instance: &Instance<'_>, database: &DatabaseName) -> Result<(), Error> {
    let is_ours =
        "SELECT FROM pg_database WHERE datname = $1 AND shobj_description(oid, 'pg_database') = $2";
    if instance.postgres.finds(is_ours, &[database.as_str(), UNFINISHED]).await? {
        instance.postgres.run(sql!("DROP DATABASE {} WITH (FORCE)", database)).await?;
    }
    Ok(())
}

/// Ends the sessions in a database, as soon as this replica knows it by this name. A rename
/// disconnects nobody on a replica, so they would otherwise keep reading it.
pub(super) async fn disconnect(
    instance: &Instance<'_>,
    database: &DatabaseName,
) -> Result<(), Error> {
    let renamed = wait_until(REPLAY_MAX, PAUSE, || async {
        let is_known = instance.has(database).await.map_err(|error| error.to_string())?;
        if is_known { Ok(()) } else { Err("it is behind the primary".to_owned()) }
    });
    renamed.await.map_err(|late| Error::new(late.last_seen))?;

    let terminate =
        "SELECT pg_terminate_backend(pid, 5000) FROM pg_stat_activity WHERE datname = $1";
    instance.postgres.execute(terminate, &[database.as_str()]).await
}

impl Blueprint {
    /// Creates an empty database. Returns the roles that had to be created again.
    pub(super) async fn create(
        &self,
        instance: &Instance<'_>,
        database: &DatabaseName,
    ) -> Result<Vec<Identifier>, Error> {
        let postgres = &instance.postgres;
        let owner = &self.owner;
        instance.take_turn().await?;
        abandon(instance, database).await?;
        if instance.has(database).await? {
            return Err(Error::new(format!(
                "a restore needs the name {database}: rename or drop that database"
            )));
        }

        let mut created = Vec::new();
        for role in [owner].into_iter().chain(&self.roles) {
            let is_new = ensure_role(postgres, role).await?;
            if is_new {
                created.push(role.clone());
            }
        }

        databases::create_closed(instance, database, &Identifier::new("postgres")?, &self.order)
            .await?;
        postgres
            .run(sql!("COMMENT ON DATABASE {} IS {}", database, Text::lossy(UNFINISHED)))
            .await?;
        databases::open_to_owner(instance, database).await?;

        // The owner gets in only once this is committed.
        let session = instance.connect(database.as_str()).await?;
        session.run(sql!("BEGIN; ALTER DATABASE {} OWNER TO {}", database, owner)).await?;
        session.run("SELECT pg_import_system_collations('pg_catalog')").await?;
        for extension in &self.extensions {
            extension.create_in_new(&session, owner).await?;
        }
        privileges::apply(&session, &self.privileges).await?;
        for name in &self.released {
            extensions::release_in(&session, name).await?;
        }
        session.run("COMMIT").await?;
        self.grant(instance, database).await?;

        // Written directly to the catalog: with statements, the superuser's session would have to
        // adopt these settings.
        let settings = "INSERT INTO pg_db_role_setting
            SELECT d.oid, coalesce(r.oid, 0), ARRAY(SELECT json_array_elements_text(it -> 1))
            FROM pg_database d, json_array_elements($2::json) it LEFT JOIN pg_roles r ON rolname = it ->> 0
            WHERE datname = $1 AND (r.oid IS NULL) = (it ->> 0 IS NULL)";
        postgres.execute(settings, &[database.as_str(), &json!(self.settings).to_string()]).await?;
        Ok(created)
    }

    async fn grant(&self, instance: &Instance<'_>, database: &DatabaseName) -> Result<(), Error> {
        for (role, privilege) in &self.grants {
            let grant = match privilege.as_str() {
                "CONNECT" => sql!("GRANT CONNECT ON DATABASE {} TO {}", database, role),
                "CREATE" => sql!("GRANT CREATE ON DATABASE {} TO {}", database, role),
                _ => sql!("GRANT TEMPORARY ON DATABASE {} TO {}", database, role),
            };
            instance.postgres.run(grant).await?;
        }
        Ok(())
    }
}

impl Swap {
    /// Renames both databases in one transaction. Returns the replication slots of the replaced
    /// one.
    pub(super) async fn execute(&self, instance: &Instance<'_>) -> Result<Vec<Text>, Error> {
        let Self { restored, name, keep_as, .. } = self;
        let postgres = &instance.postgres;
        instance.take_turn().await?;
        privileges::set_defaults(&instance.connect(restored.as_str()).await?, &self.defaults)
            .await?;

        // The roles of tunnels could not be dropped later, when they have privileges in a database
        // of another name.
        if keep_as.is_some() {
            tunnels::close(instance, name, &tunnels::Roles::Tunnels).await?;
        }
        tunnels::move_logins(instance, self).await?;

        let slots =
            "SELECT slot_name FROM pg_replication_slots WHERE NOT temporary AND database = $1";
        let slots = postgres.column(slots, &[name.as_str()]).await?;

        let rename = async {
            postgres.run("BEGIN").await?;
            if let Some(keep_as) = keep_as {
                self.rename(postgres, name, keep_as).await?;
            }
            self.rename(postgres, restored, name).await?;
            postgres.run("COMMIT").await
        };

        // A rename keeps new clients out, and waits for the connected ones.
        let replaced = if keep_as.is_some() { name.as_str() } else { "" };
        while_disconnecting(instance, [replaced, restored.as_str()], rename).await?;
        Ok(slots)
    }

    async fn rename(
        &self,
        postgres: &Connection,
        old: &DatabaseName,
        new: &DatabaseName,
    ) -> Result<(), Error> {
        postgres.run(sql!("ALTER DATABASE {} RENAME TO {}", old, new)).await?;
        let comment = if new.as_str() == self.owner.as_str() { "" } else { OTHER_STATE };
        postgres.run(sql!("COMMENT ON DATABASE {} IS {}", new, Text::lossy(comment))).await
    }
}

/// Keeps ending all sessions in two databases until `work` is done.
async fn while_disconnecting(
    instance: &Instance<'_>,
    databases: [&str; 2],
    work: impl Future<Output = Result<(), Error>>,
) -> Result<(), Error> {
    let session = Instance::open(instance.socket_directory, false).await?.postgres;
    let disconnect = async {
        let terminate =
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE datname IN ($1, $2)";
        loop {
            pause_for(PAUSE).await;
            session.execute(terminate, &databases).await?;
        }
    };

    tokio::select! {
        done = work => done,
        failed = disconnect => failed,
    }
}
