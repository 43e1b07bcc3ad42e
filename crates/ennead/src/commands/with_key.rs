//! Runs commands with a deploy key instead of the vault.

use std::process::ExitCode;

use ennead_components::logs::Search;
use ennead_deploy::deploy_keys::client::{self, Client};
use ennead_deploy::deploy_keys::{Request, VARIABLE};
use ennead_host::environment;
use ennead_model::AppName;
use ennead_platform::Global;

use crate::cli;
use crate::cli::apps::AppCommand;
use crate::cli::logs::LogsArgs;
use crate::error::CommandError;
use crate::ui;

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
    let refuse = |message| {
        CommandError::usage(message).hint("ennead logs APP [WORDS] [--since TIME], or APP --follow")
    };
    let Some(app) = args.words.first().and_then(|word| word.parse::<AppName>().ok()) else {
        return Err(refuse("a deploy key reads only the lines of its applications"));
    };
    args.period.times()?;

    let search = args.search(Some(app.clone()));
    let is_plain = search == Search { app: Some(app.clone()), ..Search::default() } && !args.json;
    let lines = args.count();
    match (is_plain, args.follow) {
        _ if args.web => Err(refuse("a deploy key cannot open the search page")),
        (true, follow) => Ok(Request::Logs { app, lines, follow }),
        (false, true) => Err(refuse("a deploy key cannot follow a search")),
        (false, false) => Ok(Request::Search { app, search, lines, json: args.json }),
    }
}
