//! The lab's commands, for both `ennead-lab up` and `ennead lab up`.

mod arguments;
mod fault;
mod fault_arguments;
mod purge;
mod status;
mod sudo;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::{Command, environment, files};
use ennead_terminal::error::{CommandError, OrExit};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui::{self, Cell, Tone};
use ennead_terminal::waiting::say_with_time;
use reqwest::Method;
use rustix::fs::Mode;
use serde_json::Value;
use tokio::signal::unix::{SignalKind, signal};

pub use self::arguments::{LabCommand, ServeArgs};
use crate::daemon::Lab;
use crate::doctor::{self, Need};
use crate::image::{IMAGE_CACHE, ensure_image, image_packages, image_path};
use crate::lifecycle::teardown;
use ennead_hcloud::lab::AskError;

/// Runs a command. The image of new servers contains Debian's standard packages and `packages`.
/// If the command needs root and this process lacks it, its command line runs again through sudo.
///
/// # Errors
/// What failed, and what to do next.
pub async fn run(
    lab: &Lab,
    command: &LabCommand,
    packages: &[String],
) -> Result<Exit, CommandError> {
    if environment::is_root() {
        // sudo keeps its caller's mask, but servers' accounts must be able to read their files.
        rustix::process::umask(Mode::from_raw_mode(0o022));
    } else if let Some(purpose) = sudo::purpose(lab, command, packages)? {
        return sudo::run_again(lab, command, purpose).await;
    }

    match command {
        LabCommand::Doctor { json } => show_doctor(lab, *json).await,
        LabCommand::Image { rebuild } => {
            ui::line(image(lab, packages, *rebuild).await?);
            Ok(Exit::Done)
        }
        LabCommand::Serve(args) => serve(lab, args, packages).await,
        LabCommand::Up(args) => up(lab, args, packages).await,
        LabCommand::Down => down(lab).await,
        LabCommand::Purge => purge::run(lab).await,
        LabCommand::Fault(args) => fault::run(lab, args).await,
        LabCommand::Status { json } => status::run(lab, *json).await,
    }
}

/// Returns the command that started this process, for hints: the lab has its own binary, and is
/// also part of `ennead`.
pub(crate) fn program() -> &'static str {
    let path = environment::executable().unwrap_or_default();
    if path.file_name() == Some("ennead-lab") { "ennead-lab" } else { "ennead lab" }
}

async fn show_doctor(lab: &Lab, json: bool) -> Result<Exit, CommandError> {
    let checks = doctor::examine(prepare_labs(lab)?, has_own_disks(lab, None)?).await;
    let can_boot = checks.iter().all(|check| check.ok || check.need != Need::Lab);

    if json {
        ui::json(&checks);
    } else {
        let rows = checks.iter().map(|check| {
            let mark = match (check.ok, check.need) {
                (true, _) => Cell("ok".into(), Tone::Good),
                (false, Need::Lab) => Cell("MISSING".into(), Tone::Bad),
                (false, Need::Feature(_)) => Cell("missing".into(), Tone::Warn),
            };
            let need = match check.need {
                Need::Lab => "the lab",
                Need::Feature(what) => what,
            };
            let fix = if check.ok { "" } else { check.fix };
            vec![mark, check.name.into(), need.into(), check.seen.clone().into(), fix.into()]
        });
        ui::table(&["", "REQUIREMENT", "FOR", "FOUND", "HOW TO FIX IT"], rows.collect());
    }

    Ok(if can_boot { Exit::Done } else { Exit::Internal })
}

/// Returns the directory for labs, and creates it if it is missing.
fn prepare_labs(lab: &Lab) -> Result<&Utf8Path, CommandError> {
    // An existing directory keeps its mode: it may be one like /var/tmp.
    if !lab.labs().exists() {
        files::make_directory(lab.labs()).or_exit(Exit::Internal)?;
    }
    Ok(lab.labs())
}

/// Returns whether new servers will get their own disks, after an option that may change that.
fn has_own_disks(lab: &Lab, option: Option<bool>) -> Result<bool, CommandError> {
    let config = lab.config().or_exit(Exit::Internal)?.filter(|config| !config.remember_only);
    Ok(option.or(config.map(|config| config.own_disks)).unwrap_or(true))
}

/// Fails with the first missing requirement if this machine cannot run real servers.
async fn require_machine(lab: &Lab, own_disks: Option<bool>) -> Result<(), CommandError> {
    let missing = doctor::missing(prepare_labs(lab)?, has_own_disks(lab, own_disks)?).await;
    let Some(missing) = missing else { return Ok(()) };

    let message =
        format!("the lab needs {}, but the check returned: {}", missing.name, missing.seen);
    Err(CommandError::new(Exit::Internal, message)
        .hint(missing.fix)
        .hint(format!("`{} doctor` lists all requirements", program())))
}

