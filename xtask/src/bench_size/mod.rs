//! Measures backups, restores and a new replica at several sizes of a database, and prints the rows
//! of `docs/reference/measurements.md#backups-and-restores`.

mod platform;

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::time::Instant;

use anyhow::Context as _;

use self::platform::{
    DATABASES, DIR, backups, commits_ms, ennead, members, on, sql, wait_until, wait_until_caught_up,
};
use crate::machine::machine;

/// The script that adds tables of 256 MB.
const LOAD: &str = include_str!("../../../crates/tests/scenarios/size.sh");
const TABLES_PER_GB: u32 = 4;
/// Disk for each GB of the database: two instances, their data before a restore, backups and WAL.
const DISK_PER_GB: u32 = 6;
/// What the lab needs to stay free, in GB.
const SPARE_GB: u32 = 10;

/// Options of `cargo xtask bench size`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Sizes of the database, in GB
    #[arg(long, value_delimiter = ',', default_value = "1,5")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..=10))]
    gb: Vec<u32>,
}

/// The measurements at one size.
struct Round<'a> {
    gb: u32,
    /// The size of all databases.
    mb: f64,
    primary: &'static str,
    replica: &'static str,
    /// The MB/s for each constant of `postgres/backup_forecast.rs`, with the GB at which it was
    /// measured.
    rates: &'a mut BTreeMap<&'static str, (f64, u32)>,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let mut sizes = options.gb.clone();
    sizes.sort_unstable();
    sizes.dedup();

    crate::run(crate::cargo().args(["build", "--package", "ennead"]))?;
    fs::create_dir_all(DIR)?;
    fs::write(format!("{DIR}/ennead.toml"), include_str!("spec.toml"))?;

    // A killed benchmark leaves its lab behind.
    ennead(&["lab", "down"])?;
    require_room(*sizes.last().context("no size is given")?)?;

    let mut rates = BTreeMap::new();
    let measured = measure(&sizes, &mut rates);
    let removed = ennead(&["lab", "down"]);

    println!("\nFor crates/ennead-components/src/postgres/backup_forecast.rs:");
    for (name, (rate, gb)) in rates {
        println!("const {name}: u64 = {rate:.0}; // at {gb} GB");
    }
    measured.and(removed.map(drop))
}

fn require_room(gb: u32) -> anyhow::Result<()> {
    let df = crate::output(Command::new("df").args(["--output=avail", "--block-size=1GB", DIR]))?;
    let free: u32 = df.lines().last().context("df printed nothing")?.trim().parse()?;
    let needed = DISK_PER_GB * gb + SPARE_GB;
    anyhow::ensure!(free >= needed, "{gb} GB need {needed} GB of disk, but {free} GB are free");
    Ok(())
}

fn measure(sizes: &[u32], rates: &mut BTreeMap<&'static str, (f64, u32)>) -> anyhow::Result<()> {
    ennead(&["lab", "up"])?;
    ennead(&["up"])?;
    for name in ["big", "small"] {
        ennead(&["database", "create", name])?;
    }
    sql(members()?.0, "small", "SET ROLE small; CREATE TABLE public.commits (number int)")?;
    // Otherwise, the platform's own first backup could run during a measurement.
    wait_until("there is a backup", || Ok(!backups()?.is_empty()))?;

    println!("On a machine with {}:\n", machine()?);
    println!("| database | what | time | MB/s | details |\n|---|---|---|---|---|");
    let (mut tables, mut failed) = (0, 0);
    for &gb in sizes {
        let (primary, replica) = members()?;
        on(primary, &format!("set -- {} {}\n{LOAD}", tables + 1, gb * TABLES_PER_GB))?;
        tables = gb * TABLES_PER_GB;
        wait_until_caught_up(primary)?;

        let mb = "SELECT sum(pg_database_size(oid)) / 1e6 FROM pg_database";
        let mb = sql(primary, "postgres", mb)?.parse()?;
        failed += Round { gb, mb, primary, replica, rates: &mut *rates }.measure();
    }

    anyhow::ensure!(failed == 0, "{failed} measurements failed");
    Ok(())
}

/// Returns the seconds that some work takes.
fn seconds<T>(work: impl FnOnce() -> anyhow::Result<T>) -> anyhow::Result<f64> {
    let begun = Instant::now();
    work().map(|_| begun.elapsed().as_secs_f64())
}

fn percentiles(mut times: Vec<f64>) -> anyhow::Result<String> {
    times.sort_by(f64::total_cmp);
    let at = |percent: usize| times.get(times.len() * percent / 100).context("nothing committed");
    Ok(format!("p50 {:.1} ms, p99 {:.1} ms of {}", at(50)?, at(99)?, times.len()))
}

/// Describes the size of the newest backup.
fn stored() -> anyhow::Result<String> {
    let bytes = backups()?.last().and_then(|backup| backup["stored_bytes"].as_f64());
    Ok(format!("stores {:.1} MB", bytes.context("no backup is listed")? / 1e6))
}

