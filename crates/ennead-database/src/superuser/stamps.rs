//! The record of which migrations a database has had.
//!
//! It is kept in the database's comment, with a line for each application. So it is lost together
//! with the migration's commits, it adds nothing to the schema, and a deploy key can write it with
//! the migration's own rights. A database that is imported or restored gets a new comment.

use super::Instance;
use crate::{Error, Identifier};

/// How such a line begins.
pub const MIGRATED: &str = "ennead has migrated ";

/// Removes these lines from the comment of one database, or of all. It keeps only the start of a
/// huge comment, with which one owner could make the restore of all databases fail.
pub(super) async fn forget(
    instance: &Instance<'_>,
    only: Option<&Identifier>,
) -> Result<(), Error> {
    let statements = r"SELECT format('COMMENT ON DATABASE %I IS %L', datname,
            regexp_replace(comment, '(^|\n)' || $1 || '[^\n]*', '', 'g'))
        FROM pg_database, substr(shobj_description(oid, 'pg_database'), 1, 100000) comment
        WHERE strpos(comment, $1) > 0 AND $2 IN ('', datname)";
    instance.postgres.run_each(statements, &[MIGRATED, only.map_or("", Identifier::as_str)]).await
}
