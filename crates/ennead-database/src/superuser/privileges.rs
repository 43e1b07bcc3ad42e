//! The privileges on the objects of extensions, which only the superuser can grant or revoke.
//!
//! A dump has them as statements, which the superuser must not run. So they travel as values from
//! the catalogs of a copy, and become statements only through the catalogs of the new database.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::hardening;
use crate::{Connection, Error, Identifier, Sql, sql};

/// The privileges on one object, as in `extension-objects.sql`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Privileges {
    pub(super) extension: Identifier,
    keyword: String,
    pub(super) name: String,
    /// A column; empty for the whole object.
    field: String,
    /// A role, or none for all; a privilege; and whether the role may pass it on.
    grants: Vec<(Option<Identifier>, String, bool)>,
    /// Whether to skip the grants that the new object lacks, except for the use of a schema.
    #[serde(default)]
    pub(super) only_revokes: bool,
}

impl Privileges {
    /// Returns whether `only_revokes` has kept a grant out of `now`.
    pub(super) fn has_lost_grant(&self, now: &[Self]) -> bool {
        let is_same = |it: &&Self| {
            (&it.keyword, &it.name, &it.field) == (&self.keyword, &self.name, &self.field)
        };
        self.only_revokes
            && match now.iter().find(is_same) {
                Some(now) => self.grants.iter().any(|grant| !now.grants.contains(grant)),
                // Only columns with grants are listed. Other objects are gone, or the owner's.
                None => !self.field.is_empty(),
            }
    }
}

/// What roles get on one kind of object that the superuser creates later.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DefaultPrivileges {
    /// `None` for all schemas.
    pub(super) schema: Option<Identifier>,
    /// As in `pg_default_acl`.
    kind: String,
    /// As in [`Privileges`].
    grants: Vec<(Option<Identifier>, String, bool)>,
}

/// Sets the superuser's default privileges. Schemas that do not exist are skipped.
pub(super) async fn set_defaults(
    session: &Connection,
    all: &[DefaultPrivileges],
) -> Result<(), Error> {
    session.run_each(include_str!("default-privileges.sql"), &[&json!(all).to_string()]).await
}

/// Returns a query that can read the table `objects`, which is `extension-objects.sql`.
pub(super) fn with_objects(query: &'static str) -> Sql {
    let objects = Sql::from(include_str!("extension-objects.sql"));
    sql!("WITH objects AS ({})\n{}", objects, Sql::from(query))
}

/// Gives objects these privileges, and no others. Objects that do not exist are skipped. No other
/// role may be able to rename the objects or their schemas meanwhile.
pub(super) async fn apply(session: &Connection, all: &[Privileges]) -> Result<(), Error> {
    let statements = with_objects(include_str!("extension-grants.sql"));
    session.run_each(statements, &[&json!(all).to_string()]).await?;

    // A function that is now open to all roles must not run as the superuser.
    hardening::demote_extensions(session).await
}
