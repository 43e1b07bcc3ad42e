//! Prepares Supabase's database, and finds what is unprotected there.

use ennead_components::postgres::interactive_psql;
use ennead_components::supabase::{DATABASE, PREFIX, REST, login_secret};
use ennead_database::superuser::{Extension, Open, Request};
use ennead_database::{Identifier, Password, Text};
use ennead_model::{App, DatabaseName, NodeName};

use super::database::{ask, create_extension, identifier, owner, primary};
use crate::error::CommandError;
use crate::session::Session;
use crate::ui::{self, Tone};

/// The roles with which services log in.
const LOGINS: [&str; 4] =
    ["authenticator", "supabase_auth_admin", "supabase_storage_admin", "supabase_webhooks"];

/// Returns whether an application uses Supabase's database.
pub(crate) fn uses_database(app: &App) -> bool {
    app.name.as_str().starts_with(PREFIX) || app.database_name() == Some(DATABASE)
}

pub(crate) fn database() -> DatabaseName {
    DatabaseName::new(DATABASE).expect("the constant is a valid name")
}

/// Creates Supabase's database and sets its services' passwords. Returns the primary; `None` without Supabase.
pub(crate) async fn ensure(session: &Session) -> Result<Option<NodeName>, CommandError> {
    if !session.spec().fleet.apps.contains_key(REST) {
        return Ok(None);
    }
    let mut logins = Vec::new();
    for role in LOGINS {
        // The vault has no password for a service that is not in the spec.
        if let Ok(password) = session.secret(&login_secret(role)) {
            logins.push((identifier(role)?, Password::new(password)));
        }
    }
    let has_studio = session.spec().fleet.apps.contains_key("supabase-studio");
    let primary = primary(session).await?;
    ask::<()>(session, &primary, &Request::EnsureSupabase { logins, has_studio }).await?;

    for name in &session.spec().fleet.supabase_extensions {
        let extension = Extension { name: identifier(name)?, schema: identifier("extensions")? };
        create_extension(session, &primary, &database(), extension).await?;
    }

    let role = owner(session, &primary, &database()).await?;
    run_as_owner(session, &primary, &role, include_str!("supabase-net.sql")).await?;
    Ok(Some(primary))
}

/// Runs a script as the role from [`owner`], and returns its rows.
pub(super) async fn run_as_owner(
    session: &Session,
    primary: &NodeName,
    role: &Identifier,
    script: &'static str,
) -> Result<String, CommandError> {
    let options =
        ["--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--set=ON_ERROR_STOP=1"];
    let psql = interactive_psql(&(&database()).into(), Some(role)).args(options);
    session.run_on(primary, psql.stdin(script)).await
}

/// Returns what anyone with the public key can use.
pub(crate) async fn open_objects(session: &Session, primary: &NodeName) -> Vec<Open> {
    let Some(rest) = session.spec().fleet.apps.get(REST) else { return Vec::new() };
    let exposed = rest.environment.get("PGRST_DB_SCHEMAS").map_or("public", String::as_str);

    let open = async {
        let schemas = exposed.split(',').map(|schema| identifier(schema.trim()));
        ask(session, primary, &Request::OpenObjects(schemas.collect::<Result<_, _>>()?)).await
    };
    open.await.unwrap_or_else(|error: CommandError| vec![Open::Unknown(Text::lossy(error.message))])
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
