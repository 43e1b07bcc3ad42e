//! Limits a server to the memory and CPUs of its type, through its control group.

use camino::Utf8Path;
use ennead_host::files;

use super::cause::Cause;
use super::cgroup::{dirs, write};

/// The period of the CPU quota in microseconds, which is the kernel's default. Source:
/// Documentation/scheduler/sched-bwc.rst.
const CPU_PERIOD_US: u64 = 100_000;

/// The limits of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Limits {
    pub(crate) memory_bytes: u64,
    /// CPUs. If the machine has fewer, there is no limit.
    pub(crate) cores: u32,
}

impl Limits {
    /// Sets the limits of a directory's group, if its hierarchy has the controllers.
    pub(crate) fn put_into(self, dir: &Utf8Path) -> Result<(), Cause> {
        limit_memory(dir, self.memory_bytes)?;
        limit_cores(dir, self.cores)
    }

    /// Returns whether this machine has fewer CPUs than the limit.
    pub(crate) fn exceed_machine(self) -> bool {
        let available = std::thread::available_parallelism().map_or(1, usize::from);
        cpu_quota(self.cores, available).is_empty()
    }
}

fn limit_memory(dir: &Utf8Path, memory_bytes: u64) -> Result<(), Cause> {
    for name in ["memory.limit_in_bytes", "memory.max"] {
        let path = dir.join(name);
        if files::exists(&path)? {
            write(&path, &memory_bytes.to_string())?;
        }
    }
    Ok(())
}

/// Sets no limit if the machine has fewer CPUs than the type.
fn limit_cores(dir: &Utf8Path, cores: u32) -> Result<(), Cause> {
    let available = std::thread::available_parallelism().map_err(|error| Cause::of(&error))?;
    for (name, text) in cpu_quota(cores, available.get()) {
        let path = dir.join(name);
        if !files::exists(&path)? {
            continue;
        }
        // A parent group outside the lab may have a lower limit.
        if let Err(why) = write(&path, &text) {
            tracing::warn!(%why, "a server's CPUs are not limited");
        }
    }
    Ok(())
}

/// Returns the files and values for this many CPUs on a machine with `available` of them, for
/// version 1 and version 2.
fn cpu_quota(cores: u32, available: usize) -> Vec<(&'static str, String)> {
    if usize::try_from(cores).is_ok_and(|cores| cores > available) {
        return Vec::new();
    }

    let quota = u64::from(cores) * CPU_PERIOD_US;
    vec![
        ("cpu.cfs_period_us", CPU_PERIOD_US.to_string()),
        ("cpu.cfs_quota_us", quota.to_string()),
        ("cpu.max", format!("{quota} {CPU_PERIOD_US}")),
    ]
}

/// Returns whether the CPUs of a group can be limited.
pub(crate) fn has_cpu_quota(group: &str) -> Result<bool, Cause> {
    has_file(group, ["cpu.cfs_quota_us", "cpu.max"])
}

/// Returns whether the memory of a group can be limited.
pub(crate) fn has_memory_limit(group: &str) -> Result<bool, Cause> {
    has_file(group, ["memory.limit_in_bytes", "memory.max"])
}

fn has_file(group: &str, names: [&str; 2]) -> Result<bool, Cause> {
    for dir in dirs(group)? {
        for name in names {
            if files::exists(&dir.join(name))? {
                return Ok(true);
            }
        }
    }
    Ok(false)
}
