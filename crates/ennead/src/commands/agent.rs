//! The agent: commands that run on a node, called over SSH or by its units.

use std::io::Read as _;
use std::process::ExitCode;

use camino::Utf8Path;
use ennead_backup::partial::sandbox::load;
use ennead_backup::partial::units as partial_restore;
use ennead_components::processes::Processes;
use ennead_database::superuser::Request;
use ennead_deploy::deploy_keys::gateway::{self, Answer};
use ennead_deploy::migration::watcher::run as watch;
use ennead_deploy::{on_node, survey};
use ennead_host::clock::now;
use ennead_host::{LocalHost, files, terminal};
use ennead_node::guard::{self, GuardError, STATUS_PATH};
use ennead_node::{
    asset_cache, availability, bypass, commands, disks, drill_client, entry, pools, volumes,
};
use ennead_platform::supabase::migrate;
use ennead_transfer::{Event, import};
use secrecy::ExposeSecret as _;
use serde::de::DeserializeOwned;
use tokio::io::{AsyncWriteExt as _, BufReader};
use tokio::net::UnixStream;
use tokio::signal::unix::{SignalKind, signal};
use tokio_util::sync::CancellationToken;

use crate::cli::agent::{AgentCommand, NodeAuditCommand, NodeDisksCommand, NodeVolumesCommand};
use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;
use crate::output::{print_apps, print_versions};
use crate::ui;

/// Runs one of the node's commands.
pub(crate) async fn run(command: &AgentCommand) -> Result<ExitCode, CommandError> {
    match command {
        AgentCommand::AuthorizeKey { user, key } => authorize_key(user, key).await?,
        AgentCommand::ServeKey { id } => return serve_key(id).await,
        AgentCommand::Apply => commands::apply().await.or_exit(Exit::Internal)?,
        AgentCommand::Confirm => commands::confirm().await.or_exit(Exit::Internal)?,
        AgentCommand::Observe => commands::observe().await.or_exit(Exit::Internal)?,
        AgentCommand::Metrics { certificates, of } => metrics(certificates, of.as_deref()).await?,
        AgentCommand::Test => commands::test().await.or_exit(Exit::Internal)?,
        AgentCommand::Act { component, verb, arguments } => act(component, verb, arguments).await?,
        AgentCommand::Audit(NodeAuditCommand::Read) => {
            commands::audit_read().await.or_exit(Exit::Internal)?;
        }
        AgentCommand::Audit(NodeAuditCommand::Append) => {
            commands::audit_append().await.or_exit(Exit::Internal)?;
        }
        AgentCommand::Disks(command) => return Ok(run_disks(command).await?.into()),
        AgentCommand::Volumes(command) => Box::pin(run_volumes(command)).await?,
        AgentCommand::Reach => commands::reach().await.or_exit(Exit::Internal)?,
        AgentCommand::Survey => ui::json(&survey::serve(&read_input::<Vec<_>>()?).await),
        AgentCommand::RollOut => ui::json(&Box::pin(on_node::serve(|| ui::line(""))).await?),
        AgentCommand::Migration => commands::migration().await.or_exit(Exit::ApplyFailed)?,
        AgentCommand::MigrateProject { login } => migrate_project(login).await?,
        AgentCommand::Processes => ui::json(&read_input::<Processes>()?.read()),
        AgentCommand::WatchMigration { app, lock_timeout_s } => watch(app, *lock_timeout_s).await?,
        AgentCommand::Database { socket_directory } => ask_database(socket_directory).await?,
        AgentCommand::Relay { socket } => relay(socket).await.or_exit(Exit::ApplyFailed)?,
        AgentCommand::Pools { database, console, certificate, key } => {
            let certificate = certificate.as_deref().zip(key.as_deref());
            pools::run(&pools::Logins { database, certificate, console }).await;
        }
        AgentCommand::Availability => availability::run().await.or_exit(Exit::Internal)?,
        AgentCommand::Incidents => {
            ennead_node::incidents::run().await.map_err(CommandError::failed)?;
        }
        AgentCommand::Liveness => ennead_node::liveness::run().await,
        AgentCommand::Scripts => asset_cache::run().await.or_exit(Exit::Internal)?,
        AgentCommand::Bypass { config } => bypass::run(config).await.or_exit(Exit::Internal)?,
        AgentCommand::Containers => ennead_node::containers::run().or_exit(Exit::Internal)?,
        AgentCommand::Elasticsearch => {
            Box::pin(ennead_node::elasticsearch::run()).await.or_exit(Exit::Internal)?;
        }
        AgentCommand::Import => return Ok(import().await?.into()),
        AgentCommand::Restore => run_restore().await?,
        AgentCommand::RestoreClient { order } => run_restore_client(order).await?,
        AgentCommand::Tunnel { .. } => {
            let message = "a tunnel cannot run inside the runtime";
            return Err(CommandError::new(Exit::Internal, message));
        }
        AgentCommand::Probe => run_probe().await?,
        AgentCommand::Realtime => run_service(ennead_supabase::realtime::run).await?,
        AgentCommand::Webhooks => run_service(ennead_supabase::webhooks::run).await?,
        AgentCommand::Entry { status: true, .. } => entry_status()?,
        AgentCommand::Entry { config, replace_account, .. } => {
            run_entry(config, *replace_account).await?;
        }
        AgentCommand::Heartbeats { config } => {
            guard::send_heartbeats(config).await.or_exit(Exit::Internal)?;
        }
        AgentCommand::Guard { status: true, .. } => guard_status()?,
        AgentCommand::Guard { config, forget_acts: true, .. } => reset_fence_count(config).await?,
        AgentCommand::Guard { config, hold: Some(seconds), .. } => hold(config, *seconds).await?,
        AgentCommand::Guard { config, .. } => run_guard(config).await?,
    }
    Ok(Exit::Done.into())
}

