//! Remembers pages that failed their checksum. PostgreSQL forgets its statistics in a crash, but
//! the damage stays until the instance's data is copied again, or the database is dropped.

use std::collections::BTreeMap;

use ennead_host::{FileWrite, Host};
use serde::{Deserialize, Serialize};

use crate::component::ComponentError;

/// Not in the data directory, from which it would be copied to healthy instances.
const STATE_PATH: &str = "/var/lib/ennead/checksum-failures.json";

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Failures {
    /// When the data was copied to this instance, in seconds since 1970.
    copy: i64,
    /// By OID, because another database may get the name of a damaged one.
    pub(super) databases: BTreeMap<u32, Database>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Database {
    pub name: String,
    pub failures: u64,
}

impl Failures {
    /// Takes PostgreSQL's counts for all databases, adds those that are remembered, and keeps only
    /// the damaged databases. This note of new damage is all that an observer ever writes.
    pub(super) async fn remember(&mut self, host: &dyn Host) -> Result<(), ComponentError> {
        let stored = host.read(STATE_PATH.into()).await?.unwrap_or_default();
        let before: Self = serde_json::from_slice(&stored).unwrap_or_default();
        for (oid, database) in &mut self.databases {
            if let Some(earlier) = before.databases.get(oid).filter(|_| before.copy == self.copy) {
                database.failures = database.failures.max(earlier.failures);
            }
        }
        self.databases.retain(|_, database| database.failures > 0);

        if !self.databases.is_empty() && *self != before {
            let (path, content) = (STATE_PATH.into(), serde_json::json!(self).to_string().into());
            let (owner, group) = ("root".to_owned(), "root".to_owned());
            let file = FileWrite { path, content, owner, group, mode: 0o644 };
            // A failing disk must not hide its own damage.
            if let Err(error) = host.write(&file).await {
                tracing::warn!("cannot remember the damaged pages: {error}");
            }
        }
        Ok(())
    }
}
