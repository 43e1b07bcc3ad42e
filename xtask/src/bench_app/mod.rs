//! Measures how much load a small platform handles with a minimal application and with the CRM.
//! Prints tables.

use std::fs::{self, File};
use std::process::{Command, Stdio};

use anyhow::Context as _;
use serde_json::Value;

use crate::as_root;
use crate::machine::machine;

const DIR: &str = "target/bench-app";
/// Requests a minute: the plan's rate, and steps around it.
const RATES: [u32; 5] = [50_000, 100_000, 150_000, 200_000, 300_000];
/// The applications in `spec.toml`, and how each reaches its database.
const MODES: [(&str, &str); 2] = [("visits", "sessions"), ("pooled", "pooler")];
/// Requests a minute to the CRM. Each is twice the one before.
const CRM_RATES: [u32; 4] = [3000, 6000, 12_000, 24_000];
/// The last bytes of the addresses that send. The load balancer logs only a part of a busy
/// address's requests, so fewer addresses would make the logs look cheap.
const SOURCES: std::ops::Range<u8> = 120..240;
const CONNECTIONS: u32 = 120;
const PLAN_RATE: u32 = 100_000;
/// Shell commands that change to the directory with the cgroups of services, in either cgroup
/// layout.
const GROUPS: &str = "cd /sys/fs/cgroup; cd unified 2> /dev/null; cd system.slice";
const SECONDS: u32 = 20;
/// The load balancers that share the 10,000 connections.
const BALANCERS: f64 = 3.0;

/// Returns the tables of a site with one load balancer.
fn site(name: &str, location: &str, number: u8) -> String {
    format!(
        "[sites.{name}]\nlocation = {location:?}\nprivate_prefix = \"10.{number}.0.0/24\"\n\
         [nodes.{name}]\nsite = {name:?}\ntier = \"data\"\naddress = \"10.{number}.0.11\"\n\
         remove = [\"etcd\", \"postgres\", \"pgbouncer\"]\n"
    )
}

/// Options of `cargo xtask bench app`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Leave the lab running, also after a failure
    #[arg(long)]
    keep: bool,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    crate::run(crate::cargo().args(["build", "--package", "ennead"]))?;

    fs::create_dir_all(format!("{DIR}/visits"))?;
    fs::write(format!("{DIR}/ennead.toml"), include_str!("spec.toml"))?;
    let dockerfile = "FROM scratch\nCOPY visits /visits\nUSER 65532\nENTRYPOINT [\"/visits\"]\n";
    fs::write(format!("{DIR}/visits/Dockerfile"), dockerfile)?;

    let mut go = Command::new("go");
    go.current_dir("apps/visits").env("CGO_ENABLED", "0");
    crate::run(go.args(["build", "-buildvcs=false", "-o", &format!("../../{DIR}/visits/visits")]))?;

    crate::run(Command::new("scripts/install-packages").arg("nghttp2-client"))?;
    crate::run(Command::new("scripts/base-images").arg("python"))?;
    let copy = r#"rm -rf "$0"; cp -r apps/crm/api "$0""#;
    crate::run(Command::new("sh").args(["-ec", copy, &format!("{DIR}/crm-api")]))?;

    // A killed benchmark leaves its lab behind.
    output(&mut ennead(&["lab", "down"]))?;
    let measured = measure();
    let removed =
        if options.keep { Ok(String::new()) } else { output(&mut ennead(&["lab", "down"])) };
    measured?;
    removed.map(drop)
}

fn measure() -> anyhow::Result<()> {
    for command in [&["lab", "up"][..], &["up"], &["deploy"]] {
        output(&mut ennead(command))?;
    }

    let sources = add_sources()?;

    println!(
        "{}; the last columns are CPU microseconds for one request\n\n\
         | application | a minute, asked | reached | failed | p50 | p99 | entry | application | route and pooler | PostgreSQL | logs | others | all |\n\
         |---|---|---|---|---|---|---|---|---|---|---|---|---|",
        machine()?
    );

    for (app, mode) in MODES {
        print_rows(mode, &RATES, &["--from", &sources, "--app", app, "/visits/last"])?;
    }
    let [headers, requests] = prepare_the_crm()?;
    let files = ["--headers", &headers, "--requests", &requests];
    print_rows("CRM", &CRM_RATES, &[["--from", &sources, "--app", "crm-api"], files].concat())?;

    // Dropped log lines cost little, and would make the figures look better than they are.
    let dropped =
        output(&mut on("data", "journalctl -qu systemd-journald -g ^Suppressed || true"))?;
    anyhow::ensure!(dropped.is_empty(), "the journal has dropped lines: {dropped}");

    println!("\nwithout the platform, at {PLAN_RATE} a minute: {:.0} microseconds", bare()?);
    println!("\n{}", connections(&sources)?);
    Ok(())
}