async fn import() -> Result<Exit, CommandError> {
    let report = |event: Event| ui::line(serde_json::json!(event).to_string());
    let is_done = Box::pin(import::run(&read_input()?, &report)).await;
    Ok(if is_done { Exit::Done } else { Exit::ApplyFailed })
}

async fn run_probe() -> Result<(), CommandError> {
    let input = BufReader::new(tokio::io::stdin());
    let host = LocalHost::new("this node");
    drill_client::run(&host, input, tokio::io::stdout()).await.or_exit(Exit::Internal)
}

async fn metrics(
    certificates: &[camino::Utf8PathBuf],
    of: Option<&str>,
) -> Result<(), CommandError> {
    let Some(component) = of else {
        return commands::metrics(certificates).await.or_exit(Exit::Internal);
    };
    ui::line(commands::metrics_of(component).await.or_exit(Exit::Internal)?.trim_end());
    Ok(())
}

async fn ask_database(socket_directory: &str) -> Result<(), CommandError> {
    let request: Request = read_input()?;
    ui::line(request.execute(socket_directory).await.or_exit(Exit::ApplyFailed)?.to_string());
    Ok(())
}

async fn migrate_project(login: &[String]) -> Result<(), CommandError> {
    ui::json(&migrate::run(&read_input()?, login).await);
    Ok(())
}

async fn run_entry(config: &Utf8Path, replace_account: bool) -> Result<(), CommandError> {
    if replace_account {
        return entry::replace_account(config).await.or_exit(Exit::Internal);
    }
    Box::pin(entry::run(config)).await.or_exit(Exit::Internal)
}

/// Runs one of a component's actions on this node.
async fn act(
    component: &str,
    verb: &str,
    arguments: &serde_json::Value,
) -> Result<(), CommandError> {
    let Some(component) = ennead_components::find(component) else {
        return Err(CommandError::usage(format!("this version has no component {component:?}")));
    };
    let host = LocalHost::new("this node");
    ennead_node::components::apply(component, &host, verb, arguments)
        .await
        .or_exit(Exit::Internal)?;
    Ok(())
}

