//! How long certificates are valid, and when they are renewed.

use std::time::Duration;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

const DAY: Duration = Duration::from_hours(24);

/// Lifetime of a CA. Long, because replacing it changes every node three times. An estimate of how
/// long a platform may run without maintenance, not a number from a standard.
pub(super) const AUTHORITY_LIFE: Duration = DAY.saturating_mul(3650);

/// How long before its expiry a CA is reported. An estimate: replacing it takes three phases of an
/// hour each; the rest is for an operator who checks once a quarter.
pub(super) const AUTHORITY_NOTICE: Duration = DAY.saturating_mul(180);

/// Lifetime of a leaf certificate: the former maximum of public CAs (398 days). Only `ennead up`
/// renews, and a platform must not fail because nobody ran it for a few months.
pub(super) const LEAF_LIFE: Duration = DAY.saturating_mul(398);

/// `ennead up` renews a leaf certificate after a third of its lifetime. If a platform is changed a
/// few times a year, no certificate comes close to its expiry.
const RENEWALS_PER_LIFE: i32 = 3;

/// How long before its expiry a leaf certificate is reported.
pub(super) const LEAF_NOTICE: Duration = DAY.saturating_mul(60);

/// How far in the past a new certificate's validity begins, so that a node whose clock is slow
/// accepts it.
pub(super) const CLOCK_TOLERANCE: Duration = Duration::from_hours(1);

/// The validity of a certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Life {
    /// It is invalid before this time.
    pub not_before: Timestamp,
    /// It is invalid after this time.
    pub not_after: Timestamp,
}

impl Life {
    /// Returns when it is due for renewal: after a third of its lifetime.
    pub fn renew_at(self) -> Timestamp {
        self.not_before + self.not_after.duration_since(self.not_before) / RENEWALS_PER_LIFE
    }

    /// Returns whether it is due for renewal. Also true if it is not valid yet, because the clock
    /// was wrong when it was issued.
    pub fn is_due(self, now: Timestamp) -> bool {
        now < self.not_before || now >= self.renew_at()
    }

    /// Returns the whole days that are left; negative if it has expired.
    pub fn days_left(self, now: Timestamp) -> i64 {
        let seconds = self.not_after.duration_since(now).as_secs();
        seconds.div_euclid(24 * 60 * 60)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_certificate_is_due_after_a_third_of_its_lifetime() {
        let begin: Timestamp = "2026-11-01T00:00:00Z".parse().unwrap();
        let life = Life { not_before: begin, not_after: begin + LEAF_LIFE };
        let day = |days: u32| begin + DAY * days;

        assert!(!life.is_due(begin) && !life.is_due(day(132)) && life.is_due(day(133)));
        assert!(life.is_due(begin - DAY), "it has not begun");

        assert_eq!(life.days_left(day(388)), 10);
        assert_eq!(life.days_left(day(397) + Duration::from_hours(1)), 0);
        assert_eq!(life.days_left(day(398) + Duration::from_hours(1)), -1);
    }
}