/// Gives this machine more addresses on the lab's link, which go with the lab. Returns them as a
/// value for `--from`.
fn add_sources() -> anyhow::Result<String> {
    let own = output(&mut on("data", "echo ${SSH_CLIENT%% *}"))?;
    let (network, _) = own.rsplit_once('.').context("the node has not seen our address")?;
    let shown = output(Command::new("ip").args(["-brief", "address", "show", "to", own.trim()]))?;
    let link = shown.split(['@', ' ']).next().unwrap_or_default();

    let sources: Vec<String> = SOURCES.map(|last| format!("{network}.{last}")).collect();
    for source in &sources {
        output(as_root("ip").args(["address", "add", &format!("{source}/32"), "dev", link]))?;
        // The lab's internet knows only the first address of this machine.
        let internet = format!("en{}-internet", link.trim_start_matches("lab-"));
        let route = ["-n", &internet, "route", "add", source, "via", own.trim()];
        output(as_root("ip").args(route))?;
    }
    Ok(sources.join(","))
}

/// Fills the CRM's database. Returns the files with the headers and the requests.
fn prepare_the_crm() -> anyhow::Result<[String; 2]> {
    let load = |what| ennead(&["app", "exec", "crm-api", "--", "python", "-m", "crm.load", what]);
    output(&mut load("fill"))?;
    for what in ["headers", "requests"] {
        fs::write(format!("{DIR}/{what}"), output(&mut load(what))?)?;
    }
    Ok(["headers", "requests"].map(|what| format!("{DIR}/{what}")))
}

/// Prints a row for each rate, up to the first that is not reached.
fn print_rows(name: &str, rates: &[u32], arguments: &[&str]) -> anyhow::Result<()> {
    for &rate in rates {
        let report = load(arguments, rate, CONNECTIONS)?;
        let parts = report["cost"]["parts_us"].as_array().context("the drill reported no cost")?;
        let parts: Vec<f64> = parts.iter().filter_map(|part| part[1].as_f64()).collect();
        let cells = parts.iter().copied().chain([parts.iter().sum()]).map(|it| format!("{it:.0}"));
        let cells = cells.collect::<Vec<_>>().join(" | ");

        println!("| {name} | {rate} | {} | {cells} |", answer_cells(&report));
        if report["passed"] != true {
            break;
        }
    }
    Ok(())
}

fn load(arguments: &[&str], rate: u32, connections: u32) -> anyhow::Result<Value> {
    let options = format!("--rate {rate} --connections {connections} --seconds {SECONDS} --json");
    let mut drill = ennead(&[&["drill", "load"], arguments].concat());
    let report = drill.args(options.split(' ')).stderr(Stdio::inherit()).output()?.stdout;
    serde_json::from_slice(&report).context("the drill gave no report")
}

fn answer_cells(report: &Value) -> String {
    let of = |key: &str| report["answers"][key].as_f64().unwrap_or_default();
    let (rate, failed, sent) = (of("rate"), of("failed"), of("sent"));
    format!("{rate:.0} | {failed} of {sent} | {:.1} ms | {:.1} ms", of("p50_ms"), of("p99_ms"))
}

