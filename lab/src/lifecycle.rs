//! Removes a lab: finds and deletes everything that it created on this machine.
//!
//! This works without the daemon and its state, because all names are derived from the lab's name
//! and directory. So it also cleans up after a daemon that was killed at any point.

use std::collections::BTreeMap;

use camino::Utf8Path;
use ennead_host::{Command, Host as _, LocalHost, files};

use crate::world::cause::Cause;
use crate::world::names::LabNames;
use crate::world::place::MARK;
use crate::world::{
    WorldError, cgroup, egress, loops, mounts, namespace, network, nspawn, own_disk,
};

/// Numbers of a lab's objects on this machine, by kind. Kinds without any are missing.
pub type Census = BTreeMap<&'static str, usize>;

/// Counts the objects of a lab on this machine.
///
/// # Errors
/// If this cannot be determined.
pub async fn census(lab: &str, state: &Utf8Path) -> Result<Census, WorldError> {
    count(&LabNames::new(lab), state).await.map_err(|why| why.about(format!("lab {lab}"), "count"))
}

async fn count(names: &LabNames, state: &Utf8Path) -> Result<Census, Cause> {
    let link = names.host_link();
    let linked = network::link_exists(&link)?;
    let routes = if linked {
        lines_of(Command::new("ip").args(["-o", "route", "show", "dev", &link])).await?.len()
    } else {
        0
    };

    let table = format!(" {}", names.cgroup());
    let tables = lines_of(Command::new("nft").args(["list", "tables"])).await?;

    let all = [
        ("processes", cgroup::processes(&names.cgroup())?.len()),
        ("mounts", mounts::mounts_below(state)?.len()),
        ("namespaces", namespace::list(&names.namespace_prefix())?.len()),
        ("links", usize::from(linked)),
        ("routes", routes),
        ("tables", tables.iter().filter(|line| line.ends_with(&table)).count()),
        ("loops", loops::below(state)?.len()),
        ("cgroups", cgroup::dirs(&names.cgroup())?.len()),
        ("files", files::list(state)?.len()),
    ];
    Ok(all.into_iter().filter(|(_, count)| *count > 0).collect())
}

async fn lines_of(command: Command) -> Result<Vec<String>, Cause> {
    let output = LocalHost::new("lab").run_ok(&command).await?;
    Ok(output.stdout_text().lines().map(str::to_owned).collect())
}

/// Removes all objects of a lab on this machine, including its directory. No-op if it does not
/// exist. The daemon must have stopped. Images stay, because labs share them.
///
/// # Errors
/// If something cannot be removed, or the directory does not belong to the lab.
pub async fn teardown(lab: &str, state: &Utf8Path) -> Result<(), WorldError> {
    remove(&LabNames::new(lab), lab, state)
        .await
        .map_err(|why| why.about(format!("lab {lab}"), "tear down"))
}

async fn remove(names: &LabNames, lab: &str, state: &Utf8Path) -> Result<(), Cause> {
    let has_dir = check_mark(lab, state)?;

    // Removes the link to this machine first, so that servers cannot be reached while they are
    // removed.
    network::remove_host_link(names).await?;
    egress::close(names, state).await?;

    let namespaces = namespace::list(&names.namespace_prefix())?;
    if has_dir {
        loops::end_limits(state)?;
        own_disk::end_stalls(state)?;
    }
    cgroup::kill_all(&names.cgroup()).await?;

    for name in &namespaces {
        namespace::remove(name).await?;
        nspawn::clear_runtime(name)?;
    }
    cgroup::remove(&names.cgroup()).await?;
    cgroup::restore_root()?;

    if has_dir {
        let points = mounts::mounts_below(state)?;
        mounts::unmount_below(state)?;
        for point in &points {
            mounts::unmount_copies(point)?;
        }
        loops::release(state).await?;
        let state = state.to_owned();
        let removed = tokio::task::spawn_blocking(move || files::remove_all(&state)).await;
        removed.map_err(|error| Cause::of(&error))??;
    }
    Ok(())
}

/// Returns whether there is a directory to remove. Fails if it contains files, but is not marked as
/// this lab's.
fn check_mark(lab: &str, state: &Utf8Path) -> Result<bool, Cause> {
    if files::list(state)?.is_empty() {
        return Ok(files::exists(state)?);
    }

    match files::read_text(&state.join(MARK))? {
        Some(name) if name.trim() == lab => Ok(true),
        Some(name) => Err(Cause(format!("{state} belongs to lab {:?}", name.trim()))),
        None => Err(Cause(format!("{state} is not a lab's directory: it has no file {MARK}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_directory_of_another_program_is_not_removed() {
        let dir = tempfile::tempdir().unwrap();
        let state = Utf8Path::from_path(dir.path()).unwrap();
        files::write(&state.join("letter"), "dear").unwrap();
        let error = teardown("no-such-lab", state).await.unwrap_err();
        assert!(error.why.contains("is not a lab's directory"), "{error}");

        files::write(&state.join(MARK), "other\n").unwrap();
        let error = teardown("no-such-lab", state).await.unwrap_err();
        assert!(error.why.contains("belongs to lab \"other\""), "{error}");
        assert!(state.join("letter").exists());
    }
}
