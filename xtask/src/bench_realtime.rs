//! Measures Realtime on a private PostgreSQL, without a platform.

use std::process::Command;

use anyhow::Context as _;

use crate::machine::machine;

const CLIENT: &str = "target/supabase-js";
const FILES: [&str; 7] = [
    CLIENT,
    "crates/ennead-platform/src/supabase/net.sql",
    "crates/ennead-platform/src/supabase/realtime.sql",
    "crates/ennead-platform/src/supabase/vault.sql",
    "crates/ennead-platform/src/supabase/project/reopen.sql",
    "crates/ennead-components/src/postgres/templates/extension.control",
    "crates/ennead-components/src/postgres/templates/extension.sql",
];

/// Prints a table. Needs root and Node.js.
pub(crate) fn run() -> anyhow::Result<()> {
    crate::run(crate::cargo().args(["build", "--release", "--package", "ennead"]))?;
    let ennead = std::path::absolute("target/release/ennead")?;
    let image = Command::new(&ennead).args(["lab", "image"]).output()?;
    anyhow::ensure!(image.status.success(), "`ennead lab image` ended with {}", image.status);
    let image = String::from_utf8(image.stdout)?;

    crate::run(Command::new("cp").args(["-rT", "crates/ennead/tests/supabase", CLIENT]))?;
    let mut install = Command::new("npm");
    crate::run(install.args(["ci", "--silent"]).current_dir(CLIENT)).context("install Node.js")?;

    println!("The server, PostgreSQL and all clients share {}.\n", machine()?);
    let mut bench = Command::new("crates/tests/lab/in-image.sh");
    crate::run(bench.arg(image.trim()).arg(ennead).arg("realtime.py bench.mjs").args(FILES))
}
