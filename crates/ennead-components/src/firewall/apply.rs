//! Node-side actions: load new rules for a trial, then confirm them.
//!
//! A timer starts before new rules are loaded, and rolls them back unless the operator connects
//! through them in time. Even if this process is killed, the node ends up with rules that let the
//! operator connect.

use camino::Utf8Path;
use ennead_host::host::FileWrite;
use ennead_host::{Command, Host};
use ennead_model::sha256_hex;

use super::NAME;
use super::action::Action;
use super::plan::{CONFIRMED_PATH, LISTING_PATH, TIMER_NAME, TRIAL_PATH, WANTED_PATH};
use crate::ComponentAction as _;
use crate::component::ComponentError;

/// Rules that remove the table: the confirmed state of a node that never had any rules.
const NO_RULES: &str = "table inet ennead {}\ndelete table inet ennead\n\
    table inet ennead-limits {}\ndelete table inet ennead-limits\n";

pub(super) async fn apply(
    host: &dyn Host,
    verb: &str,
    arguments: &serde_json::Value,
) -> Result<bool, ComponentError> {
    match Action::parse(verb, arguments)? {
        Action::Prepare {} => prepare(host).await,
        Action::Try {} => try_wanted(host).await,
        Action::Confirm {} => confirm(host).await,
    }
}

fn failure(what: impl Into<String>) -> ComponentError {
    ComponentError::Answer { component: NAME, what: what.into() }
}

/// Creates the file with the confirmed rules, if the node has none yet.
async fn prepare(host: &dyn Host) -> Result<bool, ComponentError> {
    if host.facts(Utf8Path::new(CONFIRMED_PATH)).await?.is_some() {
        return Ok(false);
    }
    write(host, CONFIRMED_PATH, NO_RULES.into()).await?;
    Ok(true)
}

/// Loads the wanted rules for a trial. Returns false if they are already confirmed and active.
async fn try_wanted(host: &dyn Host) -> Result<bool, ComponentError> {
    let wanted = wanted(host).await?;
    if is_settled(host, &wanted).await? {
        return Ok(false);
    }

    host.run_ok(&nft(&["--check", "--file", WANTED_PATH])).await?;
    host.remove(Utf8Path::new(TRIAL_PATH)).await?;

    let confirmed = host.read(Utf8Path::new(CONFIRMED_PATH)).await?;
    if confirmed.as_ref() == Some(&wanted) {
        // Somebody changed the table, or a newer `nft` lists it differently: nothing to try.
        host.run_ok(&nft(&["--file", CONFIRMED_PATH])).await?;
        write(host, LISTING_PATH, check_line(&loaded(host).await?)).await?;
        return Ok(true);
    }

    // systemd may not know the timer yet. The timer is not among the declared units: applying those
    // would stop it in the middle of a trial.
    host.run_ok(&systemctl(&["daemon-reload"])).await?;
    host.run_ok(&systemctl(&["restart", "--", TIMER_NAME])).await?;

    // If this fails, the previous rules stay active, and the timer does no harm.
    host.run_ok(&nft(&["--file", WANTED_PATH])).await?;
    write(host, TRIAL_PATH, check_line(&loaded(host).await?)).await?;
    Ok(true)
}

async fn loaded(host: &dyn Host) -> Result<Vec<u8>, ComponentError> {
    let listing = listing(host).await?;
    listing.ok_or_else(|| failure("the rules were loaded, but there is no table"))
}

/// Confirms the rules. Called over a connection that was opened after they were loaded.
async fn confirm(host: &dyn Host) -> Result<bool, ComponentError> {
    let wanted = wanted(host).await?;
    if is_settled(host, &wanted).await? {
        return Ok(false);
    }

    let tried = host.read(Utf8Path::new(TRIAL_PATH)).await?;
    let active = listing(host).await?.as_deref().map(check_line);
    if tried.is_none() || tried != active {
        return Err(failure(
            "the new rules are not active: either they were rolled back because no new connection \
             confirmed them in time, or another program changed the table; run the same command again",
        ));
    }

    // Write the rules before stopping the timer: if it fires in between, it loads the newly
    // confirmed ones.
    write(host, LISTING_PATH, tried.unwrap_or_default()).await?;
    write(host, CONFIRMED_PATH, wanted.clone()).await?;
    host.run_ok(&systemctl(&["stop", "--", TIMER_NAME])).await?;

    if !is_settled(host, &wanted).await? {
        // The timer fired before the write, and loaded the previous rules.
        host.run_ok(&nft(&["--file", CONFIRMED_PATH])).await?;
    }
    host.remove(Utf8Path::new(TRIAL_PATH)).await?;
    Ok(true)
}

async fn wanted(host: &dyn Host) -> Result<Vec<u8>, ComponentError> {
    let wanted = host.read(Utf8Path::new(WANTED_PATH)).await?;
    wanted.ok_or_else(|| failure(format!("{WANTED_PATH} was deleted; run the same command again")))
}

/// Returns whether the wanted rules are confirmed, and the kernel's rules have not changed since.
async fn is_settled(host: &dyn Host, wanted: &[u8]) -> Result<bool, ComponentError> {
    let confirmed = host.read(Utf8Path::new(CONFIRMED_PATH)).await?;
    if confirmed.as_deref() != Some(wanted) {
        return Ok(false);
    }

    let recorded = host.read(Utf8Path::new(LISTING_PATH)).await?;
    let active = listing(host).await?.as_deref().map(check_line);
    Ok(recorded.is_some() && recorded == active)
}

/// Returns the rules as the kernel lists them, without counters; `None` if there is no table.
async fn listing(host: &dyn Host) -> Result<Option<Vec<u8>>, ComponentError> {
    let output = host.run(&nft(&["--stateless", "list", "table", "inet", "ennead"])).await?;
    Ok(output.success().then_some(output.stdout))
}

/// Returns the line with which `sha256sum --check` verifies its standard input.
fn check_line(listing: &[u8]) -> Vec<u8> {
    format!("{}  -\n", sha256_hex(listing)).into_bytes()
}

fn nft(args: &[&str]) -> Command {
    Command::new("nft").args(args.iter().copied())
}

fn systemctl(args: &[&str]) -> Command {
    Command::new("systemctl").args(args.iter().copied())
}

async fn write(host: &dyn Host, path: &str, content: Vec<u8>) -> Result<(), ComponentError> {
    let (owner, group) = ("root".to_owned(), "root".to_owned());
    let file = FileWrite { path: path.into(), content, owner, group, mode: 0o600 };
    Ok(host.write(&file).await?)
}

#[cfg(test)]
#[path = "apply_tests.rs"]
mod tests;
