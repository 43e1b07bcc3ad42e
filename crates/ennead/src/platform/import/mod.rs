//! Brings a database in from a dump or from another PostgreSQL.
//!
//! The work runs in a unit on the primary's node, so it goes on without the operator. Nothing privileged touches the dump:
//! a plain one can run shell commands, and any one its own functions.

mod job;
mod source;

use ennead_components::{Context, postgres};
use ennead_model::{Inventory, NodeName};
use ennead_spec::vault::random_password;

pub(crate) use self::job::{Job, Mode};
pub(crate) use self::source::{Facts, Source};
use super::database::{NO_ADOPTION, create_extensions, limits, query, run_script};
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::session::Session;

/// The state of a database, as far as an import cares.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    Missing,
    Empty,
    /// An import is loading it, or has failed.
    Unfinished,
    /// It follows a source.
    Following,
    InUse,
}

/// Returns the role that loads a database. No database can have this name.
pub(crate) fn loader(name: &str) -> String {
    format!("{:.63}", format!("import-{name}"))
}

pub(crate) async fn state(
    session: &Session,
    primary: &NodeName,
    name: &str,
) -> Result<State, CommandError> {
    let sql = format!(
        "SELECT EXISTS (SELECT FROM pg_subscription WHERE subdbid = d.oid AND pg_get_userbyid(subowner) = '{0}'), \
         EXISTS (SELECT FROM pg_roles WHERE rolname = '{0}' AND NOT 'application_name=complete' = ANY (rolconfig)) \
         FROM pg_database d WHERE datname = '{name}'",
        loader(name)
    );
    Ok(match query(session, primary, "postgres", &sql).await?.trim() {
        "" => State::Missing,
        "t|t" | "t|f" => State::Following,
        "f|t" => State::Unfinished,
        _ => {
            let sql = "SELECT FROM pg_class c WHERE oid >= 16384 AND relkind IN ('r', 'p', 'f', 'm') AND NOT EXISTS \
                       (SELECT FROM pg_depend WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')";
            let has_tables =
                query(session, primary, name, &format!("SELECT EXISTS ({sql})")).await?;
            if has_tables.trim() == "f" { State::Empty } else { State::InUse }
        }
    })
}

/// Returns what the platform lacks for a source, each with what to do.
pub(crate) async fn obstacles(
    session: &Session,
    primary: &NodeName,
    name: &str,
    facts: &Facts,
) -> Result<Vec<String>, CommandError> {
    let (spec, inventory) = (session.spec(), Inventory::empty());
    let context = Context { fleet: &spec.fleet, options: &spec.options, inventory: &inventory };
    let mut found = Vec::new();
    let installed = postgres::extensions::installed(&context);
    for (extension, _) in &facts.extensions {
        if extension == postgres::extensions::CRON
            && !postgres::extensions::cron_databases(&context).contains(name)
        {
            found.push(format!("add \"{extension}\" to `extensions` of the application that uses {name}, and run `ennead up`"));
        } else if !postgres::extensions::known().contains(extension.as_str()) {
            found.push(format!("the platform has no extension {extension}: drop it in the source"));
        } else if !installed.contains(extension.as_str()) {
            found.push(format!(
                "add \"{extension}\" to `extensions` of [components.postgres], and run `ennead up`"
            ));
        }
    }
    for locale in facts.locales.difference(&spec.options.postgres.locales) {
        found.push(format!(
            "add \"{locale}\" to `locales` of [components.postgres], and run `ennead up`"
        ));
    }
    let roles = query(session, primary, "postgres", "SELECT rolname FROM pg_roles").await?;
    for role in facts.roles.iter().filter(|it| {
        !["public", name].contains(&it.as_str()) && !roles.lines().any(|known| known == *it)
    }) {
        found.push(format!("a policy names the role {role}: create it with `ennead psql`"));
    }
    if facts.version > spec.options.postgres.version {
        found.push(format!(
            "the source runs PostgreSQL {}, which is newer than the platform's",
            facts.version
        ));
    }
    Ok(found)
}

/// Creates the database anew, with the source's sort order and extensions.
pub(crate) async fn prepare(
    session: &Session,
    primary: &NodeName,
    name: &str,
    state: State,
    facts: &Facts,
) -> Result<(), CommandError> {
    let variables = [("name", name), ("loader", &loader(name)), ("order", &facts.order)];
    let check = if state == State::Missing { NO_ADOPTION } else { "" };
    let script =
        [check, include_str!("prepare.sql"), "\\connect postgres\n", &limits(session)].concat();
    run_script(session, primary, &variables, &script).await?;
    let extensions =
        facts.extensions.iter().map(|(extension, schema)| (extension.as_str(), schema.as_str()));
    create_extensions(session, primary, name, extensions).await
}

/// Gives the role that loads a database a new password, and returns it.
pub(crate) async fn admit(
    session: &Session,
    primary: &NodeName,
    name: &str,
) -> Result<String, CommandError> {
    let password = random_password();
    let variables = [("loader", &*loader(name)), ("password", &password)];
    run_script(session, primary, &variables, "ALTER ROLE :\"loader\" LOGIN PASSWORD :'password';")
        .await?;
    Ok(password)
}

/// Removes the role that has loaded a database.
pub(crate) async fn conclude(
    session: &Session,
    primary: &NodeName,
    name: &str,
) -> Result<(), CommandError> {
    let script = "\\connect :name\nREASSIGN OWNED BY :\"loader\" TO :\"name\";\nDROP OWNED BY :\"loader\";\nDROP ROLE :\"loader\";";
    run_script(session, primary, &[("name", name), ("loader", &loader(name))], script).await
}

/// Fails while a database is half loaded: the next import would delete what an application writes into it.
pub(crate) async fn refuse_unfinished(
    session: &Session,
    primary: &NodeName,
    name: &str,
) -> Result<(), CommandError> {
    let hint = match state(session, primary, name).await? {
        State::Following => format!("`ennead database import {name} --finish` finishes it"),
        State::Missing | State::Empty | State::InUse => return Ok(()),
        State::Unfinished => format!(
            "run `ennead database import {name}` again, or give it up with `ennead database drop {name}`"
        ),
    };
    Err(CommandError::new(
        Exit::Blocked,
        format!("the import of the database {name} is not finished"),
    )
    .hint(hint))
}
