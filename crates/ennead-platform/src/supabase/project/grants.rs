//! Follows a project's `auto_expose_new_tables`, and finds the grants that are wider than the
//! project's. Nothing here revokes a grant on an object that exists.

use ennead_audit::{AuditLog, Ending, Verdict, runs};
use ennead_components::supabase::REST;
use ennead_database::{Connection, Error, Text};
use ennead_model::{Finding, Severity};
use ennead_spec::Spec;
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;
use serde_json::json;

use super::{Owner, Project, has_tables};
use crate::database::{exists, owner, primary};
use crate::session::Session;
use crate::supabase::migrations::Migrations;
use crate::supabase::{NAMES_MAX, database, run_as_owner};
use crate::{Global, findings, paths};

const HAS_OPEN_DEFAULTS: &str = "SELECT FROM pg_default_acl, aclexplode(defaclacl)
    WHERE (defaclrole, defaclobjtype, privilege_type) = ('supabase'::regrole, 'r', 'SELECT')
        AND defaclnamespace IN (0, to_regnamespace('public')) AND grantee IN (0, 'anon'::regrole, 'authenticated'::regrole)";

/// The grants to `anon` and `authenticated` in `public` that no migration makes.
#[derive(Default)]
pub struct WiderGrants {
    objects: Vec<String>,
    /// The SQL that revokes them.
    pub statements: Vec<String>,
    /// Migrations with grants that could not be followed, so the statements may revoke those too.
    pub unclear_files: Vec<Text>,
}

/// Returns what `check` says about a project's access. It asks no node: a project counts as running
/// if this machine's audit log has a deploy of it.
pub fn access_findings(global: &Global, spec: &Spec) -> Vec<Finding> {
    let undecided = spec.supabase_access.undecided.clone().map(|error| {
        // Without a log that can be read, the finding stays an error.
        let log = AuditLog::new(paths::audit_log(global, spec)).examine().unwrap_or_default();
        let is_running = runs(&log.0).iter().any(|run| {
            matches!(run.ending, Ending::Ended { tally, .. } if tally.verdict == Verdict::Done)
                && run.command.starts_with("deploy ")
                && run.command.contains(REST)
        });
        if is_running { Finding { severity: Severity::Warning, ..error } } else { error }
    });
    spec.supabase_access.errors.iter().cloned().chain(undecided).collect()
}

/// Refuses a new project that does not say what clients get, and warns of a running one.
pub(super) async fn require_decision(session: &Session, history: &str) -> Result<(), CommandError> {
    let Some(error) = session.spec().supabase_access.undecided.clone() else { return Ok(()) };
    if history.trim().is_empty() && !has_tables(session).await? {
        return Err(CommandError::usage(error.message).hint(error.hint));
    }
    warn(error);
    Ok(())
}

/// Warns of whatever is more open than the project says. It never fails the command that it ends.
pub async fn report_access(session: &Session) {
    let access = &session.spec().supabase_access;
    access.errors.iter().chain(&access.undecided).cloned().for_each(warn);
    report_grants(session).await;
}

pub(super) async fn report_grants(session: &Session) {
    if session.spec().supabase_access.exposes_new_tables == Some(false)
        && let Err(error) = Box::pin(with_project(session, review)).await
    {
        let message = format!("could not compare the grants with the project's: {}", error.message);
        warn(finding(message).hint("try again with `ennead supabase grants`"));
    }
}

/// Compares the database's grants with those of the project. Changes nothing.
pub async fn wider_grants(session: &Session) -> Result<WiderGrants, CommandError> {
    with_project(session, compare).await
}

/// Asks as the database's owner. Returns the default if there is no database yet.
async fn with_project<T: Default>(
    session: &Session,
    question: impl AsyncFnOnce(&Connection, &Migrations) -> Result<T, Error>,
) -> Result<T, CommandError> {
    let (Project(migrations), primary) = (Project::read(session)?, &primary(session).await?);
    if !exists(session, primary, &database()).await? {
        return Ok(T::default());
    }
    let owner = Owner { session, primary, role: owner(session, primary, &database()).await? };
    owner.ask(async |connection| question(connection, &migrations).await).await
}

