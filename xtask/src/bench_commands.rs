//! Times the commands that need no platform, on the plan and on ten times its size. With a running
//! platform, it also times those that report on it.

use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Instant;

use anyhow::Context as _;

use crate::machine::machine;

const PLAN: &str = include_str!("../../examples/crm.toml");
const CRM: &str = include_str!("../../apps/crm/apps.toml");
const ROUNDS: usize = 3;
/// The exit code of a command that works, and has found something.
const FINDINGS: i32 = 3;

const OFFLINE: [&str; 7] = [
    "check",
    "check --survive",
    "check --cost",
    "app import compose.yaml --name imported",
    "secret import shop",
    "secret list",
    "secret set shop-key-0",
];
const ONLINE: [&str; 15] = [
    "status",
    "plan",
    "alerts",
    "events",
    "logs --since 24h",
    "app list",
    "psql -- -c SELECT",
    "database list",
    "database queries",
    "database sessions",
    "backup list",
    "cert list",
    "people list",
    "audit show",
    "audit verify",
];

/// Options of `cargo xtask bench commands`.
#[derive(clap::Args)]
pub(crate) struct Options {
    /// The binary to time [default: a release build of this code]
    #[arg(long)]
    ennead: Option<PathBuf>,
    /// Directory with the spec of a platform that runs in the lab, as after ./quickstart
    #[arg(long)]
    platform: Option<PathBuf>,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    if options.ennead.is_none() {
        crate::run(crate::cargo().args(["build", "--release", "--package", "ennead"]))?;
    }
    let binary = options.ennead.as_deref().unwrap_or("target/release/ennead".as_ref());
    let binary = fs::canonicalize(binary).with_context(|| binary.display().to_string())?;
    let ennead = |dir: &Path, arguments: &str| {
        let mut command = Command::new(&binary);
        command.current_dir(dir).args(arguments.split(' ')).stdin(Stdio::null());
        command
    };

    let places = [inputs(1)?, inputs(10)?];
    println!("Medians of {ROUNDS}, on {}.\n", machine()?);
    println!("| command | the plan | ten times its size |\n|---|---|---|");
    for arguments in OFFLINE {
        print!("| `{arguments}` |");
        for place in &places {
            let seconds = median_s(|| {
                let mut command = ennead(place.path(), arguments);
                command.env("XDG_CONFIG_HOME", place.path());
                command.stdin(fs::File::open(place.path().join(".env"))?);
                Ok(command)
            })?;
            print!(" {seconds:.2} s |");
        }
        println!();
    }

    if let Some(platform) = &options.platform {
        println!("\n| command | on the platform |\n|---|---|");
        for arguments in ONLINE {
            println!("| `{arguments}` | {:.2} s |", median_s(|| Ok(ennead(platform, arguments)))?);
        }
    }
    Ok(())
}

/// Writes a spec, a Compose file and secrets, with `times` the plan's nodes and applications.
fn inputs(times: usize) -> anyhow::Result<tempfile::TempDir> {
    let mut spec = [PLAN, CRM].concat();
    for n in 0..9 * (times - 1) {
        let (site, net) = [("ash", 2), ("ash", 2), ("hil", 1)][n % 3];
        writeln!(spec, "[nodes.worker-{n}]\nsite = \"{site}\"\ntier = \"application\"")?;
        writeln!(spec, "address = \"10.{net}.0.{}\"", 50 + n)?;
    }
    let keys: Vec<String> = (0..20 * times).map(|n| format!("KEY_{n}")).collect();
    writeln!(spec, "[apps.shop]\nimage = \"example.com/shop:1\"\nsecrets = {keys:?}")?;
    for n in 0..4 * (times - 1) {
        writeln!(spec, "[apps.app-{n}]\nimage = \"example.com/app:{n}\"\nport = 8000")?;
        writeln!(spec, "host = \"app-{n}.example.com\"")?;
        if n % 4 == 0 {
            writeln!(spec, "database = \"db{n}\"\npooling = \"transaction\"")?;
        }
    }

    let mut compose = "services:\n".to_owned();
    for service in 0..5 * times {
        writeln!(compose, "  s{service}:\n    image: shop:1\n    environment:")?;
        for n in 0..30 {
            writeln!(compose, "      V{n}: v{n}")?;
        }
    }
    let mut secrets = String::new();
    for key in keys {
        writeln!(secrets, "{key}=value")?;
    }

    let place = tempfile::tempdir()?;
    for (name, text) in [("ennead.toml", spec), ("compose.yaml", compose), (".env", secrets)] {
        fs::write(place.path().join(name), text)?;
    }
    Ok(place)
}

fn median_s(command: impl Fn() -> anyhow::Result<Command>) -> anyhow::Result<f64> {
    let mut times = Vec::new();
    for _ in 0..ROUNDS {
        let (mut command, began) = (command()?, Instant::now());
        let ended = command.output()?;
        times.push(began.elapsed().as_secs_f64());

        let why = String::from_utf8_lossy(&ended.stderr);
        let is_done = ended.status.success() || ended.status.code() == Some(FINDINGS);
        anyhow::ensure!(is_done, "{command:?} ended with {}:\n{why}", ended.status);
    }
    Ok(crate::bench_deploy::median(times))
}
