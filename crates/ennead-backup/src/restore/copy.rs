//! A copy of the database for inspection, on a node that runs restore tests.

use std::fmt;

use ennead_components::backup::arguments::Target;
use ennead_components::backup::names::{COPY_DIR, COPY_END, COPY_END_LATER, SCRATCH_ACCOUNT};
use ennead_components::component::ComponentError;
use ennead_components::postgres;
use ennead_database::Identifier;
use ennead_database::superuser::{Request, TypedRequest};
use ennead_host::{Command, FileWrite, Host};
use serde::{Deserialize, Deserializer, Serialize};

use super::restore_test::{self, DATABASES};
use super::scratch_database::{Restored, Scratch};
use super::scratch_space::{self, NEWEST_PATH};
use crate::repository::contents::Source;

/// The copy of a platform's database. A node has at most one.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Copy(#[serde(deserialize_with = "confined")] Scratch);

/// A table of one database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Table {
    pub schema: Identifier,
    pub name: Identifier,
}

impl Table {
    /// Returns the request for its owner in a database.
    pub fn owner_in(&self, database: &Identifier) -> TypedRequest<Option<Identifier>> {
        Request::table_owner(database.clone(), self.schema.clone(), self.name.clone())
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.schema, self.name)
    }
}

impl Copy {
    /// Describes the copy of the platform's database.
    pub fn of(platform: &str, options: &postgres::Options) -> Self {
        Self(Scratch {
            stanza: platform.to_owned(),
            version: options.version,
            dir: COPY_DIR.to_owned(),
            is_confined: true,
            needs_limits: true,
        })
    }

    /// Restores the copy from the node's repository, to a point in time or to the end of the WAL.
    /// Ignores the `skipped` newest backups. The copy is kept for a day. Returns the time of its
    /// last replayed transaction, as PostgreSQL writes it, or "the backup itself" if none was
    /// replayed. Returns `None` if there are no more backups to try.
    ///
    /// With a `database`, by its name at that time, the backup's other databases are not unpacked.
    /// A running restore test makes way, and starts again later. The caller must be root, in the
    /// node's own mount namespace.
    ///
    /// # Errors
    /// The restore failed; its files are removed.
    pub async fn make(
        &self,
        host: &dyn Host,
        target: Option<Target>,
        skipped: usize,
        database: Option<&Identifier>,
    ) -> Result<Option<String>, ComponentError> {
        host.run_ok(&Command::new("systemctl").args(["stop", COPY_END])).await?;
        host.run_ok(&Command::new("systemctl").args(["restart", COPY_END_LATER])).await?;
        host.remove(NEWEST_PATH.into()).await?;
        restore_test::make_way(host).await?;

        let source = Source { repository: None, skipped };
        let restored = self.0.restore_temporary(host, source, target, database).await;
        let Ok(Some(Restored { newest, .. })) = restored else {
            self.remove(host).await?;
            return restored.map(|_| None);
        };

        let file = FileWrite {
            path: NEWEST_PATH.into(),
            content: newest.clone().into(),
            owner: "root".to_owned(),
            group: "root".to_owned(),
            mode: 0o600,
        };
        host.write(&file).await?;
        Ok(Some(newest))
    }

    /// Returns the command that prints what [`Copy::make`] returned. The command fails if `make`
    /// was interrupted.
    pub fn newest(&self) -> Command {
        Command::new("cat").arg(NEWEST_PATH)
    }

    /// Removes the copy, if there is one.
    ///
    /// # Errors
    /// The node does not answer, or a file cannot be removed.
    pub async fn remove(&self, host: &dyn Host) -> Result<(), ComponentError> {
        self.0.end_programs(host).await?;
        scratch_space::close(host, COPY_DIR).await?;
        host.run_ok(&Command::new("systemctl").args(["stop", COPY_END_LATER])).await?;
        Ok(())
    }

    /// Returns a command that succeeds on the node while the copy runs.
    pub fn runs(&self) -> Command {
        self.0.program("pg_ctl").args(["-D", COPY_DIR, "status"])
    }

    /// Returns `psql` for a database of the copy, as a role or else as the superuser.
    pub fn psql(&self, database: &Identifier, role: Option<&Identifier>) -> Command {
        let role = role.map_or(postgres::USER, Identifier::as_str);
        let psql = self.0.program("psql").args(["--host", COPY_DIR, "--dbname", database.as_str()]);
        let mut env = Command::new("env");
        if role == postgres::USER {
            env = env.arg("PGOPTIONS=-c search_path=public");
        }
        let psql = env.arg(psql.program).args(psql.args);
        postgres::confined(psql.args(["--username", role]), SCRATCH_ACCOUNT)
    }

    /// Like [`postgres::request`], for the copy.
    pub fn request(&self, request: &Request) -> Command {
        self.0.request(request)
    }

    /// Returns the command that lists the copy's databases, one on each line.
    pub fn databases(&self) -> Command {
        self.0.query("postgres", DATABASES)
    }

    /// Like [`postgres::query`], for the copy.
    pub fn query(&self, sql: &'static str) -> Command {
        self.0.query("postgres", sql)
    }

    /// Returns the path of its socket, and the account that listens there. Whoever connects can log
    /// in as any role.
    pub fn socket(&self) -> (String, &'static str) {
        (format!("{COPY_DIR}/.s.PGSQL.{}", postgres::PORT), SCRATCH_ACCOUNT)
    }

    /// Puts off its removal until a day from now.
    ///
    /// # Errors
    /// The node does not answer, or has no such timer.
    pub async fn keep(&self, host: &dyn Host) -> Result<(), ComponentError> {
        host.run_ok(&Command::new("systemctl").args(["restart", COPY_END_LATER])).await?;
        Ok(())
    }
}

/// The JSON of a [`Scratch`] leaves out how it runs.
fn confined<'de, D: Deserializer<'de>>(json: D) -> Result<Scratch, D::Error> {
    Ok(Scratch { is_confined: true, needs_limits: true, ..Scratch::deserialize(json)? })
}
