//! Decides which sites can serve users, and which addresses a DNS record should have. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use super::config::Record;

/// Consecutive failed checks after which a site counts as lost.
const LOST_AFTER: i32 = 3;
/// Consecutive successful checks after which a lost site counts as back: one minute.
const BACK_AFTER: i32 = 12;

/// The last checks of each address: a positive number of consecutive successes, or a negative
/// number of failures.
#[derive(Debug, Default)]
pub(super) struct Sites {
    checks: BTreeMap<Ipv4Addr, i32>,
}

impl Sites {
    /// Counts a check. Returns whether the site counts as lost, or as working, from this check on.
    pub(super) fn note(&mut self, address: Ipv4Addr, answered: bool) -> bool {
        let count = self.checks.entry(address).or_default();
        *count = if answered { (*count).max(0) + 1 } else { (*count).min(0) - 1 };
        *count == -LOST_AFTER || *count == BACK_AFTER
    }

    /// Returns the checks in which every address that the project no longer rents counts as lost.
    /// A node with old settings still checks it, but a stranger may be answering there.
    pub(super) fn among(&self, rented: &BTreeSet<Ipv4Addr>) -> Self {
        let mut checks = self.checks.clone();
        for (address, count) in &mut checks {
            if !rented.contains(address) {
                *count = -LOST_AFTER;
            }
        }
        Self { checks }
    }

    /// Returns the addresses that a record should have: without those of lost sites, and with those
    /// of sites that are back. Addresses that are not checked stay, and the last address is never
    /// removed. Those that planned work has `withdrawn` come back only if no other address works. A
    /// preferred address that works is the only one.
    pub(super) fn wanted(
        &self,
        record: &Record,
        current: &BTreeSet<Ipv4Addr>,
        withdrawn: &BTreeSet<Ipv4Addr>,
    ) -> BTreeSet<Ipv4Addr> {
        let count = |address: &Ipv4Addr| self.checks.get(address).copied().unwrap_or(0);
        let preferred = record.preferred.filter(|it| !withdrawn.contains(it));
        if let Some(address) = preferred.filter(|it| count(it) >= BACK_AFTER) {
            return BTreeSet::from([address]);
        }

        let mut wanted = current.clone();
        wanted.retain(|address| count(address) > -LOST_AFTER);
        // If no address is left, users cannot wait a minute for proof that another one works.
        let proof = if wanted.is_empty() { 1 } else { BACK_AFTER };
        // One failed check of the preferred address must not bring the others back.
        if !preferred.is_some_and(|it| wanted.contains(&it)) {
            wanted.extend(record.addresses.iter().filter(|address| count(address) >= proof));
        }

        if !wanted.is_subset(withdrawn) {
            wanted.retain(|address| current.contains(address) || !withdrawn.contains(address));
        }
        if wanted.is_empty() { current.clone() } else { wanted }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NONE: BTreeSet<Ipv4Addr> = BTreeSet::new();
    const A: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);
    const B: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 2);

    fn record(preferred: Option<Ipv4Addr>) -> Record {
        Record { name: "app.example.com".to_owned(), addresses: vec![A, B], preferred }
    }

    #[test]
    fn other_sites_are_named_only_while_the_preferred_one_is_lost_or_withdrawn() {
        let wanted = |[a, b]: [i32; 2], current: &[Ipv4Addr], withdrawn: &[Ipv4Addr]| {
            let [current, withdrawn] = [current, withdrawn].map(|it| it.iter().copied().collect());
            let sites = Sites { checks: [(A, a), (B, b)].into() };
            Vec::from_iter(sites.wanted(&record(Some(A)), &current, &withdrawn))
        };

        assert_eq!(wanted([BACK_AFTER, BACK_AFTER], &[A, B], &[]), [A]);
        assert_eq!(wanted([-1, BACK_AFTER], &[A], &[]), [A]);
        assert_eq!(wanted([-LOST_AFTER, LOST_AFTER], &[A], &[]), [B], "also with a new leader");
        assert_eq!(wanted([BACK_AFTER - 1, BACK_AFTER], &[B], &[]), [B]);
        assert_eq!(wanted([BACK_AFTER, BACK_AFTER], &[B], &[A]), [B]);
        assert_eq!(wanted([BACK_AFTER, -LOST_AFTER], &[B], &[A]), [A]);
    }

    #[test]
    fn a_released_address_does_not_come_back_when_a_stranger_answers_there() {
        let [a, b] = [A, B];
        let (only_a, both) = (BTreeSet::from([a]), BTreeSet::from([a, b]));
        let sites = Sites { checks: [(a, BACK_AFTER), (b, BACK_AFTER)].into() };
        assert_eq!(sites.among(&both).wanted(&record(None), &only_a, &NONE), both);
        assert_eq!(sites.among(&only_a).wanted(&record(None), &only_a, &NONE), only_a);
    }

    #[test]
    fn a_withdrawn_address_comes_back_only_if_no_other_works() {
        let [a, b] = [A, B];
        let (only_a, only_b) = (BTreeSet::from([a]), BTreeSet::from([b]));
        let mut sites = Sites { checks: [(a, BACK_AFTER), (b, BACK_AFTER)].into() };
        assert_eq!(sites.wanted(&record(None), &only_a, &only_b), only_a);

        sites.checks.insert(a, -LOST_AFTER);
        assert_eq!(sites.wanted(&record(None), &only_a, &only_b), only_b);
    }

    #[test]
    fn a_lost_site_is_removed_and_restored_later_and_the_last_one_stays() {
        let [a, b] = [A, B];
        let both = BTreeSet::from([a, b]);
        let mut sites = Sites::default();
        let note_times = |sites: &mut Sites, address, answered, times| {
            (0..times).map(|_| sites.note(address, answered)).filter(|changed| *changed).count()
        };

        assert_eq!(note_times(&mut sites, b, false, 2), 0);
        assert_eq!(sites.wanted(&record(None), &both, &NONE), both);
        assert_eq!(note_times(&mut sites, b, false, 1), 1);
        assert_eq!(sites.wanted(&record(None), &both, &NONE), BTreeSet::from([a]));

        note_times(&mut sites, b, true, 11);
        assert_eq!(sites.wanted(&record(None), &BTreeSet::from([a]), &NONE), BTreeSet::from([a]));
        assert_eq!(note_times(&mut sites, b, true, 1), 1);
        assert_eq!(sites.wanted(&record(None), &BTreeSet::from([a]), &NONE), both);

        note_times(&mut sites, a, false, 3);
        note_times(&mut sites, b, false, 3);
        assert_eq!(sites.wanted(&record(None), &both, &NONE), both, "a record is never emptied");
    }
}
