//! Decides which endpoint to use first.

/// Pause before the nearest endpoint, the first in the list, is tried again. Estimate: an etcd
/// member is back within seconds of a restart, and a read that starts at a dead one only loses the
/// hedging delay.
const RETURN_AFTER_MS: u64 = 10_000;

/// Prefers one endpoint until another answers in its place. From time to time, the first in the
/// list is tried again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Preference {
    count: usize,
    preferred: usize,
    left_at_ms: u64,
}

impl Preference {
    /// Starts with the first of `count` endpoints.
    pub(crate) fn new(count: usize) -> Self {
        Self { count, preferred: 0, left_at_ms: 0 }
    }

    /// Returns the order of endpoints for a write.
    pub(crate) fn for_writing(&self) -> Vec<usize> {
        self.beginning_with(self.preferred)
    }

    /// Returns the order of endpoints for a read. From time to time, the nearest one comes first.
    pub(crate) fn for_reading(&mut self, now_ms: u64) -> Vec<usize> {
        if self.preferred != 0 && now_ms.saturating_sub(self.left_at_ms) >= RETURN_AFTER_MS {
            self.left_at_ms = now_ms;
            return self.beginning_with(0);
        }
        self.beginning_with(self.preferred)
    }

    /// Records that this endpoint answered before all others.
    pub(crate) fn answered(&mut self, index: usize, now_ms: u64) {
        if self.preferred == 0 && index != 0 {
            self.left_at_ms = now_ms;
        }
        self.preferred = index;
    }

    /// Records that this endpoint failed. If it was the preferred one, the next one is preferred
    /// from then on.
    pub(crate) fn failed(&mut self, index: usize, now_ms: u64) {
        if index == self.preferred {
            let next = index.saturating_add(1);
            self.answered(if next < self.count { next } else { 0 }, now_ms);
        }
    }

    fn beginning_with(&self, first: usize) -> Vec<usize> {
        (first..self.count).chain(0..first).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failed_endpoint_is_left_and_the_nearest_is_tried_again() {
        let mut preference = Preference::new(3);
        assert_eq!(preference.for_reading(0), [0, 1, 2]);

        preference.failed(0, 100);
        assert_eq!(preference.for_writing(), [1, 2, 0]);
        preference.failed(0, 150);
        assert_eq!(
            preference.for_writing(),
            [1, 2, 0],
            "one that is not preferred changes nothing"
        );

        assert_eq!(preference.for_reading(9_000), [1, 2, 0]);
        assert_eq!(preference.for_reading(10_100), [0, 1, 2]);
        assert_eq!(preference.for_reading(10_200), [1, 2, 0], "once, until it answers");

        preference.answered(0, 10_300);
        assert_eq!(preference.for_reading(10_400), [0, 1, 2]);

        preference.failed(0, 10_500);
        preference.failed(1, 10_600);
        preference.failed(2, 10_700);
        assert_eq!(preference.for_writing(), [0, 1, 2]);
    }
}
