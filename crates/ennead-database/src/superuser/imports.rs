//! The superuser's part in an import: an empty database, a role that loads it, and its state.
//!
//! The table `ennead_import.state` says how far the import has come. It belongs to the superuser;
//! the loader can change only a flag, a number and a text in it. The superuser never reads that
//! text.

use std::collections::BTreeSet;

use ennead_model::DatabaseName;
use serde::{Deserialize, Serialize};

use super::roles::{CONNECTIONS_MAX, Shares, ensure_role, lock_out};
use super::settings::allow_app_settings;
use super::subscriptions::{Followed, unpin, unsubscribe};
use super::{Instance, databases};
use crate::{Connection, Error, Identifier, Password, SettingName, SortOrder, sql};

/// Libraries with settings that open files or connections, or switch off logs.
pub(super) const LIBRARIES: [&str; 7] =
    ["auto_explain", "cron", "http", "pg_partman_bgw", "pg_stat_statements", "pgaudit", "postgis"];

/// With the loader's prefix, such a name is shorter than any that PostgreSQL has cut off.
const NAME_BYTES_MAX: usize = 55;

/// How far the import of a database has come.
///
/// ```text
/// Missing, Empty -> Unfinished -> Loaded -> InUse
///                   Unfinished -> Following -> Finishing -> Loaded
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ImportState {
    Missing,
    Empty,
    /// An import is loading it, has failed, or was ended by a restore.
    Unfinished,
    /// It follows a source.
    Following,
    /// It takes writes, but still has its subscription.
    Finishing(Comparison),
    /// It is complete, but the role that has loaded it is still there.
    Loaded(Comparison),
    InUse,
}

/// The number of differences from the source; `None` until they have been compared.
pub type Comparison = Option<u32>;

/// What the platform has for an import.
#[derive(Debug, Serialize, Deserialize)]
pub struct Room {
    pub roles: BTreeSet<String>,
    /// How many more databases can follow a source.
    pub followers: u32,
}

/// What a database needs before it is loaded.
#[derive(Debug, Serialize, Deserialize)]
pub struct Preparation {
    pub database: DatabaseName,
    /// The state that the operator has seen. If the state has changed since, the database is kept.
    pub seen: ImportState,
    pub follows: Option<Followed>,
    pub order: SortOrder,
    /// The settings that the source's database and roles have.
    pub settings: BTreeSet<SettingName>,
    /// Kept for `--finish`: the application's role at the source, and the CAs that verify it.
    pub app_role: Option<Identifier>,
    pub source_ca: Option<String>,
}

/// What `--finish` needs to know about the source.
#[derive(Serialize, Deserialize)]
pub struct Subscription {
    /// In libpq's format, with the password.
    pub connection: String,
    pub app_role: Option<Identifier>,
    pub source_ca: Option<String>,
}

/// Returns the role that loads a database. No database can have this name.
pub fn loader(database: &DatabaseName) -> Identifier {
    Identifier::prefixed("import-", database)
}

pub(super) async fn state(
    instance: &Instance<'_>,
    database: &DatabaseName,
) -> Result<ImportState, Error> {
    #[derive(Deserialize)]
    struct Observed {
        is_importing: bool,
        has_tables: bool,
        /// `None` without a subscription.
        is_following: Option<bool>,
    }

    if !instance.has(database).await? {
        return Ok(ImportState::Missing);
    }

    // Otherwise, the import could end after this check, and the owner take the table's name.
    instance.take_turn().await?;
    let session = instance.connect(database.as_str()).await?;
    let observed: Observed = session.value(include_str!("import-state.sql"), &[]).await?;
    if !observed.is_importing {
        return Ok(if observed.has_tables { ImportState::InUse } else { ImportState::Empty });
    }

    let progress = "SELECT json_build_array(is_complete, differences) FROM ennead_import.state";
    Ok(match (session.value(progress, &[]).await?, observed.is_following) {
        (_, Some(true)) => ImportState::Following,
        ((false, _), _) => ImportState::Unfinished,
        ((true, differences), Some(false)) => ImportState::Finishing(differences),
        ((true, differences), None) => ImportState::Loaded(differences),
    })
}

