//! Brings a database in from a dump or from another PostgreSQL.
//!
//! The work runs in a unit on the primary's node, so it goes on without the operator. Nothing privileged touches the dump:
//! a plain one can run shell commands, and any one its own functions. Each import ends with a comparison, which reads the
//! catalogs and rows of both sides, and uses none of the programs that copy. `tests/lab/import.py` tests the scripts.

mod job;
mod source;
mod unit;

use ennead_components::postgres;
use ennead_model::{DatabaseName, NodeName};
use ennead_spec::vault::random_password;

pub(crate) use self::job::{Input, Job};
pub(crate) use self::source::{Facts, OPEN_SOURCE, Source};
pub(crate) use self::unit::Mode;
use super::database::{NO_ADOPTION, create_extensions, exists, limits, query, run_script};
use crate::error::CommandError;
use crate::session::Session;

/// A script that removes the subscriptions of the database in the variable `name`, so that it can be dropped.
pub(crate) const UNSUBSCRIBE: &str = include_str!("unsubscribe.sql");

/// The state of a database, as far as an import cares.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum State {
    Missing,
    Empty,
    /// An import is loading it, has failed, or was ended by a restore.
    Unfinished,
    /// It follows a source.
    Following,
    /// It takes writes, but `--finish` has not ended.
    Finishing,
    /// It is complete, but the role that has loaded it is still there.
    Loaded,
    InUse,
}

/// Returns the role that loads a database. No database can have this name.
pub(crate) fn loader(name: &DatabaseName) -> String {
    format!("{:.63}", format!("import-{name}"))
}

pub(crate) async fn state(
    session: &Session,
    primary: &NodeName,
    name: &DatabaseName,
) -> Result<State, CommandError> {
    if !exists(session, primary, name).await? {
        return Ok(State::Missing);
    }
    let seen = query(session, primary, name.as_str(), include_str!("state.sql")).await?;
    Ok(match seen.trim() {
        "empty" => State::Empty,
        "following" => State::Following,
        "imports" | "unsubscribes" => {
            let is_complete = "SELECT is_complete FROM ennead_import.state";
            match (query(session, primary, name.as_str(), is_complete).await?.trim(), seen.trim()) {
                ("t", "unsubscribes") => State::Finishing,
                ("t", _) => State::Loaded,
                _ => State::Unfinished,
            }
        }
        _ => State::InUse,
    })
}

/// Returns what the platform lacks for a source, each with what to do.
pub(crate) async fn obstacles(
    session: &Session,
    primary: &NodeName,
    name: &DatabaseName,
    facts: &Facts,
) -> Result<Vec<String>, CommandError> {
    let spec = session.spec();
    let context = spec.context();
    let mut found = Vec::new();
    let installed = postgres::extensions::installed(&context);
    for (extension, _) in &facts.extensions {
        if extension == postgres::extensions::CRON
            && !postgres::extensions::cron_databases(&context).contains(name.as_str())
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
    let known: Vec<&str> = roles.lines().chain(["public", name.as_str()]).collect();
    for role in facts.roles.iter().filter(|role| !known.contains(&role.as_str())) {
        found.push(format!("a policy names the role {role}: create it with `ennead psql`"));
    }
    found.extend(facts.no_import.iter().cloned());
    if let (None, Some(why)) = (&facts.app_role, facts.depends_on_role.first()) {
        found.push(format!(
            "{why}: name the role with which the application logs in at the source, with --app-role. \
             Its settings and policies then apply here too"
        ));
    }
    if facts.version > spec.options.postgres.version {
        found.push(format!(
            "the source runs PostgreSQL {}, which is newer than the platform's",
            facts.version
        ));
    }
    Ok(found)
}

/// Creates the database anew, with the source's sort order and extensions, if it is still in the state `seen`.
pub(crate) async fn prepare(
    job: &Job<'_>,
    seen: State,
    mode: Mode,
    facts: &Facts,
) -> Result<(), CommandError> {
    let Job { session, node: primary, name } = *job;
    // An upload can take hours, in which an application may have been deployed.
    if state(session, primary, name).await? != seen {
        let message =
            format!("the database {name} has changed since the import began, and is kept");
        return Err(CommandError::blocked(message)
            .hint("find out who uses it, then run the same command again"));
    }
    let role = loader(name);
    let follows = if mode == Mode::Follow { "on" } else { "off" };
    let settings = facts.settings.iter().map(String::as_str).collect::<Vec<_>>().join(",");
    let variables = [
        ("name", name.as_str()),
        ("app_role", facts.app_role.as_deref().unwrap_or_default()),
        ("settings", settings.as_str()),
        ("loader", role.as_str()),
        ("order", facts.order.as_str()),
        ("follows", follows),
    ];
    let first = match seen {
        State::Missing => NO_ADOPTION,
        State::Unfinished => UNSUBSCRIBE,
        _ => "",
    };
    let script =
        [first, include_str!("prepare.sql"), "\\connect postgres\n", &limits(session)].concat();
    run_script(session, primary, &variables, &script).await?;
    let extensions =
        facts.extensions.iter().map(|(extension, schema)| (extension.as_str(), schema.as_str()));
    create_extensions(session, primary, name, extensions).await
}

/// Gives the role that loads a database a new password, and returns it.
pub(crate) async fn admit(
    session: &Session,
    primary: &NodeName,
    name: &DatabaseName,
) -> Result<String, CommandError> {
    let password = random_password();
    let variables = [("loader", &*loader(name)), ("password", &password)];
    run_script(session, primary, &variables, "ALTER ROLE :\"loader\" LOGIN PASSWORD :'password';")
        .await?;
    Ok(password)
}

/// Removes the role that has loaded a database, and its state. Returns the number of differences from the source, or `None`
/// if they could not be compared.
pub(crate) async fn conclude(
    session: &Session,
    primary: &NodeName,
    name: &DatabaseName,
) -> Result<Option<u32>, CommandError> {
    let found =
        query(session, primary, name.as_str(), "SELECT differences FROM ennead_import.state")
            .await?;
    let variables = [("name", name.as_str()), ("loader", &loader(name))];
    run_script(session, primary, &variables, include_str!("conclude.sql")).await?;
    Ok(found.trim().parse().ok())
}

/// Fails while a database is half loaded: the next import would delete what an application writes into it.
pub(crate) async fn refuse_unfinished(
    session: &Session,
    primary: &NodeName,
    name: &DatabaseName,
) -> Result<(), CommandError> {
    let hint = match state(session, primary, name).await? {
        State::Following => format!("`ennead database import {name} --finish` finishes it"),
        State::Missing | State::Empty | State::Finishing | State::Loaded | State::InUse => {
            return Ok(());
        }
        State::Unfinished => format!(
            "run `ennead database import {name}` again, or give it up with `ennead database drop {name}`"
        ),
    };
    Err(CommandError::blocked(format!("the import of the database {name} is not finished"))
        .hint(hint))
}
