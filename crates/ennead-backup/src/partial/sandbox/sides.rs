//! The sessions and the programs with which a restore reads the copy and writes the database.

use std::cell::RefCell;
use std::time::Duration;

use ennead_database::{Connection, Error, Identifier};
use ennead_host::{Command, Host as _, LocalHost};
use ennead_transfer::dump::archive::require_success;
use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use tokio::net::UnixStream;

use super::{APPLICATION, open};

/// How many tables or indexes are worked on at once. The role may have ten sessions.
pub(super) const JOBS: usize = 4;
/// The name of an instance's socket in its directory.
pub const SOCKET: &str = ".s.PGSQL.5432";
/// Effectively no limit: whoever has started the restore ends it if it stalls.
const PROGRAM_MAX: Duration = Duration::from_hours(30 * 24);

/// The copy, and the database that is restored.
#[derive(Debug, Serialize, Deserialize)]
pub struct Sides {
    /// The directory of a socket that leads to the copy. It opens one database as one role,
    /// whatever a client asks for.
    pub copy: String,
    /// The directory of the primary's socket.
    pub live: String,
    /// The directory of PostgreSQL's programs.
    pub programs: String,
    /// The database on the primary.
    pub database: Identifier,
    /// The role that logs in there; `None` for the superuser.
    pub role: Option<Identifier>,
}

impl Sides {
    fn login(&self) -> &str {
        self.role.as_ref().map_or("postgres", Identifier::as_str)
    }

    async fn open(&self, directory: &str) -> Result<Connection, Error> {
        let stream = UnixStream::connect(format!("{directory}/{SOCKET}")).await;
        let stream = stream.map_err(|error| Error::new(error).context(directory))?;
        open(stream, &self.database, self.login()).await
    }

    pub(super) async fn open_copy(&self) -> Result<Connection, Error> {
        let session = self.open(&self.copy).await.map_err(|error| error.context("the copy"))?;
        session.run("SET default_transaction_read_only = on").await?;
        Ok(session)
    }

    pub(super) async fn open_live(&self) -> Result<Connection, Error> {
        self.open(&self.live).await
    }

    pub(super) fn program(&self, name: &str) -> Command {
        Command::new(format!("{}/{name}", self.programs))
    }

    /// Returns `pg_dump` for the copy.
    pub(super) fn pg_dump(&self) -> Command {
        let dump = self.program("pg_dump").args(["--host", &self.copy, "--username", self.login()]);
        dump.args(["--encoding=UTF8", "--no-subscriptions", "--exclude-extension=pg_cron"])
    }

    /// Returns a command whose `pg_restore` logs in to the database on the primary.
    pub(super) fn for_live(&self, command: Command) -> Command {
        command
            .env("PGHOST", &self.live)
            .env("PGUSER", self.login())
            .env("PGDATABASE", self.database.as_str())
            .env("PGAPPNAME", APPLICATION)
            // The database has its settings already. Functions and triggers may contain keys.
            .env("PGOPTIONS", "-c default_transaction_read_only=off -c pgaudit.log=none")
    }
}

/// Runs one of PostgreSQL's tools, and returns its output. An error begins with `what`.
pub(super) async fn run(what: &str, program: Command) -> Result<Vec<u8>, Error> {
    let output = LocalHost::new("the restore").run(&program.deadline(PROGRAM_MAX)).await?;
    require_success(what, &output)?;
    Ok(output.stdout)
}

/// Works through items in up to [`JOBS`] lanes, each of which has its own sessions from `open`. The
/// results are in no particular order.
pub(super) async fn in_lanes<S, T, R>(
    items: &[T],
    open: impl AsyncFn() -> Result<S, Error>,
    work: impl AsyncFn(&S, &T) -> Result<R, Error>,
) -> Result<Vec<R>, Error> {
    let queue = RefCell::new(items.iter());
    let next = || queue.borrow_mut().next();
    let lane = async || {
        let (sessions, mut results) = (open().await?, Vec::new());
        while let Some(item) = next() {
            results.push(work(&sessions, item).await?);
        }
        Ok::<_, Error>(results)
    };

    let lanes = try_join_all((0..JOBS.min(items.len())).map(|_| lane())).await?;
    Ok(lanes.into_iter().flatten().collect())
}
