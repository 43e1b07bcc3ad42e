//! Requests that need PostgreSQL's superuser. `ennead node database` executes them on a node.
//!
//! In an application's database, these sessions read only catalogs and the superuser's own tables:
//! reading any other could run its owner's functions. `tests/lab/traps.py` sends each
//! request to a database that is full of such functions.

mod audit;
mod brake;
mod culprits;
mod databases;
mod extensions;
mod hardening;
mod imports;
mod jobs;
mod kept_wal;
mod postgres_database;
mod privileges;
mod restores;
mod roles;
mod sessions;
mod settings;
mod slots;
mod stamps;
mod subscriptions;
mod supabase;
mod survey;
mod tunnels;
mod typed;
mod vetting;

use std::convert::Infallible;
use std::time::Duration;

use ennead_host::clock::pause_for;
use ennead_host::{Agent, Command};
use ennead_model::DatabaseName;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio_postgres::{Config, NoTls};

pub use self::audit::AUDIT_ROLE;
pub use self::databases::{Application, OldPassword};
pub use self::extensions::Extension;
pub use self::imports::{Comparison, ImportState, Preparation, Room, Subscription, loader};
pub use self::kept_wal::{DROP_QUEUE, RESCUED_WAL};
pub use self::postgres_database::GUESTS;
pub use self::restores::{Blueprint, Swap};
pub use self::roles::{LOGIN_DIGITS, Shares};
pub use self::settings::{ApiRole, ApiSetting, AppSetting, RoleSetting, allow_app_settings};
pub use self::stamps::MIGRATED;
pub use self::subscriptions::Followed;
pub use self::supabase::Open;
pub use self::survey::{Risks, Surveyed, Unlogged};
pub use self::tunnels::{Roles, TUNNEL_LIFE, Tunnel};
pub use self::typed::TypedRequest;
use self::typed::answer;
pub use self::vetting::Unvetted;
use crate::{Connection, Error, Identifier, Password};

/// The database with the platform's own objects and locks. No application can open it, and no spec
/// can have this name.
pub const PLATFORM: &str = "ennead-platform";

/// Options that the owner of a database cannot override. With the owner's search path, a session
/// would run the owner's functions and operators. An owner can also hold locks, so a timeout keeps
/// one blocked request from delaying all others. Nothing is logged, because of passwords.
const OPTIONS: &str = "-c search_path=pg_catalog -c standard_conforming_strings=on -c role=none \
    -c event_triggers=off \
    -c default_transaction_isolation=read\\ committed -c default_transaction_read_only=off \
    -c lock_timeout=20s -c client_connection_check_interval=2s \
    -c pgaudit.log=none -c log_statement=none -c log_min_duration_statement=-1 -c log_min_error_statement=panic";