async fn image(lab: &Lab, packages: &[String], rebuild: bool) -> Result<Utf8PathBuf, CommandError> {
    let packages = image_packages(packages);
    let cache = Utf8Path::new(IMAGE_CACHE);
    let path = image_path(cache, &packages);
    if rebuild {
        files::remove_all(&path).or_exit(Exit::Internal)?;
    } else if files::exists(&path).or_exit(Exit::Internal)? {
        return Ok(path);
    }

    // An image needs no loop device.
    require_machine(lab, Some(false)).await?;
    say_with_time("building the server image: about a minute, only the first time");
    let (sender, mut progress) = tokio::sync::mpsc::unbounded_channel::<String>();
    let printer = tokio::spawn(async move {
        while let Some(line) = progress.recv().await {
            if line.starts_with("I:") || line.starts_with("image") {
                say_with_time(line.trim_start_matches("I: "));
            }
        }
    });

    let built = ensure_image(cache, &packages, &sender).await.or_exit(Exit::Internal);
    drop(sender);
    printer.await.or_exit(Exit::Internal)?;
    built
}

async fn serve(lab: &Lab, args: &ServeArgs, packages: &[String]) -> Result<Exit, CommandError> {
    let image = if args.remember_only {
        None
    } else {
        require_machine(lab, args.own_disks).await?;
        Some(image(lab, packages, false).await?)
    };
    lab.configure(args).await.or_exit(Exit::Usage)?;

    let mut sigterm = signal(SignalKind::terminate()).or_exit(Exit::Internal)?;
    let shutdown = async move {
        // If waiting for Ctrl-C fails, SIGTERM still works.
        tokio::select! {
            _ = sigterm.recv() => {}
            Ok(()) = tokio::signal::ctrl_c() => {}
        }
    };

    let bound = lab.serve(image, args.port, shutdown).await.or_exit(Exit::Internal)?;
    say_with_time(&format!("lab {} answers at {}", lab.name, bound.endpoint));
    bound.ended().await;
    Ok(Exit::Done)
}

async fn up(lab: &Lab, args: &ServeArgs, packages: &[String]) -> Result<Exit, CommandError> {
    if !args.remember_only {
        require_machine(lab, args.own_disks).await?;
        image(lab, packages, false).await?;
    }
    if lab.configure(args).await.or_exit(Exit::Usage)? {
        // Servers keep running while the daemon restarts with the new settings.
        lab.stop().await.or_exit(Exit::Internal)?;
    }

    if lab.daemon().or_exit(Exit::Internal)?.is_none() {
        let executable = environment::executable().or_exit(Exit::Internal)?;
        let mut command = Command::new(executable)
            // Adds nothing for the lab's own binary, and `lab` for `ennead`.
            .args(program().split(' ').skip(1))
            .args(["serve", "--lab", &lab.name, "--lab-state", lab.labs().as_str()])
            .args(["--port", &args.port.to_string()]);
        if args.remember_only {
            command = command.arg("--remember-only");
        }
        lab.start(&command).await.or_exit(Exit::Internal)?;
    }

    let endpoint = files::read_text(&lab.dir.join("endpoint")).or_exit(Exit::Internal)?;
    ui::say(format!(
        "Lab {} answers at {}; its token is in {}/token.",
        lab.name,
        endpoint.unwrap_or_default().trim(),
        lab.dir
    ));
    Ok(Exit::Done)
}

async fn down(lab: &Lab) -> Result<Exit, CommandError> {
    lab.stop().await.or_exit(Exit::Internal)?;
    teardown(&lab.name, &lab.dir).await.or_exit(Exit::Internal)?;
    ui::say(format!("Lab {} was removed.", lab.name));
    Ok(Exit::Done)
}

/// Sends a request to the running lab, for example `GET` to `/faults`.
async fn ask(
    lab: &Lab,
    method: Method,
    path: &str,
    body: Option<&Value>,
) -> Result<Value, CommandError> {
    lab.ask(method, path, body).await.map_err(|error| match &error {
        AskError::NotRunning(_) => CommandError::from_error(Exit::Usage, &error)
            .hint(format!("start it with `{} up`", program())),
        AskError::Refused { .. } => CommandError::from_error(Exit::Usage, &error),
        AskError::Silent(_) => CommandError::from_error(Exit::Internal, &error),
    })
}
