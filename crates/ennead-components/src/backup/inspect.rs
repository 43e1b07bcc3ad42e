//! Checks the databases of a restore test, each by itself.
//!
//! Checking an index runs the functions in it, with the rights of the table's owner. One may fail,
//! never end, or be killed at the memory limit. That must cost only its own database's result.

use std::time::Duration;

use ennead_database::Text;
use ennead_host::{Command, Host, HostError};

use super::failure;
use super::scratch::Scratch;
use crate::component::ComponentError;

/// The role that checks and counts. `checker.sql` creates it.
const CHECKER: &str = "ennead-checker";
/// Lists the size in MiB and the name of each database.
const DATABASES: &str = "SELECT pg_database_size(oid) >> 20, datname FROM pg_database
    WHERE datallowconn AND datconnlimit <> -2 ORDER BY datname";
/// The time for each step in a database, besides a second for each MiB.
const STEP_LEAST: Duration = Duration::from_mins(5);
/// Keeps the end of a command's output, because a function can print without end.
const LAST_WORDS: &str = r#"set -o pipefail; "$@" 2>&1 | tail --bytes=1000"#;

/// Checks every table and B-tree index. Returns the numbers of users' tables and of their rows.
///
/// # Errors
/// Names each database that has failed, after all have been checked.
pub(super) async fn inspect(host: &dyn Host, copy: &Scratch) -> Result<(u64, u64), ComponentError> {
    host.run_ok(&copy.query("postgres", include_str!("scripts/checker.sql"))).await?;
    let databases = host.run_ok(&copy.query("postgres", DATABASES).deadline(STEP_LEAST)).await?;

    let (mut tables, mut rows, mut whole, mut failures) = (0, 0, 0, Vec::new());
    for line in databases.stdout_text().lines() {
        let (mib, database) = line.split_once('|').unwrap_or(("0", line));
        let deadline = STEP_LEAST + Duration::from_secs(mib.parse().unwrap_or_default());

        match inspect_one(host, copy, database, deadline).await {
            Ok((its_tables, its_rows)) => {
                tables += its_tables;
                rows += its_rows;
                whole += 1;
            }
            Err(why) => {
                failures.push(Text::lossy(format!("the database {database}: {why}")).to_string());
                // A function may still run, and can ignore a cancellation.
                copy.restart(host).await?;
            }
        }
    }

    if failures.is_empty() {
        return Ok((tables, rows));
    }
    Err(failure(format!("{}; the other {whole} databases are whole", failures.join("; "))))
}

async fn inspect_one(
    host: &dyn Host,
    copy: &Scratch,
    database: &str,
    deadline: Duration,
) -> Result<(u64, u64), String> {
    let explain = |error: HostError| match error {
        HostError::Deadline { seconds, .. } => {
            format!(
                "its check did not end within {seconds} s; look for a slow function in an index"
            )
        }
        other => other.to_string(),
    };
    let admit = copy.query(database, include_str!("scripts/admit-checker.sql"));
    host.run_ok(&admit.deadline(deadline)).await.map_err(explain)?;

    let check = copy.program("pg_amcheck").args(["--host", &copy.dir, "--username", CHECKER]);
    // Without these, it checks only the order within each index, and not whether rows are missing.
    let check = check.args(["--heapallindexed", "--checkunique"]).env("PGDATABASE", database);
    let bash = Command::new("bash").args(["-c", LAST_WORDS, "bash", &check.program]);
    let args = [bash.args, check.args.clone()].concat();
    let check = Command { program: bash.program, args, deadline, ..check };

    let checked = host.run(&check).await.map_err(explain)?;
    if !checked.success() {
        let report = checked.stdout_text().split_whitespace().collect::<Vec<_>>().join(" ");
        return Err(format!("pg_amcheck found damage, or a function in an index failed: {report}"));
    }

    let count = copy.query(database, include_str!("scripts/count.sql"));
    let count = count.args(["--username", CHECKER]).deadline(deadline);
    let count = host.run_ok(&count).await.map_err(explain)?.stdout_text();
    let counted = count.trim().split_once('|');
    let counted = counted.and_then(|(tables, rows)| tables.parse().ok().zip(rows.parse().ok()));
    counted.ok_or_else(|| format!("counting its rows returned {count:?}"))
}