/// A piece of work, as it is sent to a node. To read its answer, create it with the function of the
/// same name, which returns a [`TypedRequest`].
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Request {
    /// Answers whether a database exists.
    Exists(DatabaseName),
    /// Creates a database whose owner logs in with this password.
    Create { database: DatabaseName, password: Password, shares: Shares },
    /// Creates the platform's own database unless it exists, and sets its owner's password.
    EnsureOwn { database: DatabaseName, password: Password },
    /// Creates an application's database and roles, unless they exist.
    EnsureApplication(Application, Shares),
    /// Creates an extension unless it exists, and lets the database's owner use it.
    CreateExtension(DatabaseName, Extension),
    /// Moves an extension to a schema, if it belongs to the superuser and can move.
    MoveExtension(DatabaseName, Extension),
    /// Gives an extension to the database's owner, who can then drop it.
    ReleaseExtension(DatabaseName, Identifier),
    /// Removes the routines that would run as the superuser from one database, or from all. Answers
    /// with the tables that have left a publication of Supabase because of their row filters.
    Harden(Option<DatabaseName>),
    /// Deletes a database with its roles. Answers with the names of the slots that its
    /// subscriptions leave in their sources.
    Drop(DatabaseName, Shares),
    /// Sets each login's connection limit. Does nothing on a replica, or if the instance is down.
    LimitLogins(Shares),
    /// Removes the platform's objects from the database `postgres`, and lets applications open it.
    /// Every pooler must already look up its passwords in [`PLATFORM`].
    OpenPostgres,
    /// Answers with the name of a role, and of an account, that acts as `preferred` or else as the
    /// database's owner. Creates the role if necessary. Answers `null` if both are superusers.
    StandIn { database: Identifier, preferred: Option<Identifier> },
    /// Answers with the name of a table's owner; `null` if there is no such table.
    TableOwner { database: Identifier, schema: Identifier, table: Identifier },
    /// Creates the role of a tunnel, or a personal login.
    OpenTunnel(Tunnel),
    /// Removes roles of people, and those that have expired.
    CloseTunnel { database: DatabaseName, roles: Roles },
    /// Creates what Supabase's services expect, and sets the passwords of their roles. Answers like
    /// [`Self::Harden`], and then forgets those tables.
    EnsureSupabase { logins: Vec<(Identifier, Password)> },
    /// Lets the owner of Supabase's database store a setting of this name.
    AllowSetting(AppSetting),
    /// Changes a setting of a role of Supabase's API, and tells PostgREST.
    SetForRole(RoleSetting),
    /// Answers with a list of [`Open`]: what Supabase's public key reaches in these schemas.
    OpenObjects(Vec<Identifier>),
    /// Answers with [`Unlogged`] tables, as a list of [`Surveyed`] databases.
    UnloggedTables,
    /// Answers with [`Risks`], as a list of [`Surveyed`] databases.
    Risks,
    /// Keeps logical slots in step with the cluster's settings and its quorum, and keeps
    /// imports and kept WAL from filling the disk. Also keeps the audited tables, and logs who
    /// blocks others. Never answers.
    KeepSlots,
    /// Answers with the database's [`ImportState`].
    ImportState(DatabaseName),
    /// Answers with the [`Room`] for an import.
    ImportRoom,
    /// Creates an empty database for an import, in place of the one that is there.
    PrepareImport(Preparation, Shares),
    /// Lets the role that loads a database log in with this password.
    AdmitLoader(DatabaseName, Password),
    /// Answers with the [`Subscription`] of an import.
    Subscription(DatabaseName),
    /// Removes an import's role and its state.
    ConcludeImport(DatabaseName),
    /// Answers with a database's [`Blueprint`].
    Describe(DatabaseName),
    /// Answers with the part of a blueprint that needs no trust in its backup, and with a line for
    /// each setting that it leaves out.
    Vet(Unvetted),
    /// Creates an empty database for a restore. Answers with the roles that it had to create.
    CreateRestored(DatabaseName, Blueprint),
    /// Deletes that database, unless its restore has finished.
    AbandonRestored(DatabaseName),
    /// Gives it its name. Answers with the replication slots of the database that it has replaced.
    SwapRestored(Swap),
    /// Ends a replica's sessions in the replaced database, which has this name now.
    Disconnect(DatabaseName),
    /// Gives a restored database `pg_cron` with the jobs of its owner, or with all if `trusts_all`.
    /// Answers with a line for each job that it leaves out.
    RestoreJobs { database: DatabaseName, blueprint: Blueprint, trusts_all: bool },
    /// Makes the next deploys migrate one database again, or all.
    ForgetMigrations(Option<Identifier>),
    /// Answers with the size of a database, in bytes.
    Size(DatabaseName),
}

impl Request {
    /// Returns the command that executes this request on a node, and prints the answer as JSON. It
    /// must run under the account of the instance whose socket is in `socket_directory`.
    pub fn command(&self, socket_directory: &str) -> Command {
        Agent::Database.command().arg(socket_directory).stdin(json!(self).to_string())
    }

