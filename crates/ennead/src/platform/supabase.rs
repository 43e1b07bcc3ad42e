//! Prepares Supabase's database, and finds what is unprotected there.

use ennead_components::postgres::{SORT_ORDER, interactive_psql, stand_in};
use ennead_components::supabase::{DATABASE, REST, login_secret};
use ennead_model::{DatabaseName, NodeName};
use serde::{Deserialize, Serialize};

use super::database::{create_extensions, exists, primary, query, role_of, run_script};
use crate::error::CommandError;
use crate::session::Session;
use crate::ui::{self, Tone};

const BOOTSTRAP: &str = include_str!("supabase.sql");

/// Studio can read and change the whole database, as on Supabase's own platform.
const FOR_STUDIO: &str = "ALTER ROLE supabase BYPASSRLS;\n";

/// The roles with which services log in.
const LOGINS: [&str; 4] =
    ["authenticator", "supabase_auth_admin", "supabase_storage_admin", "supabase_webhooks"];

/// Something that anyone with the public key can use, past row-level security.
#[derive(Debug, Deserialize, Serialize)]
#[serde(tag = "kind", content = "name", rename_all = "snake_case")]
pub(crate) enum Open {
    Table(String),
    View(String),
    MaterializedView(String),
    Function(String),
    /// Why the database could not be asked.
    Unknown(String),
}

fn database() -> DatabaseName {
    DatabaseName::new(DATABASE).expect("the constant is a valid name")
}

/// Creates Supabase's database and sets its services' passwords. Returns the primary; `None` without Supabase.
pub(crate) async fn ensure(session: &Session) -> Result<Option<NodeName>, CommandError> {
    if !session.spec().fleet.apps.contains_key(REST) {
        return Ok(None);
    }
    let login = |role: &str| {
        // The vault has no password for a service that is not in the spec.
        let password = session.secret(&login_secret(role)).ok()?;
        Some(format!("ALTER ROLE {role} LOGIN PASSWORD '{password}';\n"))
    };
    let logins = LOGINS.into_iter().filter_map(login).collect::<Vec<_>>().concat();
    let has_studio = session.spec().fleet.apps.contains_key("supabase-studio");
    let studio = if has_studio { FOR_STUDIO } else { "" };
    let primary = primary(session).await?;
    let script = format!("{BOOTSTRAP}{studio}{logins}");
    run_script(session, &primary, &[("database", DATABASE), ("order", SORT_ORDER)], &script)
        .await?;
    let extensions = session.spec().fleet.supabase_extensions.iter();
    let extensions = extensions.map(|name| (name.as_str(), "extensions"));
    create_extensions(session, &primary, &database(), extensions).await?;
    let role = owner(session, &primary).await?;
    run_as_owner(session, &primary, &role, include_str!("supabase-net.sql")).await?;
    Ok(Some(primary))
}

/// Returns the role that acts as the owner of Supabase's database.
pub(super) async fn owner(session: &Session, primary: &NodeName) -> Result<String, CommandError> {
    let role = role_of(session, primary, stand_in(DATABASE, "")).await?;
    role.ok_or_else(|| CommandError::usage(format!("{DATABASE} belongs to a superuser")))
}

/// Runs a script as the role from [`owner`], and returns its rows.
pub(super) async fn run_as_owner(
    session: &Session,
    primary: &NodeName,
    role: &str,
    script: &str,
) -> Result<String, CommandError> {
    let options =
        ["--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--set=ON_ERROR_STOP=1"];
    let psql = interactive_psql(DATABASE, Some(role)).args(options);
    session.run_on(primary, psql.stdin(script)).await
}

/// Returns what anyone with the public key can use.
pub(crate) async fn open_objects(session: &Session, primary: &NodeName) -> Vec<Open> {
    if !session.spec().fleet.apps.contains_key(REST) {
        return Vec::new();
    }
    // The first deploy creates the database.
    if matches!(exists(session, primary, &database()).await, Ok(false)) {
        return Vec::new();
    }
    let read = |line: &str| {
        serde_json::from_str(line).unwrap_or_else(|error| Open::Unknown(error.to_string()))
    };
    match query(session, primary, DATABASE, include_str!("supabase-open.sql")).await {
        Ok(found) => found.lines().map(read).collect(),
        Err(error) => vec![Open::Unknown(error.message)],
    }
}

/// Returns a warning for each.
pub(crate) fn warnings(objects: &[Open]) -> impl Iterator<Item = String> {
    let word = ui::paint("warning", Tone::Warn);
    objects.iter().map(move |object| {
        let what = match object {
            Open::Unknown(why) => return format!("{word}: it is not known what the public key of Supabase can reach: {why}"),
            Open::Table(name) => format!("read and change the table {name}; protect it with `ALTER TABLE {name} ENABLE ROW LEVEL SECURITY` and policies"),
            Open::View(name) => format!("use the view {name} with its owner's rights; protect it with `ALTER VIEW {name} SET (security_invoker)`"),
            Open::MaterializedView(name) => format!("read {name}; protect it with `REVOKE ALL ON {name} FROM anon`"),
            Open::Function(name) => format!("run {name} with its owner's rights; protect it with `REVOKE EXECUTE ON FUNCTION {name} FROM PUBLIC, anon`"),
        };
        format!("{word}: anyone with the public key can {what}")
    })
}
