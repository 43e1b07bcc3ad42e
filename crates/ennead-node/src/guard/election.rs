//! Decides which guard leads: the one whose lease holds the election key. Pure; [`super::daemon`]
//! sends the requests to etcd.
//!
//! Each guard has one lease, which it renews after a third of the TTL. Its vote is attached to the
//! lease, and so is the election key if it leads. The term is the revision at which the election
//! key was created, so any read of the key tells a guard whether it leads.

use ennead_guard::{LeaseId, Term};

use super::cluster::Elected;
use crate::etcd::Renewal;

/// The next request for the lease.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Upkeep {
    /// Grant a new lease.
    Grant {
        /// TTL in seconds.
        ttl_s: u64,
    },
    Renew(LeaseId),
}

/// A guard's part in the election.
#[derive(Debug, Clone)]
pub(crate) struct Election {
    ttl_s: u64,
    lease: Option<Held>,
    term: Option<Term>,
    upkeep_at_ms: u64,
    upkeep_asked: bool,
    campaign_asked: bool,
    vacant_since_ms: Option<u64>,
    /// Newest known revision of the store. Older reads are ignored.
    revision: u64,
}

#[derive(Debug, Clone, Copy)]
struct Held {
    id: LeaseId,
    until_ms: u64,
}

impl Election {
    /// Starts without a lease.
    pub(crate) fn new(ttl_s: u64) -> Self {
        Self {
            ttl_s,
            lease: None,
            term: None,
            upkeep_at_ms: 0,
            upkeep_asked: false,
            campaign_asked: false,
            vacant_since_ms: None,
            revision: 0,
        }
    }

    /// Returns the guard's own lease.
    pub(crate) fn lease(&self) -> Option<LeaseId> {
        self.lease.map(|held| held.id)
    }

    /// Returns this guard's term and when it ends, if it leads.
    pub(crate) fn leadership(&self) -> Option<(Term, u64)> {
        Some((self.term?, self.lease?.until_ms))
    }

    /// Returns the next request for the lease, if one is due. Only one is in flight at a time.
    pub(crate) fn upkeep(&mut self, now_ms: u64) -> Option<Upkeep> {
        if self.upkeep_asked || now_ms < self.upkeep_at_ms {
            return None;
        }

        self.upkeep_asked = true;
        Some(match self.lease {
            None => Upkeep::Grant { ttl_s: self.ttl_s },
            Some(held) => Upkeep::Renew(held.id),
        })
    }

    /// Makes the next renewal due at once, so that enough of the lease is left for a fence.
    pub(crate) fn renew_now(&mut self, now_ms: u64) {
        self.upkeep_at_ms = self.upkeep_at_ms.min(now_ms);
    }

    /// Takes the answer to a grant that was sent at `sent_ms`; `None` if there was no answer.
    pub(crate) fn granted(&mut self, sent_ms: u64, answer: Option<(LeaseId, u64)>) {
        self.upkeep_asked = false;
        let Some((id, ttl_s)) = answer else { return self.retry_upkeep(sent_ms) };
        self.hold(id, sent_ms, ttl_s);
    }

    /// Takes the answer to a renewal that was sent at `sent_ms`; `None` if there was no answer.
    pub(crate) fn renewed(&mut self, sent_ms: u64, lease: LeaseId, answer: Option<Renewal>) {
        self.upkeep_asked = false;
        match answer {
            Some(Renewal::Lasts { ttl_s }) if self.lease() == Some(lease) => {
                self.hold(lease, sent_ms, ttl_s);
            }
            Some(Renewal::Gone) if self.lease() == Some(lease) => {
                self.lease = None;
                self.term = None;
                self.upkeep_at_ms = 0;
            }
            _ => self.retry_upkeep(sent_ms),
        }
    }

    /// Records that the lease lasts for `ttl_s` from `sent_ms`, and schedules its renewal.
    fn hold(&mut self, id: LeaseId, sent_ms: u64, ttl_s: u64) {
        let ttl_ms = ttl_s.saturating_mul(1_000);
        let until_ms = sent_ms.saturating_add(ttl_ms);
        let before = self.lease.filter(|held| held.id == id).map_or(0, |held| held.until_ms);
        self.lease = Some(Held { id, until_ms: until_ms.max(before) });
        self.upkeep_at_ms = sent_ms.saturating_add(ttl_ms / 3);
    }

    /// If a request is not answered, the next one is sent after a tenth of the TTL.
    fn retry_upkeep(&mut self, sent_ms: u64) {
        self.upkeep_at_ms = sent_ms.saturating_add(self.ttl_s.saturating_mul(100));
    }

    /// Takes a read of the election key at a revision of the store.
    pub(crate) fn seen(&mut self, now_ms: u64, revision: u64, elected: Option<Elected>) {
        if revision < self.revision {
            return;
        }
        self.revision = revision;

        self.term = match elected {
            Some(elected) if Some(elected.lease) == self.lease() => Some(Term(elected.created)),
            _ => None,
        };
        self.vacant_since_ms = match elected {
            None => Some(self.vacant_since_ms.unwrap_or(now_ms)),
            Some(_) => None,
        };
    }