    /// Executes this request, and returns the answer.
    pub async fn execute(&self, socket_directory: &str) -> Result<Value, Error> {
        if matches!(self, Self::KeepSlots) {
            let at = socket_directory;
            let (slots, brake, wal) = (slots::keep(at), brake::keep(at), kept_wal::keep(at));
            match futures::future::join5(slots, brake, wal, audit::keep(at), culprits::keep(at))
                .await {}
        }

        // Orders and restores repeat these, and may start a replica only afterwards.
        let may_commit_alone = matches!(
            self,
            Self::EnsureOwn { .. }
                | Self::EnsureApplication(..)
                | Self::EnsureSupabase { .. }
                | Self::CreateExtension(..)
                | Self::ForgetMigrations(_)
                | Self::OpenPostgres
                | Self::Harden(None)
                | Self::LimitLogins(_)
        );
        match Instance::open(socket_directory, may_commit_alone).await {
            Ok(instance) => self.execute_in(&instance).await,
            // An instance that is down gets the limits from the primary.
            Err(_) if matches!(self, Self::LimitLogins(_)) => Ok(Value::Null),
            Err(error) => Err(error),
        }
    }

    async fn execute_in(&self, instance: &Instance<'_>) -> Result<Value, Error> {
        match self {
            Self::Exists(database) => reply::<answer::Exists>(instance.has(database).await),
            Self::Create { database, password, shares } => {
                done(databases::create(instance, database, password, shares).await)
            }
            Self::EnsureOwn { database, password } => {
                done(databases::ensure_own(instance, database, password).await)
            }
            Self::EnsureApplication(app, shares) => done(app.ensure(instance, shares).await),
            Self::CreateExtension(database, it) => done(it.create(instance, database).await),
            Self::MoveExtension(database, it) => done(it.relocate(instance, database).await),
            Self::ReleaseExtension(of, name) => done(extensions::release(instance, of, name).await),
            Self::Harden(only) => {
                reply::<answer::Harden>(hardening::harden(instance, only.as_ref()).await)
            }
            Self::Drop(database, shares) => {
                reply::<answer::Drop>(databases::delete(instance, database, shares).await)
            }
            Self::LimitLogins(shares) => done(shares.apply(instance).await),
            Self::OpenPostgres => done(postgres_database::open(instance).await),
            Self::StandIn { database, preferred } => reply::<answer::StandIn>(
                roles::stand_in(instance, database, preferred.as_ref()).await,
            ),
            Self::TableOwner { database, schema, table } => reply::<answer::TableOwner>(
                roles::table_owner(instance, database, schema, table).await,
            ),
            Self::OpenTunnel(tunnel) => done(tunnel.open(instance).await),
            Self::CloseTunnel { database, roles } => {
                done(tunnels::close(instance, database, roles).await)
            }
            Self::EnsureSupabase { logins } => {
                reply::<answer::EnsureSupabase>(supabase::ensure(instance, logins).await)
            }
            Self::AllowSetting(name) => done(name.allow(instance).await),
            Self::SetForRole(setting) => done(setting.apply(instance).await),
            Self::OpenObjects(schemas) => {
                reply::<answer::OpenObjects>(supabase::open_objects(instance, schemas).await)
            }
            Self::UnloggedTables => reply::<answer::Unlogged>(survey::unlogged(instance).await),
            Self::Risks => reply::<answer::Risks>(survey::risks(instance).await),
            Self::KeepSlots => Ok(Value::Null),
            Self::ImportState(database) => {
                reply::<answer::ImportState>(imports::state(instance, database).await)
            }
            Self::ImportRoom => reply::<answer::ImportRoom>(imports::room(instance).await),
            Self::PrepareImport(it, shares) => done(it.execute(instance, shares).await),
            Self::AdmitLoader(name, secret) => done(imports::admit(instance, name, secret).await),
            Self::Subscription(database) => {
                reply::<answer::Subscription>(imports::subscription(instance, database).await)
            }
            Self::ConcludeImport(database) => done(imports::conclude(instance, database).await),
            Self::Describe(database) => {
                reply::<answer::Describe>(restores::describe(instance, database).await)
            }
            Self::Vet(it) => reply::<answer::Vet>(it.vet(instance).await),
            Self::CreateRestored(database, it) => {
                reply::<answer::CreateRestored>(it.create(instance, database).await)
            }
            Self::AbandonRestored(database) => done(restores::abandon(instance, database).await),
            Self::SwapRestored(swap) => reply::<answer::SwapRestored>(swap.execute(instance).await),
            Self::Disconnect(database) => done(restores::disconnect(instance, database).await),
            Self::RestoreJobs { database, blueprint, trusts_all } => reply::<answer::RestoreJobs>(
                jobs::restore(instance, database, blueprint, *trusts_all).await,
            ),
            Self::ForgetMigrations(only) => done(stamps::forget(instance, only.as_ref()).await),
            Self::Size(database) => reply::<answer::Size>(instance.size(database).await),
        }
    }
}

