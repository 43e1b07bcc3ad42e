//! Decides whether a run passed.

use std::time::Duration;

use serde::Serialize;

use crate::checker::Measured;

/// Pass or fail, with every reason to fail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Verdict {
    /// Whether the run passed.
    pub passed: bool,
    /// One line for each reason to fail; empty if it passed.
    pub reasons: Vec<String>,
}

impl Verdict {
    /// Creates a verdict: a pass if there are no reasons to fail.
    pub fn of(reasons: Vec<String>) -> Self {
        Self { passed: reasons.is_empty(), reasons }
    }

    /// Returns `pass` or `fail`.
    pub fn word(&self) -> &'static str {
        if self.passed { "pass" } else { "fail" }
    }
}

/// Returns why the measurements fail a run: writes stopped for longer than the limit, an
/// acknowledged write is lost, or the measurement is not sound.
pub fn judge(measured: &Measured, rto_limit: Duration) -> Vec<String> {
    let mut reasons = Vec::new();
    let mut fail_if = |condition: bool, reason: String| {
        if condition {
            reasons.push(reason);
        }
    };

    let rto_limit_us = u64::try_from(rto_limit.as_micros()).unwrap_or(u64::MAX);
    fail_if(
        measured.rto_us > rto_limit_us,
        format!(
            "no write was acknowledged for {}, the limit is {}",
            seconds(measured.rto_us),
            seconds(rto_limit_us)
        ),
    );
    fail_if(
        !measured.lost.is_empty(),
        format!(
            "{} of {} acknowledged writes are lost; the first is id {}",
            measured.lost.len(),
            measured.acknowledged,
            measured.lost.iter().next().unwrap_or(0)
        ),
    );
    fail_if(
        !measured.by_former_primary.is_empty(),
        "two primaries accepted writes at the same time".to_owned(),
    );
    fail_if(
        measured.acknowledged == 0,
        "no write was ever acknowledged, so nothing was measured".to_owned(),
    );

    fail_if(
        !measured.whole || measured.unheard > 0,
        format!(
            "the probe's report is incomplete ({} acknowledged writes are missing), so nothing is proven",
            measured.unheard
        ),
    );
    let untrustworthy = [
        (&measured.duplicates, "were acknowledged twice"),
        (&measured.refused_kept, "were refused and are in the table"),
        (&measured.strangers, "are in the table and were never written"),
    ];
    for (ids, what) in untrustworthy {
        fail_if(!ids.is_empty(), format!("{} ids {what}: the measurement is not sound", ids.len()));
    }
    reasons
}

/// Formats microseconds as seconds: `22.75 s`.
pub fn seconds(micros: u64) -> String {
    let hundredths = micros.saturating_add(5_000) / 10_000;
    format!("{}.{:02} s", hundredths / 100, hundredths % 100)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn good() -> Measured {
        Measured { rto_us: 1_000_000, acknowledged: 9, whole: true, ..Measured::default() }
    }

    const LIMIT: Duration = Duration::from_secs(28);

    #[test]
    fn each_exceeded_limit_fails_the_run() {
        assert!(judge(&good(), LIMIT).is_empty());

        let one: ennead_node::drill_client::IdRanges = [4].into_iter().collect();
        let bad = [
            Measured { rto_us: 28_000_001, ..good() },
            Measured { lost: one.clone(), ..good() },
            Measured { acknowledged: 0, ..good() },
            Measured { whole: false, ..good() },
            Measured { unheard: 1, ..good() },
            Measured { by_former_primary: one.clone(), ..good() },
            Measured { duplicates: one.clone(), ..good() },
            Measured { refused_kept: one.clone(), ..good() },
            Measured { strangers: one, ..good() },
        ];
        for measured in bad {
            assert_eq!(judge(&measured, LIMIT).len(), 1, "{measured:?}");
        }
    }

    #[test]
    fn seconds_are_rounded_to_hundredths() {
        assert_eq!(seconds(22_754_999), "22.75 s");
        assert_eq!(seconds(999_999), "1.00 s");
        assert_eq!(seconds(4_000), "0.00 s");
    }
}
