//! Control groups of servers: one subtree for each server in every hierarchy.
//!
//! A container's cgroup namespace makes its subtree the root. So programs in a server see and limit
//! only that server, and a container engine in it can create its own groups. Version 1 has one
//! hierarchy for each controller, version 2 has a single one, and a machine may have both.

use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use ennead_host::clock::wait_until;
use ennead_host::files;
use ennead_host::procfs::MountInfo;

use super::cause::Cause;
use super::cgroup_root::Root;
use super::limits::Limits;
use super::mounts;
use super::process::Process;

/// How long the kernel may take to release the groups of killed processes.
const REMOVAL_DEADLINE: Duration = Duration::from_secs(20);

/// How long killed processes may take to exit.
const KILL_DEADLINE: Duration = Duration::from_secs(30);

/// A lab's share of CPU time in version 1 and version 2: four times the default. With the default,
/// all servers together would get no more than one other busy group of the machine.
const LAB_WEIGHT: [(&str, &str); 2] = [("cpu.shares", "4096"), ("cpu.weight", "400")];

/// The version 1 hierarchy that only schedules CPU time. If it also accounts for CPU time, its name
/// is `cpu,cpuacct`.
const CPU_HIERARCHY: &str = "/sys/fs/cgroup/cpu";

/// A mounted hierarchy.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Hierarchy {
    mount: Utf8PathBuf,
    version: Version,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Version {
    One,
    Two,
}

fn hierarchies() -> Result<Vec<Hierarchy>, Cause> {
    let hierarchy = |mount: MountInfo| {
        let version = match mount.fs_type.as_str() {
            "cgroup" => Version::One,
            "cgroup2" => Version::Two,
            _ => return None,
        };
        Some(Hierarchy { mount: mount.mount_point.try_into().ok()?, version })
    };
    Ok(mounts::all()?.into_iter().filter_map(hierarchy).collect())
}

/// How a server's first process joins its control groups.
#[derive(Debug, Default)]
pub(crate) struct Membership {
    /// The files into which it writes its id.
    pub(crate) files: Vec<Utf8PathBuf>,
    /// Whether it joins the lab's group instead of its own for CPU time.
    pub(crate) shares_cpus: bool,
}

/// Creates a group in every hierarchy, and sets its limits.
///
/// Nice values count only within a group. So servers without a CPU limit share the lab's group in
/// the CPU hierarchy, if that hierarchy is separate. Then a database on one server outranks a
/// backup on another.
pub(crate) fn ensure(group: &str, limits: Limits) -> Result<Membership, Cause> {
    let mut membership = Membership::default();
    for hierarchy in hierarchies()? {
        let mut dir = hierarchy.mount.clone();
        // Locked until the lab's group uses the controllers, so that no other lab disables them.
        let root = (hierarchy.version == Version::Two).then(|| Root::lock(&dir)).transpose()?;
        for (depth, part) in group.split('/').enumerate() {
            let parent = dir.clone();
            dir.push(part);
            match &root {
                Some(root) if depth == 0 => root.enable_controllers()?,
                Some(_) => delegate_controllers(&parent)?,
                None => {}
            }
            files::make_directory(&dir)?;
            inherit_cpuset(&parent, &dir)?;
            if depth == 0 {
                raise_weight(&dir)?;
            }
        }

        limits.put_into(&dir)?;
        if limits.exceed_machine() && hierarchy.mount == CPU_HIERARCHY {
            membership.shares_cpus = true;
            dir.pop();
        }
        membership.files.push(dir.join("cgroup.procs"));
    }
    Ok(membership)
}

/// Gives a lab's group its [`LAB_WEIGHT`], if its hierarchy schedules CPU time.
fn raise_weight(dir: &Utf8Path) -> Result<(), Cause> {
    for (name, weight) in LAB_WEIGHT {
        let path = dir.join(name);
        if files::exists(&path)? {
            write(&path, weight)?;
        }
    }
    Ok(())
}

/// Version 2: a group gets only the controllers that its parent enables.
fn delegate_controllers(parent: &Utf8Path) -> Result<(), Cause> {
    let controllers = files::read_text(&parent.join("cgroup.controllers"))?.unwrap_or_default();
    for controller in controllers.split_whitespace() {
        // Some cannot be enabled, for example one that is used by a version 1 hierarchy.
        let _ = write(&parent.join("cgroup.subtree_control"), &format!("+{controller}"));
    }
    Ok(())
}

/// Version 1: a new group has no CPUs, and no process can join it before it gets some.
fn inherit_cpuset(parent: &Utf8Path, dir: &Utf8Path) -> Result<(), Cause> {
    for name in ["cpuset.cpus", "cpuset.mems"] {
        let Some(current) = files::read_text(&dir.join(name))? else { continue };
        let parents = files::read_text(&parent.join(name))?.unwrap_or_default();
        if current.trim().is_empty() && !parents.trim().is_empty() {
            write(&dir.join(name), parents.trim())?;
        }
    }
    Ok(())
}

