//! Tells whether a process of this Linux machine still runs. A later process with the same id is
//! not mistaken for it.

use camino::Utf8Path;

use crate::{HostError, files};

const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";

/// A run of a program, identified by the machine's boot, the process id and its start time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Run {
    boot: String,
    pub process: i32,
    started: String,
}

impl Run {
    /// Parses a line with the boot id, and a line of `/proc/PID/stat`.
    pub fn parse(text: &str) -> Option<Self> {
        let (boot, stat) = text.split_once('\n')?;
        let (process, started) = parse_stat(stat)?;
        Some(Self { boot: boot.to_owned(), process, started })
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

        let stat = stat(self.process).unwrap_or_default();
        let same = parse_stat(&stat).is_some_and(|(_, started)| started == self.started);
        Ok(same && !has_ended(&stat))
    }
}

fn stat(process: i32) -> Option<String> {
    files::read_text(Utf8Path::new(&format!("/proc/{process}/stat"))).ok().flatten()
}

/// Returns whether a process waits for its parent (`Z`), or its parent is reaping it right now
/// (`X`). A task that is woken by the exit runs at the same time as the parent, so it can see
/// either state. Source: `proc_pid_stat`(5).
fn has_ended(stat: &str) -> bool {
    stat.rsplit_once(") ").is_some_and(|(_, rest)| rest.starts_with(['Z', 'X']))
}

/// Returns the process id and start time. The name between them may contain any characters.
fn parse_stat(stat: &str) -> Option<(i32, String)> {
    let process = stat.split(' ').next()?.parse().ok()?;
    let (_, rest) = stat.rsplit_once(") ")?;
    // This is field 22, and the rest begins with field 3.
    let started = rest.split(' ').nth(19)?.trim().to_owned();
    Some((process, started))
}

#[cfg(test)]
mod tests {
    use super::*;

    const STAT: &str = "7 (a ) b) S 1 7 7 0 -1 4194560 1 2 3 4 5 6 7 8 20 0 1 0 8812 1 2 3";

    #[test]
    fn a_start_time_is_found_behind_any_name() {
        assert_eq!(parse_stat(STAT), Some((7, "8812".to_owned())));
        assert_eq!(parse_stat(""), None);
    }

    #[test]
    fn a_process_has_ended_also_while_its_parent_collects_it() {
        let ended = ["R", "S", "D", "Z", "X"].map(|state| has_ended(&STAT.replace('S', state)));
        assert_eq!(ended, [false, false, false, true, true]);
    }

    #[test]
    fn a_run_of_another_boot_is_over() {
        let run = Run::parse(&format!("another-boot\n{STAT}\n")).unwrap();
        assert!(!run.is_running().unwrap());
    }

    #[test]
    fn a_process_with_another_start_time_is_a_different_one() {
        let run = Run::parse(&Run::of_this_process().unwrap()).unwrap();
        assert!(run.is_running().unwrap());

        let earlier = Run { started: "1".to_owned(), ..run };
        assert!(!earlier.is_running().unwrap());
    }
}
