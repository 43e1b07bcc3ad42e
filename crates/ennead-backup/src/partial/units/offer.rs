//! Finds in the copy what the operator wants, and the role that may read it.

use ennead_database::Identifier;
use ennead_database::superuser::{Request, Roles, TypedRequest};
use ennead_model::DatabaseName;
use serde::de::DeserializeOwned;

use super::{acting, answer};
use crate::partial::order::{Object, Offer, Wanted};
use crate::partial::{Cause, Failure};
use crate::restore::copy::{Copy, Table};

const REUSED: &str =
    "without --to, the last copy is used, which may have only the database that it was made for";

/// Where the sessions of a restore log in to the copy.
///
/// Reading a table runs its owner's functions, so no role may read more than that owner.
pub(super) struct Login {
    pub(super) database: Identifier,
    /// `None` for the superuser.
    pub(super) role: Option<Identifier>,
}

pub(super) async fn prepare(copy: &Copy, wanted: &Wanted) -> Result<(Offer, Login), Failure> {
    let (offer, database, preferred) = match &wanted.object {
        Object::Database(names) => {
            (describe(copy, &names.original).await?, Identifier::from(&names.original), None)
        }
        Object::Table { database, table, .. } => {
            let (database, _) = find(copy, database.as_ref(), table).await?;
            if let Ok(database) = DatabaseName::new(database.as_str()) {
                ask(copy, &Request::close_tunnel(database, Roles::All)).await?;
            }

            // Only now, because the table may have belonged to the role of a tunnel.
            let (database, owner) = find(copy, Some(&database), table).await?;
            let offer = Offer::Table { database: database.clone(), owner: owner.clone() };
            (offer, database, Some(owner))
        }
    };

    let stand_in = ask(copy, &Request::stand_in(database.clone(), preferred)).await?;
    Ok((offer, Login { database, role: acting(stand_in, wanted.is_superuser)? }))
}

async fn ask<A: DeserializeOwned>(copy: &Copy, request: &TypedRequest<A>) -> Result<A, Failure> {
    Ok(request.parse_answer(&answer(copy.request(request.untyped())).await?)?)
}

async fn describe(copy: &Copy, database: &DatabaseName) -> Result<Offer, Failure> {
    if !ask(copy, &Request::exists(database.clone())).await? {
        return Err(Failure::new(Cause::Usage, format!("the copy has no database {database}"))
            .hint("choose a time when the database existed, with --to")
            .hint(REUSED));
    }

    // The roles of people may be gone by now, so their privileges must not be in the dump.
    ask(copy, &Request::close_tunnel(database.clone(), Roles::All)).await?;
    let unpublished = ask(copy, &Request::harden(Some(database.clone()))).await?;
    let blueprint = Box::new(ask(copy, &Request::describe(database.clone())).await?);
    let bytes = ask(copy, &Request::size(database.clone())).await?;
    Ok(Offer::Database { blueprint, bytes, unpublished })
}

/// Returns the database of the copy that has the table, and the table's owner.
async fn find(
    copy: &Copy,
    wanted: Option<&Identifier>,
    table: &Table,
) -> Result<(Identifier, Identifier), Failure> {
    let mut candidates = Vec::new();
    for database in String::from_utf8_lossy(&answer(copy.databases()).await?).lines() {
        if wanted.is_none_or(|wanted| wanted.as_str() == database) {
            let database = Identifier::new(database)?;
            let owner = ask(copy, &table.owner_in(&database)).await?;
            candidates.extend(owner.map(|owner| (database, owner)));
        }
    }

    match candidates.as_slice() {
        [only] => Ok(only.clone()),
        [] => Err(Failure::new(Cause::Usage, format!("the copy has no table {table}"))
            .hint("choose a time when the table existed, with --to")
            .hint(REUSED)),
        [(first, _), ..] => {
            let all: Vec<&str> = candidates.iter().map(|(database, _)| database.as_str()).collect();
            let message = format!("several databases have a table {table}: {}", all.join(", "));
            Err(Failure::new(Cause::Usage, message)
                .hint(format!("choose one, for example --table {first}.{table}")))
        }
    }
}
