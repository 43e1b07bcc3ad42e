//! Creates extensions, which takes the superuser.

use ennead_model::DatabaseName;
use serde::{Deserialize, Serialize};

use super::Instance;
use crate::{Connection, Error, Identifier, sql};

/// The tables in which an extension keeps what its users add.
const GRANT_TABLES: &str = "
    SELECT format('GRANT SELECT, INSERT, UPDATE, DELETE ON %s TO %I', oid::regclass, $2) FROM pg_class
    WHERE relkind = 'r' AND oid IN (
        SELECT unnest(extconfig) FROM pg_extension WHERE extname = $1 AND extname <> 'pg_cron')";

/// With its options, a request could show the server's certificates to etcd.
const REVOKE_HTTP_OPTIONS: &str = "
    SELECT format('REVOKE ALL ON FUNCTION %s FROM PUBLIC', pg_proc.oid::regprocedure)
    FROM pg_proc JOIN pg_depend ON objid = pg_proc.oid
    WHERE proname = 'http_set_curlopt' AND deptype = 'e'
        AND refobjid = (SELECT oid FROM pg_extension WHERE extname = 'http')";

/// An extension, and the schema for its objects.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Extension {
    pub name: Identifier,
    pub schema: Identifier,
}

impl Extension {
    pub(super) async fn create(
        &self,
        instance: &Instance<'_>,
        database: &DatabaseName,
    ) -> Result<(), Error> {
        instance.take_turn().await?;
        let session = instance.connect(database.as_str()).await?;
        self.create_in(&session, &database.into()).await?;

        // Jobs run only for roles that can log in. pg_hba.conf keeps clients from using this one.
        if self.name.as_str() == "pg_cron" {
            session
                .run(sql!("GRANT USAGE ON SCHEMA cron TO {0}; ALTER ROLE {0} LOGIN", database))
                .await?;
        }
        Ok(())
    }

    /// Creates it in the database of a superuser's session, and lets `owner` use it.
    pub async fn create_in(&self, session: &Connection, owner: &Identifier) -> Result<(), Error> {
        let Self { name, schema } = self;
        // One transaction, so that nobody can use what is about to be revoked.
        session.run("BEGIN").await?;
        if !session.finds("SELECT FROM pg_namespace WHERE nspname = $1", &[schema.as_str()]).await?
        {
            session.run(sql!("CREATE SCHEMA {} AUTHORIZATION {}", schema, owner)).await?;
        }

        let fixed = "SELECT min(schema::text) FROM pg_available_extension_versions WHERE name = $1";
        let fixed: Option<Identifier> = session.value(fixed, &[name.as_str()]).await?;
        let schema = fixed.as_ref().unwrap_or(schema);
        session
            .run(sql!("CREATE EXTENSION IF NOT EXISTS {} SCHEMA {} CASCADE", name, schema))
            .await?;

        session.run_each(GRANT_TABLES, &[name.as_str(), owner.as_str()]).await?;
        session.run_each(REVOKE_HTTP_OPTIONS, &[]).await?;
        session.run("COMMIT").await
    }
}
