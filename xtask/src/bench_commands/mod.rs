//! Times the commands that users call, on the plan and on ten times its size.

mod offline;
mod online;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::Context as _;

use crate::machine::machine;

const PLAN: &str = include_str!("../../../examples/crm.toml");
const FIVE: &str = include_str!("../../../examples/quickstart.toml");
const CRM: &str = include_str!("../../../apps/crm/apps.toml");
const ROUNDS: usize = 3;
/// The exit code of `status` and `alerts` if they have found something. With it, other commands
/// refuse to work.
const FINDINGS: i32 = 3;
const HEAD: &str = "| command | the plan | ten times its size |\n|---|---|---|";

/// Options of `cargo xtask bench commands`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// The binary to time [default: a release build of this code]
    #[arg(long)]
    ennead: Option<PathBuf>,
    /// Only the commands that need no platform
    #[arg(long)]
    offline: bool,
    /// Use the quickstart's five servers: ten times the plan overloads two CPUs
    #[arg(long, conflicts_with = "offline")]
    five: bool,
    /// Leave the lab running, also after a failure
    #[arg(long, conflicts_with = "offline")]
    keep: bool,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    if options.ennead.is_none() {
        crate::run(crate::cargo().args(["build", "--release", "--package", "ennead"]))?;
    }
    let binary = options.ennead.as_deref().unwrap_or("target/release/ennead".as_ref());
    let binary = fs::canonicalize(binary).with_context(|| binary.display().to_string())?;

    println!("Medians of {ROUNDS}, on {}.", machine()?);
    offline::run(&binary)?;
    if options.offline {
        return Ok(());
    }
    online::run(&binary, if options.five { FIVE } else { PLAN }, options.keep)
}

/// Returns a command whose keys, audit log and caches are in `dir`, beside its spec.
fn ennead(binary: &Path, dir: &Path, arguments: &str) -> Command {
    let mut command = Command::new(binary);
    command.current_dir(dir).args(arguments.split(' ')).stdin(Stdio::null());
    command.env("XDG_CONFIG_HOME", dir).env("XDG_STATE_HOME", dir);
    command
}

fn median_s(command: impl Fn() -> anyhow::Result<Command>) -> anyhow::Result<f64> {
    let mut times = Vec::new();
    for _ in 0..ROUNDS {
        times.push(seconds(&mut command()?)?);
    }
    Ok(crate::bench_deploy::median(times))
}

/// Runs a command, and shows its messages only if it fails.
fn seconds(command: &mut Command) -> anyhow::Result<f64> {
    let began = Instant::now();
    let ended = command.output()?;
    let seconds = began.elapsed().as_secs_f64();

    let why = String::from_utf8_lossy(&ended.stderr);
    let reports = command.get_args().any(|word| word == "status" || word == "alerts");
    let is_done = ended.status.success() || reports && ended.status.code() == Some(FINDINGS);
    anyhow::ensure!(is_done, "{command:?} ended with {}:\n{why}", ended.status);
    Ok(seconds)
}
