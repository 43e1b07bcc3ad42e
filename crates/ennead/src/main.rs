//! The command line of ennead: reads arguments, calls the libraries, prints, chooses the exit code.

mod cli;
mod commands;
mod output;
mod prerequisites;
#[cfg(test)]
mod reference;
mod release_age;
mod unattended;

use std::io::IsTerminal as _;
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{CommandFactory as _, FromArgMatches as _};
use ennead_platform::{Global, artifacts};
use ennead_terminal::{error, exit_code, ui};
use tokio::runtime::{Builder, Runtime};

use crate::cli::apps::AppCommand;
use crate::cli::audit::AuditCommand;
use crate::cli::database::DatabaseCommand;
use crate::cli::drill::{DrillArgs, DrillCommand};
use crate::cli::nodes::{NodeCommand, ReplaceArgs};
use crate::cli::people::PeopleCommand;
use crate::cli::vpn::VpnCommand;
use crate::cli::{Cli, Command};
use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;

fn main() -> ExitCode {
    ennead_host::tls::install_provider();

    let arguments = std::env::args_os().skip(1);
    let words: Vec<String> = arguments.map(|word| word.to_string_lossy().into_owned()).collect();
    match run(&words).and_then(|code| ui::require_whole_output().map(|()| code)) {
        Ok(code) => code,
        Err(error) => {
            ui::error(&error);
            error.exit.into()
        }
    }
}

fn run(words: &[String]) -> Result<ExitCode, CommandError> {
    #[cfg(target_os = "linux")]
    if cli::agent::is_called(words) {
        return run_agent();
    }

    let matches = cli::command_line(Cli::command()).try_get_matches();
    let cli = match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => cli,
        Err(error) => return explain(&error, words),
    };

    start_log(cli.global.verbose, false);
    runtime(Builder::new_multi_thread())?.block_on(dispatch(cli))
}

#[cfg(target_os = "linux")]
fn run_agent() -> Result<ExitCode, CommandError> {
    use clap::Parser as _;

    use crate::cli::agent::{AgentCli, AgentCommand, AgentNoun};

    let AgentCli { global, noun: AgentNoun::Node(command) } = match AgentCli::try_parse() {
        Ok(cli) => cli,
        Err(error) => return Ok(print_usage(&error)),
    };
    start_log(global.verbose, command.is_daemon());

    if let AgentCommand::Tunnel { interface } = &command {
        // The tunnel has its own threads and cannot run inside a runtime.
        return ennead_node::tunnel(interface).or_exit(Exit::Internal).map(|()| Exit::Done.into());
    }

    let builder = if command.needs_one_thread() {
        Builder::new_current_thread()
    } else {
        Builder::new_multi_thread()
    };
    let runtime = runtime(builder)?;
    let result = runtime.block_on(commands::agent::run(&command));
    // An observer that was given up may still hang in a read, which must not hold back the answer.
    runtime.shutdown_timeout(std::time::Duration::from_secs(1));
    result
}

fn runtime(mut builder: Builder) -> Result<Runtime, CommandError> {
    // Four threads are enough to wait for sixty connections.
    builder.worker_threads(4).enable_all().build().or_exit(Exit::Internal)
}

/// Answers a command line that names nothing to run.
fn explain(error: &clap::Error, words: &[String]) -> Result<ExitCode, CommandError> {
    if !error.use_stderr() {
        return Ok(print_usage(error));
    }

    // A noun without a verb prints its help. clap does that only if no global option is set.
    let lacks_verb = matches!(
        error.kind(),
        ErrorKind::MissingSubcommand | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
    );
    if lacks_verb {
        let for_help = std::env::args_os().chain(["-h".into()]);
        if let Err(help) = cli::command_line(Cli::command()).try_get_matches_from(for_help) {
            ui::say(help.render().ansi().to_string().trim_end());
        }
    }

    match cli::guesses::explain(words) {
        Some(guessed) => Err(guessed),
        None if lacks_verb => Ok(Exit::Usage.into()),
        None => Ok(print_usage(error)),
    }
}