pub(super) async fn room(instance: &Instance<'_>) -> Result<Room, Error> {
    // Each follower has a worker. One more copies tables, and two are for launchers.
    let followers = "SELECT greatest(0, least(current_setting('max_logical_replication_workers')::int,
        current_setting('max_worker_processes')::int - 2) - 1 - count(*)) FROM pg_subscription WHERE subenabled";
    let roles = instance.postgres.column("SELECT rolname FROM pg_roles", &[]).await?;
    let followers = instance.postgres.value(followers, &[]).await?;
    Ok(Room { roles: roles.into_iter().collect(), followers })
}

impl Preparation {
    pub(super) async fn execute(
        &self,
        instance: &Instance<'_>,
        shares: &Shares,
    ) -> Result<(), Error> {
        let (database, loader) = (&self.database, loader(&self.database));
        // Two longer names could get the same loader, which would then open both databases.
        if database.as_str().len() > NAME_BYTES_MAX {
            return Err(Error::new(format!(
                "an imported database's name may have {NAME_BYTES_MAX} bytes: choose a shorter one"
            )));
        }

        instance.take_turn().await?;
        self.drop_old(instance, &loader).await?;

        // The source of an earlier attempt may have chosen the loader's password.
        ensure_role(&instance.postgres, &loader).await?;
        lock_out(&instance.postgres, &loader).await?;
        databases::ensure(instance, database, &self.order).await?;
        self.configure_loader(instance, &loader).await?;

        let session = instance.connect(database.as_str()).await?;
        session.run("SELECT pg_import_system_collations('pg_catalog')").await?;

        let create = sql!(
            "BEGIN; CREATE SCHEMA ennead_import;
             CREATE TABLE ennead_import.state (app_role text, source_ca text, is_complete bool, differences int, compared text);
             GRANT USAGE ON SCHEMA ennead_import TO {0};
             GRANT SELECT, UPDATE (is_complete, differences, compared) ON ennead_import.state TO {0}",
            loader
        );
        session.run(create).await?;

        let role = self.app_role.as_ref().map_or("", Identifier::as_str);
        let begin = "INSERT INTO ennead_import.state VALUES ($1, nullif($2, ''), false, NULL)";
        session.execute(begin, &[role, self.source_ca.as_deref().unwrap_or_default()]).await?;
        if let Some(source) = &self.follows {
            source.subscribe(&session, &loader).await?;
        }
        session.run("COMMIT").await?;

        shares.apply(instance).await
    }

    /// Drops the existing database, unless that would lose data.
    async fn drop_old(&self, instance: &Instance<'_>, loader: &Identifier) -> Result<(), Error> {
        let database = &self.database;
        // An upload can take hours, and an application may have been deployed meanwhile.
        match state(instance, database).await? {
            now if now != self.seen => {
                return Err(Error::new(format!(
                    "the database {database} has changed since the import began, so it was not \
                     replaced: find out who uses it"
                )));
            }
            ImportState::Missing => return databases::refuse_adoption(instance, database).await,
            ImportState::Empty | ImportState::Unfinished => {}
            _ => {
                return Err(Error::new(format!(
                    "the database {database} has data, so it was not replaced"
                )));
            }
        }

        let client = "SELECT usename FROM pg_stat_activity JOIN pg_roles r ON r.oid = usesysid
            WHERE datname = $1 AND backend_type = 'client backend' AND usename <> $2 AND NOT rolsuper";
        let parameters = [database.as_str(), loader.as_str()];
        if let Some(role) = instance.postgres.optional::<String>(client, &parameters).await? {
            return Err(Error::new(format!(
                "{role} is connected to the database {database}: stop that client, and import again"
            )));
        }

        unsubscribe(instance, database).await?;
        instance.postgres.run(sql!("DROP DATABASE {} WITH (FORCE)", database)).await
    }

