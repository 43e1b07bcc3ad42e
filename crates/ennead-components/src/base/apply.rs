//! Updates Debian packages, and reboots the node if an update requires it.

use std::time::Duration;

use ennead_host::{Command, Host};

use super::action::Action;
use super::observe::observe;
use super::plan::UPDATES_PATH;
use crate::ComponentAction as _;
use crate::component::ComponentError;

/// How long `apt` may be silent while it installs updates.
const SILENCE_MAX: Duration = Duration::from_mins(15);
/// How long the download of package lists may take.
const LISTS_MAX: Duration = Duration::from_mins(3);

/// Delays the reboot by a second, so that the node can still report the result of the order.
/// `REBOOTS` in the planner waits until the file no longer exists.
const REBOOT: &str = "touch /run/ennead-reboots && systemd-run --quiet --on-active=1s \
    --timer-property=AccuracySec=100ms systemctl reboot";

pub(super) async fn apply(
    host: &dyn Host,
    verb: &str,
    arguments: &serde_json::Value,
) -> Result<bool, ComponentError> {
    match Action::parse(verb, arguments)? {
        Action::InstallUpdates(_) => install(host).await,
        Action::RebootIfNeeded(_) if observe(host).await?.reboot.is_none() => Ok(false),
        Action::RebootIfNeeded(_) | Action::Reboot(_) => {
            host.run_ok(&Command::new("sh").args(["-c", REBOOT])).await?;
            Ok(true)
        }
    }
}

/// Returns the command that checks Debian's mirrors for updates.
pub fn refresh() -> Command {
    Command::new(UPDATES_PATH).arg("--refresh").deadline(LISTS_MAX)
}

async fn install(host: &dyn Host) -> Result<bool, ComponentError> {
    let options =
        ["-q", "-y", "-o", "DPkg::Lock::Timeout=180", "-o", "DPkg::Options::=--force-confold"];

    // First finishes an installation that was killed or ran out of disk space. `dpkg` fails if
    // dependencies are missing; `apt-get` then installs them.
    let finish = Command::new("dpkg").args(["--force-confold", "--configure", "--pending"]);
    host.run(&as_update(finish)).await?;
    let repair = Command::new("apt-get").args(options);
    let repair = repair.args(["--fix-broken", "--no-remove", "install"]);
    host.run_ok(&as_update(repair)).await?;

    let upgrade = Command::new("apt-get").args(options).args(["upgrade", "--with-new-pkgs"]);
    let output = host.run_ok(&as_update(upgrade)).await?;
    host.run_ok(&Command::new(UPDATES_PATH).arg("--count").deadline(LISTS_MAX)).await?;
    Ok(!output.stdout_text().contains("\n0 upgraded, 0 newly installed"))
}

/// Allows packages to restart their services, and disables prompts.
fn as_update(command: Command) -> Command {
    let command = command.env("ENNEAD_UPDATE", "1").env("DEBIAN_FRONTEND", "noninteractive");
    command.while_it_advances(SILENCE_MAX)
}
