//! Measures what a platform in the lab costs while nobody uses it, and who asks its services.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::Context as _;
use ennead_components::prometheus;
use ennead_model::{Catalogue, Fleet, Node, components};
use serde_json::Value;

use crate::machine::machine;

/// Options of `cargo xtask bench idle`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// Spec of a platform that runs in the lab, as after ./quickstart
    #[arg(long, default_value = "ennead.toml")]
    spec: String,
    /// The binary that has built the platform
    #[arg(long, default_value = "target/debug/ennead")]
    ennead: String,
    /// How long to measure; the slowest regular timer runs every two minutes
    #[arg(long, default_value_t = 120, value_parser = clap::value_parser!(u64).range(30..))]
    seconds: u64,
}

/// Counts requests to Patroni, which closes each connection after one.
const COUNTER: &str = "add table ip bench; flush table ip bench; \
    add chain ip bench in { type filter hook input priority -10; }; \
    add rule ip bench in tcp dport 8008 tcp flags == syn counter";
/// Other services count for themselves: a name, and the counter in Prometheus.
const COUNTED: [(&str, &str); 3] = [
    ("requests to Patroni's etcd", r#"grpc_server_started_total{job="etcd"}"#),
    ("commands to Valkey", "redis_commands_processed_total"),
    ("connections to Valkey", "redis_connections_received_total"),
];
/// Units that use fewer CPUs are not listed.
const CPUS_MIN: f64 = 0.005;

/// Prints two tables. Nothing else should run on the machine meanwhile.
pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let text = std::fs::read_to_string(&options.spec).context(options.spec.clone())?;
    let spec = ennead_spec::parse_spec(&text, Catalogue::embedded()).spec;
    let fleet = spec.with_context(|| format!("{} has errors", options.spec))?.fleet;

    let mut counting = Vec::new();
    for node in fleet.running(components::POSTGRES) {
        on(options, node, &["nft", COUNTER])?;
        counting.push((node, Instant::now()));
    }

    let (before, start) = (Usage::read()?, Instant::now());
    for second in 0..options.seconds {
        if second % 20 == 0 {
            eprintln!("measuring for {} more seconds", options.seconds - second);
        }
        std::thread::sleep(Duration::from_secs(1));
    }
    let (after, seconds) = (Usage::read()?, start.elapsed().as_secs_f64());

    let mut to_patroni = 0.0;
    for (node, since) in counting {
        to_patroni += take_count(options, node)? / since.elapsed().as_secs_f64();
    }

    // The kernel only samples busy time, and so misses short bursts. It measures idle time.
    let cpus = before.cpus - (after.idle_s - before.idle_s) / seconds;
    println!("{} servers use {cpus:.2} CPUs, on {}.\n", fleet.nodes.len(), machine()?);
    println!("| what | a second |\n|---|---|");
    println!("| context switches | {:.0} |", (after.switches - before.switches) / seconds);
    println!("| new processes and threads | {:.1} |", (after.forks - before.forks) / seconds);
    println!("| requests to Patroni | {to_patroni:.1} |");
    for (name, counter) in COUNTED {
        if let Some(rate) = rate(options, &fleet, counter)? {
            println!("| {name} | {rate:.1} |");
        }
    }
    print_units(&before, &after, seconds, cpus);
    Ok(())
}

fn print_units(before: &Usage, after: &Usage, seconds: f64, all_cpus: f64) {
    let mut units = Vec::new();
    for (unit, used_s) in &after.units {
        let cpus = (used_s - before.units.get(unit).unwrap_or(&0.0)) / seconds;
        if cpus >= CPUS_MIN {
            units.push((cpus, unit));
        }
    }
    units.sort_by(|one, other| other.0.total_cmp(&one.0));

    println!("\n| unit, on all servers | CPUs |\n|---|---|");
    for (cpus, unit) in &units {
        println!("| {unit} | {cpus:.3} |");
    }
    let listed: f64 = units.iter().map(|(cpus, _)| cpus).sum();
    println!("| other units, timers' jobs, the lab and the kernel | {:.3} |", all_cpus - listed);
}

