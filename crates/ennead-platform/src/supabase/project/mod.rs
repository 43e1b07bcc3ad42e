//! Brings Supabase's database to the state of a project, with the rights of the database's owner.

mod extensions;
mod failure;
pub(super) mod grants;
pub mod migrate;
mod settings;

use std::collections::BTreeSet;
use std::time::Duration;

use ennead_components::postgres::{self, SOCKET_DIRECTORY, log_in};
use ennead_components::supabase::{DATABASE, REST, STORAGE};
use ennead_database::{Connection, Identifier};
use ennead_host::Agent;
use ennead_model::{App, NodeName, Severity};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::migrations::{Migration, Migrations};
use super::{database, is_in_spec, run_as_owner, uses_database};
use crate::database::{exists, owner, primary};
use crate::progress::{say_with_time, tell_while};
use crate::session::Session;
use crate::{findings, relay};

const MIGRATION_MAX: Duration = Duration::from_mins(30);

/// What a deploy applies to Supabase's database.
pub struct Project(Migrations);

/// The owner's access to the database.
struct Owner<'s> {
    session: &'s Session,
    primary: &'s NodeName,
    role: Identifier,
}

impl Project {
    /// Reads the migrations; `None` unless one of the applications uses Supabase's database.
    pub fn for_deploy(session: &Session, apps: &[&App]) -> Result<Option<Self>, CommandError> {
        if !apps.iter().any(|app| uses_database(app)) {
            return Ok(None);
        }

        let errors = &session.spec().supabase_access.errors;
        if !errors.is_empty() {
            findings::say(errors, Severity::Error);
            return Err(CommandError::usage(
                "the project could be more open here than on Supabase",
            )
            .hint("nothing was deployed; follow the hints above, and deploy again"));
        }
        Self::read(session).map(Some)
    }

    fn read(session: &Session) -> Result<Self, CommandError> {
        let migrations = Migrations::of(session.spec(), session.spec_path());
        let migrations = migrations.map_err(|it| CommandError::usage(it.message).hint(it.hint))?;
        Ok(Self(migrations))
    }

    /// Applies the migrations that the database lacks, in the order of their versions. Then it
    /// gives the API's roles their settings, and creates the buckets.
    pub async fn apply(
        &self,
        session: &Session,
        primary: &NodeName,
        may_block: bool,
        cancel: &CancellationToken,
    ) -> Result<(), CommandError> {
        let owner = Owner { session, primary, role: owner(session, primary, &database()).await? };
        let history = self.history(&owner).await?;
        grants::require_decision(session, &history).await?;
        self.refuse_used_database(session, &history).await?;
        let pending = self.missing_from(&history)?;
        self.refuse_obstacles(session, &pending)?;
        owner.set_default_privileges().await?;
        owner.begin_extensions(&pending).await?;

        // The files before one that fails get their settings too.
        let (mut left, mut migrated) = (pending.as_slice(), Ok(()));
        while let [migration, later @ ..] = left {
            migrated = owner.apply(migration, may_block, cancel).await;
            if migrated.is_err() {
                break;
            }
            left = later;
        }

        // An older checkout must not take back what a newer migration has set.
        let mut settings = self.0.role_settings(left);
        if history.lines().max() > self.0.all().map(Migration::version).max() {
            let is_old = |file: &str| pending.iter().all(|migration| migration.file != file);
            for (file, setting) in settings.extract_if(.., |(file, _)| is_old(file)) {
                ui::say(format!(
                    "supabase: not setting {} for {} again, as {file} asks: add the database's newest migration to the project first",
                    setting.name, setting.role
                ));
            }
        }
        migrated.and(owner.set_for_roles(settings).await)?;

        grants::report_grants(session).await;
        owner.report_missing_schemas().await?;
        owner.create_buckets().await
    }