/// Prints an error of clap. Help and version are errors too.
fn print_usage(error: &clap::Error) -> ExitCode {
    // If the pipe is closed, nothing can be printed.
    let shown = error.print().is_ok();
    if error.use_stderr() || !shown { Exit::Usage.into() } else { Exit::Done.into() }
}

async fn dispatch(cli: Cli) -> Result<ExitCode, CommandError> {
    let global = cli.global.for_command(&cli.command);
    if let Some(code) = Box::pin(commands::with_key::run(&global, &cli.command)).await? {
        return Ok(code);
    }

    let exit = match cli.command {
        Command::Init(args) => commands::init::run(&global, &args)?,
        Command::Check(args) => commands::check::run(&global, &args).await?,
        Command::Plan(args) => commands::plan::run(&global, &args).await?,
        Command::Up(args) => commands::up::run(&global, &args).await?,
        Command::Status(args) => commands::status::run(&global, &args).await?,
        Command::Alerts(args) => commands::alerts::run(&global, &args).await?,
        Command::Diagnose => commands::diagnose::run(&global).await?,
        Command::Console(args) => Box::pin(commands::console::run(&global, &args)).await?,
        Command::Ssh(args) => return commands::ssh::run(&global, &args).await,
        Command::Kubectl(args) => return commands::kubernetes::run(&global, &args).await,
        Command::Deploy(args) => commands::deploy::run(&global, &args).await?,
        Command::App(command) => return dispatch_app(&global, &command).await,
        Command::Logs(args) => return commands::logs::run(&global, &args).await,
        Command::Events(args) => Box::pin(commands::events::run(&global, &args)).await?,
        Command::RedisCli(args) => return commands::redis_cli::run(&global, &args).await,
        Command::Psql(args) => return commands::database::run_psql(&global, &args).await,
        Command::Database(DatabaseCommand::Login(args)) => {
            Box::pin(commands::vpn::add_login(&global, &args, &async || up(&global).await)).await?
        }
        Command::Database(command) => Box::pin(commands::database::run(&global, &command)).await?,
        Command::Node(command) => dispatch_node(&global, &command).await?,
        Command::Site(command) => Box::pin(site(&global, &command)).await?,
        Command::Supabase(command) => commands::supabase::run(&global, &command).await?,
        Command::People(command) => Box::pin(dispatch_people(&global, &command)).await?,
        Command::Secret(command) => {
            Box::pin(commands::secrets::run(&global, &command, &async || up(&global).await)).await?
        }
        Command::Cert(command) => commands::secrets::certs::run(&global, &command).await?,
        Command::Drill(DrillArgs { command: DrillCommand::NewProject(args), yes }) => {
            Box::pin(commands::new_project::run(&global, &args, yes)).await?
        }
        Command::Drill(args) => commands::drill::run(&global, &args.command, args.yes).await?,
        Command::Backup(command) => commands::backup::run(&global, &command).await?,
        Command::Restore(args) => commands::backup::restore::run(&global, &args).await?,
        Command::Volume(command) => Box::pin(commands::volume::run(&global, &command)).await?,
        Command::Down(args) => commands::down::run(&global, &args).await?,
        Command::Audit(command) => Box::pin(dispatch_audit(&global, &command)).await?,
        Command::Vpn(VpnCommand::Add(args)) => commands::vpn::add(&global, &args).await?,
        Command::Vpn(VpnCommand::List { json }) => commands::vpn::list(&global, json)?,
        Command::Vpn(VpnCommand::Remove { name }) => commands::vpn::remove(&global, &name).await?,
        Command::Vpn(VpnCommand::Rotate) => commands::vpn::rotate(&global)?,
        Command::Vpn(VpnCommand::Kubeconfig) => commands::kubernetes::print_config(&global).await?,
        #[cfg(not(target_os = "linux"))]
        Command::Lab { .. } => {
            let hint =
                "run the lab on a Linux machine, or use Hetzner Cloud: see docs/guide/install.md";
            return Err(CommandError::usage(ennead_hcloud::lab::NEEDS).hint(hint));
        }
        #[cfg(target_os = "linux")]
        Command::Lab(command) => commands::lab::run(&global, command).await?,
        Command::Completions(args) => commands::completions::run(&args),
        Command::Manual { dir } => commands::completions::write_manual(&dir)?,
        Command::Artifacts { directory } => {
            artifacts::collect(global.build, &directory).await.map(|()| Exit::Done)?
        }
    };
    Ok(exit.into())
}

