//! The command line of `ennead-lab`.

use std::process::ExitCode;

use camino::Utf8PathBuf;
use clap::Parser;
use ennead_hcloud::lab::CALLERS_ARTIFACTS;
use ennead_host::{environment, files};
use ennead_lab::commands::{LabCommand, run};
use ennead_lab::daemon::Lab;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;

/// A Hetzner Cloud on this machine, whose servers are real Debian systems
#[derive(Parser)]
#[command(name = "ennead-lab", version, disable_help_subcommand = true)]
struct Cli {
    /// Name of the lab
    #[arg(long, global = true, env = "ENNEAD_LAB", default_value = "default")]
    lab: String,
    /// Directory for the labs' state
    #[arg(long, global = true, env = "ENNEAD_LAB_STATE", hide_env_values = true)]
    lab_state: Option<Utf8PathBuf>,
    #[command(subcommand)]
    command: LabCommand,
}

#[tokio::main]
pub(crate) async fn run_program() -> ExitCode {
    let cli = Cli::parse();
    tracing_subscriber::fmt().with_writer(std::io::stderr).with_env_filter("warn").init();
    ennead_host::tls::install_provider();

    match start(&cli).await {
        Ok(exit) => exit.into(),
        Err(error) => {
            ui::error(&error);
            error.exit.into()
        }
    }
}

async fn start(cli: &Cli) -> Result<Exit, CommandError> {
    let lab = Lab::new(&cli.lab, cli.lab_state.as_deref()).or_exit(Exit::Internal)?;
    let exit = run(&lab, &cli.command, &[]).await?;

    // With sudo, this runs twice, and the caller prints them.
    let is_for_caller = environment::read(CALLERS_ARTIFACTS).is_some();
    if matches!(cli.command, LabCommand::Up(_)) && exit == Exit::Done && !is_for_caller {
        // Environment variables for the cloud's clients, for `eval "$(ennead-lab up)"`.
        for (variable, name) in [("HCLOUD_ENDPOINT", "endpoint"), ("HCLOUD_TOKEN", "token")] {
            let value = files::read_text(&lab.dir.join(name)).or_exit(Exit::Internal)?;
            ui::line(format!("export {variable}={}", value.unwrap_or_default().trim()));
        }
    }
    Ok(exit)
}
