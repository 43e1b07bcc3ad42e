//! Tells a replica that starts slowly from one that hangs.

/// The CPU time between two looks that counts as work, in hundredths of a second.
const WORK_TICKS: u64 = 30;

/// What a starting replica had done at the last look.
#[derive(Default)]
pub(crate) struct Activity {
    log: String,
    ticks: Option<u64>,
}

impl Activity {
    /// Returns whether a replica has neither logged anything new nor used the CPU since the last
    /// call. `processes` has their `/proc/PID/stat`; without any, the replica is not idle.
    pub(crate) fn is_idle(&mut self, processes: &str, log: String) -> bool {
        let ticks = cpu_ticks(processes);
        let used = self.ticks.zip(ticks).map(|(before, now)| now.abs_diff(before));
        let is_idle = log == self.log && used.is_some_and(|it| it < WORK_TICKS);
        *self = Self { log, ticks };
        is_idle
    }
}

/// Returns the CPU time of some processes and of their ended children; `None` if there are none.
/// Source: fields 14 to 17 in `proc_pid_stat(5)`.
fn cpu_ticks(processes: &str) -> Option<u64> {
    let after_names = processes.lines().filter_map(|line| Some(line.rsplit_once(") ")?.1));
    let fields = after_names.flat_map(|rest| rest.split(' ').skip(11).take(4));
    fields.filter_map(|field| field.parse::<u64>().ok()).reduce(u64::saturating_add)
}
