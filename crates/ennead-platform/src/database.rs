//! Finds the primary, and sends it the superuser's requests.

use std::time::Duration;

use ennead_backup::restore::copy::Copy;
use ennead_components::kubernetes::apps::{login_role, migration_role};
use ennead_components::postgres::{self, Late, collation};
use ennead_components::supabase;
use ennead_database::superuser::{
    Application, Extension, OldPassword, Request, Shares, TypedRequest,
};
use ennead_database::{Identifier, Password, SortOrder, Text};
use ennead_host::Command;
use ennead_model::{DatabaseName, NodeName, components};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use serde::de::DeserializeOwned;
use tokio::time::timeout;

use crate::progress::{say_with_time, tell_while};
use crate::session::Session;

/// How long a request may take. One can wait for another, which creates a large extension.
const REQUEST_MAX: Duration = Duration::from_mins(3);
/// How long an instance may take to report its role.
const ROLE_MAX: Duration = Duration::from_secs(30);
/// How long to wait before naming the instances that have not answered.
const SILENT: Duration = Duration::from_secs(5);

/// Finds the primary by querying every instance.
pub async fn primary(session: &Session) -> Result<NodeName, CommandError> {
    session.find_nodes().await?;
    let (fleet, servers) = (&session.spec().fleet, session.pool().names());
    let mut nodes: Vec<&NodeName> =
        fleet.running(components::POSTGRES).map(|node| &node.name).collect();
    if nodes.is_empty() {
        return Err(CommandError::usage("the spec has no postgres")
            .hint("add it to the components of a tier"));
    }

    // A node that has left the spec may not have handed over yet.
    nodes.extend(servers.iter().filter(|name| !fleet.nodes.contains_key(*name)));

    let answers = nodes.iter().map(|node| async move { (*node, leads(session, node).await) });
    let (mut answers, mut silent) = (answers.collect::<FuturesUnordered<_>>(), nodes.clone());
    let mut failures = Vec::new();
    loop {
        match timeout(SILENT, answers.next()).await {
            // Do not wait for the others, which may take long to time out.
            Ok(Some((node, Ok(true)))) => return Ok(node.clone()),
            Ok(Some((node, answer))) => {
                silent.retain(|it| *it != node);
                // A node without a server is certainly not the primary.
                let failure = answer.err().filter(|_| servers.contains(node));
                failures.extend(failure.map(|error| (node.clone(), error.message)));
            }
            Ok(None) => break,
            Err(_) => {
                let names: Vec<&str> = silent.iter().map(|node| node.as_str()).collect();
                say_with_time(&format!("waiting for the database on {}", names.join(", ")));
            }
        }
    }
    Err(without_primary(&failures))
}

/// Returns whether a node's instance is the primary; an error if that is not known.
async fn leads(session: &Session, node: &NodeName) -> Result<bool, CommandError> {
    let run = async |command: Command| {
        session.pool().run(node, &command.deadline(ROLE_MAX)).await.or_exit(Exit::ApplyFailed)
    };
    let role = run(postgres::query("SELECT pg_is_in_recovery()")).await?;
    if role.success() {
        return Ok(role.stdout_text().trim() == "f");
    }

    // `pg_isready` also succeeds if the instance runs but has no free connection.
    let is_ready = Command::new("pg_isready").args(["--host", postgres::SOCKET_DIRECTORY]);
    if run(is_ready).await?.success() {
        return Err(CommandError::failed(format!("{node}: {}", Text::lossy(role.stderr_tail()))));
    }
    Ok(false)
}

/// Returns the error for when no instance has answered as the primary. `failures` are the instances
/// that have not answered at all.
fn without_primary(failures: &[(NodeName, String)]) -> CommandError {
    let Some(late) = Late::of(failures.iter().map(|(node, _)| node.clone())) else {
        return CommandError::failed("the database has no primary").hint("see `ennead status`");
    };
    let error = CommandError::failed(late.to_string());
    failures.iter().fold(error, |error, (_, why)| error.hint(why.clone())).hint(Late::HINT)
}

/// Runs a fixed query in the database `postgres` of a node's instance.
pub async fn query(
    session: &Session,
    node: &NodeName,
    sql: &'static str,
) -> Result<String, CommandError> {
    session.run_on(node, postgres::query(sql)).await
}

/// Executes a request as the superuser of a node's instance, and returns the answer.
pub async fn ask<A: DeserializeOwned>(
    session: &Session,
    node: &NodeName,
    request: &TypedRequest<A>,
) -> Result<A, CommandError> {
    let output = run_request(session, node, postgres::request(request.untyped())).await?;
    request.parse_answer(&output).map_err(|_| other_version(node))
}

/// Like [`ask`], for the copy of the database on a node.
pub async fn ask_copy<A: DeserializeOwned>(
    session: &Session,
    node: &NodeName,
    copy: &Copy,
    request: &TypedRequest<A>,
) -> Result<A, CommandError> {
    let output = run_request(session, node, copy.request(request.untyped())).await?;
    request.parse_answer(&output).map_err(|_| other_version(node))
}

