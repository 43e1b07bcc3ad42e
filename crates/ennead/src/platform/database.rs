//! Finds the primary, and runs SQL there.

use std::time::Duration;

use ennead_components::kubernetes::apps::{LOGIN_DIGITS, login_role, migration_role};
use ennead_components::postgres::{SORT_ORDER, psql, shares_sql};
use ennead_components::supabase;
use ennead_model::{DatabaseName, NodeName};
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use tokio::time::timeout;

use crate::error::CommandError;
use crate::progress::say_with_time;
use crate::session::Session;

/// How long to wait before naming the instances that have not answered.
const SILENT: Duration = Duration::from_secs(5);

/// A script that fails if the role or the database in the variable `name` was made for another purpose.
pub(crate) const NO_ADOPTION: &str = include_str!("no-adoption.sql");

/// Finds the primary by querying every instance.
pub(crate) async fn primary(session: &Session) -> Result<NodeName, CommandError> {
    session.find_nodes().await?;
    let (fleet, servers) = (&session.spec().fleet, session.pool().names());
    let mut nodes: Vec<&NodeName> = fleet.running("postgres").map(|node| &node.name).collect();
    if nodes.is_empty() {
        return Err(CommandError::usage("the spec has no postgres")
            .hint("add it to the components of a tier"));
    }
    // A node that has left the spec may not have handed over yet.
    nodes.extend(servers.iter().filter(|name| !fleet.nodes.contains_key(*name)));
    let sql = "SELECT CASE WHEN pg_is_in_recovery() THEN 'replica' ELSE 'leads' END";
    let asked = nodes
        .iter()
        .map(|node| async move { (*node, query(session, node, "postgres", sql).await) });
    let (mut asked, mut silent) = (asked.collect::<FuturesUnordered<_>>(), nodes.clone());
    loop {
        match timeout(SILENT, asked.next()).await {
            // Do not wait for the others, which may take long to time out.
            Ok(Some((node, Ok(role)))) if role.trim() == "leads" => return Ok(node.clone()),
            Ok(Some((node, _))) => silent.retain(|it| *it != node),
            Ok(None) => break,
            Err(_) => {
                let names: Vec<&str> = silent.iter().map(|node| node.as_str()).collect();
                say_with_time(&format!("waiting for the database on {}", names.join(", ")));
            }
        }
    }
    Err(CommandError::failed("the database has no primary that answers")
        .hint("see `ennead status`"))
}

/// Runs a query in a database of a node's instance.
pub(crate) async fn query(
    session: &Session,
    node: &NodeName,
    database: &str,
    sql: &str,
) -> Result<String, CommandError> {
    let query = psql(database).args(["--tuples-only", "--no-align", "--command", sql]);
    session.run_on(node, query.user("postgres")).await
}

/// Returns whether a node's instance has a database.
pub(crate) async fn exists(
    session: &Session,
    node: &NodeName,
    name: &DatabaseName,
) -> Result<bool, CommandError> {
    let sql = format!("SELECT 1 FROM pg_database WHERE datname = '{name}'");
    Ok(!query(session, node, "postgres", &sql).await?.trim().is_empty())
}

/// Runs the command of `postgres::stand_in`, and returns its role. `None` means the superuser.
pub(crate) async fn role_of(
    session: &Session,
    node: &NodeName,
    stand_in: ennead_host::Command,
) -> Result<Option<String>, CommandError> {
    let role = session.run_on(node, stand_in).await?;
    Ok(Some(role.trim().to_owned()).filter(|role| !role.is_empty()))
}

/// What becomes of an application's previous password.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OldPassword {
    Revoke,
    /// Old replicas use it until new ones are ready.
    Keep,
}

