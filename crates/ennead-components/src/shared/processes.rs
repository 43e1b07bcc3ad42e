//! Finds the processes of a job in `/proc`, and reads how much they have worked.

use std::os::unix::fs::MetadataExt as _;

use camino::Utf8Path;
use ennead_host::procfs;
use serde::{Deserialize, Serialize};

/// The unit of CPU time in `/proc`. Source: `proc_pid_stat`(5).
const TICKS_PER_SECOND: u64 = 100;

/// Which processes belong to a job.
#[derive(Debug, Serialize, Deserialize)]
pub enum Processes {
    /// Those with this `NAME=VALUE` in their environment.
    Marked(String),
    /// Those that replay and save WAL in this data directory.
    Replaying(String),
    /// Those that serve sessions on the socket of this data directory.
    Sessions(String),
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Process {
    pub(crate) id: u32,
    pub(crate) parent: u32,
    pub(crate) name: String,
    /// The sum of its counters, in which a second of CPU time counts like a MiB. Work on
    /// directories, such as that of `rm`, shows only as CPU time.
    pub(crate) work: u64,
}

impl Processes {
    /// Reads them on this machine; `None` if one cannot be read, as it may be the one that works.
    pub fn read(&self) -> Option<Vec<Process>> {
        let ids = procfs::processes().ok()?.into_iter();
        ids.filter(|id| self.include(*id)).map(Process::read).collect()
    }

    fn include(&self, id: u32) -> bool {
        match self {
            Self::Marked(mark) => {
                procfs::text(id, "environ").is_some_and(|all| all.split('\0').any(|it| it == mark))
            }
            Self::Replaying(directory) => is_postgres(id, directory, &["startup", "checkpointer"]),
            Self::Sessions(directory) => is_postgres(id, directory, &["[local]"]),
        }
    }
}

impl Process {
    fn read(id: u32) -> Option<Self> {
        let (stat, io) = (procfs::stat(id)?, procfs::io(id)?);
        let name = stat.comm.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        let seconds = (stat.utime + stat.stime) / TICKS_PER_SECOND;

        let counters = [io.rchar, io.wchar, io.syscr, io.syscw, io.read_bytes, io.write_bytes];
        let work = counters.into_iter().fold(seconds << 20, u64::wrapping_add);
        Some(Self { id, parent: stat.ppid.try_into().ok()?, name, work })
    }
}

/// Whether a process runs. It is equal to an earlier one only if the process has not run since.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Activity {
    /// The letter of its state. Source: `proc_pid_stat`(5).
    pub state: char,
    /// Its CPU time, in hundredths of a second.
    pub ticks: u64,
    /// How often it has left a CPU.
    pub switches: u64,
}

impl Activity {
    /// Returns `None` if the process has ended.
    pub fn of(id: u32) -> Option<Self> {
        let (stat, status) = (procfs::stat(id)?, procfs::status(id)?);
        let switches = status.voluntary_ctxt_switches? + status.nonvoluntary_ctxt_switches?;
        Some(Self { state: stat.state, ticks: stat.utime + stat.stime, switches })
    }

    /// Returns whether it runs, or only waits for a CPU.
    pub fn wants_cpu(self) -> bool {
        self.state == 'R'
    }

    pub fn is_stopped(self) -> bool {
        matches!(self.state, 'T' | 't')
    }
}

/// Returns a process's title, as `ps` shows it.
pub(crate) fn title(id: u32) -> String {
    procfs::text(id, "cmdline").unwrap_or_default().replace('\0', " ")
}

/// Returns whether a process of PostgreSQL works in a directory, with one of `words` in its title.
fn is_postgres(id: u32, directory: &str, words: &[&str]) -> bool {
    // In a sandbox, the same directory can have another path.
    let inode = |path: &str| Utf8Path::new(path).metadata().ok().map(|it| (it.dev(), it.ino()));
    let title = title(id);

    title.starts_with("postgres: ")
        && words.iter().any(|word| title.contains(word))
        && inode(directory).is_some_and(|it| inode(&format!("/proc/{id}/cwd")) == Some(it))
}
