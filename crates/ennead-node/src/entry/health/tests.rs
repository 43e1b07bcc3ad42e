//! The rules of one load balancer. `crate::tests` tests several together.

use super::Health::{Alone, Good, Impaired, Isolated, Offline};
use super::*;

/// Keepalived needs several rounds to elect a node that has yielded.
#[test]
fn the_last_load_balancer_can_be_elected_even_if_it_is_isolated() {
    let mut tracker = HealthTracker::default();
    for (peer, yields) in [(Good, true), (Health::Unknown, false)] {
        for _ in 0..10 {
            tracker.round(Isolated, &[peer], false, false);
        }
        assert_eq!(tracker.yields(), yields, "beside a peer that is {peer:?}");
    }
}

#[test]
fn only_lasting_isolation_closes_and_never_the_last_site() {
    for (found, rounds, other_site_serves, closes) in [
        (Isolated, 5, true, true),
        (Isolated, 4, true, false),
        (Isolated, 99, false, false),
        (Alone, 3, true, true),
        (Alone, 2, true, false),
        (Alone, 99, false, false),
        (Impaired, 99, true, false),
        (Offline, 99, true, false),
    ] {
        let mut tracker = HealthTracker::default();
        for _ in 0..rounds {
            tracker.round(found, &[], other_site_serves, true);
        }
        assert_eq!(tracker.report(true).is_closed, closes, "{found:?} for {rounds} rounds");
        tracker.round(Good, &[], other_site_serves, true);
        assert!(!tracker.report(true).is_closed);
    }
}

#[test]
fn a_dead_masters_claim_does_not_delay_the_next() {
    let claim = Report { claims: true, ..Report::default() };
    assert!(!claim.opposes(Duration::from_secs(2), Duration::ZERO));
    assert!(claim.opposes(Duration::from_secs(2), Duration::from_secs(9)), "one probe was lost");
}