/// Creates the database of an application and the role that logs in with this password, unless they exist.
pub(crate) async fn ensure(
    session: &Session,
    primary: &NodeName,
    name: &DatabaseName,
    password: &str,
    old_password: OldPassword,
) -> Result<(), CommandError> {
    let variables = [
        ("name", name.as_str()),
        ("login", &login_role(name, password)),
        ("migrates", &migration_role(name)),
        ("password", password),
        ("former", if old_password == OldPassword::Keep { "1" } else { "0" }),
        ("order", SORT_ORDER),
        ("logins", &format!("^{name}(_[0-9a-f]{{{LOGIN_DIGITS}}})?$")),
    ];
    let script = [NO_ADOPTION, include_str!("application.sql"), &limits(session)].concat();
    run_script(session, primary, &variables, &script).await?;
    let apps = session.spec().fleet.apps.values().filter(|app| app.database.as_ref() == Some(name));
    let schema = if name.as_str() == supabase::DATABASE { "extensions" } else { "public" };
    let extensions = apps.flat_map(|app| &app.extensions).map(|it| (it.as_str(), schema));
    create_extensions(session, primary, name, extensions).await
}

/// Creates extensions in a database, each in its schema, unless they exist.
pub(crate) async fn create_extensions(
    session: &Session,
    primary: &NodeName,
    name: &DatabaseName,
    extensions: impl Iterator<Item = (&str, &str)>,
) -> Result<(), CommandError> {
    let script = ["\\connect :name\n", include_str!("extension.sql")].concat();
    for (extension, schema) in extensions {
        let variables = [("name", name.as_str()), ("extension", extension), ("schema", schema)];
        run_script(session, primary, &variables, &script).await.map_err(|error| {
            error.hint(format!(
                "{extension} could not be created; if it is new in the spec, run `ennead up` first"
            ))
        })?;
    }
    Ok(())
}

/// Returns a script that divides the connections among the databases.
pub(crate) fn limits(session: &Session) -> String {
    shares_sql(&session.spec().context())
}

/// Runs a script with `psql`, which stops at the first error. Its variables may be secret: they are passed through
/// standard input, and PostgreSQL does not log the statements.
pub(crate) async fn run_script(
    session: &Session,
    primary: &NodeName,
    variables: &[(&str, &str)],
    script: &str,
) -> Result<(), CommandError> {
    let mut input = String::new();
    for (name, value) in variables {
        input += &assignment(name, value)?;
    }
    input.extend([NO_LOGS, ALONE, script]);

    let run = psql("postgres").args(["--quiet", "--set", "ON_ERROR_STOP=1"]).user("postgres");
    session.run_on(primary, run.stdin(input)).await.map(drop)
}

/// Returns the line that sets a variable of `psql`. Each byte of the value is an octal escape, so
/// no value can end its quotes, however `psql` splits the line.
///
/// # Errors
/// The value has a control character. The error does not show it, because it may be secret.
fn assignment(name: &str, value: &str) -> Result<String, CommandError> {
    if value.contains(char::is_control) {
        let message = format!("the value of `{name}` for the database has a control character");
        return Err(CommandError::usage(message).hint("remove it, and run the command again"));
    }

    let escaped: Vec<String> = value.bytes().map(|byte| format!("\\{byte:03o}")).collect();
    Ok(format!("\\set {name} '{}'\n", escaped.concat()))
}

/// Makes scripts run one after another: PostgreSQL fails if two change the same role.
const ALONE: &str = "SELECT pg_advisory_lock(1);\n";

/// Keeps passwords out of PostgreSQL's log, also if their statement fails.
const NO_LOGS: &str = "SET log_statement = 'none'; SET log_min_duration_statement = -1; \
                       SET log_min_error_statement = 'panic';\n";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_value_is_part_of_a_script() {
        let line = assignment("name", "'`é").unwrap();
        assert_eq!(line, "\\set name '\\047\\140\\303\\251'\n");
        for value in ["public\0'`id`", "a\nb"] {
            assert!(assignment("name", value).is_err(), "{value:?}");
        }
    }
}
