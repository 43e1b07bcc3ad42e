//! Tells whether the sessions of a restore work, while no bytes flow: they build an index, or sum
//! up a table.
//!
//! This counts their CPU time, because an index can be built in memory for hours.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_host::{Command, Host as _, procfs};

/// Lists the processes of those sessions, with their parallel workers.
pub(super) const PROCESSES: &str =
    "SELECT pid FROM pg_stat_activity WHERE application_name = 'ennead-restore'";
const LIST_MAX: Duration = Duration::from_secs(20);
/// Hundredths of a second between two looks that count as work. A session that waits uses a little
/// too, to check its connection.
const TICKS_MIN: u64 = 5;

/// The CPU time of each process at the last look.
#[derive(Default)]
pub(super) struct Meter(BTreeMap<u32, u64>);

impl Meter {
    /// Returns whether they have worked since the last look. `list` runs [`PROCESSES`]. If that
    /// fails, for example because no connection is free, the known processes count.
    pub(super) async fn has_advanced(&mut self, list: Command) -> bool {
        let ids: Vec<u32> = match super::host().run_ok(&list.deadline(LIST_MAX)).await {
            Ok(output) => output.stdout_text().lines().filter_map(|it| it.parse().ok()).collect(),
            Err(_) => self.0.keys().copied().collect(),
        };
        self.note(ids.into_iter().filter_map(|id| Some((id, ticks(id)?))).collect())
    }

    fn note(&mut self, now: BTreeMap<u32, u64>) -> bool {
        let since = |(id, ticks): (&u32, &u64)| ticks.saturating_sub(*self.0.get(id).unwrap_or(&0));
        let used: u64 = now.iter().map(since).sum();
        self.0 = now;
        used >= TICKS_MIN
    }
}

fn ticks(id: u32) -> Option<u64> {
    procfs::stat(id).map(|stat| stat.utime + stat.stime)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_lists_the_sessions_that_a_restore_opens() {
        assert!(PROCESSES.contains(&format!("'{}'", crate::partial::sandbox::APPLICATION)));
    }

    #[test]
    fn only_more_than_idling_is_work() {
        let mut meter = Meter::default();
        let mut look = |processes: &[(u32, u64)]| meter.note(processes.iter().copied().collect());

        assert!(look(&[(7, 900), (8, 900)]));
        assert!(!look(&[(7, 901), (8, 901)]), "both wait");
        assert!(look(&[(7, 950)]), "one works, and the other has ended");
        assert!(look(&[(7, 950), (9, 40)]), "a new one works");
        assert!(!look(&[]));
    }
}