/// Names old grants until none is left. A later grant is somebody's decision.
async fn review(connection: &Connection, migrations: &Migrations) -> Result<(), Error> {
    let is_closed = "SELECT to_regclass('supabase_migrations.ennead_closed') IS NOT NULL";
    let is_closed: bool = connection.value(is_closed, &[]).await?;
    if is_closed && connection.finds(HAS_OPEN_DEFAULTS, &[]).await? {
        warn(finding("ALTER DEFAULT PRIVILEGES has opened new tables to clients again, despite `auto_expose_new_tables = false`").hint(
            "dumps of older projects do that; add a migration with `ALTER DEFAULT PRIVILEGES IN SCHEMA public REVOKE ALL ON TABLES FROM anon, authenticated`, and the same for FUNCTIONS",
        ));
    }
    let is_reviewed = "SELECT FROM supabase_migrations.ennead_closed WHERE NOT may_have_old_grants";
    if is_closed && connection.finds(is_reviewed, &[]).await? {
        return Ok(());
    }

    let WiderGrants { objects, unclear_files, .. } = compare(connection, migrations).await?;
    if !objects.is_empty() {
        let (shown, others) = objects.split_at(objects.len().min(NAMES_MAX));
        let more =
            if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        let names = Text::lossy(shown.join(", "));
        let message = format!("clients have privileges that no migration grants, on {names}{more}");
        warn(
            finding(message)
                .hint("none was revoked; `ennead supabase grants` prints the SQL that does so"),
        );
    } else if is_closed {
        // Only once, because no later migration can make an earlier one clear.
        if !unclear_files.is_empty() {
            let message = "some migrations could not be followed, so clients may have privileges that none of them grants";
            warn(finding(message).hint("`ennead supabase grants` names those migrations"));
        }
        connection
            .run("UPDATE supabase_migrations.ennead_closed SET may_have_old_grants = false")
            .await?;
    }
    Ok(())
}

async fn compare(connection: &Connection, migrations: &Migrations) -> Result<WiderGrants, Error> {
    let grants = json!(migrations.grants()).to_string();
    connection.run("BEGIN").await?;
    connection.execute("SELECT set_config('ennead.grants', $1, true)", &[&grants]).await?;
    connection.run(include_str!("wider.sql")).await?;

    let statements = "SELECT statement FROM wider ORDER BY name, client, step, statement";
    let wider = WiderGrants {
        objects: connection.column("SELECT DISTINCT name FROM wider ORDER BY 1", &[]).await?,
        statements: connection.column(statements, &[]).await?,
        unclear_files: connection
            .column("SELECT DISTINCT file FROM unclear ORDER BY 1", &[])
            .await?,
    };
    connection.run("ROLLBACK").await?;
    Ok(wider)
}

fn finding(message: impl Into<String>) -> Finding {
    Finding::warning("supabase-grants", "supabase.project", message)
}

fn warn(finding: Finding) {
    findings::say(&[Finding { severity: Severity::Warning, ..finding }], Severity::Warning);
}

impl Owner<'_> {
    /// Sets what clients get on the objects that are created from now on.
    pub(super) async fn set_default_privileges(&self) -> Result<(), CommandError> {
        let access = &self.session.spec().supabase_access;
        let (script, effect) = match access.exposes_new_tables {
            Some(true) => (include_str!("reopen.sql"), "are open to all clients"),
            // A running project that does not say may rely on either.
            None if access.undecided.is_some() => return Ok(()),
            Some(false) | None => (
                include_str!("close.sql"),
                "need a GRANT for each of the API's roles, whatever default privileges were set before",
            ),
        };
        if !run_as_owner(self.session, self.primary, &self.role, script).await?.trim().is_empty() {
            ui::say(format!("supabase: from now on, new tables in public {effect}"));
        }
        Ok(())
    }
}