impl Round<'_> {
    /// Returns how many measurements failed.
    fn measure(&mut self) -> usize {
        let gb = self.gb;
        let report = |what: &str, result: anyhow::Result<()>| {
            if let Err(error) = &result {
                println!("| {gb} GB | {what} | failed | | {error:#} |");
            }
            usize::from(result.is_err())
        };

        let mut failed = report("commits", self.commits());
        failed += report("full backup", self.full_backup());
        failed += report("daily backup", self.daily_backup());
        failed += report("restore test", self.restore_test());

        // The whole restore returns to this time, so it also undoes the restore of the table.
        let time = sql(self.primary, "postgres", "SELECT clock_timestamp() AT TIME ZONE 'UTC'");
        let Ok(time) = time else { return failed + report("restores", time.map(drop)) };
        failed += report("new replica", self.new_replica());
        failed += report("one table", self.one_table(&time));
        failed + report("whole restore", self.whole_restore(&time))
    }

    fn print(&mut self, what: &str, time_s: f64, constant: Option<&'static str>, details: &str) {
        let rate = self.mb / time_s;
        println!("| {} GB | {what} | {time_s:.1} s | {rate:.0} | {details} |", self.gb);
        self.rates.extend(constant.map(|name| (name, (rate, self.gb))));
    }

    fn commits(&self) -> anyhow::Result<()> {
        let times = [commits_ms(self.primary)?, commits_ms(self.primary)?].concat();
        println!("| {} GB | commits without a backup | | | {} |", self.gb, percentiles(times)?);
        Ok(())
    }

    fn full_backup(&mut self) -> anyhow::Result<()> {
        let primary = self.primary;
        let (time_s, commits) = std::thread::scope(|scope| {
            let backup = scope.spawn(|| seconds(|| ennead(&["backup", "create", "--full"])));
            let mut commits = Vec::new();
            while !backup.is_finished() && commits.iter().all(Result::is_ok) {
                commits.push(commits_ms(primary));
            }
            // The last ones have outlasted the backup.
            if commits.len() > 1 {
                commits.pop();
            }
            (backup.join(), commits)
        });

        let time_s = time_s.map_err(|_| anyhow::anyhow!("the backup's thread panicked"))??;
        let details = format!("reads {:.0} MB, {}", self.mb, stored()?);
        self.print("full backup", time_s, Some("FULL_BACKUP_MB_S"), &details);

        let times = commits.into_iter().collect::<anyhow::Result<Vec<_>>>()?.concat();
        println!("| {} GB | commits during it | | | {} |", self.gb, percentiles(times)?);
        Ok(())
    }

    fn daily_backup(&mut self) -> anyhow::Result<()> {
        // One row on every thousandth page, and other pages at each size.
        let rows = format!("id % 8000 = {}", 8 * self.gb);
        let change = |part| format!("UPDATE public.part_{part} SET filler = 'new' WHERE {rows};");
        let changes: Vec<String> = (1..=self.gb * TABLES_PER_GB).map(change).collect();
        sql(self.primary, "big", &changes.concat())?;

        let time_s = seconds(|| ennead(&["backup", "create"]))?;
        self.print("daily backup", time_s, Some("DAILY_BACKUP_MB_S"), &stored()?);
        Ok(())
    }

    fn restore_test(&mut self) -> anyhow::Result<()> {
        let begun = Instant::now();
        let report = ennead(&["backup", "test"])?;
        let time_s = begun.elapsed().as_secs_f64();

        let (_, phases) = report.split_once("restored in ").context("the test has no times")?;
        self.print("restore test", time_s, None, &format!("restored in {phases}"));
        let (copy_s, _) = phases.split_once(' ').context("the test has no times")?;
        self.print("of that, unpacking", copy_s.parse()?, Some("RESTORE_MB_S"), "");
        Ok(())
    }

    fn new_replica(&mut self) -> anyhow::Result<()> {
        let patronictl = "timeout 600 patronictl -c /etc/patroni/config.yml";
        let copied_at = "stat -c %z /var/lib/postgresql/17/ennead/PG_VERSION";
        let before = on(self.replica, copied_at)?;

        let time_s = seconds(|| {
            on(self.replica, &format!("{patronictl} reinit --force --wait size {}", self.replica))?;
            wait_until_caught_up(self.primary)
        })?;

        // `patronictl` succeeds even if Patroni refuses.
        anyhow::ensure!(on(self.replica, copied_at)? != before, "the replica has not copied");
        self.print("new replica", time_s, Some("NEW_REPLICA_MB_S"), "");
        Ok(())
    }

    fn one_table(&self, time: &str) -> anyhow::Result<()> {
        let table = ["--table", "big.public.part_1", "--confirm", "public.part_1"];
        let time_s = seconds(|| ennead(&[&["restore", "--to", time][..], &table[..]].concat()));
        let removed = ennead(&["backup", "remove-copy"]);

        println!("| {} GB | one table | {:.1} s | | it has 256 MB |", self.gb, time_s?);
        removed.map(drop)
    }

    fn whole_restore(&mut self, time: &str) -> anyhow::Result<()> {
        let time_s = seconds(|| ennead(&["restore", "--to", time, "--confirm", "size"]));
        if let Ok(time_s) = &time_s {
            self.print("whole restore", *time_s, None, "with the replica's copy");
        }

        for node in DATABASES {
            on(node, "rm -rf /var/lib/postgresql/17/ennead.before-*")?;
        }
        time_s.map(drop)
    }
}