    /// Returns the migrations that [`Self::apply`] would run, or why it would refuse them. Changes
    /// nothing.
    pub async fn preview(&self, session: &Session) -> Result<Vec<&Migration>, CommandError> {
        if self.0.is_empty() || !is_in_spec(session) {
            return grants::require_decision(session, "").await.map(|()| Vec::new());
        }

        let history = peek_at_history(session).await?;
        grants::require_decision(session, &history).await?;
        self.refuse_used_database(session, &history).await?;
        let pending = self.missing_from(&history)?;
        self.refuse_obstacles(session, &pending)?;
        Ok(pending)
    }

    /// Returns the applied versions, one in each line. A project without migrations needs none.
    async fn history(&self, owner: &Owner<'_>) -> Result<String, CommandError> {
        if self.0.is_empty() {
            return Ok(String::new());
        }
        run_as_owner(owner.session, owner.primary, &owner.role, include_str!("history.sql")).await
    }

    /// Returns the migrations whose versions are not among the lines of `history`.
    fn missing_from(&self, history: &str) -> Result<Vec<&Migration>, CommandError> {
        let all: BTreeSet<&str> = self.0.all().map(Migration::version).collect();
        let applied: BTreeSet<&str> = history.lines().collect();

        let unknown = applied.difference(&all).count();
        if unknown > 0 {
            ui::say(format!(
                "supabase: migrations in the database, but not in the project: {unknown}"
            ));
        }
        if let Some(Migration { file, .. }) = self.0.skipped_baseline(&applied) {
            ui::say(format!(
                "supabase: the baseline {file} is not applied, because the database has other migrations"
            ));
        }
        self.0.pending(&applied).map_err(|it| CommandError::failed(it.message).hint(it.hint))
    }

    /// Fails if the baseline would run on tables that no migration has made: a dump replaces
    /// functions and grants without an error.
    async fn refuse_used_database(
        &self,
        session: &Session,
        history: &str,
    ) -> Result<(), CommandError> {
        let Some(dump) = self.0.baseline().filter(|_| history.trim().is_empty()) else {
            return Ok(());
        };
        if !has_tables(session).await? {
            return Ok(());
        }

        let message =
            format!("the baseline {} needs an empty database, but this one has tables", dump.file);
        Err(CommandError::failed(message)
            .hint("to keep them, add its version and all older ones to supabase_migrations.schema_migrations")
            .hint("to start again, see docs/guide/supabase.md#a-dump-as-the-baseline"))
    }

    /// Fails before the first migration if a later one is certain to fail.
    fn refuse_obstacles(
        &self,
        session: &Session,
        pending: &[&Migration],
    ) -> Result<(), CommandError> {
        let problems = self.0.findings(session.spec(), pending);
        findings::say(&problems, Severity::Warning);

        if problems.iter().any(|finding| finding.severity == Severity::Error) {
            return Err(CommandError::failed("the project's new migrations cannot be applied")
                .hint("none of them has run; follow the hints above, and deploy again"));
        }
        Ok(())
    }
}

/// Returns whether the database exists, and has tables of the project.
async fn has_tables(session: &Session) -> Result<bool, CommandError> {
    let primary = primary(session).await?;
    if !exists(session, &primary, &database()).await? {
        return Ok(false);
    }

    let role = owner(session, &primary, &database()).await?;
    Ok(run_as_owner(session, &primary, &role, include_str!("has-tables.sql")).await?.trim() != "f")
}

/// Returns the versions of the applied migrations, one in each line. It creates no table for them.
async fn peek_at_history(session: &Session) -> Result<String, CommandError> {
    let primary = primary(session).await?;
    if !exists(session, &primary, &database()).await? {
        return Ok(String::new());
    }

    let role = owner(session, &primary, &database()).await?;
    let has_table = "SELECT to_regclass('supabase_migrations.schema_migrations') IS NOT NULL";
    if run_as_owner(session, &primary, &role, has_table).await?.trim() != "t" {
        return Ok(String::new());
    }
    let versions = "SELECT version FROM supabase_migrations.schema_migrations";
    run_as_owner(session, &primary, &role, versions).await
}

