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
pub(crate) fn loader(name: &str) -> String {
    format!("{:.63}", format!("import-{name}"))
}

pub(crate) async fn state(
    session: &Session,
    primary: &NodeName,
    name: &str,
) -> Result<State, CommandError> {
    let sql = format!(
        "SELECT CASE WHEN NOT EXISTS (SELECT FROM pg_db_role_setting WHERE setdatabase = d.oid AND setrole = r.oid) THEN 'other' \
         WHEN follows THEN 'following' WHEN ('application_name=complete' = ANY (rolconfig)) IS NOT TRUE THEN 'unfinished' \
         WHEN NOT follows THEN 'finishing' ELSE 'loaded' END \
         FROM pg_database d LEFT JOIN pg_roles r ON rolname = '{}', \
         LATERAL (SELECT bool_or(subenabled) AS follows FROM pg_subscription WHERE subdbid = d.oid AND subowner = r.oid) s \
         WHERE datname = '{name}'",
        loader(name)
    );
    Ok(match query(session, primary, "postgres", &sql).await?.trim() {
        "" => State::Missing,
        "following" => State::Following,
        "unfinished" => State::Unfinished,
        "finishing" => State::Finishing,
        "loaded" => State::Loaded,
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
    for table in &facts.hidden {
        found.push(format!(
            "row-level security hides rows of {table} from the source's user: use one with BYPASSRLS"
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
        return Err(CommandError::new(Exit::Blocked, message)
            .hint("find out who uses it, then run the same command again"));
    }
    let role = loader(name);
    let follows = if mode == Mode::Follow { "on" } else { "off" };
    let variables = [
        ("name", name),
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
        State::Missing | State::Empty | State::Finishing | State::Loaded | State::InUse => {
            return Ok(());
        }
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
