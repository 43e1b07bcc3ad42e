//! The command line of ennead: reads arguments, calls the libraries, prints, chooses the exit code.
#![cfg_attr(
    not(target_os = "linux"),
    expect(dead_code, reason = "the lab and the nodes' commands are left out there")
)]

mod cli;
mod commands;
mod console;
mod output;
mod profile;
#[cfg(test)]
mod reference;
#[cfg(test)]
mod testing;

use std::io::IsTerminal as _;
use std::process::ExitCode;

use clap::{CommandFactory as _, FromArgMatches as _};
use ennead_platform::{Global, artifacts};
use ennead_terminal::{error, exit_code, ui};

use crate::cli::{Cli, Command};
use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;

fn main() -> ExitCode {
    let matches = cli::command_line(Cli::command()).try_get_matches();
    let cli = match matches.and_then(|matches| Cli::from_arg_matches(&matches)) {
        Ok(cli) => cli,
        Err(error) => {
            // Help and version are errors too. If the pipe is closed, nothing can be printed.
            let shown = error.print().is_ok();
            let failed = error.use_stderr() || !shown;
            return if failed { Exit::Usage.into() } else { Exit::Done.into() };
        }
    };

    start_log(cli.global.verbose, process_of(&cli.command).is_daemon);
    match run(cli).and_then(|code| ui::require_whole_output().map(|()| code)) {
        Ok(code) => code,
        Err(error) => {
            ui::error(&error);
            error.exit.into()
        }
    }
}

/// What kind of process a command needs.
#[derive(Default)]
struct Process {
    is_daemon: bool,
    has_one_thread: bool,
}

fn process_of(command: &Command) -> Process {
    match command {
        #[cfg(target_os = "linux")]
        Command::Node(node) => {
            Process { is_daemon: node.is_daemon(), has_one_thread: node.needs_one_thread() }
        }
        _ => Process::default(),
    }
}

fn run(cli: Cli) -> Result<ExitCode, CommandError> {
    // The whole process uses one cryptography provider. Setting it fails only if it is already set.
    let _ = rustls::crypto::ring::default_provider().install_default();

    #[cfg(target_os = "linux")]
    if let Command::Node(cli::node::NodeCommand::Tunnel { interface }) = &cli.command {
        // The tunnel has its own threads and cannot run inside a runtime.
        return ennead_node::tunnel(interface).or_exit(Exit::Internal).map(|()| Exit::Done.into());
    }

    let mut runtime = if process_of(&cli.command).has_one_thread {
        tokio::runtime::Builder::new_current_thread()
    } else {
        tokio::runtime::Builder::new_multi_thread()
    };
    // Four threads are enough to wait for sixty connections.
    let runtime = runtime.worker_threads(4).enable_all().build().or_exit(Exit::Internal)?;
    runtime.block_on(dispatch(cli))
}

async fn dispatch(cli: Cli) -> Result<ExitCode, CommandError> {
    let global = Global::from(cli.global);
    if let Some(code) = Box::pin(commands::with_key::run(&global, &cli.command)).await? {
        return Ok(code);
    }

    let exit = match cli.command {
        Command::Init(args) => commands::init::run(&global, &args)?,
        Command::FirstRun(args) => Box::pin(commands::first_run::run(&global, &args)).await?,
        Command::Check(args) => commands::check::run(&global, &args).await?,
        Command::Plan(args) => commands::plan::run(&global, &args).await?,
        Command::Up(args) => commands::up::run(&global, &args).await?,
        Command::Status(args) => commands::status::run(&global, &args).await?,
        Command::Alerts(args) => commands::alerts::run(&global, &args).await?,
        Command::Report(args) => commands::report::run(&global, &args).await?,
        Command::Diagnose => commands::diagnose::run(&global).await?,
        Command::Console => Box::pin(console::run(&global)).await?,
        Command::Ssh(args) => return commands::ssh::run(&global, &args).await,
        Command::Kubectl(args) => return commands::kubernetes::run(&global, &args).await,
        Command::Kubeconfig => commands::kubernetes::print_config(&global).await?,
        Command::Deploy(args) => commands::deploy::run(&global, &args).await?,
        Command::Apps(args) => commands::apps::list(&global, &args).await?,
        Command::Logs(args) => return commands::logs::run(&global, &args).await,
        Command::Exec(args) => return commands::apps::exec(&global, &args).await,
        Command::Run(args) => return commands::apps::run(&global, &args).await,
        Command::ImportCompose(args) => commands::import::run(&global, &args)?,
        Command::DeployKeys(command) => commands::deploy_keys::run(&global, &command).await?,
        Command::Rollback(args) => commands::apps::roll_back(&global, &args).await?,
        Command::Scale(args) => commands::apps::scale(&global, &args).await?,
        Command::RedisCli(args) => return commands::redis_cli::run(&global, &args).await,
        Command::Psql(args) => return commands::database::run_psql(&global, &args).await,
        Command::Database(command) => Box::pin(commands::database::run(&global, &command)).await?,
        Command::Update(args) => commands::operate::update(&global, &args).await?,
        Command::Replace(args) => replace(&global, &args).await?,
        Command::Maintenance(args) => commands::operate::maintenance(&global, &args).await?,
        Command::Etcd(command) => commands::etcd::run(&global, &command).await?,
        Command::Supabase(command) => commands::supabase::run(&global, &command).await?,
        Command::Secrets(command) => commands::secrets::run(&global, &command).await?,
        Command::Certs(command) => commands::secrets::certs::run(&global, &command).await?,
        Command::Net(command) => commands::net::run(&global, &command).await?,
        Command::Drill(command) => commands::drill::run(&global, &command).await?,
        Command::Backup(args) => commands::backup::run(&global, &args).await?,
        Command::Restore(args) => commands::backup::restore::run(&global, &args).await?,
        Command::Volume(command) => Box::pin(commands::volume::run(&global, &command)).await?,
        Command::Down(args) => commands::down::run(&global, &args).await?,
        Command::Audit(command) => commands::audit::run(&global, &command).await?,
        Command::Vpn(command) => commands::vpn::run(&global, &command).await?,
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
        #[cfg(target_os = "linux")]
        Command::Node(command) => return commands::node::run(&command).await,
    };
    Ok(exit.into())
}

/// Rebuilds or deletes a node's server, and lets `up` set it up again.
async fn replace(global: &Global, args: &cli::ReplaceArgs) -> Result<Exit, CommandError> {
    if !commands::operate::clear_for_replacement(global, args).await? {
        return Ok(Exit::Done);
    }

    let args = cli::UpArgs { is_replacement: true, ..cli::UpArgs::default() };
    let built = commands::up::run(global, &args).await;
    built.map_err(|error| {
        error.hint("the old disk is gone: continue with `ennead up`, not `replace`")
    })
}

fn start_log(verbose: u8, is_daemon: bool) {
    let level = match verbose {
        // The journal shows what daemons do.
        0 if is_daemon => "ennead_node=info,ennead_supabase=info,warn",
        0 => "warn",
        1 => "ennead=info,ennead_executor=info,ennead_lab=info,warn",
        _ => "debug",
    };

    let filter = tracing_subscriber::EnvFilter::new(level);
    let is_terminal = std::io::stderr().is_terminal();
    let log = tracing_subscriber::fmt().with_ansi(is_terminal).with_env_filter(filter);
    log.with_writer(std::io::stderr).init();
}
