//! Measures the README's figures in a separate lab, and writes them to a page.
//!
//! The figures come from complete runs of the program. No test depends on them.

use std::fmt::Write as _;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use serde_json::Value;

use crate::bench_failover;
use crate::machine::machine;

/// Options of `cargo xtask bench`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Also measure how long building the lab's image takes
    #[arg(long)]
    image: bool,
    /// Spec file
    #[arg(long, default_value = "examples/crm.toml")]
    spec: String,
    #[command(subcommand)]
    what: Option<What>,
}

/// Further measurements.
#[derive(clap::Subcommand)]
enum What {
    /// How long writes stop after each fault, and how many are lost
    Failover(bench_failover::Options),
    /// How many requests and connections a small platform carries, beside a bare PostgreSQL
    App,
    /// How long the CRM's pages take through each site, with and without the distance between them
    Distance(crate::bench_distance::Options),
}

const LAB: &str = "bench";
const PAGE: &str = "docs/reference/measurements.md";

struct Row {
    what: &'static str,
    measured: String,
    target: &'static str,
}

/// Runs all measurements and writes the page.
pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    match &options.what {
        Some(What::Failover(options)) => return bench_failover::run(options),
        Some(What::App) => return crate::bench_app::run(),
        Some(What::Distance(options)) => return crate::bench_distance::run(options),
        None => {}
    }
    let built =
        Command::new("cargo").args(["build", "--release", "--package", "ennead"]).status()?;
    anyhow::ensure!(built.success(), "the build failed");
    let result = measure(options);
    // Remove the lab even after a failure. An error here must not hide the first one.
    let removed = ennead(options, &["lab", "down"]);
    let rows = result?;
    removed?;
    let page = render(&rows)?;
    std::fs::write(PAGE, &page)?;
    println!("{page}");
    Ok(())
}

fn measure(options: &Options) -> anyhow::Result<Vec<Row>> {
    let mut rows = Vec::new();
    if options.image {
        let (took, _) = ennead(options, &["lab", "image", "--rebuild"])?;
        rows.push(Row { what: "lab image, once", measured: seconds(took), target: "60 s" });
    }
    ennead(options, &["lab", "up"])?;
    let (up, summary) = ennead(options, &["up", "--json"])?;
    let ready = summary["servers_ready_s"].as_f64().context("up did not report servers_ready_s")?;
    rows.push(Row {
        what: "servers created to SSH-ready",
        measured: format!("{ready:.1} s"),
        target: "4 s",
    });
    rows.push(Row { what: "`ennead up`, image present", measured: seconds(up), target: "45 s" });
    let again = repeated(options, 5, &["up", "--json"])?;
    rows.push(Row {
        what: "`ennead up` again, 0 changed",
        measured: spread(&again),
        target: "2 s",
    });
    let plan = repeated(options, 5, &["plan", "--json"])?;
    rows.push(Row { what: "`ennead plan`", measured: spread(&plan), target: "1.5 s" });
    let check = repeated(options, 5, &["check", "--json"])?;
    rows.push(Row { what: "`ennead check`", measured: spread(&check), target: "50 ms" });
    let (_, lab) = ennead(options, &["lab", "status", "--json"])?;
    rows.push(Row {
        what: "memory of all servers",
        measured: mebibytes(&lab["memory_bytes"])?,
        target: "2560 MiB",
    });
    rows.push(Row {
        what: "memory of the lab daemon",
        measured: mebibytes(&lab["daemon_memory_bytes"])?,
        target: "64 MiB",
    });
    let platform = summary["platform"].as_str().context("up did not report the platform")?;
    ennead(options, &["down", "--yes", platform])?;
    Ok(rows)
}

/// Runs ennead. Returns how long it took, and its output if that is JSON.
fn ennead(options: &Options, arguments: &[&str]) -> anyhow::Result<(Duration, Value)> {
    let watch = Instant::now();
    let output = Command::new("target/release/ennead")
        .args(["--spec", &options.spec, "--lab", LAB])
        .args(arguments)
        .stderr(Stdio::inherit())
        .output()?;
    let took = watch.elapsed();
    anyhow::ensure!(
        output.status.success(),
        "ennead {} ended with {}",
        arguments.join(" "),
        output.status
    );
    Ok((took, serde_json::from_slice(&output.stdout).unwrap_or(Value::Null)))
}

fn repeated(options: &Options, times: u32, arguments: &[&str]) -> anyhow::Result<Vec<Duration>> {
    (0..times).map(|_| ennead(options, arguments).map(|(took, _)| took)).collect()
}

fn seconds(time: Duration) -> String {
    format!("{:.1} s", time.as_secs_f64())
}

fn spread(times: &[Duration]) -> String {
    let mut sorted: Vec<f64> = times.iter().map(Duration::as_secs_f64).collect();
    sorted.sort_by(f64::total_cmp);
    let middle = sorted.get(sorted.len() / 2).copied().unwrap_or_default();
    let (least, most) = (sorted.first().copied(), sorted.last().copied());
    format!(
        "{middle:.3} s (min {:.3}, max {:.3})",
        least.unwrap_or_default(),
        most.unwrap_or_default()
    )
}

fn mebibytes(value: &Value) -> anyhow::Result<String> {
    let bytes = value.as_u64().context("the lab reported no memory")?;
    Ok(format!("{} MiB", bytes >> 20))
}

fn render(rows: &[Row]) -> anyhow::Result<String> {
    let mut page = String::from("# Measurements\n\n");
    writeln!(
        page,
        "Written by `cargo xtask bench` on a machine with {}.\n\
         Medians of five runs, with minimum and maximum where given.\n",
        machine()?
    )?;
    writeln!(page, "| what | measured | goal, at most |\n|---|---|---|")?;
    for row in rows {
        writeln!(page, "| {} | {} | {} |", row.what, row.measured, row.target)?;
    }
    Ok(page)
}