/// Writes a kernel setting, for example of a group.
#[expect(clippy::disallowed_methods, reason = "kernel settings cannot be replaced like files")]
pub(crate) fn write(path: &Utf8Path, value: &str) -> Result<(), Cause> {
    std::fs::write(path, value).map_err(|error| Cause(format!("write {value} to {path}: {error}")))
}

/// Returns the directories of a group, one for each hierarchy in which it exists.
pub(crate) fn dirs(group: &str) -> Result<Vec<Utf8PathBuf>, Cause> {
    let all = hierarchies()?.into_iter().map(|hierarchy| hierarchy.mount.join(group));
    all.filter_map(|dir| match files::exists(&dir) {
        Ok(true) => Some(Ok(dir)),
        Ok(false) => None,
        Err(error) => Some(Err(error.into())),
    })
    .collect()
}

/// Returns the processes in a group and in all groups below it.
pub(crate) fn processes(group: &str) -> Result<Vec<i32>, Cause> {
    let mut pids = Vec::new();
    for dir in dirs(group)? {
        for dir in tree(&dir) {
            let list = files::read_text(&dir.join("cgroup.procs")).ok().flatten();
            let list = list.unwrap_or_default();
            pids.extend(list.lines().filter_map(|line| line.parse::<i32>().ok()));
        }
    }

    pids.sort_unstable();
    pids.dedup();
    Ok(pids)
}

/// Kills all processes of a group and of all groups below it; returns when none are left.
pub(crate) async fn kill_all(group: &str) -> Result<(), Cause> {
    let killing = async {
        loop {
            let held: Vec<Process> =
                processes(group)?.into_iter().filter_map(Process::hold).collect();
            if held.is_empty() {
                return Ok(());
            }

            held.iter().for_each(Process::kill);
            thaw(group);
            for process in held {
                process.ended().await?;
            }
        }
    };
    tokio::time::timeout(KILL_DEADLINE, killing).await.unwrap_or_else(|_| {
        let seconds = KILL_DEADLINE.as_secs();
        Err(Cause(format!("control group {group}: still running {seconds} s after being killed")))
    })
}

/// Thaws a group, because version 1 cannot kill frozen processes.
fn thaw(group: &str) {
    for dir in dirs(group).unwrap_or_default().iter().flat_map(|dir| tree(dir)) {
        let state = dir.join("freezer.state");
        if state.exists() {
            // A group that has disappeared in the meantime does not matter.
            let _ = write(&state, "THAWED");
        }
    }
}

/// Removes a group and all groups below it once they are empty. The kernel needs a moment after the
/// last process exits, and the groups of a container engine may need several passes.
pub(crate) async fn remove(group: &str) -> Result<(), Cause> {
    wait_until(REMOVAL_DEADLINE, Duration::from_millis(5), || async {
        let dirs = dirs(group).map_err(|why| why.to_string())?;
        for dir in dirs.iter().flat_map(|dir| tree(dir)) {
            // A group that is still in use is found below, and tried again.
            let _ = rustix::fs::rmdir(dir.as_str());
        }

        let in_use = self::dirs(group).map_err(|why| why.to_string())?;
        in_use.last().map_or(Ok(()), |dir| Err(format!("{dir} is still in use")))
    })
    .await
    .map_err(|error| Cause(format!("remove control group {group}: {error}")))
}

/// Disables the controllers that labs have enabled for the whole machine, unless one is in use.
pub(crate) fn restore_root() -> Result<(), Cause> {
    for hierarchy in hierarchies()? {
        if hierarchy.version == Version::Two {
            Root::restore(&hierarchy.mount)?;
        }
    }
    Ok(())
}

/// Returns all groups in a directory, innermost first and the directory itself last. Omits groups
/// that disappear in the meantime.
fn tree(dir: &Utf8Path) -> Vec<Utf8PathBuf> {
    let mut all = Vec::new();
    for name in files::list(dir).unwrap_or_default() {
        let inner = dir.join(name);
        if inner.is_dir() {
            all.extend(tree(&inner));
        }
    }
    all.push(dir.to_owned());
    all
}

/// Returns the memory that a group's programs use, in bytes: anonymous and shared memory, without
/// the page cache. `None` if the group does not exist.
pub(crate) fn memory_bytes(group: &str) -> Option<u64> {
    let mut stats = dirs(group).ok()?.into_iter().map(|dir| dir.join("memory.stat"));
    let text = stats.find_map(|stat| files::read_text(&stat).ok().flatten())?;

    let value = |name: &str| {
        let line = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' '));
        line.and_then(|value| value.trim().parse::<u64>().ok())
    };
    // The first names are from version 1, the second from version 2.
    let anonymous = value("total_rss").or_else(|| value("anon"))?;
    let shared = value("total_shmem").or_else(|| value("shmem")).unwrap_or(0);
    Some(anonymous + shared)
}
