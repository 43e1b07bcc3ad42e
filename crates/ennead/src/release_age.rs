//! Says when this release is old. Nothing else tells an operator of fixes in what it brings.

use ennead_planner::version::OWN;
use jiff::{SignedDuration, Timestamp};

/// The day of this release. For a preview, that of the release before it.
const RELEASED: &str = include_str!("released").trim_ascii();
const SIX_MONTHS: SignedDuration = SignedDuration::from_hours(183 * 24);

/// Returns a warning if this release is more than six months old.
pub(crate) fn warning(now: Timestamp) -> Option<String> {
    (now > released() + SIX_MONTHS).then(|| {
        format!(
            "ennead {OWN} is from {RELEASED}, and security fixes of Kubernetes and of ennead come \
             only with a new version; install the newest, then run `ennead up` and `ennead deploy`"
        )
    })
}

fn released() -> Timestamp {
    format!("{RELEASED}T00:00Z").parse().expect("a test has read the day")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_is_old_after_six_months() {
        let after = |days: i64| warning(released() + SignedDuration::from_hours(24 * days));

        assert_eq!((after(-1), after(180)), (None, None));
        assert!(after(185).unwrap().contains(RELEASED));
    }
}