/// Runs the command of a request, and returns its output.
async fn run_request(
    session: &Session,
    node: &NodeName,
    request: Command,
) -> Result<Vec<u8>, CommandError> {
    let request = request.deadline(REQUEST_MAX);
    let waiting = format!("waiting for the database on {node}");
    let output = Box::pin(tell_while(&waiting, session.pool().run(node, &request))).await;
    let output = output.or_exit(Exit::ApplyFailed)?;

    if output.success() {
        return Ok(output.stdout);
    }
    if output.status == Exit::Usage as i32 {
        return Err(other_version(node));
    }
    let why = Text::lossy(output.ennead_error());
    Err(CommandError::failed(format!("the database on {node}: {why}")))
}

/// Returns the error for a node that has not understood what ennead has asked.
pub fn other_version(node: &NodeName) -> CommandError {
    CommandError::failed(format!("{node} runs another version of ennead"))
        .hint("`ennead status` says which; use that version, or run `ennead up` first")
}

/// Returns whether a node's instance has a database.
pub async fn exists(
    session: &Session,
    node: &NodeName,
    name: &DatabaseName,
) -> Result<bool, CommandError> {
    ask(session, node, &Request::exists(name.clone())).await
}

/// Checks a name from the spec or the command line.
pub fn identifier(name: &str) -> Result<Identifier, CommandError> {
    Identifier::new(name).or_exit(Exit::Usage)
}

/// Returns the role that acts as the owner of a database.
pub async fn owner(
    session: &Session,
    node: &NodeName,
    name: &DatabaseName,
) -> Result<Identifier, CommandError> {
    let request = Request::stand_in(name.into(), None);
    let role = ask(session, node, &request).await?;
    role.ok_or_else(|| CommandError::usage(format!("{name} belongs to a superuser")))
}

/// Creates the database of an application and the role that logs in with this password, unless they
/// exist.
pub async fn ensure(
    session: &Session,
    primary: &NodeName,
    name: &DatabaseName,
    password: &str,
    old_password: OldPassword,
) -> Result<(), CommandError> {
    let application = application(session, name, password, old_password)?;
    ask(session, primary, &Request::ensure_application(application, shares(session))).await?;
    session.remember_set_shares(name);

    for extension in extensions(session, name)? {
        create_extension(session, primary, name, extension).await?;
    }
    Ok(())
}

/// Describes the database of an application, and the role that logs in with this password.
pub(crate) fn application(
    session: &Session,
    name: &DatabaseName,
    password: &str,
    old_password: OldPassword,
) -> Result<Application, CommandError> {
    // PostgreSQL shortens long names in the same way.
    let role = |role: String| identifier(&format!("{role:.63}"));
    Ok(Application {
        database: name.clone(),
        order: collation::required(&session.spec().fleet, name).unwrap_or_default(),
        login: role(login_role(name, password))?,
        migrator: role(migration_role(name))?,
        password: Password::new(password),
        old_password,
    })
}

/// Returns the extensions that the applications of a database name.
pub(crate) fn extensions(
    session: &Session,
    name: &DatabaseName,
) -> Result<Vec<Extension>, CommandError> {
    let apps = session.spec().fleet.apps.values().filter(|app| app.database.as_ref() == Some(name));
    let schema = if name.as_str() == supabase::DATABASE { "extensions" } else { "public" };
    let extension = |name| Ok(Extension { name: identifier(name)?, schema: identifier(schema)? });
    apps.flat_map(|app| &app.extensions).map(String::as_str).map(extension).collect()
}

/// Fails if a database does not have the collation that the spec requires.
pub async fn require_collation(
    session: &Session,
    primary: &NodeName,
    name: &DatabaseName,
) -> Result<(), CommandError> {
    let Some(wanted) = collation::required(&session.spec().fleet, name) else { return Ok(()) };
    let actual = ask(session, primary, &Request::describe(name.clone())).await?;
    if actual.order == wanted {
        return Ok(());
    }

    let actual = match &actual.order {
        SortOrder::Libc { collate, ctype } => format!("LC_COLLATE {collate} and LC_CTYPE {ctype}"),
        SortOrder::Builtin(locale) => format!("PostgreSQL's built-in collation {locale}"),
        icu @ (SortOrder::Platform | SortOrder::Icu(_)) => {
            format!("ICU's collation {}", icu.name())
        }
    };
    let message = format!(
        "the database {name} has {actual}, but the spec asks for the collation {}, and PostgreSQL \
         cannot change that",
        wanted.name()
    );
    Err(CommandError::blocked(message)
        .hint("to keep the database as it is, remove `collation`")
        .hint(format!(
            "if its data may be lost, run `ennead database drop {name}`, and deploy again"
        ))
        .hint("to convert it, see docs/guide/database.md#choose-a-collation"))
}

/// Creates an extension in a database, unless it exists.
pub async fn create_extension(
    session: &Session,
    primary: &NodeName,
    database: &DatabaseName,
    extension: Extension,
) -> Result<(), CommandError> {
    let hint = format!(
        "{} could not be created; if it is new in the spec, run `ennead up` first",
        extension.name
    );
    let request = Request::create_extension(database.clone(), extension);
    ask(session, primary, &request).await.map_err(|error| error.hint(hint))
}

/// Returns how the spec divides the connections among the databases.
pub fn shares(session: &Session) -> Shares {
    postgres::shares(&session.spec().context())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_instances_that_answer_prove_that_there_is_no_primary() {
        let late = [(NodeName::new("db-1").unwrap(), "timeout".to_owned())];

        assert_eq!(without_primary(&late).message, "the database on db-1 did not answer in time");
        assert_eq!(without_primary(&[]).message, "the database has no primary");
    }
}