    async fn configure_loader(
        &self,
        instance: &Instance<'_>,
        loader: &Identifier,
    ) -> Result<(), Error> {
        let postgres = &instance.postgres;

        // The loader must see all rows, even where policies apply to the tables' owner. Its
        // statements are not logged, because a failed one may contain the source's password.
        // `DROP OWNED` revokes what an earlier attempt was granted. When its job is stopped, a
        // statement must not go on writing.
        let configure = sql!(
            "DROP OWNED BY {1}; GRANT {0} TO {1};
             ALTER ROLE {1} BYPASSRLS CONNECTION LIMIT {2}; ALTER ROLE {1} RESET ALL;
             ALTER ROLE {1} SET log_min_error_statement = panic; ALTER ROLE {1} SET log_statement = none;
             ALTER ROLE {1} SET pgaudit.log = none; ALTER ROLE {1} SET client_connection_check_interval = 1000",
            self.database,
            loader,
            CONNECTIONS_MAX
        );
        postgres.run(configure).await?;

        if self.follows.is_some() {
            postgres
                .run(sql!("GRANT SET ON PARAMETER session_replication_role TO {}", loader))
                .await?;
        }

        // The loader may set an application's custom settings, such as `app.tenant`.
        for setting in &self.settings {
            let name = SettingName::new(setting.as_str().to_ascii_lowercase())?;
            let prefix = name.as_str().split_once('.').map(|(prefix, _)| prefix);
            if prefix.is_some_and(|prefix| !LIBRARIES.contains(&prefix)) {
                postgres.run(sql!("GRANT SET ON PARAMETER {} TO {}", name, loader)).await?;
            }
        }
        allow_app_settings(postgres, &self.settings, &Identifier::from(&self.database)).await
    }
}

pub(super) async fn admit(
    instance: &Instance<'_>,
    database: &DatabaseName,
    password: &Password,
) -> Result<(), Error> {
    instance.take_turn().await?;
    instance.postgres.run(sql!("ALTER ROLE {} LOGIN PASSWORD {}", loader(database), password)).await
}

pub(super) async fn subscription(
    instance: &Instance<'_>,
    database: &DatabaseName,
) -> Result<Subscription, Error> {
    let query = "SELECT json_build_object('connection', subconninfo,
            'app_role', nullif(app_role, ''), 'source_ca', source_ca)
        FROM ennead_import.state, pg_subscription JOIN pg_database d ON d.oid = subdbid
        WHERE datname = current_database() AND pg_get_userbyid(subowner) = $1";
    connect_to_import(instance, database).await?.value(query, &[loader(database).as_str()]).await
}

/// Opens a database whose schema `ennead_import` is the superuser's. An owner can create one of
/// that name too, but only [`conclude`] drops this one, and that has to wait for its turn.
async fn connect_to_import(
    instance: &Instance<'_>,
    database: &DatabaseName,
) -> Result<Connection, Error> {
    instance.take_turn().await?;
    let session = instance.connect(database.as_str()).await?;
    let is_ours = "SELECT FROM pg_namespace WHERE nspname = 'ennead_import' AND nspowner = 'postgres'::regrole";
    if !session.finds(is_ours, &[]).await? {
        return Err(Error::new(format!("no import of the database {database} is under way")));
    }
    Ok(session)
}

pub(super) async fn conclude(
    instance: &Instance<'_>,
    database: &DatabaseName,
) -> Result<(), Error> {
    let conclude = sql!(
        "DROP SCHEMA ennead_import CASCADE; REASSIGN OWNED BY {0} TO {1}; DROP OWNED BY {0}; DROP ROLE {0}",
        loader(database),
        database
    );
    let session = connect_to_import(instance, database).await?;

    // The owner must not inherit one.
    unsubscribe(instance, database).await?;
    unpin(&session).await?;
    session.run(conclude).await
}
