//! Checks the databases of a restore test, each by itself.
//!
//! Comparing an index with its table runs the functions in it, with the rights of the table's
//! owner. One may fail, never end, or be killed at the memory limit. That says nothing about the
//! backup, so such indexes come last, one by one, and are reported as unchecked then.

use std::time::Duration;

use ennead_components::component::ComponentError;
use ennead_database::Text;
use ennead_host::clock::Stopwatch;
use ennead_host::{Command, Host, HostError};
use futures::future::join_all;

use super::scratch_database::Scratch;
use crate::failure;

/// The role that checks and counts. `checker.sql` creates it.
const CHECKER: &str = "ennead-checker";
/// Lists the size in MiB and the name of each database.
const DATABASES: &str = "SELECT pg_database_size(oid) >> 20, datname FROM pg_database
    WHERE datallowconn AND datconnlimit <> -2 ORDER BY datname";
/// The time for each step in a database, besides a second for each MiB.
const STEP_LEAST: Duration = Duration::from_mins(5);
/// Keeps the end of a command's output, because a function can print without end.
const LAST_WORDS: &str = r#"set -o pipefail; "$@" 2>&1 | tail --bytes=1000"#;
/// How many unchecked indexes of a database are named.
const NAMES_MAX: usize = 5;

/// What a restore test has found in databases without damage.
#[derive(Debug, Default)]
pub(crate) struct Inspected {
    /// Users' tables.
    pub(crate) tables: u64,
    pub(crate) rows: u64,
    /// The indexes that could not be compared with their tables, in one entry for each database.
    pub(crate) unchecked: Vec<String>,
}

/// Checks every table and B-tree index, in `jobs` sessions at a time.
///
/// # Errors
/// Names each database that has failed, after all have been checked.
pub(crate) async fn inspect(
    host: &dyn Host,
    copy: &Scratch,
    jobs: u64,
) -> Result<Inspected, ComponentError> {
    host.run_ok(&copy.query("postgres", include_str!("../scripts/checker.sql"))).await?;
    let databases = host.run_ok(&copy.query("postgres", DATABASES).deadline(STEP_LEAST)).await?;

    let (mut all, mut whole, mut failures) = (Inspected::default(), 0, Vec::new());
    for line in databases.stdout_text().lines() {
        let (mib, name) = line.split_once('|').unwrap_or(("0", line));
        let deadline = STEP_LEAST + Duration::from_secs(mib.parse().unwrap_or_default());

        match (Database { host, copy, name, deadline, jobs }).inspect().await {
            Ok(Inspected { tables, rows, unchecked }) => {
                all.tables += tables;
                all.rows += rows;
                all.unchecked.extend(unchecked);
                whole += 1;
            }
            Err(why) => {
                failures.push(Text::lossy(format!("the database {name}: {why}")).to_string());
                // Its check may still run, or may have ended the server.
                copy.restart(host).await?;
            }
        }
    }

    if failures.is_empty() {
        return Ok(all);
    }
    Err(failure(format!("{}; the other {whole} databases are whole", failures.join("; "))))
}

/// One database of the restored copy.
struct Database<'a> {
    host: &'a dyn Host,
    copy: &'a Scratch,
    name: &'a str,
    /// The time for each step.
    deadline: Duration,
    jobs: u64,
}

