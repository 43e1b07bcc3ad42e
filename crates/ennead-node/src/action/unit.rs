//! systemd units: enabled or not, running or not, and running with the current files.
//!
//! The digest of a unit's watched files is stored after the unit has loaded them, not when they are
//! written. So if a run is killed between writing a file and restarting the unit, the next run
//! restarts the unit, although the file has not changed since.

use std::collections::BTreeMap;
use std::time::Duration;

use camino::Utf8PathBuf;
use ennead_host::{Command, Host, HostError, one_line};
use ennead_model::{OnChange, sha256_hex};

use super::{Done, Place, nice};
use crate::problem::Problem;

/// How long systemd may take to start or stop a unit. Its own timeout is 90 s by default, but a
/// database may need longer for its last checkpoint.
const JOB_DEADLINE: Duration = Duration::from_mins(5);

/// Number of journal lines that the error of a failed start contains.
const JOURNAL_LINES: &str = "20";

/// The state of a unit that an order requires.
pub(super) struct DesiredUnit<'a> {
    pub(super) name: &'a str,
    pub(super) enabled: bool,
    pub(super) running: bool,
    pub(super) on_change: OnChange,
    pub(super) watches: &'a [Utf8PathBuf],
}

/// States of units, by name.
pub(crate) type Units = BTreeMap<String, UnitState>;

/// A unit's state as systemd reports it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct UnitState {
    load: String,
    active: String,
    file: String,
    needs_reload: bool,
    /// The unit that it starts, if it is a timer or watches a path.
    triggers: Option<String>,
    /// 0 if it has no main process.
    pub(crate) main_pid: u32,
    /// The nice value in its settings.
    nice: i8,
}

impl UnitState {
    pub(crate) fn exists(&self) -> bool {
        !matches!(self.load.as_str(), "" | "not-found")
    }

    pub(crate) fn is_active(&self) -> bool {
        matches!(self.active.as_str(), "active" | "reloading")
    }

    /// Returns whether the unit is starting or running.
    pub(crate) fn runs(&self) -> bool {
        self.is_active() || matches!(self.active.as_str(), "activating" | "refreshing")
    }

    pub(crate) fn is_enabled(&self) -> bool {
        // All other states count as enabled. Units in the state `static`, for example, are started
        // by other units.
        !matches!(self.file.as_str(), "" | "disabled" | "masked" | "masked-runtime" | "linked")
    }

    fn can_be_disabled(&self) -> bool {
        matches!(self.file.as_str(), "enabled" | "enabled-runtime" | "linked" | "linked-runtime")
    }

    /// Returns the state as a word for messages, for example `failed`.
    pub(crate) fn word(&self) -> &str {
        if self.exists() { &self.active } else { "not found" }
    }
}

/// Returns the state of units, with a single query.
pub(crate) async fn show_units(host: &dyn Host, names: &[&str]) -> Result<Units, HostError> {
    if names.is_empty() {
        return Ok(BTreeMap::new());
    }

    let properties =
        "--property=LoadState,ActiveState,UnitFileState,NeedDaemonReload,Triggers,MainPID,Nice";
    let command = Command::new("systemctl").args(["show", properties, "--"]);
    let output = host.run_ok(&command.args(names.iter().copied())).await?.stdout_text();
    let blocks = output.split("\n\n").map(parse);
    Ok(names.iter().map(|name| (*name).to_owned()).zip(blocks).collect())
}

/// Returns the state of many units, except their processes and whether systemd has to read their
/// files again.
///
/// `systemctl show` makes systemd compute every property of every unit. For the 28 units of a
/// control node, that took 235 ms, and `list-units` with `list-unit-files` took 82 ms. These lists
/// omit aliases, instances of templates and units that are not in memory, so `show` is used only
/// for those.
pub(crate) async fn list_units(host: &dyn Host, names: &[&str]) -> Result<Units, HostError> {
    if names.is_empty() {
        return Ok(BTreeMap::new());
    }

    // A list without entries is an error for systemctl, but not here.
    let list = async |verb: &str| {
        let options = [verb, "--all", "--plain", "--full", "--no-legend", "--"];
        let command = Command::new("systemctl").args(options).args(names.iter().copied());
        Ok::<_, HostError>(host.run(&command).await?.stdout_text())
    };
    let (loaded, files) = tokio::try_join!(list("list-units"), list("list-unit-files"))?;

    let column = |table: &str, name: &str, index: usize| {
        let row = table.lines().find(|row| row.split_whitespace().next() == Some(name))?;
        row.split_whitespace().nth(index).map(str::to_owned)
    };
    let listed = |name: &str| {
        let (load, active) = (column(&loaded, name, 1)?, column(&loaded, name, 2)?);
        Some(UnitState { load, active, file: column(&files, name, 1)?, ..UnitState::default() })
    };

    let mut units: Units =
        names.iter().filter_map(|name| Some(((*name).to_owned(), listed(name)?))).collect();
    let omitted: Vec<_> = names.iter().copied().filter(|name| !units.contains_key(*name)).collect();
    units.extend(show_units(host, &omitted).await?);
    Ok(units)
}

fn parse(block: &str) -> UnitState {
    let mut state = UnitState::default();
    for (key, value) in block.lines().filter_map(|line| line.split_once('=')) {
        match key {
            "LoadState" => value.clone_into(&mut state.load),
            "ActiveState" => value.clone_into(&mut state.active),
            "UnitFileState" => value.clone_into(&mut state.file),
            "NeedDaemonReload" => state.needs_reload = value == "yes",
            "Triggers" => state.triggers = value.split_whitespace().next().map(str::to_owned),
            "MainPID" => state.main_pid = value.parse().unwrap_or_default(),
            "Nice" => state.nice = value.parse().unwrap_or_default(),
            _ => {}
        }
    }
    state
}