/// Passes bytes both ways, until the socket closes.
async fn relay(socket: &str) -> std::io::Result<()> {
    let (mut answers, mut questions) = UnixStream::connect(socket).await?.into_split();
    // In the background, because a read from standard input cannot be cancelled.
    let runtime = tokio::runtime::Handle::current();
    std::thread::spawn(move || {
        let mut buffer = vec![0; 1 << 16];
        while let Ok(length @ 1..) = std::io::stdin().read(&mut buffer) {
            if runtime.block_on(questions.write_all(&buffer[..length])).is_err() {
                break;
            }
        }
    });

    tokio::io::copy(&mut answers, &mut tokio::io::stdout()).await.map(drop)
}

/// Reads JSON from standard input. Errors quote none of it, because it contains passwords.
fn read_input<T: DeserializeOwned>() -> Result<T, CommandError> {
    serde_json::from_reader(std::io::stdin().lock())
        .map_err(|_| CommandError::usage("standard input is not a request for this ennead version"))
}

async fn run_disks(command: &NodeDisksCommand) -> Result<Exit, CommandError> {
    let host = LocalHost::new("this node");
    match command {
        NodeDisksCommand::Prepare => {
            let recovery_key = terminal::read_piped().or_exit(Exit::Usage)?;
            let prepared = disks::prepare(&host, recovery_key.expose_secret().trim()).await;
            prepared.or_exit(Exit::ApplyFailed)?;
        }
        NodeDisksCommand::Open => disks::open(&host).await,
        NodeDisksCommand::Move { dirs } => {
            disks::move_dirs(&host, dirs).await.or_exit(Exit::ApplyFailed)?;
        }
        NodeDisksCommand::AreMoved { dirs } => {
            if !disks::are_moved(&host, dirs).or_exit(Exit::Internal)? {
                return Ok(Exit::ApplyFailed);
            }
        }
        NodeDisksCommand::OpenScratch { dir } => {
            disks::open_scratch(&host, dir).await.or_exit(Exit::ApplyFailed)?;
        }
        NodeDisksCommand::CloseScratch { dir } => {
            disks::close_scratch(&host, dir).await.or_exit(Exit::ApplyFailed)?;
        }
        NodeDisksCommand::Device { id } => {
            ui::line(disks::volume_device(id).or_exit(Exit::ApplyFailed)?);
        }
        NodeDisksCommand::Observe => {
            let observed = disks::observe(&host).await.or_exit(Exit::Internal)?;
            ui::line(serde_json::json!(observed).to_string());
        }
    }
    Ok(Exit::Done)
}

async fn run_volumes(command: &NodeVolumesCommand) -> Result<(), CommandError> {
    let done = match command {
        NodeVolumesCommand::Run => volumes::run().await,
        NodeVolumesCommand::Flush => volumes::flush().await,
        NodeVolumesCommand::Status => volumes::statuses().map(|all| ui::json(&all)),
        NodeVolumesCommand::Check => volumes::check(),
        NodeVolumesCommand::Prepare => volumes::prepare(&read_input()?).await,
        NodeVolumesCommand::Mount { volumes } => volumes::mount(volumes).await,
        NodeVolumesCommand::Release { volumes } => volumes::release(volumes).await,
        NodeVolumesCommand::BackUp { volume } => volumes::back_up(volume).await,
        NodeVolumesCommand::Thaw { volume } => volumes::thaw(volume).await,
        NodeVolumesCommand::Backups { volume } => {
            volumes::backups(volume).await.map(|all| ui::json(&all))
        }
        NodeVolumesCommand::Restore => volumes::restore(&read_input()?).await,
        NodeVolumesCommand::Repository { task } => volumes::run_task(*task).await,
    };
    done.or_exit(Exit::ApplyFailed)
}

async fn run_restore() -> Result<(), CommandError> {
    let order = read_input()?;
    let run = async |stop: &CancellationToken| {
        partial_restore::run(&order, stop).await.map_err(|failure| anyhow::anyhow!(failure.message))
    };
    run_service(run).await
}