/// Encodes an answer. Each caller names `A`, so that it is the type that the requester parses.
fn reply<A: Serialize>(result: Result<A, Error>) -> Result<Value, Error> {
    result.map(|answer| json!(answer))
}

/// Encodes the answer of a request that only succeeds or fails.
fn done(result: Result<(), Error>) -> Result<Value, Error> {
    reply(result)
}

/// Starts endless work again after each failure. Logs a failure unless it repeats the last one.
async fn keep_trying(
    what: &str,
    pause: Duration,
    mut work: impl AsyncFnMut() -> Result<Infallible, Error>,
) -> Infallible {
    let mut reported = None;
    loop {
        let Err(error) = work().await;
        if reported.as_ref() != Some(&error.message) {
            tracing::warn!("cannot {what}, and will try again: {error}");
        }

        reported = Some(error.message);
        pause_for(pause).await;
    }
}

/// An instance of PostgreSQL on this node.
struct Instance<'a> {
    socket_directory: &'a str,
    /// Whether its sessions commit without a replica while there is none.
    may_commit_alone: bool,
    /// A session in a database that no application can open.
    postgres: Connection,
}

impl<'a> Instance<'a> {
    async fn open(socket_directory: &'a str, may_commit_alone: bool) -> Result<Self, Error> {
        let postgres = connect(socket_directory, "postgres").await?;
        let mut instance = Self { socket_directory, may_commit_alone, postgres };
        // A new instance and an older backup lack it, and then `postgres` is still closed.
        let exists = "SELECT FROM pg_database WHERE datname = $1 AND datallowconn";
        if instance.postgres.finds(exists, &[PLATFORM]).await? {
            instance.postgres = connect(socket_directory, PLATFORM).await?;
        }
        instance.prepare(&instance.postgres).await?;
        Ok(instance)
    }

    async fn connect(&self, database: &str) -> Result<Connection, Error> {
        let session = connect(self.socket_directory, database).await?;
        self.prepare(&session).await?;
        Ok(session)
    }

    async fn prepare(&self, session: &Connection) -> Result<(), Error> {
        let alone = "SELECT set_config('synchronous_commit', 'local', false)
            WHERE NOT EXISTS (SELECT FROM pg_stat_replication WHERE sync_state = 'quorum')";
        if self.may_commit_alone { session.run(alone).await } else { Ok(()) }
    }

    /// Waits until no other request is making changes: PostgreSQL fails if two sessions alter one
    /// role at once. The key has two parts, because backup nodes can take locks with one.
    async fn take_turn(&self) -> Result<(), Error> {
        self.postgres.run("SET LOCAL lock_timeout = 0; SELECT pg_advisory_lock(1, 1)").await
    }

    async fn has(&self, database: &DatabaseName) -> Result<bool, Error> {
        let query = "SELECT FROM pg_database WHERE datname = $1";
        self.postgres.finds(query, &[database.as_str()]).await
    }

    async fn size(&self, database: &DatabaseName) -> Result<u64, Error> {
        self.postgres.value("SELECT pg_database_size($1::name)", &[database.as_str()]).await
    }
}

async fn connect(socket_directory: &str, database: &str) -> Result<Connection, Error> {
    let mut config = Config::new();
    config.host_path(socket_directory).user("postgres").dbname(database).options(OPTIONS);
    let opened = Connection::open(config.application_name("ennead"), NoTls).await;
    opened.map_err(|error| error.context(format!("cannot open the database {database}")))
}