/// Returns the CPU time for one request of the application and PostgreSQL alone, in microseconds.
fn bare() -> anyhow::Result<f64> {
    let binary = File::open(format!("{DIR}/visits/visits"))?;
    output(on("rest", "cat > /root/visits; chmod +x /root/visits").stdin(binary))?;
    output(&mut on("rest", include_str!("bare.sh")))?;

    let used = || {
        let sum = "awk '/usage_usec/ { all += $2 } END { print all }'";
        number(&mut on("rest", &format!("{GROUPS}; {sum} bare-*/cpu.stat")))
    };
    let pid = output(Command::new("pgrep").args(["--newest", "--full", "^/root/visits$"]))?;

    let (before, requests) = (used()?, PLAN_RATE / 60 * SECONDS);
    let load = format!(
        "--target {} --net h2load --h1 -c 100 -r 1 --rate-period 1ms --rps {} -n {requests} http://127.0.0.1:8080/visits/last",
        pid.trim(),
        f64::from(PLAN_RATE) / 6000.0
    );
    let report = output(as_root("nsenter").args(load.split(' ')))?;
    anyhow::ensure!(report.contains(&format!("{requests} 2xx")), "bare requests failed: {report}");

    let after = used()?;
    output(&mut on("rest", "systemctl stop bare-application bare-database"))?;
    Ok((after - before) / f64::from(requests))
}

fn connections(sources: &str) -> anyhow::Result<String> {
    fs::write(
        format!("{DIR}/ennead.toml"),
        [include_str!("spec.toml"), &site("other", "nbg1", 2), &site("third", "hel1", 3)].concat(),
    )?;
    output(&mut ennead(&["up"]))?;

    let arguments = ["--from", sources, "--app", "visits", "/visits/last"];
    let (report, entry) = growth("other", "haproxy-public", || load(&arguments, 30_000, 10_000))?;

    let login = ["app", "exec", "pooled", "--", "/ennead/busybox", "sh", "-c", "env | grep ^PG"];
    fs::write(format!("{DIR}/login"), output(&mut ennead(&login))?)?;
    let clients = "set -a; . /dev/stdin; PGHOSTADDR=169.254.20.10; ulimit -n 4096; \
                   echo 'SELECT max(at) FROM visits' | pgbench -n -c 1500 -R 500 -t 10 -f -";
    let mut clients = on("rest", clients);
    clients.stdin(File::open(format!("{DIR}/login"))?);
    println!("waiting for 1,500 database clients to log in and query, which takes over a minute");
    let (printed, pooler) = growth("rest", "ennead-pooler", || output(&mut clients))?;
    anyhow::ensure!(
        printed.contains("processed: 15000/15000"),
        "database clients failed: {printed}"
    );

    Ok(format!(
        "| open at once | requests a minute | failed | p50 | p99 | memory for each |\n|---|---|---|---|---|---|\n\
         | 10,000 with HTTPS, over three load balancers | {} | {:.0} KiB in HAProxy |\n\
         | 1,500 database clients of one worker | | 0 of 15000 | | | {:.0} KiB in PgBouncer |\n",
        answer_cells(&report),
        entry * BALANCERS / 10_000.0,
        pooler / 1500.0
    ))
}

/// Restarts a unit, does the work, and returns by how many KiB the unit's memory has grown at its
/// peak.
fn growth<T>(
    node: &str,
    unit: &str,
    work: impl FnOnce() -> anyhow::Result<T>,
) -> anyhow::Result<(T, f64)> {
    let peak = format!(
        "{GROUPS}; sed 's|.*|/proc/&/status|' {unit}.service/cgroup.procs | \
         xargs awk '/VmHWM/ {{ all += $2 }} END {{ print all }}'"
    );

    let before = number(&mut on(node, &format!("systemctl restart {unit}; {peak}")))?;
    let result = work()?;
    Ok((result, number(&mut on(node, &peak))? - before))
}

fn ennead(arguments: &[&str]) -> Command {
    let mut command = Command::new("target/debug/ennead");
    command.args(["--spec", &format!("{DIR}/ennead.toml"), "--lab", "bench-app"]).args(arguments);
    command
}

fn on(node: &str, script: &str) -> Command {
    ennead(&["ssh", node, "--", "bash", "-c", script])
}

fn output(command: &mut Command) -> anyhow::Result<String> {
    let output = command.stderr(Stdio::inherit()).output()?;
    anyhow::ensure!(output.status.success(), "{command:?} ended with {}", output.status);
    Ok(String::from_utf8(output.stdout)?)
}

fn number(command: &mut Command) -> anyhow::Result<f64> {
    Ok(output(command)?.trim().parse()?)
}
