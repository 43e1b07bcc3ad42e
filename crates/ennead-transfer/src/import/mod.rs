//! The work of an import, which runs in its sandbox: `ennead node import`.
//!
//! The current directory is the job's own. A dump is there as [`DUMP`].

mod blockers;
mod cutover;
mod follow;
mod inspect;
mod load;
mod restore;
mod scratch;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

use ennead_database::{Connection, Disk, Error, Identifier, Text};
use ennead_host::clock::pause_for;
use ennead_host::{Command, Host as _, LocalHost, Output};
use ennead_model::DatabaseName;
use serde::{Deserialize, Serialize};
use tokio_postgres::error::SqlState;

use crate::compare::{Difference, Entry, Side, differences};
pub use crate::dump::FILE as DUMP;
use crate::{Event, Source, compare};

/// Effectively no limit: an import never stops a command for taking long.
const COMMAND_MAX: Duration = Duration::from_hours(30 * 24);

/// How often the free space is measured.
const DISK_PERIOD: Duration = Duration::from_secs(1);

/// How many differences are shown.
const LISTED_MAX: usize = 200;

/// What a job does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Task {
    /// Finds what it takes to load a dump at all.
    Skim,
    /// Finds what the source needs. A dump is loaded into a scratch instance for that.
    Inspect {
        /// Also finds why it cannot be followed, even if that means reading tables.
        for_following: bool,
        /// Also tries in a scratch instance what the import would do.
        rehearse: bool,
    },
    /// Copies everything once, and compares.
    Load,
    /// Copies the schema, and subscribes to the rows.
    Follow,
    /// Moves the writes here, compares, and unsubscribes.
    CutOver {
        /// Goes on although rows differ before the source is closed.
        allow_differences: bool,
    },
    /// After an interruption: reports the comparison, and unsubscribes.
    CompareLate,
    /// After an interruption: only unsubscribes.
    Unsubscribe,
}

/// The input of a job. It has passwords.
#[derive(Serialize, Deserialize)]
pub struct Order {
    pub task: Task,
    /// The database on the platform, and its owner.
    pub database: DatabaseName,
    /// The role with which the application logged in at the source.
    pub app_role: Option<Identifier>,
    /// The extensions that the source may have.
    pub extensions: BTreeSet<String>,
    /// `None` for a dump.
    pub source: Option<Source>,
    /// The file with the source's CAs, which every database node has.
    pub ca_path: String,
    /// The login of the loader; `None` for tasks that only inspect.
    pub target: Option<Source>,
    /// The name of the publication, the slot and the subscription.
    pub publication: Identifier,
}

/// Executes an order. Returns whether it has succeeded; if not, the last event says why.
pub async fn run(order: &Order, report: &(dyn Fn(Event) + Sync)) -> bool {
    let job = Job { order, report };
    let report_facts = |facts| report(Event::Found(Box::new(facts)));

    let result = match order.task {
        Task::Skim => inspect::skim().await.map(report_facts),
        Task::Inspect { for_following, rehearse } => {
            job.inspect(for_following, rehearse).await.map(report_facts)
        }
        Task::Load => job.naming_blockers(job.load()).await,
        Task::Follow => job.naming_blockers(job.follow()).await,
        Task::CutOver { allow_differences } => job.cut_over(allow_differences).await,
        Task::CompareLate => job.compare_late().await,
        Task::Unsubscribe => job.unsubscribe().await,
    };

    match result {
        Ok(()) => true,
        Err(error) => {
            report(Event::Failed(job.explain(error).await.message));
            false
        }
    }
}

struct Job<'a> {
    order: &'a Order,
    report: &'a (dyn Fn(Event) + Sync),
}

