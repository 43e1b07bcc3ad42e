//! The work in a restore's sandbox: `ennead node restore-client`.
//!
//! It prints one line of JSON for each [`Event`]. A hostile copy can forge these lines.

use ennead_database::{Error, Identifier, Text, sql};
use ennead_host::clock::now;
use serde::{Deserialize, Serialize};

use super::sides::run as run_program;
use super::table::{Restored, Table};
use super::{database, stream};

pub use super::sides::{SOCKET, Sides};

/// The input of the sandbox. It has no secrets.
#[derive(Debug, Serialize, Deserialize)]
pub struct Order {
    pub sides: Sides,
    pub task: Task,
}

/// What is loaded.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Task {
    /// Everything, into an empty database.
    Database { owner: Identifier },
    Table {
        schema: Identifier,
        name: Identifier,
        /// Whether the operator has agreed to replace its rows.
        may_replace: bool,
        /// How many bytes all instances have room for.
        bytes_max: u64,
    },
}

/// A line of the sandbox's output.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Event {
    Began(Step),
    Ended(Result<Loaded, Problem>),
}

/// A part of the work, in the order in which they begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    Rows,
    Indexes,
    Comparison,
    /// From here on, a table may be restored even if the work fails.
    Commit,
}

/// What has arrived, and is the same as in the copy.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Loaded {
    /// The rows of a table, or the tables of a database.
    pub count: u64,
    /// The table with the rows that were replaced.
    pub kept: Option<Text>,
    /// What a restore cannot bring back.
    pub gaps: Vec<Text>,
}

/// Why nothing was restored.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Problem {
    /// The database differs from the copy in these ways.
    Differs(Vec<Text>),
    /// The table needs this many bytes.
    NoRoom(u64),
    /// The table exists, but must not be replaced.
    Unconfirmed,
    /// More privileges may help.
    Forbidden(Text),
    Failed(Text),
}

impl From<Error> for Problem {
    fn from(error: Error) -> Self {
        if error.lacks_privilege() {
            Self::Forbidden(error.message)
        } else {
            Self::Failed(error.message)
        }
    }
}

/// Executes an order. The last event is [`Event::Ended`].
pub async fn run(Order { sides, task }: &Order, report: &dyn Fn(Event)) {
    let begin = |step| report(Event::Began(step));
    let ended = match task {
        Task::Database { owner } => Box::pin(load_database(sides, owner, &begin)).await,
        Task::Table { schema, name, may_replace, bytes_max } => {
            Box::pin(load_table(sides, (schema, name), *may_replace, *bytes_max, &begin)).await
        }
    };
    report(Event::Ended(ended));
}

async fn load_database(
    sides: &Sides,
    owner: &Identifier,
    begin: &dyn Fn(Step),
) -> Result<Loaded, Problem> {
    let remainder = stream::begin_schema(sides).await?;
    begin(Step::Rows);
    stream::copy_rows(sides).await?;
    begin(Step::Indexes);
    stream::finish_schema(sides, &remainder).await?;

    begin(Step::Comparison);
    let database::Verdict { tables, differences, gaps } = database::check(sides, owner).await?;
    if differences.is_empty() {
        return Ok(Loaded { count: tables as u64, kept: None, gaps });
    }
    Err(Problem::Differs(differences))
}

async fn load_table(
    sides: &Sides,
    (schema, name): (&Identifier, &Identifier),
    may_replace: bool,
    bytes_max: u64,
    begin: &dyn Fn(Step),
) -> Result<Loaded, Problem> {
    let (copy, live) = (sides.open_copy().await?, sides.open_live().await?);
    let table = Table::find((&copy, &live), schema, name).await?;
    if table.exists() && !may_replace {
        return Err(Problem::Unconfirmed);
    }
    let bytes = table.bytes().await?;
    if bytes > bytes_max {
        return Err(Problem::NoRoom(bytes));
    }

    let definition =
        if table.exists() { String::new() } else { definition(sides, schema, name).await? };
    let keep_as = Identifier::new(format!("{name:.12}_{}", now().strftime("%Y%m%d_%H%M%S")));
    let keep_as = keep_as.map_err(Error::from)?;

    begin(Step::Rows);
    let Restored { rows, kept, gaps } = table.restore(&definition, &keep_as).await?;
    begin(Step::Commit);
    live.run("COMMIT").await?;
    Ok(Loaded { count: rows, kept, gaps })
}

/// Returns the statements that create a table with its partitions. Only the superuser's statements
/// also set its owner.
async fn definition(
    sides: &Sides,
    schema: &Identifier,
    name: &Identifier,
) -> Result<String, Problem> {
    let table = sql!("{}.{}", schema, name);
    let dump = sides.pg_dump().args(["--schema-only", "--table-and-children", table.as_str()]);
    let dump = dump.args(sides.role.is_some().then_some("--no-owner"));

    // `pg_dump` does not tell a missing privilege from other errors.
    let dumped = run_program("the copy cannot be read", dump).await;
    let dumped = dumped.map_err(|error| Problem::Forbidden(error.message))?;
    Ok(String::from_utf8_lossy(&dumped).into_owned())
}
