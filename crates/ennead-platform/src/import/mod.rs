//! Imports a database from a dump or from another PostgreSQL server.
//!
//! `ennead-transfer` does the work in a sandboxed unit on the primary's node, so it continues
//! without the operator. No privileged process touches the dump, and the only output of the unit
//! that reaches the superuser is the validated values of `Facts`.

mod job;
mod unit;

use ennead_components::postgres::extensions;
use ennead_database::superuser::{ImportState, Request, Room};
use ennead_model::{DatabaseName, NodeName};
use ennead_terminal::error::CommandError;
use ennead_transfer::Facts;

pub use self::job::Job;
use super::database::ask;
use crate::session::Session;

/// Asks the primary how far the import of a database has come.
pub async fn state(
    session: &Session,
    primary: &NodeName,
    name: &DatabaseName,
) -> Result<ImportState, CommandError> {
    ask(session, primary, &Request::import_state(name.clone())).await
}

/// Returns what the platform lacks to import a source, each with its remedy.
pub fn obstacles(job: &Job<'_>, facts: &Facts, room: &Room) -> Vec<String> {
    let (spec, name) = (job.session.spec(), job.name.as_str());
    let (context, options) = (spec.context(), &spec.options.postgres);
    let mut needs = Vec::new();

    let allowed = extensions::allowed(&context, name);
    let has_cron = extensions::cron_databases(&context).contains(name);
    for extension in facts.extensions.iter().map(|it| it.name.as_str()) {
        let add_to = |table: &str| {
            format!("add \"{extension}\" to `extensions` of {table}, and run `ennead up`")
        };
        if extension == extensions::CRON && !has_cron {
            needs.push(add_to(&format!("the application that uses {name}")));
        } else if !extensions::known().contains(extension) {
            needs.push(format!("the platform has no extension {extension}: drop it in the source"));
        } else if !allowed.contains(extension) {
            needs.push(add_to(&format!(
                "the application that uses {name}, or of [components.postgres]"
            )));
        }
    }

    for locale in facts.needed_locales().iter().filter(|it| !options.locales.contains(it.as_str()))
    {
        needs.push(format!(
            "add \"{locale}\" to `locales` of [components.postgres], and run `ennead up`"
        ));
    }

    let is_missing = |role: &str| role != name && !room.roles.contains(role);
    for role in facts.roles.iter().filter(|it| is_missing(it.as_str())) {
        needs.push(format!("a policy names the role {role}: create it with `ennead psql`"));
    }

    if facts.version > options.version {
        needs.push(format!(
            "the source runs PostgreSQL {}, which is newer than the platform's",
            facts.version
        ));
    }

    needs.extend(facts.no_import.iter().map(ToString::to_string));
    needs
}

/// Fails while a database is half loaded: the next import would delete what an application writes
/// into it.
pub async fn refuse_unfinished(
    session: &Session,
    primary: &NodeName,
    name: &DatabaseName,
) -> Result<(), CommandError> {
    let hint = match state(session, primary, name).await? {
        ImportState::Following => format!("`ennead database import {name} --finish` finishes it"),
        ImportState::Unfinished => format!(
            "run `ennead database import {name}` again, or give it up with `ennead database drop {name}`"
        ),
        ImportState::Missing
        | ImportState::Empty
        | ImportState::Finishing(_)
        | ImportState::Loaded(_)
        | ImportState::InUse => return Ok(()),
    };
    Err(CommandError::blocked(format!("the import of the database {name} is not finished"))
        .hint(hint))
}
