//! The subscription with which an import follows its source.
//!
//! The source's functions run as the role that loads the database. So that role gets a subscription
//! that it can start, stop and drop, but it can neither create one nor change its address.

use ennead_model::DatabaseName;
use serde::{Deserialize, Serialize};

use super::Instance;
use crate::{Connection, Error, Identifier, Password, SlotName};

/// The source that an import follows.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Followed {
    /// The name of the publication, the slot and the subscription.
    pub name: Identifier,
    /// In libpq's format, with the password.
    pub connection: Password,
}

impl Followed {
    /// Creates a disabled subscription in the session's transaction. It contacts nobody.
    pub(super) async fn subscribe(
        &self,
        session: &Connection,
        loader: &Identifier,
    ) -> Result<(), Error> {
        // With asynchronous commits, the source would forget changes that a failover here loses.
        // The subscription runs as its own owner, because policies may apply to the owner of the
        // tables.
        let create = "SELECT format('CREATE SUBSCRIPTION %1$I CONNECTION %2$L PUBLICATION %1$I
            WITH (connect = false, synchronous_commit = on, run_as_owner = true);
            ALTER SUBSCRIPTION %1$I OWNER TO %3$I', $1, $2, $3)";
        let values = [self.name.as_str(), self.connection.expose(), loader.as_str()];
        session.run_each(create, &values).await?;
        session.run(include_str!("pin-subscription.sql")).await
    }
}

/// Removes what has pinned an address. No subscription may be left.
pub(super) async fn unpin(session: &Connection) -> Result<(), Error> {
    if session.value("SELECT to_regnamespace('pg_ennead_import') IS NULL", &[]).await? {
        return Ok(());
    }

    // In this order: CASCADE would drop the extension that the trigger belongs to.
    let unpin = r#"ALTER EXTENSION plpgsql DROP EVENT TRIGGER ennead_pin_subscription;
        DROP SCHEMA pg_ennead_import CASCADE;
        REVOKE SELECT (subconninfo) ON pg_subscription FROM "ennead-import""#;
    session.run(unpin).await
}

/// Drops a database's subscriptions without contacting their sources, which may be gone. Returns
/// the slots that remain there.
pub(super) async fn unsubscribe(
    instance: &Instance<'_>,
    database: &DatabaseName,
) -> Result<Vec<SlotName>, Error> {
    let query = "SELECT subslotname FROM pg_subscription JOIN pg_database d ON d.oid = subdbid WHERE datname = $1";
    let slots: Vec<Option<String>> = instance.postgres.column(query, &[database.as_str()]).await?;

    if !slots.is_empty() {
        let remove = "SELECT format(statement, subname)
            FROM pg_subscription JOIN pg_database d ON d.oid = subdbid, unnest(ARRAY[
                'ALTER SUBSCRIPTION %I DISABLE', 'ALTER SUBSCRIPTION %I SET (slot_name = NONE)', 'DROP SUBSCRIPTION %I'
            ]) WITH ORDINALITY steps (statement, step)
            WHERE datname = current_database() ORDER BY step";
        instance.connect(database.as_str()).await?.run_each(remove, &[]).await?;
    }

    // A subscription may name any slot, but no source can have one with an invalid name.
    Ok(slots.into_iter().flatten().filter_map(|slot| SlotName::new(slot).ok()).collect())
}
