//! Updates Debian packages, and reboots the node if an update requires it.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_host::{Command, Host};

use super::action::Action;
use super::plan::UPDATES_PATH;
use crate::ComponentAction as _;
use crate::component::{ComponentError, Facts, Observed};
use crate::stall;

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
        Action::RebootIfNeeded(_) => {
            let needs_reboot = pending(host).await?.contains_key("reboot");
            if needs_reboot {
                host.run_ok(&Command::new("sh").args(["-c", REBOOT])).await?;
            }
            Ok(needs_reboot)
        }
    }
}

pub(super) async fn observe(host: &dyn Host) -> Result<Observed, ComponentError> {
    let mut facts = pending(host).await?;
    facts.extend(stall::standing_still(host).await.map(|what| (STALLED.to_owned(), what)));
    Ok(Observed { facts, ..Observed::default() })
}

/// The fact that describes a long job which stands still.
const STALLED: &str = "stalled";

pub(super) fn warnings(node: &str, facts: &Facts) -> Vec<String> {
    let warning = |what: &String| {
        format!(
            "{node}: {what}; check the disks and the network. `ennead ssh {node} -- systemctl \
             status PROCESS` shows its job"
        )
    };
    Vec::from_iter(facts.get(STALLED).map(warning))
}

/// What a node reports about its updates.
#[derive(Debug, Default)]
pub struct Updates {
    /// How many packages can be updated, or `unknown`; `None` if they were never counted.
    pub count: Option<String>,
    /// Why it needs a reboot.
    pub reboot: Option<String>,
}

impl Updates {
    pub fn of(base: &ennead_model::Observation) -> Self {
        Self {
            count: base.facts.get("updates").cloned(),
            reboot: base.facts.get("reboot").cloned(),
        }
    }
}

/// Returns how many `updates` are pending, and why a `reboot` is needed.
async fn pending(host: &dyn Host) -> Result<BTreeMap<String, String>, ComponentError> {
    let output = host.run_ok(&Command::new(UPDATES_PATH)).await?.stdout_text();
    let facts = output.lines().filter_map(|line| line.split_once(' '));
    Ok(facts.map(|(name, value)| (name.to_owned(), value.to_owned())).collect())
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
