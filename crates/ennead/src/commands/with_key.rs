//! Runs commands with a deploy key instead of the vault.

use std::process::ExitCode;

use ennead_deploy::deploy_keys::client::{self, Client};
use ennead_deploy::deploy_keys::{Request, VARIABLE};
use ennead_host::environment;
use ennead_model::AppName;
use ennead_platform::Global;

use crate::cli;
use crate::cli::apps::AppCommand;
use crate::cli::logs::LogsArgs;
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui;

const LINES: u32 = 50;

/// Runs a command with the deploy key. Returns `None` if there is no key, or keys do not support
/// the command.
pub(crate) async fn run(
    global: &Global,
    command: &cli::Command,
) -> Result<Option<ExitCode>, CommandError> {
    let Some(text) = environment::read(VARIABLE) else { return Ok(None) };

    let request = match command {
        cli::Command::Deploy(args) if args.dry_run => {
            let message = "a deploy key cannot show a plan, which needs the vault";
            let hint = format!("nothing was changed; an operator can run this without {VARIABLE}");
            return Err(CommandError::usage(message).hint(hint));
        }
        cli::Command::Deploy(args) if !args.build_only => {
            let client = Client::connect(&text).await?;
            let print = |app: &AppName| ui::line(format!("{app} is deployed"));
            let deploy = client::deploy(global, args.options(), &client, print);
            return Ok(Some(Box::pin(deploy).await?.into()));
        }
        cli::Command::App(AppCommand::Rollback(args)) => {
            Request::Rollback { app: args.app.clone(), version: args.version.clone() }
        }
        cli::Command::App(AppCommand::List(args)) => {
            Request::Apps { app: args.app.clone(), json: args.json }
        }
        cli::Command::Logs(args) => logs(args)?,
        cli::Command::App(AppCommand::Run(args)) => Request::Run(args.to_run()),
        _ => return Ok(None),
    };

    let status = Client::connect(&text).await?.ask(&request).await?;
    if let (Request::Rollback { app, .. }, 0) = (&request, status) {
        ui::say(format!("{app} is rolled back."));
    }
    Ok(Some(status.into()))
}

fn logs(args: &LogsArgs) -> Result<Request, CommandError> {
    let is_plain =
        args.node.is_none() && args.level.is_none() && args.period.since.is_none() && !args.web;
    match args.words.as_slice() {
        [app] if is_plain => {
            let app = app.parse().or_exit(Exit::Usage)?;
            Ok(Request::Logs { app, lines: args.lines.unwrap_or(LINES), follow: args.follow })
        }
        _ => Err(CommandError::usage(
            "a deploy key reads only the lines of an application's running replicas",
        )
        .hint("ennead logs APP [--lines COUNT] [--follow]")),
    }
}