impl Owner<'_> {
    async fn apply(
        &self,
        migration: &Migration,
        may_block: bool,
        cancel: &CancellationToken,
    ) -> Result<(), CommandError> {
        if cancel.is_cancelled() {
            return Err(CommandError::failed(format!("stopped before {}", migration.file))
                .hint("run the same command again to continue"));
        }

        self.prepare_extensions(migration).await?;
        self.allow_settings(migration).await?;
        self.migrate(migration, may_block).await?;

        let replaced = migration.replaces.len();
        if replaced > 0 {
            ui::say(format!("supabase: older migrations that now count as applied: {replaced}"));
        }
        Ok(())
    }

    async fn migrate(&self, migration: &Migration, may_block: bool) -> Result<(), CommandError> {
        let applying = format!("supabase: applying {}", migration.file);
        say_with_time(&applying);

        let (file, original) = (migration.file.clone(), migration.text.clone());
        let (adapted, schemas) = (migration.adapted(), self.api_schemas());
        let order = migrate::Order { file, original, adapted, may_block, schemas };
        let script = Agent::MigrateProject.command().args([
            "--",
            "--host",
            SOCKET_DIRECTORY,
            "--dbname",
            DATABASE,
        ]);
        let script = log_in(script, Some(&self.role)).stdin(json!(order).to_string());

        let script = script.deadline(MIGRATION_MAX);
        let ran = tell_while(&applying, self.session.pool().run(self.primary, &script)).await;
        let output =
            ran.or_exit(Exit::ApplyFailed).map_err(|it| it.hint(failure::PARTLY_APPLIED))?;
        failure::read(&output).map_err(|it| failure::explain(migration, &it))
    }

    /// Returns the schemas that PostgREST serves or searches.
    fn api_schemas(&self) -> Vec<String> {
        let Some(rest) = self.session.spec().fleet.apps.get(REST) else { return Vec::new() };
        let lists = ["PGRST_DB_SCHEMAS", "PGRST_DB_EXTRA_SEARCH_PATH"].into_iter();
        let names =
            lists.filter_map(|list| rest.environment.get(list)).flat_map(|it| it.split(','));
        names.map(str::trim).filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }

    /// Only warns, because an application's own migration may still create them in this deploy.
    async fn report_missing_schemas(&self) -> Result<(), CommandError> {
        let query = "SELECT pg_catalog.unnest(pg_catalog.string_to_array($1, ','))
            EXCEPT SELECT nspname FROM pg_catalog.pg_namespace";
        let schemas = self.api_schemas().join(",");
        let missing: Vec<String> =
            self.ask(async |connection| connection.column(query, &[&schemas]).await).await?;
        for schema in missing {
            ui::say(format!(
                "warning: the API answers no request while the schema {schema} is missing: create \
                 it in a migration, or remove it from [api] in config.toml"
            ));
        }
        Ok(())
    }

    /// Creates the buckets of `config.toml`, or gives them its settings.
    async fn create_buckets(&self) -> Result<(), CommandError> {
        let fleet = &self.session.spec().fleet;
        let buckets = &self.session.spec().supabase_access.buckets;
        if buckets.is_empty() || !fleet.apps.contains_key(STORAGE) {
            return Ok(());
        }

        let buckets = json!(buckets).to_string();
        let has_table = self.ask(async |connection| {
            let has_table = "SELECT pg_catalog.to_regclass('storage.buckets') IS NOT NULL";
            let has_table: bool = connection.value(has_table, &[]).await?;
            if has_table {
                connection.execute(include_str!("buckets.sql"), &[&buckets]).await?;
            }
            Ok(has_table)
        });
        if !has_table.await.map_err(|it| it.hint("see [storage.buckets] in config.toml"))? {
            ui::say(format!("supabase: the project's buckets wait for `ennead deploy {STORAGE}`"));
        }
        Ok(())
    }

    async fn ask<T>(
        &self,
        question: impl AsyncFnOnce(&Connection) -> Result<T, ennead_database::Error>,
    ) -> Result<T, CommandError> {
        let (login, database) = (postgres::relay(Some(&self.role)), (&database()).into());
        let relayed = relay::open(self.session, self.primary, login, &database).await?;
        question(&relayed.connection).await.or_exit(Exit::ApplyFailed)
    }
}
