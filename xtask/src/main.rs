//! Developer commands: checks, the generated page, measurements and releases. `cargo xtask --help`
//! lists them.
#![expect(
    clippy::disallowed_methods,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a developer's tool, which runs programs and prints"
)]

mod bench;
mod bench_app;
mod bench_commands;
mod bench_deploy;
mod bench_distance;
mod bench_failover;
mod bench_idle;
mod bench_realtime;
mod bench_size;
mod machine;
mod release;
mod release_parts;
mod site;
mod test;

use std::process::{Command, ExitCode};

use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(name = "cargo xtask")]
struct Cli {
    #[command(subcommand)]
    command: Task,
}

#[derive(Subcommand)]
enum Task {
    /// Run the tests that `./test` has built
    #[command(hide = true)]
    Test(test::Options),
    /// Write the generated pages in docs/reference, and the README's table of presets
    Docs,
    /// Build the documentation into target/site/book, and check its links
    Site,
    /// Measure the README's figures in the lab
    #[command(subcommand)]
    Bench(bench::Bench),
    /// Build the Debian packages and the archive, with checksums and a software bill of materials
    Release {
        /// Build them for yourself, without the tests that a release must pass
        #[arg(long)]
        untested: bool,
    },
}

fn main() -> ExitCode {
    let success = |()| ExitCode::SUCCESS;
    let result = match Cli::parse().command {
        Task::Test(options) => test::run(&options),
        Task::Docs => docs().map(success),
        Task::Site => site::build("target/site".as_ref()).map(success),
        Task::Bench(bench) => bench::run(&bench).map(success),
        Task::Release { untested } => release::run_release(untested).map(success),
    };

    match result {
        Ok(code) => code,
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn docs() -> anyhow::Result<()> {
    let mut cargo = cargo();
    cargo.args([
        "test",
        "--quiet",
        "--package",
        "ennead",
        "--package",
        "ennead-spec",
        "generated_page",
    ]);
    run(cargo.env("ENNEAD_WRITE_DOCS", "1"))
}

fn cargo() -> Command {
    // `./test` keeps sudo open, and build scripts must not use it.
    let mut cargo = without_package_variables("setpriv");
    cargo.args(["--no-new-privs", "cargo"]);
    cargo
}

/// Returns a program without the environment variables that describe this package. Build scripts of
/// dependencies would see them as a change, and most of the workspace would be compiled again.
fn without_package_variables(program: &str) -> Command {
    let mut command = Command::new(program);
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }
    command
}

/// Returns a `git` that lists and searches the project's files, also in a copy without `.git`.
fn git() -> Command {
    Command::new("scripts/git")
}

/// Returns a program that runs as root, through sudo if this account is another one.
fn as_root(program: &str) -> Command {
    let mut shell = Command::new("sh");
    shell.args(["-c", r#"[ "$(id -u)" = 0 ] || exec sudo "$@"; exec "$@""#, "sh", program]);
    shell
}

fn run(mut command: impl std::borrow::BorrowMut<Command>) -> anyhow::Result<()> {
    let status = command.borrow_mut().status()?;
    anyhow::ensure!(status.success(), "{:?} ended with {status}", command.borrow_mut());
    Ok(())
}

/// Runs a command and returns its output, without trailing whitespace.
fn output(command: &mut Command) -> anyhow::Result<String> {
    let output = command.stderr(std::process::Stdio::inherit()).output()?;
    anyhow::ensure!(output.status.success(), "{command:?} ended with {}", output.status);
    Ok(String::from_utf8(output.stdout)?.trim_end().to_owned())
}
