//! Prepares Supabase's database, and finds what is unprotected there.

pub mod migrations;
mod project;

use std::collections::BTreeMap;

use ennead_components::postgres::interactive_psql;
use ennead_components::supabase::{AUTH, DATABASE, PREFIX, REST, STORAGE, login_secret};
use ennead_database::superuser::{Open, Request};
use ennead_database::{Identifier, Password, Text};
use ennead_model::{App, DatabaseName, NodeName, Ref, RefKind};
use ennead_terminal::error::CommandError;
use ennead_terminal::ui::{self, Tone};

pub use self::project::grants::{WiderGrants, access_findings, report_access, wider_grants};
pub use self::project::{Project, migrate};
use super::database::{ask, exists, identifier, owner, primary};
use crate::session::Session;

/// The roles with which services log in.
const LOGINS: [&str; 6] = [
    "authenticator",
    "supabase_auth_admin",
    "supabase_storage_admin",
    "supabase_webhooks",
    "supabase_realtime_reader",
    "supabase_realtime_checker",
];
/// Supabase's schemas that the database's owner can create.
const SCHEMAS: [(&str, &str); 3] = [
    ("net", include_str!("net.sql")),
    ("realtime", include_str!("realtime.sql")),
    ("vault", include_str!("vault.sql")),
];
/// How many unprotected objects of a kind a warning names.
const NAMES_MAX: usize = 5;

/// Returns whether an application uses Supabase's database.
pub(crate) fn uses_database(app: &App) -> bool {
    app.name.as_str().starts_with(PREFIX) || app.database_name() == Some(DATABASE)
}

/// Returns whether an application creates a schema that the project's migrations may need.
pub fn creates_schema(app: &App) -> bool {
    [AUTH, STORAGE].contains(&app.name.as_str())
}

pub(crate) fn is_in_spec(session: &Session) -> bool {
    session.spec().fleet.apps.contains_key(REST)
}

/// Returns the name of Supabase's database.
pub fn database() -> DatabaseName {
    DatabaseName::new(DATABASE).expect("the constant is a valid name")
}

/// Ends the sessions of all users. A refresh token is a row, so it outlives every key, and an old
/// export has all of them.
pub async fn sign_out_all(session: &Session) -> Result<(), CommandError> {
    if !is_in_spec(session) {
        return Ok(());
    }
    let primary = primary(session).await?;
    if !exists(session, &primary, &database()).await? {
        return Ok(());
    }

    let role = owner(session, &primary, &database()).await?;
    run_as_owner(session, &primary, &role, include_str!("sign-out.sql")).await.map(drop)
}

/// Creates Supabase's database, and sets the passwords of those services that are among `apps`.
/// Returns the primary; `None` without Supabase.
pub async fn ensure(session: &Session, apps: &[&App]) -> Result<Option<NodeName>, CommandError> {
    if !is_in_spec(session) {
        return Ok(None);
    }

    let primary = primary(session).await?;
    set_passwords(session, &primary, apps).await?;
    create_schemas(session, &primary).await?;
    Ok(Some(primary))
}

/// Sets the passwords of those services that are among `apps`. A role has only one, so after a
/// change, a service's old replicas cannot log in: call this just before they are replaced.
pub async fn set_passwords(
    session: &Session,
    primary: &NodeName,
    apps: &[&App],
) -> Result<(), CommandError> {
    let request = Request::ensure_supabase(logins(session, apps)?);
    warn_of_unpublished(&ask(session, primary, &request).await?);
    Ok(())
}

/// Returns the roles with which these applications log in as services, with their passwords.
pub(crate) fn logins(
    session: &Session,
    apps: &[&App],
) -> Result<Vec<(Identifier, Password)>, CommandError> {
    let mut logins = Vec::new();
    for role in LOGINS {
        let secret = login_secret(role);
        let reference = Ref::new(RefKind::Secret, &secret).to_string();
        if apps.iter().flat_map(|app| app.environment.values()).any(|it| it.contains(&reference)) {
            logins.push((identifier(role)?, Password::new(session.secret(&secret)?)));
        }
    }
    Ok(logins)
}

/// Brings ennead's schemas in a restored database up to date. Does nothing without Supabase.
pub(crate) async fn renew_schemas(session: &Session) -> Result<(), CommandError> {
    if !is_in_spec(session) {
        return Ok(());
    }
    create_schemas(session, &primary(session).await?).await
}