/// What the machine has used since its start.
struct Usage {
    cpus: f64,
    idle_s: f64,
    switches: f64,
    forks: f64,
    /// Seconds of CPU time, by the name of a unit on the lab's servers.
    units: BTreeMap<String, f64>,
}

impl Usage {
    fn read() -> anyhow::Result<Self> {
        let stat = std::fs::read_to_string("/proc/stat")?;
        // Hundredths of a second. Source: proc_stat(5).
        let [_, _, _, idle, iowait, _, _, steal, ..] = numbers(&stat, "cpu")[..] else {
            anyhow::bail!("/proc/stat has no CPU times");
        };
        let each_cpu = stat.lines().skip(1).filter(|line| line.starts_with("cpu"));

        let mut units = BTreeMap::new();
        for lab in
            ["/sys/fs/cgroup", "/sys/fs/cgroup/unified"].map(Path::new).map(children).concat()
        {
            if name_of(&lab).starts_with("ennead-") {
                add_units(&lab, &mut units);
            }
        }
        Ok(Self {
            cpus: each_cpu.map(|_| 1.0).sum(),
            idle_s: (idle + iowait + steal) / 100.0,
            switches: numbers(&stat, "ctxt").iter().sum(),
            forks: numbers(&stat, "processes").iter().sum(),
            units,
        })
    }
}

/// Adds the CPU time of the units below a control group. All pods count as one unit.
fn add_units(group: &Path, to: &mut BTreeMap<String, f64>) {
    for child in children(group) {
        let name = name_of(&child);
        if name.ends_with(".service") || name == "init.scope" || name.starts_with("kubepods") {
            // The unit may have just ended.
            let stat = std::fs::read_to_string(child.join("cpu.stat")).unwrap_or_default();
            *to.entry(name).or_default() += numbers(&stat, "usage_usec").iter().sum::<f64>() / 1e6;
        } else {
            add_units(&child, to);
        }
    }
}

fn children(directory: &Path) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(directory).into_iter().flatten().flatten();
    entries.map(|entry| entry.path()).filter(|path| path.is_dir()).collect()
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// Returns the numbers that follow a word.
fn numbers(text: &str, word: &str) -> Vec<f64> {
    let after = text.split_whitespace().skip_while(|it| *it != word).skip(1);
    after.map_while(|it| it.parse().ok()).collect()
}

/// Removes a node's [`COUNTER`], and returns its value.
fn take_count(options: &Options, node: &Node) -> anyhow::Result<f64> {
    let table = on(options, node, &["nft", "list table ip bench"])?;
    on(options, node, &["nft", "delete table ip bench"])?;
    let count = numbers(&table, "packets").first().copied();
    count.with_context(|| format!("{} has lost its counter: did it restart?", node.name))
}

/// Returns by how much a counter has grown each second; `None` if no Prometheus has it.
fn rate(options: &Options, fleet: &Fleet, counter: &str) -> anyhow::Result<Option<f64>> {
    let Some(node) = fleet.running(components::PROMETHEUS).next() else { return Ok(None) };
    let expression = format!("sum(rate({counter}[{}s]))", options.seconds.max(120));
    let argv = prometheus::query(node, &expression).into_argv();
    let argv: Vec<&str> = argv.iter().map(String::as_str).collect();

    let answer: Value = serde_json::from_str(&on(options, node, &argv)?)?;
    Ok(answer["data"]["result"][0]["value"][1].as_str().and_then(|it| it.parse().ok()))
}

/// Runs a program on a node, and returns its output.
fn on(options: &Options, node: &Node, argv: &[&str]) -> anyhow::Result<String> {
    let mut ssh = Command::new(&options.ennead);
    ssh.args(["--spec", &options.spec, "ssh", node.name.as_str(), "--"]);
    crate::output(ssh.args(argv))
}