impl Job<'_> {
    fn say(&self, line: impl Display) {
        (self.report)(Event::Said(Text::lossy(line)));
    }

    fn list(&self, differences: &[impl Display]) {
        for difference in differences.iter().take(LISTED_MAX) {
            self.say(difference);
        }
        if differences.len() > LISTED_MAX {
            self.say(format!("and {} more", differences.len() - LISTED_MAX));
        }
    }

    /// Adds a possible cause to a failure. The node takes the loader's login if the disk is nearly
    /// full, and ends its sessions. But other refusals have the same code.
    async fn explain(&self, error: Error) -> Error {
        if matches!(self.order.task, Task::Skim | Task::Inspect { .. }) {
            return error;
        }

        let no_login = Some(SqlState::INVALID_AUTHORIZATION_SPECIFICATION);
        match self.open_target().await {
            Err(refusal) if refusal.code == no_login => Error::new(format!(
                "it {refusal}. One possible cause: imports are stopped when the database's disk is \
                 nearly full. The first error was: {error}"
            )),
            _ => error,
        }
    }

    /// Returns the server, or else the scratch instance that stands for the dump.
    fn source(&self) -> Result<Source, Error> {
        self.order.source.clone().map_or_else(scratch::of_dump, Ok)
    }

    fn target(&self) -> Result<&Source, Error> {
        self.order.target.as_ref().ok_or_else(|| Error::new("the order has no target"))
    }

    /// Opens a session in the source. Each step has its own, because closing the source ends them
    /// all.
    async fn open_source(&self) -> Result<Connection, Error> {
        self.source()?.connect().await.map_err(|error| error.context("cannot log in to the source"))
    }

    /// Opens a session on the platform, which gets the database's current settings.
    async fn open_target(&self) -> Result<Connection, Error> {
        self.target()?
            .connect()
            .await
            .map_err(|error| error.context("cannot log in to the platform"))
    }

    fn app_role(&self) -> &str {
        self.order.app_role.as_ref().map_or("", Identifier::as_str)
    }

    /// Describes the source, through a session in it.
    fn source_side<'a>(&'a self, session: &'a Connection) -> Side<'a> {
        Side { app_role: self.app_role(), ..self.target_side(session) }
    }

    /// Describes the database on the platform, through a session in it.
    fn target_side<'a>(&'a self, session: &'a Connection) -> Side<'a> {
        let Order { database, publication, source, .. } = self.order;
        let database = database.as_str();
        Side { session, database, app_role: database, publication, is_server: source.is_some() }
    }

    /// Compares for the last time, and records the result.
    async fn conclude(&self, expected: &[Entry], found: &[Entry], with: &str) -> Result<(), Error> {
        let differences = differences(&self.open_target().await?, expected, found).await?;

        let tables = found.iter().filter(|entry| entry.kind == compare::ROWS).count();
        let settings =
            if self.order.source.is_some() { "the settings that change results, " } else { "" };
        let if_same = format!(
            "The schema, {settings}the sequences and the rows of {tables} tables are the same as in {with}."
        );
        self.record(&differences, &if_same).await
    }

    /// Reports the differences, and records their number. From then on, no import replaces the
    /// database. Unlike the commits of the load, this one waits for a replica.
    async fn record(&self, differences: &[Difference], if_same: &str) -> Result<(), Error> {
        self.list(differences);
        let count = differences.iter().filter(|difference| !difference.is_intended()).count();
        if count == 0 {
            self.say(if_same);
        }

        let record = "UPDATE ennead_import.state SET is_complete = true, differences = $1::int";
        self.open_target().await?.execute(record, &[&count.to_string()]).await
    }
}

/// Runs one of PostgreSQL's tools to completion, unless the disk of the job's directory gets nearly
/// full. If it fails, the error begins with `what`.
async fn run_program(what: &str, program: Command) -> Result<Output, Error> {
    let (host, program) = (LocalHost::new("the import"), program.deadline(COMMAND_MAX));
    let output = tokio::select! {
        output = host.run(&program) => output?,
        error = until_nearly_full(&host) => return Err(error.context(what)),
    };
    crate::dump::archive::require_success(what, &output)?;
    Ok(output)
}

async fn until_nearly_full(host: &LocalHost) -> Error {
    loop {
        pause_for(DISK_PERIOD).await;
        // One measurement that fails must not end the work of hours.
        if Disk::of(host, ".").await.is_ok_and(|disk| !disk.fits(0)) {
            return Error::new("the disk for the import's files is nearly full");
        }
    }
}
