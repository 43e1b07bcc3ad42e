//! How busy this machine's processors are.

use crate::files;

/// The time of all processors since the boot, in clock ticks. Source: `proc_stat(5)`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ProcessorTicks {
    pub(crate) all: u64,
    /// Without the time of waiting for disks, and the time that a hypervisor gave to others.
    pub(crate) idle: u64,
}

impl ProcessorTicks {
    pub(crate) fn read() -> Option<Self> {
        let text = files::read_text("/proc/stat".into()).ok()??;
        // The fields after the eighth are part of the first two.
        let fields = text.lines().next()?.split_whitespace().skip(1).take(8);
        let ticks: Vec<u64> = fields.map(|field| field.parse().ok()).collect::<Option<_>>()?;
        Some(Self { all: ticks.iter().sum(), idle: *ticks.get(3)? })
    }

    /// Returns whether the processors were idle for less than a tenth of the time.
    pub(crate) fn were_busy_since(self, before: Self) -> bool {
        self.idle.saturating_sub(before.idle) * 10 < self.all.saturating_sub(before.all)
    }
}