async fn run_restore_client(order: &str) -> Result<(), CommandError> {
    let order = serde_json::from_str(order).or_exit(Exit::Usage)?;
    Box::pin(load::run(&order, &|event| ui::line(serde_json::json!(event).to_string()))).await;
    Ok(())
}

/// Runs a service until Kubernetes or systemd asks it to stop.
async fn run_service(
    service: impl AsyncFnOnce(&CancellationToken) -> anyhow::Result<()>,
) -> Result<(), CommandError> {
    let mut terminate = signal(SignalKind::terminate()).or_exit(Exit::Internal)?;
    let stop = CancellationToken::new();
    let stopper = stop.clone();
    tokio::spawn(async move {
        terminate.recv().await;
        stopper.cancel();
    });

    Box::pin(service(&stop)).await.map_err(|error| CommandError::failed(format!("{error:#}")))
}

async fn run_guard(config: &Utf8Path) -> Result<(), CommandError> {
    let config = guard::load(config).or_exit(Exit::Internal)?;
    let handler = |kind| {
        signal(kind).map_err(|source| GuardError::Process { what: "wait for signals", source })
    };
    let mut terminate = handler(SignalKind::terminate()).or_exit(Exit::Internal)?;
    let mut interrupt = handler(SignalKind::interrupt()).or_exit(Exit::Internal)?;
    let stop = async move {
        tokio::select! {
            _ = terminate.recv() => {}
            _ = interrupt.recv() => {}
        }
    };

    guard::run(config, STATUS_PATH.into(), stop).await.or_exit(Exit::Internal)
}

async fn reset_fence_count(config: &Utf8Path) -> Result<(), CommandError> {
    let config = guard::load(config).or_exit(Exit::Internal)?;
    guard::reset_fence_count(&config).await.or_exit(Exit::Internal)
}

async fn hold(config: &Utf8Path, seconds: u32) -> Result<(), CommandError> {
    let config = guard::load(config).or_exit(Exit::Internal)?;
    guard::hold(&config, seconds).await.or_exit(Exit::Internal)
}

fn entry_status() -> Result<(), CommandError> {
    let status = entry::Status::read(Utf8Path::new(entry::STATUS_FILE), now());
    let status = status.or_exit(Exit::Internal)?;
    status.require_health().or_exit(Exit::Internal)
}

fn guard_status() -> Result<(), CommandError> {
    let text = files::read_text(STATUS_PATH.into()).or_exit(Exit::Internal)?.unwrap_or_default();
    ui::line(text.trim());

    let why = match guard::Status::if_fresh(text.as_bytes(), now()) {
        Some(status) if status.is_without_guard => "no guard runs on this node",
        Some(_) => return Ok(()),
        None => "the guard hangs or is dead; see `journalctl -u ennead-guard`",
    };
    Err(CommandError::new(Exit::Internal, why))
}

/// Prints the line of `authorized_keys` for a public key, if it is a deploy key.
async fn authorize_key(user: &str, key: &str) -> Result<(), CommandError> {
    if let Some(line) = gateway::authorize(user, key).await? {
        ui::line(line);
    }
    Ok(())
}

/// Executes the request of a deploy key, and passes on the answer.
async fn serve_key(id: &str) -> Result<ExitCode, CommandError> {
    let hand_over = async |argv: Vec<String>| {
        terminal::hand_over(&argv).await.or_exit(Exit::Internal).map(ExitCode::from)
    };

    match gateway::serve(id).await? {
        Answer::Done => {}
        Answer::Json(data) => ui::json(&data),
        Answer::Versions { versions, json } => print_versions(&versions, json),
        Answer::Apps { listed, json } => print_apps(&listed, json),
        Answer::Logs { of_runs, of_replicas } => {
            of_runs.lines().for_each(ui::line);
            return hand_over(of_replicas).await;
        }
        Answer::Lines { lines, json } => {
            for line in &lines {
                crate::output::print_log_line(line, json);
            }
        }
        Answer::HandOver(argv) => return hand_over(argv).await,
    }
    Ok(Exit::Done.into())
}
