//! Commands for the benchmark's platform.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use serde_json::Value;

pub(super) const DIR: &str = "target/bench-size";
pub(super) const DATABASES: [&str; 2] = ["db-1", "db-2"];

const TIMEOUT: Duration = Duration::from_mins(5);
const PAUSE: Duration = Duration::from_millis(500);

/// Commits 50 rows a second for three seconds, and prints pgbench's log.
const WRITER: &str = "cd /; runuser -u postgres -- sh -ec 'dir=$(mktemp -d); cd $dir; \
    echo \"INSERT INTO public.commits DEFAULT VALUES\" | \
    /usr/lib/postgresql/17/bin/pgbench -n -R 50 -T 3 -l -f - small > /dev/null; \
    cat pgbench_log.*; rm -r $dir'";

fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new("target/debug/ennead");
    command.args(["--spec", &format!("{DIR}/ennead.toml"), "--lab", "bench-size"]);
    command.args(arguments).stdin(Stdio::null());
    command
}

/// Runs `ennead`, which must succeed, and returns its output.
pub(super) fn ennead(arguments: &[&str]) -> anyhow::Result<String> {
    crate::output(&mut command(arguments))
}

pub(super) fn on(node: &str, script: &str) -> anyhow::Result<String> {
    ennead(&["ssh", node, "--", "sh", "-c", script])
}

/// Runs SQL as the superuser. It must have no double quotes and no dollar signs.
pub(super) fn sql(node: &str, database: &str, text: &str) -> anyhow::Result<String> {
    on(node, &format!("cd /; runuser -u postgres -- psql -XqAt -d {database} -c \"{text}\""))
}

/// Returns the primary's node and the replica's.
pub(super) fn members() -> anyhow::Result<(&'static str, &'static str)> {
    let [one, other] = DATABASES;
    let is_replica = sql(one, "postgres", "SELECT pg_is_in_recovery()")? == "t";
    Ok(if is_replica { (other, one) } else { (one, other) })
}

/// Returns the repository's backups, the oldest first.
pub(super) fn backups() -> anyhow::Result<Vec<Value>> {
    let listed: Value = serde_json::from_str(&ennead(&["backup", "list", "--json"])?)?;
    listed[0]["backups"].as_array().cloned().context("no repository is listed")
}

pub(super) fn wait_until(
    what: &str,
    holds: impl Fn() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    let begun = Instant::now();
    while !holds()? {
        anyhow::ensure!(begun.elapsed() < TIMEOUT, "not within {TIMEOUT:?}: {what}");
        std::thread::sleep(PAUSE);
    }
    Ok(())
}

/// Waits until the replica and the repository have the primary's WAL.
pub(super) fn wait_until_caught_up(primary: &str) -> anyhow::Result<()> {
    let query = "SELECT EXISTS (SELECT FROM pg_stat_replication WHERE state = 'streaming' \
                     AND application_name LIKE 'db-_' AND pg_current_wal_lsn() - replay_lsn < 1e6) \
                 AND NOT EXISTS (SELECT FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready')";
    wait_until("the replica and the repository have all WAL", || {
        Ok(sql(primary, "postgres", query)? == "t")
    })
}

/// Returns the times of one client's commits during three seconds, in milliseconds.
pub(super) fn commits_ms(primary: &str) -> anyhow::Result<Vec<f64>> {
    let time = |line: &str| {
        let fields = line.split(' ').map(str::parse).collect::<Result<Vec<f64>, _>>()?;
        // The time counts from the planned start, so it includes the lag behind the schedule.
        let [_, _, time_us, _, _, _, lag_us] = fields[..] else {
            anyhow::bail!("pgbench has logged {line:?}");
        };
        anyhow::Ok((time_us - lag_us) / 1000.0)
    };
    on(primary, WRITER)?.lines().map(time).collect()
}
