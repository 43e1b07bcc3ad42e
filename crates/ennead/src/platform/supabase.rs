//! Prepares Supabase's database, and finds its unprotected tables.

use ennead_components::supabase::{DATABASE, REST, login_secret};
use ennead_model::{NodeName, Ref, RefKind, RefResolver as _};

use super::database::{primary, query, run_script};
use crate::error::CommandError;
use crate::session::Session;
use crate::ui::{self, Tone};

const BOOTSTRAP: &str = include_str!("supabase.sql");

/// Privileges for Studio, which can read and change the whole database, as on Supabase's own platform. Applications use
/// the same role, so it gets these privileges only if Studio is deployed.
const FOR_STUDIO: &str = "ALTER ROLE supabase BYPASSRLS;\n\
                          GRANT supabase_auth_admin, supabase_storage_admin TO supabase;\n";

/// The roles with which services log in.
const LOGINS: [&str; 3] = ["authenticator", "supabase_auth_admin", "supabase_storage_admin"];

/// Finds tables that anyone with the public key can read and change.
const OPEN: &str = "SELECT format('%I', relname) FROM pg_class WHERE relnamespace = 'public'::regnamespace \
    AND relkind IN ('r', 'p') AND NOT relrowsecurity \
    AND NOT EXISTS (SELECT FROM pg_depend WHERE objid = pg_class.oid AND deptype = 'e') ORDER BY 1";

/// Creates Supabase's database and sets its services' passwords. Returns the primary; `None` without Supabase.
pub(crate) async fn ensure(session: &Session) -> Result<Option<NodeName>, CommandError> {
    if !session.spec().fleet.apps.contains_key(REST) {
        return Ok(None);
    }
    let login = |role: &str| {
        // The vault has no password for a service that is not in the spec.
        let password = Ref::new(RefKind::Secret, login_secret(role));
        let password = session.vault().resolve(&password).ok()?;
        Some(format!("ALTER ROLE {role} LOGIN PASSWORD '{password}';\n"))
    };
    let logins = LOGINS.into_iter().filter_map(login).collect::<Vec<_>>().concat();
    let has_studio = session.spec().fleet.apps.contains_key("supabase-studio");
    let studio = if has_studio { FOR_STUDIO } else { "" };
    let primary = primary(session).await?;
    let script = format!("{BOOTSTRAP}{studio}{logins}");
    run_script(session, &primary, &[("database", DATABASE)], &script).await?;
    Ok(Some(primary))
}

/// Returns the tables that anyone with the public key can read and change; empty if the database does not answer.
pub(crate) async fn open_tables(session: &Session, primary: &NodeName) -> Vec<String> {
    if !session.spec().fleet.apps.contains_key(REST) {
        return Vec::new();
    }
    let names = query(session, primary, DATABASE, OPEN).await.unwrap_or_default();
    names.lines().map(str::to_owned).collect()
}

/// Returns a warning for each table.
pub(crate) fn warnings(tables: &[String]) -> impl Iterator<Item = String> {
    let word = ui::paint("warning", Tone::Warn);
    tables.iter().map(move |name| {
        format!(
            "{word}: anyone with the public key can read and change the table {name}; protect it with `ALTER TABLE \
             {name} ENABLE ROW LEVEL SECURITY` and policies"
        )
    })
}