async fn show(host: &dyn Host, name: &str) -> Result<UnitState, HostError> {
    Ok(show_units(host, &[name]).await?.remove(name).unwrap_or_default())
}

fn systemctl(verb: &str) -> Command {
    Command::new("systemctl").arg(verb).deadline(JOB_DEADLINE)
}

pub(super) async fn ensure(place: Place<'_>, wanted: &DesiredUnit<'_>) -> Result<Done, Problem> {
    let (host, name) = (place.host, wanted.name);
    let mut state = show(host, name).await?;
    // Orders name only the timer, but systemd keeps its service in memory too.
    if let Some(service) = &state.triggers {
        state.needs_reload |= show(host, service).await?.needs_reload;
    }
    if state.needs_reload || !state.exists() {
        host.run_ok(&systemctl("daemon-reload")).await?;
        state = show(host, name).await?;
    }

    if !state.exists() {
        if wanted.enabled || wanted.running {
            return Err(Problem::new(format!("there is no unit {name}"))
                .hint("its package is missing, or its file was not declared before it"));
        }
        return Ok(Done::Unchanged);
    }

    let mut changed = false;
    if wanted.enabled && !state.is_enabled() {
        // With this option, systemctl only creates the links. Otherwise, systemd reads the files of
        // all units again, which takes about a second. So does update-rc.d, twice, for a package
        // that also has an init script.
        let enable = systemctl("enable").env("SYSTEMCTL_SKIP_SYSV", "1");
        host.run_ok(&enable.args(["--root=/", "--quiet", "--", name])).await?;
        // For a unit that is in memory, systemd still reports the old state.
        if !show(host, name).await?.is_enabled() {
            host.run_ok(&systemctl("daemon-reload")).await?;
        }
        changed = true;
    } else if !wanted.enabled && state.can_be_disabled() {
        host.run_ok(&systemctl("disable").args(["--quiet", "--", name])).await?;
        changed = true;
    }

    if state.nice < 0 && state.main_pid != 0 {
        changed |= nice::ensure(host, name, state.main_pid, state.nice).await?;
    }

    changed |= if wanted.running {
        run_with_current_files(place, wanted, &state).await?
    } else if state.runs() {
        host.run_ok(&systemctl("stop").args(["--", name])).await?;
        true
    } else {
        false
    };
    Ok(Done::changed(changed))
}

/// Returns the `systemctl` verb that makes a unit run with its current files, if one is needed.
fn next_verb(
    wanted: &DesiredUnit<'_>,
    state: &UnitState,
    same_files: bool,
) -> Option<&'static str> {
    match (state.active.as_str(), wanted.on_change) {
        _ if !state.runs() => Some("start"),
        (_, OnChange::Restart) if !same_files => Some("restart"),
        (_, OnChange::Reload) if !same_files => Some("reload-or-restart"),
        // `start` joins the running job and waits until it ends.
        ("activating", _) => Some("start"),
        _ => None,
    }
}

async fn run_with_current_files(
    place: Place<'_>,
    wanted: &DesiredUnit<'_>,
    state: &UnitState,
) -> Result<bool, Problem> {
    let (host, name) = (place.host, wanted.name);
    // Computed before the unit starts: if a file changes during the start, the next run restarts
    // the unit.
    let digest = digest_of(host, wanted.watches).await?;
    let loaded_digest = place.state.read_unit(host, name).await?;
    let same_files = loaded_digest.as_ref() == Some(&digest);

    let verb = next_verb(wanted, state, same_files);
    if let Some(verb) = verb {
        if state.active == "failed" {
            // Otherwise, systemd refuses to start a unit that has failed too often.
            host.run_ok(&systemctl("reset-failed").args(["--", name])).await?;
        }
        let output = host.run(&systemctl(verb).args(["--", name])).await?;
        if !output.success() {
            return Err(start_failure(host, verb, name, &output.stderr_tail()).await);
        }
    }

    if !same_files {
        place.state.write_unit(host, name, &digest).await?;
    }
    Ok(verb.is_some())
}

async fn digest_of(host: &dyn Host, paths: &[Utf8PathBuf]) -> Result<String, HostError> {
    let mut digests = Vec::new();
    for path in paths {
        let content = host.read(path).await?;
        digests.push((path.as_str(), content.map_or_else(|| "absent".to_owned(), sha256_hex)));
    }
    Ok(sha256_hex(format!("{digests:?}")))
}

async fn start_failure(host: &dyn Host, verb: &str, name: &str, stderr: &str) -> Problem {
    let args = ["--unit", name, "--lines", JOURNAL_LINES, "--no-pager", "--output=cat"];
    let journal = match host.run(&Command::new("journalctl").args(args)).await {
        Ok(output) => one_line(&output.stdout_text()),
        Err(error) => error.to_string(),
    };

    // systemctl's second line only says how to read the journal.
    let reason = stderr.lines().next().unwrap_or_default();
    Problem::new(format!("systemctl {verb} {name} failed: {reason}; its journal: {journal}"))
        .hint(format!("look at `systemctl status {name}` and `journalctl -u {name}` on the node"))
}

#[cfg(test)]
#[path = "unit_tests.rs"]
mod tests;