async fn dispatch_app(global: &Global, command: &AppCommand) -> Result<ExitCode, CommandError> {
    let exit = match command {
        AppCommand::List(args) => commands::apps::list(global, args).await?,
        AppCommand::Rollback(args) => commands::apps::roll_back(global, args).await?,
        AppCommand::Restart { app } => commands::apps::restart(global, app).await?,
        AppCommand::Scale(args) => commands::apps::scale(global, args).await?,
        AppCommand::Exec(args) => return commands::apps::exec(global, args).await,
        AppCommand::Run(args) => return commands::apps::run(global, args).await,
        AppCommand::Import(args) => commands::app_import::run(global, args)?,
        AppCommand::DeployKey(command) => commands::deploy_keys::run(global, command).await?,
    };
    Ok(exit.into())
}

async fn dispatch_audit(global: &Global, command: &AuditCommand) -> Result<Exit, CommandError> {
    match command {
        AuditCommand::Show(args) => commands::audit::show(global, args).await,
        AuditCommand::Verify(args) => commands::audit::verify(global, args).await,
        AuditCommand::Report(args) => commands::audit_report::run(global, args).await,
    }
}

async fn dispatch_node(global: &Global, command: &NodeCommand) -> Result<Exit, CommandError> {
    match command {
        NodeCommand::Update(args) => commands::update_and_maintenance::update(global, args).await,
        NodeCommand::Maintenance(args) => {
            commands::update_and_maintenance::maintenance(global, args).await
        }
        NodeCommand::Replace(args) => replace(global, args).await,
        NodeCommand::CheckNetwork { json } => commands::net::run(global, *json).await,
        NodeCommand::RecoverEtcd(args) => commands::etcd::run(global, args).await,
    }
}

async fn dispatch_people(global: &Global, command: &PeopleCommand) -> Result<Exit, CommandError> {
    match command {
        PeopleCommand::List { json } => commands::people::list(global, *json).await,
        PeopleCommand::Add { name, key, returning } => {
            commands::people::add(global, name, key, *returning).await
        }
        PeopleCommand::Key => commands::people::print_key(global),
        PeopleCommand::Remove(args) => {
            commands::people::remove(global, args, &async || up(global).await).await
        }
    }
}

/// Runs `up` as a step of another command. A leaver's keys must go even if a bucket is too open.
async fn up(global: &Global) -> Result<Exit, CommandError> {
    let args = cli::UpArgs { wait: true, allow_open_backups: true, ..cli::UpArgs::default() };
    Box::pin(commands::up::run(global, &args)).await
}

async fn site(global: &Global, command: &cli::site::SiteCommand) -> Result<Exit, CommandError> {
    let up = async |args| Box::pin(commands::up::run(global, &args)).await;
    commands::site::run(global, command, &up).await
}

/// Rebuilds or deletes a node's server, and lets `up` set it up again.
async fn replace(global: &Global, args: &ReplaceArgs) -> Result<Exit, CommandError> {
    if !commands::update_and_maintenance::clear_for_replacement(global, args).await? {
        return Ok(Exit::Done);
    }

    let args = cli::UpArgs { is_replacement: true, ..cli::UpArgs::default() };
    let built = commands::up::run(global, &args).await;
    built.map_err(|error| {
        error.hint("the old disk is gone: continue with `ennead up`, not `node replace`")
    })
}

fn start_log(verbose: u8, is_daemon: bool) {
    let level = match verbose {
        // The journal shows what daemons do.
        0 if is_daemon => "ennead_node=info,ennead_backup::partial=info,ennead_supabase=info,warn",
        0 => "warn",
        1 => "ennead=info,ennead_executor=info,ennead_lab=info,warn",
        _ => "debug",
    };

    let filter = tracing_subscriber::EnvFilter::new(level);
    let is_terminal = std::io::stderr().is_terminal();
    let log = tracing_subscriber::fmt().with_ansi(is_terminal).with_env_filter(filter);
    log.with_writer(std::io::stderr).init();
}
