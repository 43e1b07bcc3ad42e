//! Lets an ordinary account use the lab. Only the commands that need root run through sudo.
//!
//! The lab's directory and its token belong to that account, so it runs everything else itself.

use camino::Utf8Path;
use ennead_hcloud::lab::{CACHE, CALLERS_ARTIFACTS, artifacts};
use ennead_host::{environment, files, terminal};
use ennead_terminal::error::{CommandError, OrExit};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;

use super::{LabCommand, prepare_labs, program, purge};
use crate::daemon::Lab;
use crate::image::{IMAGE_CACHE, image_packages, image_path};
use crate::world::place::RUNTIME;

/// The image is built from Debian's mirror, which may be behind a proxy. Their values may contain
/// passwords, so they are no arguments.
const PROXIES: &str = "--preserve-env=http_proxy,https_proxy,no_proxy";

/// Returns what a command needs root for; `None` if it does not.
pub(super) fn purpose(
    lab: &Lab,
    command: &LabCommand,
    packages: &[String],
) -> Result<Option<&'static str>, CommandError> {
    let (needs_root, purpose) = match command {
        LabCommand::Doctor { .. } => (true, "to try a container, a disk and a network link"),
        LabCommand::Image { rebuild } => {
            let image = image_path(Utf8Path::new(IMAGE_CACHE), &image_packages(packages));
            (*rebuild || !image.exists(), "to build the servers' image")
        }
        LabCommand::Serve(args) | LabCommand::Up(args) => {
            (!args.remember_only, "for its servers' containers, disks and network links")
        }
        LabCommand::Down => {
            let needs_root = match lab.config().or_exit(Exit::Internal)? {
                Some(config) => !config.remember_only,
                None => lab.is_linked().or_exit(Exit::Internal)?,
            };
            (needs_root, "to remove its servers")
        }
        LabCommand::Purge => {
            let has_run = [CACHE, RUNTIME].iter().any(|dir| Utf8Path::new(dir).exists());
            (has_run, "to remove servers and images")
        }
        LabCommand::Fault(_) | LabCommand::Status { .. } => (false, ""),
    };
    Ok(needs_root.then_some(purpose))
}

/// Runs this process's command line as root, for the same lab.
pub(super) async fn run_again(
    lab: &Lab,
    command: &LabCommand,
    purpose: &str,
) -> Result<Exit, CommandError> {
    ui::say(format!("The lab needs root {purpose}: using sudo."));
    // Asks for the password. Afterwards, a failure is the command's own.
    let asked = terminal::hand_over(&["sudo", "true"].map(str::to_owned)).await;
    if !matches!(asked, Ok(0)) && matches!(command, LabCommand::Purge) {
        ui::say(format!("warning: sudo did not run, so {CACHE} stays; root can remove it"));
        return purge::run(lab).await;
    }
    if !matches!(asked, Ok(0)) {
        return Err(CommandError::new(Exit::Internal, "the lab needs root, but sudo did not run")
            .hint("use an account that may use sudo, or root")
            .hint(format!(
                "`{} up --remember-only` serves the API alone, without root",
                program()
            )));
    }

    // Root would create these for itself.
    prepare_labs(lab)?;
    files::make_directory(&artifacts()).or_exit(Exit::Internal)?;
    if matches!(command, LabCommand::Up(_) | LabCommand::Serve(_)) {
        files::make_private_directory(&lab.dir).or_exit(Exit::Internal)?;
    }

    // It must end if this process is killed. The kernel sends no such signal to a set-user-ID
    // program, so `timeout` passes it on.
    let tied = "setpriv --pdeathsig TERM timeout --foreground 0".split(' ');
    let mut line: Vec<String> = tied.chain(["sudo", PROXIES, "env"]).map(str::to_owned).collect();
    line.push(format!("ENNEAD_LAB={}", lab.name));
    line.push(format!("ENNEAD_LAB_STATE={}", lab.labs()));
    line.push(format!("{CALLERS_ARTIFACTS}={}", artifacts()));
    line.push(environment::executable().or_exit(Exit::Internal)?.into_string());
    line.extend(std::env::args().skip(1));

    let code = terminal::hand_over(&line).await.or_exit(Exit::Internal)?;
    let known = Exit::ALL.into_iter().map(|(exit, _)| exit).find(|exit| *exit as u8 == code);
    Ok(known.unwrap_or(Exit::Internal))
}