/// Warns of each table that has left its publication because of a row filter.
pub fn warn_of_unpublished(tables: &[Text]) {
    let (warning, hint) = (ui::paint("warning", Tone::Warn), ui::paint("hint", Tone::Good));
    for table in tables {
        ui::say(format!("{warning}: {table} had a row filter, and is no longer published"));
    }
    if !tables.is_empty() {
        ui::say(format!(
            "  {hint}: hide those rows with a policy, then run `ALTER PUBLICATION NAME ADD TABLE NAME` without WHERE"
        ));
    }
}

async fn create_schemas(session: &Session, primary: &NodeName) -> Result<(), CommandError> {
    let role = owner(session, primary, &database()).await?;
    let foreign =
        run_as_owner(session, primary, &role, include_str!("foreign-schemas.sql")).await?;

    for (name, script) in SCHEMAS {
        if foreign.lines().any(|line| line == name) {
            let word = ui::paint("warning", Tone::Warn);
            ui::say(format!(
                "{word}: the project has made the schema {name} itself; to get ennead's, rename it and deploy again"
            ));
        } else {
            run_as_owner(session, primary, &role, script).await?;
        }
    }
    Ok(())
}

/// Runs a script as the role from [`owner`], and returns its rows.
async fn run_as_owner(
    session: &Session,
    primary: &NodeName,
    role: &Identifier,
    script: &'static str,
) -> Result<String, CommandError> {
    let options =
        ["--no-psqlrc", "--quiet", "--tuples-only", "--no-align", "--set=ON_ERROR_STOP=1"];
    let psql = interactive_psql(&(&database()).into(), Some(role), None).args(options);
    session.run_on(primary, psql.stdin(script)).await
}

/// Returns what anyone with the public key can use.
pub async fn open_objects(session: &Session, primary: &NodeName) -> Vec<Open> {
    let Some(rest) = session.spec().fleet.apps.get(REST) else { return Vec::new() };
    let exposed = rest.environment.get("PGRST_DB_SCHEMAS").map_or("public", String::as_str);

    let open = async {
        let schemas = exposed.split(',').map(|schema| identifier(schema.trim()));
        ask(session, primary, &Request::open_objects(schemas.collect::<Result<_, _>>()?)).await
    };
    open.await.unwrap_or_else(|error: CommandError| vec![Open::Unknown(Text::lossy(error.message))])
}

/// Returns a warning for each kind of object.
pub fn warnings(objects: &[Open]) -> impl Iterator<Item = String> {
    let word = ui::paint("warning", Tone::Warn);
    let mut kinds = BTreeMap::<(&str, &str), Vec<&str>>::new();
    let mut lines = Vec::new();
    for object in objects {
        let (name, risk, remedy) = match object {
            Open::Table(name) => {
                (name, "read and change these tables", "ALTER TABLE NAME ENABLE ROW LEVEL SECURITY")
            }
            Open::View(name) => (
                name,
                "use these views with their owner's rights",
                "ALTER VIEW NAME SET (security_invoker)",
            ),
            Open::MaterializedView(name) => {
                (name, "read these materialized views", "REVOKE ALL ON NAME FROM anon")
            }
            Open::Function(name) => (
                name,
                "run these functions with their owner's rights",
                "REVOKE EXECUTE ON FUNCTION NAME FROM PUBLIC, anon",
            ),
            Open::Columns(name) => (
                name,
                "use all columns of these tables, at least after signing in, although a grant names only some",
                "REVOKE ALL ON NAME FROM anon, authenticated; GRANT PRIVILEGE (COLUMNS) ON NAME TO ROLE",
            ),
            Open::Unknown(why) => {
                lines.push(format!(
                    "{word}: could not check what Supabase's public key can access: {why}"
                ));
                continue;
            }
        };
        kinds.entry((risk, remedy)).or_default().push(name.as_str());
    }

    for ((risk, remedy), names) in kinds {
        let (shown, others) = names.split_at(names.len().min(NAMES_MAX));
        let more = match others.len() {
            0 => String::new(),
            count => format!(" and {count} more, which `ennead status --json` lists"),
        };
        lines.push(format!(
            "{word}: anyone with the public key can {risk}: {}{more}",
            shown.join(", ")
        ));
        lines.push(format!("  {}: protect each with `{remedy}`", ui::paint("hint", Tone::Good)));
    }
    lines.into_iter()
}
