//! Finds the daemons of ennead that still run a binary which has been replaced.
//!
//! It looks at the processes, so it needs neither a list of daemons nor a version in their units.

use std::collections::BTreeSet;

use camino::Utf8Path;
use ennead_host::{Host, HostError, environment, files};

use super::drift::Records;
use crate::action::show_units;

/// How the names of ennead's binaries and of its own units begin.
const PREFIX: &str = "ennead-";

/// Returns the units that must always run, and whose main process or its child has another binary
/// of ennead than this process. Jobs, such as a backup, are left to finish.
pub(super) async fn with_old_code(
    host: &dyn Host,
    records: &Records,
) -> Result<Vec<String>, HostError> {
    let own = environment::executable().unwrap_or_default();
    let Some(own) = own.file_name().filter(|name| name.starts_with(PREFIX)) else {
        return Ok(Vec::new());
    };
    units_among(host, records, &other_builds("/proc".into(), own)?).await
}

/// Returns the IDs of the processes that run a binary of ennead whose name is not `own`, and those
/// of their parents.
fn other_builds(proc: &Utf8Path, own: &str) -> Result<BTreeSet<u32>, HostError> {
    let mut found = BTreeSet::new();
    for entry in files::list(proc)? {
        let Ok(id) = entry.parse() else { continue };
        // The process may have ended, and the kernel's threads have no binary.
        let Ok(binary) = proc.join(&entry).join("exe").read_link_utf8() else { continue };
        // The kernel appends ` (deleted)` to the name of a removed file.
        if binary.file_name().is_some_and(|name| name.starts_with(PREFIX) && !name.starts_with(own))
        {
            found.insert(id);
            found.extend(parent(&proc.join(&entry)));
        }
    }
    Ok(found)
}

fn parent(process: &Utf8Path) -> Option<u32> {
    let status = files::read_text(&process.join("status")).ok()??;
    let id = status.lines().find_map(|line| line.strip_prefix("PPid:"))?;
    id.trim().parse::<u32>().ok().filter(|id| *id > 1)
}

async fn units_among(
    host: &dyn Host,
    records: &Records,
    processes: &BTreeSet<u32>,
) -> Result<Vec<String>, HostError> {
    // This is the usual case, and asking systemd is expensive.
    if processes.is_empty() {
        return Ok(Vec::new());
    }

    let mut names = Vec::new();
    for (name, expected) in records.values().flat_map(|record| &record.expected.units) {
        if expected.running && name.starts_with(PREFIX) {
            names.push(name.as_str());
        }
    }

    let mut units = show_units(host, &names).await?;
    units.retain(|_, state| processes.contains(&state.main_pid));
    Ok(units.into_keys().collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_other_builds_of_ennead_are_found_even_if_their_file_is_gone() {
        let dir = tempfile::tempdir().unwrap();
        let proc = Utf8Path::from_path(dir.path()).unwrap();
        for (entry, binary) in [
            ("1", "/usr/lib/systemd/systemd"),
            ("2", "/opt/ennead/bin/ennead-new"),
            ("3", "/opt/ennead/bin/ennead-old"),
            ("4", "/opt/ennead/bin/ennead-older (deleted)"),
            ("5", "/opt/ennead/bin/ennead-new (deleted)"),
            ("self", "/opt/ennead/bin/ennead-old"),
        ] {
            files::make_directory(&proc.join(entry)).unwrap();
            std::os::unix::fs::symlink(binary, proc.join(entry).join("exe")).unwrap();
        }
        files::make_directory(&proc.join("6")).unwrap();

        assert_eq!(other_builds(proc, "ennead-new").unwrap(), BTreeSet::from([3, 4]));
    }
}
