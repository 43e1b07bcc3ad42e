//! Tells whether a process of this Linux machine still runs. A later process with the same id is
//! not mistaken for it.

use camino::Utf8Path;

use crate::procfs::{self, Stat};
use crate::{HostError, files};

const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// A run of a program, identified by the machine's boot, the process id and its start time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Run {
    boot: String,
    pub process: i32,
    started: u64,
}

impl Run {
    /// Parses a line with the boot id, and a line of `/proc/PID/stat`.
    pub fn parse(text: &str) -> Option<Self> {
        let (boot, stat) = text.split_once('\n')?;
        let stat: Stat = procfs::parse(stat.as_bytes())?;
        Some(Self { boot: boot.to_owned(), process: stat.pid, started: stat.starttime })
    }

    /// Returns the text that [`Run::parse`] reads, for the current process.
    pub fn of_this_process() -> Result<String, HostError> {
        let boot = files::read_text(Utf8Path::new(BOOT_ID))?;
        let stat = files::read_text(Utf8Path::new("/proc/self/stat"))?;
        Ok(format!("{}\n{}", boot.unwrap_or_default().trim(), stat.unwrap_or_default()))
    }

    /// Returns whether it belongs to this boot, and has not ended.
    pub fn is_running(&self) -> Result<bool, HostError> {
        let boot = files::read_text(Utf8Path::new(BOOT_ID))?;
        if boot.is_none_or(|boot| boot.trim() != self.boot) {
            return Ok(false);
        }

        // It has ended also while it waits for its parent (`Z`), or its parent is reaping it (`X`).
        // A task that is woken by the exit can see either state. Source: `proc_pid_stat`(5).
        let stat = procfs::stat(self.process);
        Ok(stat.is_some_and(|it| it.starttime == self.started && !matches!(it.state, 'Z' | 'X')))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_of_another_boot_is_over() {
        let run = Run::parse(&Run::of_this_process().unwrap()).unwrap();
        assert!(!Run { boot: "another".to_owned(), ..run }.is_running().unwrap());
    }

    #[test]
    fn a_process_with_another_start_time_is_a_different_one() {
        let run = Run::parse(&Run::of_this_process().unwrap()).unwrap();
        assert!(run.is_running().unwrap());

        let earlier = Run { started: 1, ..run };
        assert!(!earlier.is_running().unwrap());
    }
}