    /// Returns the lease to campaign with, if nobody leads.
    ///
    /// A guard on the primary's own node could not fence that node, and would die with it. So it
    /// waits for two TTLs, to let any other guard go first.
    pub(crate) fn campaign(&mut self, now_ms: u64, is_on_primary: bool) -> Option<LeaseId> {
        let lease = self.lease()?;
        let since_ms = self.vacant_since_ms?;
        let patience_ms = if is_on_primary { self.ttl_s.saturating_mul(2_000) } else { 0 };
        if self.campaign_asked || now_ms.saturating_sub(since_ms) < patience_ms {
            return None;
        }

        self.campaign_asked = true;
        Some(lease)
    }

    /// Returns the term to give up in favour of another guard, if this one leads.
    pub(crate) fn resign(&mut self) -> Option<Term> {
        if self.campaign_asked {
            return None;
        }

        let term = self.term?;
        self.campaign_asked = true;
        Some(term)
    }

    /// Takes the result of a campaign or resignation: the revision, and the election key at that
    /// revision. `None` if the store did not answer; then a later read decides.
    pub(crate) fn campaigned(&mut self, now_ms: u64, answer: Option<(u64, Option<Elected>)>) {
        self.campaign_asked = false;
        if let Some((revision, elected)) = answer {
            self.seen(now_ms, revision, elected);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: LeaseId = LeaseId(7);

    const fn elected(created: u64, lease: LeaseId) -> Elected {
        Elected { created, lease }
    }

    fn with_lease() -> Election {
        let mut election = Election::new(3);
        assert_eq!(election.upkeep(0), Some(Upkeep::Grant { ttl_s: 3 }));
        assert_eq!(election.upkeep(0), None, "one at a time");
        election.granted(100, Some((OWN, 3)));
        election
    }

    #[test]
    fn leadership_lasts_from_the_sending_of_the_renewal() {
        let mut election = with_lease();

        election.seen(200, 10, None);
        assert_eq!(election.campaign(200, false), Some(OWN));
        assert_eq!(election.campaign(200, false), None, "one at a time");
        election.campaigned(300, Some((11, Some(elected(11, OWN)))));
        assert_eq!(election.leadership(), Some((Term(11), 3_100)));

        assert_eq!(election.upkeep(1_099), None);
        assert_eq!(election.upkeep(1_100), Some(Upkeep::Renew(OWN)));
        election.renewed(1_100, OWN, Some(Renewal::Lasts { ttl_s: 3 }));
        assert_eq!(election.leadership(), Some((Term(11), 4_100)));

        assert_eq!(election.upkeep(1_200), None);
        election.renew_now(1_200);
        assert_eq!(election.upkeep(1_200), Some(Upkeep::Renew(OWN)));
    }

    #[test]
    fn a_lost_answer_to_a_campaign_is_found_by_the_next_read() {
        let mut election = with_lease();
        election.seen(200, 10, None);
        election.campaign(200, false).unwrap();
        election.campaigned(1_200, None);
        assert_eq!(election.leadership(), None);

        election.seen(1_300, 12, Some(elected(11, OWN)));
        assert_eq!(election.leadership(), Some((Term(11), 3_100)));
    }

    #[test]
    fn a_read_from_before_the_election_does_not_end_the_leadership() {
        let mut election = with_lease();
        election.campaigned(300, Some((11, Some(elected(11, OWN)))));
        election.seen(310, 10, None);
        assert!(election.leadership().is_some());

        election.seen(320, 12, None);
        assert_eq!(election.leadership(), None, "and one from after it does");
    }

    #[test]
    fn another_guards_key_and_an_expired_lease_end_the_leadership() {
        let mut election = with_lease();
        election.campaigned(300, Some((11, Some(elected(11, OWN)))));
        election.seen(400, 13, Some(elected(13, LeaseId(8))));
        assert_eq!(election.leadership(), None);

        election.seen(500, 14, Some(elected(14, OWN)));
        assert!(election.leadership().is_some());

        election.upkeep(1_200).unwrap();
        election.renewed(1_200, OWN, Some(Renewal::Gone));
        assert_eq!((election.leadership(), election.lease()), (None, None));
        assert_eq!(election.upkeep(1_201), Some(Upkeep::Grant { ttl_s: 3 }));
    }

    #[test]
    fn after_silence_the_renewal_is_retried_soon_and_leadership_is_not_extended() {
        let mut election = with_lease();
        election.campaigned(300, Some((11, Some(elected(11, OWN)))));
        election.upkeep(1_100).unwrap();
        election.renewed(1_100, OWN, None);

        assert_eq!(election.leadership(), Some((Term(11), 3_100)));
        assert_eq!(election.upkeep(1_399), None);
        assert_eq!(election.upkeep(1_400), Some(Upkeep::Renew(OWN)));
    }

    #[test]
    fn the_guard_on_the_primarys_node_resigns_and_lets_others_go_first() {
        let mut election = with_lease();
        election.seen(900, 9, Some(elected(9, OWN)));
        assert_eq!(election.resign(), Some(Term(9)));
        assert_eq!(election.resign(), None, "one at a time");

        election.campaigned(1_000, Some((10, None)));
        assert_eq!((election.leadership(), election.resign()), (None, None));
        assert_eq!(election.campaign(6_999, true), None);
        assert_eq!(election.campaign(7_000, true), Some(OWN));
    }
}
