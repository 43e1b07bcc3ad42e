//! Measures how long writes stop after each fault, in a separate lab with latency between the
//! sites. Prints a table.

mod rows;
mod table;

use std::process::{Command, Stdio};

use anyhow::Context as _;
use ennead_model::{Catalogue, Fleet, SiteName, components};
use rows::{Row, SITE, chosen};
use serde_json::Value;
use table::{COLUMNS, failed_line, line};

use crate::machine::machine;

/// Options of `cargo xtask bench failover`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Number of runs per fault
    #[arg(long, default_value_t = 20)]
    runs: u32,
    /// Spec file
    #[arg(long, default_value = "examples/quickstart.toml")]
    spec: String,
    /// One-way latency between the first two sites, in milliseconds
    #[arg(long, default_value_t = 30)]
    latency_ms: u32,
    /// Measure only these rows, for example power-loss,site-loss
    #[arg(long, value_delimiter = ',')]
    rows: Vec<String>,
}

const EVIDENCE: &str = "target/evidence-failover";
const LAB: &str = "bench-failover";
/// How long writes may stop before a drill fails, in seconds. Shorter interruptions are only
/// compared with the goals.
const RTO_LIMIT_S: &str = "60";
/// Exit status of a drill that ran but did not pass.
const DRILL_FAILED: i32 = 6;

/// Measures and prints all rows.
pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let rows = chosen(&options.rows)?;
    let text = std::fs::read_to_string(&options.spec)?;
    let spec = ennead_spec::parse_spec(&text, Catalogue::embedded()).spec;
    let fleet = spec.with_context(|| format!("{} has errors", options.spec))?.fleet;

    super::run(super::cargo().args(["build", "--package", "ennead"]))?;

    // A killed benchmark leaves its lab behind.
    ennead(options, &["lab", "down"])?;
    let result = measure(options, &rows, &fleet);
    // Remove the lab even after a failure. An error here must not hide the first one.
    let removed = ennead(options, &["lab", "down"]);

    result?;
    removed?;
    Ok(())
}

fn measure(options: &Options, rows: &[Row], fleet: &Fleet) -> anyhow::Result<()> {
    let distance = distance(fleet, options.latency_ms);
    let latency_ms = if distance.is_some() { options.latency_ms } else { 0 };
    let flags: Vec<&str> = distance.iter().flat_map(|it| ["--distance", it.as_str()]).collect();
    ennead(options, &[&["lab", "up", "--pace", "fast"], flags.as_slice()].concat())?;
    ennead(options, &["up", "--json"])?;

    println!("{}; {}\n\n{COLUMNS}", options.spec, machine()?);
    let mut failed = Vec::new();
    for row in rows {
        let measured =
            drill(options, row, fleet).and_then(|summary| line(row, latency_ms, &summary));
        let line = measured.unwrap_or_else(|error| {
            failed.push(format!("{}: {error:#}", row.name));
            failed_line(row, latency_ms, &format!("{error:#}"))
        });

        println!("{line}");

        // A failed drill may leave the platform unhealthy, and then the next one would refuse to
        // start.
        ennead(options, &["up", "--json"])?;
    }

    anyhow::ensure!(failed.is_empty(), "not measured: {}", failed.join("; "));
    Ok(())
}

/// Runs a row's drill and returns its report, even if it did not pass.
fn drill(options: &Options, row: &Row, fleet: &Fleet) -> anyhow::Result<Value> {
    let site = site_that_may_be_lost(fleet).map(SiteName::as_str);
    let mut arguments = vec!["drill"];
    for word in row.drill {
        let site = || site.context("the platform cannot lose a site with a database");
        arguments.push(if *word == SITE { site()? } else { word });
    }

    let runs = options.runs.to_string();
    arguments.extend([
        "--runs",
        &runs,
        "--rto-limit",
        RTO_LIMIT_S,
        "--evidence",
        EVIDENCE,
        "--json",
    ]);

    if row.real_pace {
        ennead(options, &["lab", "up", "--pace", "real"])?;
    }
    let summary = ennead(options, &arguments);
    if row.real_pace {
        ennead(options, &["lab", "up", "--pace", "fast"])?;
    }
    summary
}

/// Returns the distance between the first two locations in the format of `lab up --distance`.
fn distance(fleet: &Fleet, latency_ms: u32) -> Option<String> {
    let mut locations: Vec<&str> = Vec::new();
    for site in fleet.sites.values() {
        if !locations.contains(&site.location.as_str()) {
            locations.push(&site.location);
        }
    }

    match locations.as_slice() {
        [one, other, ..] if latency_ms > 0 => Some(format!("{one}:{other}={latency_ms}ms")),
        _ => None,
    }
}

/// Runs ennead and returns its output if that is JSON.
fn ennead(options: &Options, arguments: &[&str]) -> anyhow::Result<Value> {
    let mut command = Command::new("target/debug/ennead");
    command.args(["--spec", &options.spec, "--lab", LAB]).args(arguments);
    let output = command.stderr(Stdio::inherit()).output()?;

    let report: Option<Value> = serde_json::from_slice(&output.stdout).ok();
    let drill_failed = output.status.code() == Some(DRILL_FAILED) && report.is_some();
    anyhow::ensure!(
        output.status.success() || drill_failed,
        "ennead {} ended with {}",
        arguments.join(" "),
        output.status
    );
    Ok(report.unwrap_or(Value::Null))
}

/// Returns the first site by name that runs part of the database and whose loss leaves etcd a
/// majority.
fn site_that_may_be_lost(fleet: &Fleet) -> Option<&SiteName> {
    let voters = fleet.running(components::ETCD).count();
    fleet.sites.keys().find(|site| {
        let in_site = |name| fleet.running(name).filter(|node| node.site == **site).count();
        in_site(components::POSTGRES) > 0 && in_site(components::ETCD) * 2 < voters
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_has_a_distance_and_a_site_that_may_be_lost() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../examples/crm.toml");
        let text = std::fs::read_to_string(path).unwrap();
        let fleet = ennead_spec::parse_spec(&text, Catalogue::embedded()).spec.unwrap().fleet;

        assert_eq!(distance(&fleet, 30).as_deref(), Some("ash:hil=30ms"));
        assert_eq!(site_that_may_be_lost(&fleet).unwrap().as_str(), "hil");
    }
}
