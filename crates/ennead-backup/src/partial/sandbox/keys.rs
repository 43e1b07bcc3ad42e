//! The foreign keys that a table's restore drops, and adds again.

use ennead_database::{Connection, Error, Generated, RawName, Text, sql};
use serde::Deserialize;
use tokio_postgres::error::SqlState;

/// A row of `foreign-keys.sql`.
#[derive(Deserialize)]
pub(super) struct ForeignKey {
    pub(super) table: Generated,
    pub(super) name: RawName,
    /// For people: the table's and the key's name, in quotes where necessary.
    pub(super) shown: (String, String),
    definition: Generated,
    /// The statement that restores the key's comment.
    comment: Generated,
}

/// Adds a foreign key. If existing rows violate it, it is enforced only for new ones, and the
/// result says so.
pub(super) async fn add(live: &Connection, key: &ForeignKey) -> Result<Option<Text>, Error> {
    let (table, name) = &key.shown;
    let add = sql!("ALTER TABLE {} ADD CONSTRAINT {} {}", key.table, key.name, key.definition);
    let broken = format!("rows of {table} break the foreign key {name}");

    live.run("SAVEPOINT adding").await?;
    let gap = match live.run(add.clone()).await {
        Ok(()) => None,
        Err(error) if error.code == Some(SqlState::FOREIGN_KEY_VIOLATION) => {
            let for_new_rows = live.run(sql!("ROLLBACK TO adding; {} NOT VALID", add)).await;
            for_new_rows.map_err(|_| {
                Error::new(format!("{broken}, and a partitioned table cannot keep such rows: delete them, or drop the key"))
            })?;
            Some(format!(
                "{broken}; repair them, then run: ALTER TABLE {table} VALIDATE CONSTRAINT {name}"
            ))
        }
        Err(error) => return Err(error.context(format!("the foreign key {name} of {table}"))),
    };

    live.run(sql!("RELEASE adding; {}", key.comment)).await?;
    Ok(gap.map(Text::lossy))
}
