//! Limits the lines of each application, so that a flood delays nobody else's.

use std::collections::BTreeMap;

use ennead_components::kubelet::LOG_LINES_PER_S;

/// How many seconds' worth of lines may come at once.
const BURST_S: u64 = 20;
/// What one line costs, so that a millisecond earns a whole number.
const COST: u64 = 1_000;

#[derive(Default)]
struct Account {
    /// What it has used of its burst.
    spent: u64,
    /// When its last line was written, by the line's own time: lines that have waited in a file,
    /// as after a restart, are no flood.
    last_ms: i64,
    dropped: u64,
}

#[derive(Default)]
pub(super) struct Limits(BTreeMap<String, Account>);

impl Limits {
    /// Returns whether to keep a line.
    pub(super) fn admit(&mut self, app: &str, at_ms: i64) -> bool {
        if !self.0.contains_key(app) {
            self.0.insert(app.to_owned(), Account::default());
        }
        let Some(account) = self.0.get_mut(app) else { return true };

        let passed_ms = u64::try_from(at_ms.saturating_sub(account.last_ms)).unwrap_or(0);
        account.spent = account.spent.saturating_sub(passed_ms.saturating_mul(LOG_LINES_PER_S));
        // Replicas' files are read in turns. A clock that is set back must not stop all lines.
        if passed_ms > 0 || account.last_ms.abs_diff(at_ms) > BURST_S * 1_000 {
            account.last_ms = at_ms;
        }

        let is_admitted = account.spent + COST <= BURST_S * LOG_LINES_PER_S * COST;
        if is_admitted {
            account.spent += COST;
        } else {
            account.dropped += 1;
        }
        is_admitted
    }

    /// Returns how many lines each application has lost since this process started, if any.
    pub(super) fn dropped(&self) -> BTreeMap<String, u64> {
        let flooding = self.0.iter().filter(|(_, account)| account.dropped > 0);
        flooding.map(|(app, account)| (app.clone(), account.dropped)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_loses_only_its_own_lines_and_they_are_counted() {
        let (mut limits, mut kept) = (Limits::default(), 0);
        for at_ms in 1..=30_000 {
            kept += (0..15).filter(|_| limits.admit("loud", at_ms)).count() as u64;
            assert!(at_ms % 1_000 > 0 || limits.admit("quiet", at_ms));
        }

        assert_eq!(kept.div_ceil(LOG_LINES_PER_S), BURST_S + 30);
        assert_eq!(limits.dropped(), [("loud".to_owned(), 450_000 - kept)].into());
        assert!(limits.admit("loud", 31_000));
    }
}