impl Database<'_> {
    async fn inspect(&self) -> Result<Inspected, String> {
        let admit = self.copy.query(self.name, include_str!("../scripts/admit-checker.sql"));
        self.answer(admit).await?;

        let tables = self.copy.program("pg_amcheck").env("PGDATABASE", self.name);
        let tables = tables.args(["--host", &self.copy.dir, "--username", CHECKER]);
        let tables = tables.arg("--no-dependent-indexes").arg(format!("--jobs={}", self.jobs));
        self.require_silence(tables).await?;
        self.check_indexes().await?;

        let count = self.answer(self.query(include_str!("../scripts/count.sql"))).await?;
        let counted = count.trim().split_once('|');
        let counted = counted.and_then(|(tables, rows)| tables.parse().ok().zip(rows.parse().ok()));
        let (tables, rows) =
            counted.ok_or_else(|| format!("counting its rows returned {count:?}"))?;

        let unchecked = self.compare_computed_indexes().await?;
        Ok(Inspected { tables, rows, unchecked: Vec::from_iter(self.describe(&unchecked)) })
    }

    /// Checks the indexes without running a function. Each job takes its share of them.
    async fn check_indexes(&self) -> Result<(), String> {
        let check = |job| {
            let share = [format!("--set=jobs={}", self.jobs), format!("--set=job={job}")];
            self.require_silence(
                self.query(include_str!("../scripts/check-indexes.sql")).args(share),
            )
        };

        let results = join_all((0..self.jobs).map(check)).await;
        let mut failures: Vec<String> = results.into_iter().filter_map(Result::err).collect();
        failures.dedup();
        if failures.is_empty() { Ok(()) } else { Err(failures.join("; ")) }
    }

    /// Compares the indexes with expressions with their tables, all within one deadline. Returns
    /// the names of those for which that was not possible.
    async fn compare_computed_indexes(&self) -> Result<Vec<String>, String> {
        let indexes =
            self.answer(self.query(include_str!("../scripts/computed-indexes.sql"))).await?;
        let (watch, mut unchecked, mut damaged) = (Stopwatch::start(), Vec::new(), Vec::new());

        for (oid, name) in indexes.lines().filter_map(|line| line.split_once('|')) {
            let oid: u32 = oid.parse().map_err(|_| format!("an index has the OID {oid:?}"))?;
            let left = self.deadline.saturating_sub(watch.elapsed());
            let state = if left.is_zero() { None } else { self.compare(oid, left).await? };

            match state.as_deref() {
                Some("00000") => {}
                // `data_corrupted` and `index_corrupted`.
                Some("XX001" | "XX002") => damaged.push(name),
                _ => unchecked.push(name.to_owned()),
            }
        }

        if damaged.is_empty() {
            return Ok(unchecked);
        }
        Err(format!("these indexes do not match their tables: {:.1000}", damaged.join(", ")))
    }

    /// Compares an index with its table. Returns the SQLSTATE; `None` if the check did not end.
    async fn compare(&self, oid: u32, deadline: Duration) -> Result<Option<String>, String> {
        let compare = self.query(include_str!("../scripts/compare-index.sql"));
        let compare = last_words(compare.arg(format!("--set=index={oid}")).deadline(deadline));

        match self.host.run(&compare).await {
            Ok(output) if output.success() => {
                Ok(output.stdout_text().lines().next_back().map(str::to_owned))
            }
            Ok(_) | Err(HostError::Deadline { .. }) => {
                // A function may still run, and can ignore a cancellation.
                self.copy.restart(self.host).await.map_err(|error| error.to_string())?;
                Ok(None)
            }
            Err(error) => Err(error.to_string()),
        }
    }

    fn describe(&self, indexes: &[String]) -> Option<String> {
        let mut names: Vec<String> = indexes.iter().take(NAMES_MAX).cloned().collect();
        if indexes.len() > NAMES_MAX {
            names.push(format!("and {} more", indexes.len() - NAMES_MAX));
        }
        let text = Text::lossy(format!("{} in {}", names.join(", "), self.name));
        (!indexes.is_empty()).then(|| text.to_string())
    }

    fn query(&self, sql: &'static str) -> Command {
        self.copy.query(self.name, sql).args(["--username", CHECKER])
    }

    async fn answer(&self, command: Command) -> Result<String, String> {
        let output = self.host.run_ok(&command.deadline(self.deadline)).await;
        Ok(output.map_err(explain)?.stdout_text())
    }

    /// Runs a check that prints only damage.
    async fn require_silence(&self, check: Command) -> Result<(), String> {
        let checked = self.host.run(&last_words(check.deadline(self.deadline))).await;
        let checked = checked.map_err(explain)?;
        let report = checked.stdout_text().split_whitespace().collect::<Vec<_>>().join(" ");

        if checked.success() && report.is_empty() {
            return Ok(());
        }
        Err(format!("amcheck found damage: {report}"))
    }
}

fn last_words(command: Command) -> Command {
    let bash = Command::new("bash").args(["-c", LAST_WORDS, "bash", &command.program]);
    let args = [bash.args, command.args.clone()].concat();
    Command { program: bash.program, args, ..command }
}

fn explain(error: HostError) -> String {
    match error {
        HostError::Deadline { seconds, .. } => format!("its check did not end within {seconds} s"),
        other => other.to_string(),
    }
}
