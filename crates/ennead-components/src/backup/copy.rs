//! A copy of the database for inspection, on a node that runs restore tests.

use std::fmt;

use ennead_database::superuser::{Request, TypedRequest};
use ennead_database::{Identifier, sql};
use ennead_host::{Command, FileWrite, Host};

use super::prove::{self, DATABASES};
use super::repository::{Source, Target};
use super::scratch::{ACCOUNT, Restored, Scratch};
use super::space;
use crate::component::ComponentError;
use crate::postgres::{self, SOCKET_DIRECTORY};

/// The copy's directory, in the scratch space.
pub(super) const DIR: &str = "/var/lib/ennead-scratch/copy";

/// Exists once the copy is complete.
pub(super) const NEWEST_PATH: &str = "/var/lib/ennead-scratch/copy.newest";

/// The unit that removes the copy, and the timer that starts it after a day.
pub(super) const END: &str = "ennead-copy-end.service";
const END_LATER: &str = "ennead-copy-end.timer";

/// The copy of a platform's database. A node has at most one.
#[derive(Debug, Clone)]
pub struct Copy(Scratch);

/// A table of one database.
#[derive(Debug, Clone, PartialEq, Eq)]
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
            dir: DIR.to_owned(),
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
        host.run_ok(&Command::new("systemctl").args(["stop", END])).await?;
        host.run_ok(&Command::new("systemctl").args(["restart", END_LATER])).await?;
        host.remove(NEWEST_PATH.into()).await?;
        prove::make_way(host).await?;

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
        space::close(host, DIR).await?;
        host.run_ok(&Command::new("systemctl").args(["stop", END_LATER])).await?;
        Ok(())
    }

    /// Returns a command that succeeds on the node while the copy runs.
    pub fn runs(&self) -> Command {
        self.0.program("pg_ctl").args(["-D", DIR, "status"])
    }

    /// Returns `psql` for a database of the copy, as a role or else as the superuser.
    pub fn psql(&self, database: &Identifier, role: Option<&Identifier>) -> Command {
        let role = role.map_or(postgres::USER, Identifier::as_str);
        let psql = self.0.program("psql").args(["--host", DIR, "--dbname", database.as_str()]);
        let mut env = Command::new("env");
        if role == postgres::USER {
            env = env.arg("PGOPTIONS=-c search_path=public");
        }
        let psql = env.arg(psql.program).args(psql.args);
        postgres::confined(psql.args(["--username", role]), ACCOUNT)
    }

    /// Like [`postgres::request`], for the copy.
    pub fn request(&self, request: &Request) -> Command {
        self.0.request(request)
    }

    /// Returns the command that lists the copy's databases, one on each line.
    pub fn databases(&self) -> Command {
        self.0.query("postgres", DATABASES)
    }

    /// Like [`postgres::relay`], for the copy.
    ///
    /// Here and below, `role` is the copy's answer to [`Request::StandIn`], or else the superuser.
    /// Reading a table runs its owner's functions, so no role may read more than that owner.
    pub fn relay<'a>(&self, role: Option<&'a Identifier>) -> (Command, &'a str) {
        (postgres::relay_to(DIR, ACCOUNT), role.map_or(postgres::USER, Identifier::as_str))
    }

    fn pg_dump(&self, database: &Identifier, role: Option<&Identifier>) -> Command {
        let role = role.map_or(postgres::USER, Identifier::as_str);
        // In `--dbname`, a name with `=` would be taken for options.
        let dump = Command::new("env").arg(format!("PGDATABASE={database}"));
        // With `--role`, it sees the rows that policies hide from the owner.
        let dump = dump.arg(self.0.program("pg_dump").program);
        let dump = dump.args(["--host", DIR, "--username", role, "--role", role]);
        dump.args(["--encoding=UTF8", "--no-subscriptions", "--exclude-extension=pg_cron"])
    }

    /// Returns the command that prints the statements which create a table with its partitions.
    /// Only the superuser's statements also set its owner.
    pub fn definition(
        &self,
        database: &Identifier,
        table: &Table,
        role: Option<&Identifier>,
    ) -> Command {
        let table = sql!("{}.{}", table.schema, table.name);
        let dump = self.pg_dump(database, role);
        let mut dump = dump.args(["--schema-only", "--table-and-children", table.as_str()]);
        if role.is_some() {
            dump = dump.arg("--no-owner");
        }
        postgres::confined(dump, ACCOUNT)
    }

    /// Returns the command that dumps a database. Its entries have the same numbers each time.
    pub fn dump(&self, database: &Identifier, role: Option<&Identifier>) -> Command {
        postgres::confined(self.pg_dump(database, role).arg("--format=custom"), ACCOUNT)
    }

    /// Returns the command that lists the entries in the output of [`Copy::dump`].
    pub fn list(&self, database: &Identifier, role: Option<&Identifier>) -> Command {
        // The list is at the beginning of the dump, so `pg_dump` ends early.
        let pipe = Command::new("sh").args(["-c", r#""$@" --format=custom | "$0" --list"#]);
        let pipe = pipe.arg(self.0.program("pg_restore").program);
        postgres::confined(pipe.args(self.pg_dump(database, role).into_argv()), ACCOUNT)
    }

    /// Returns the command that loads the output of [`Copy::dump`] on the primary's node. The file
    /// `list` chooses the entries, and `role` is from [`Request::StandIn`].
    pub fn load(&self, database: &Identifier, list: &str, role: Option<&Identifier>) -> Command {
        // The database has its settings already.
        let load = Command::new("env").arg("PGOPTIONS=-c default_transaction_read_only=off");
        let load = load.arg(self.0.program("pg_restore").program);
        let load = load.args(["--host", SOCKET_DIRECTORY, "--dbname", database.as_str()]);
        postgres::log_in(load.args(["--exit-on-error", "--use-list", list]), role)
    }
}
