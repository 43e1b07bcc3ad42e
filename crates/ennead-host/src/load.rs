//! How busy this machine's CPUs are.

use crate::files;

/// The time since boot of the CPUs that this process may use, in clock ticks. Source:
/// `proc_stat(5)`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CpuTicks {
    pub(crate) all: u64,
    /// Excludes I/O wait and the time stolen by a hypervisor.
    pub(crate) idle: u64,
}

impl CpuTicks {
    pub(crate) fn read() -> Option<Self> {
        let text = files::read_text("/proc/stat".into()).ok()??;
        Self::parse(&text, may_use)
    }

    fn parse(stat: &str, may_use: impl Fn(usize) -> bool) -> Option<Self> {
        let mut sum = Self { all: 0, idle: 0 };
        for line in stat.lines() {
            let mut fields = line.split_whitespace();
            let cpu = fields.next().and_then(|name| name.strip_prefix("cpu")?.parse().ok());
            if !cpu.is_some_and(&may_use) {
                continue;
            }

            // The fields after the eighth are part of the first two.
            let ticks: Vec<u64> =
                fields.take(8).map(|it| it.parse().ok()).collect::<Option<_>>()?;
            sum.all += ticks.iter().sum::<u64>();
            sum.idle += ticks.get(3)?;
        }
        Some(sum)
    }

    /// Returns whether the CPUs were idle for less than a tenth of the time.
    pub(crate) fn were_busy_since(self, before: Self) -> bool {
        self.idle.saturating_sub(before.idle) * 10 < self.all.saturating_sub(before.all)
    }
}

#[cfg(target_os = "linux")]
fn may_use(cpu: usize) -> bool {
    let allowed = nix::sched::sched_getaffinity(nix::unistd::Pid::this());
    allowed.and_then(|allowed| allowed.is_set(cpu)).unwrap_or(true)
}

#[cfg(not(target_os = "linux"))]
fn may_use(_cpu: usize) -> bool {
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idle_cpu_that_this_process_may_not_use_does_not_count() {
        let stat = "cpu  90 0 10 100 0 0 0 0 0 0\n\
                    cpu0 90 0 10 0 0 0 0 0 0 0\n\
                    cpu1 0 0 0 100 0 0 0 0 0 0\n\
                    ctxt 5\n";
        let at_boot = CpuTicks { all: 0, idle: 0 };

        assert!(CpuTicks::parse(stat, |cpu| cpu == 0).unwrap().were_busy_since(at_boot));
        assert!(!CpuTicks::parse(stat, |_| true).unwrap().were_busy_since(at_boot));
    }
}
