//! The commands that need no platform.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use super::{CRM, HEAD, PLAN, ennead, median_s};

const COMMANDS: [&str; 8] = [
    "check",
    "check --survive",
    "check --cost",
    "init --schema",
    "app import compose.yaml --name imported",
    "secret import shop",
    "secret list",
    "secret set shop-key-0",
];

pub(super) fn run(binary: &Path) -> anyhow::Result<()> {
    let places = [inputs(1)?, inputs(10)?];
    println!("\n{HEAD}");
    for arguments in COMMANDS {
        print!("| `{arguments}` |");
        for place in &places {
            let seconds = median_s(|| {
                let mut command = ennead(binary, place.path(), arguments);
                command.stdin(fs::File::open(place.path().join(".env"))?);
                Ok(command)
            })?;
            print!(" {seconds:.2} s |");
        }
        println!();
    }
    Ok(())
}

/// Writes a spec, a Compose file and secrets, with `times` the plan's nodes and applications.
fn inputs(times: usize) -> anyhow::Result<tempfile::TempDir> {
    let connections = format!("connections_max = {}", 400 + 100 * times);
    let mut spec = [PLAN, CRM].concat().replace("connections_max = 500", &connections);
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
