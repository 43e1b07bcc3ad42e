//! Freezes and thaws all processes of a server through its control group.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::files;

use super::cause::Cause;
use super::cgroup;

/// Freezes or thaws a group. Version 1 and version 2 of control groups expect different words.
pub(crate) fn set(group: &str, frozen: bool) -> Result<(), Cause> {
    let switches = switches(group)?;
    if switches.is_empty() && frozen {
        return Err(Cause("this machine's control groups have no freezer".to_owned()));
    }
    for (path, is_second) in switches {
        let word = match (is_second, frozen) {
            (false, true) => "FROZEN",
            (false, false) => "THAWED",
            (true, true) => "1",
            (true, false) => "0",
        };
        cgroup::write(&path, word)?;
    }
    Ok(())
}

pub(crate) fn is_frozen(group: &str) -> Result<bool, Cause> {
    for (path, _) in switches(group)? {
        let text = files::read_text(&path)?.unwrap_or_default();
        if matches!(text.trim(), "FROZEN" | "FREEZING" | "1") {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the file that freezes the group, and whether it belongs to version 2. Prefers version 1. Empty if there is
/// no freezer.
fn switches(group: &str) -> Result<Vec<(Utf8PathBuf, bool)>, Cause> {
    let mut found = Vec::new();
    for folder in cgroup::folders(group)? {
        for (name, is_second) in [("freezer.state", false), ("cgroup.freeze", true)] {
            let path = folder.join(name);
            if has(&path)? {
                found.push((path, is_second));
            }
        }
    }
    found.sort_by_key(|(_, is_second)| *is_second);
    found.truncate(1);
    Ok(found)
}

fn has(path: &Utf8Path) -> Result<bool, Cause> {
    Ok(files::exists(path)?)
}
