//! The rule for a death, case by case, and the age of votes.

use ennead_model::SiteName;

use super::*;
use crate::words::ServerId;

const SILENT: Verdict = Verdict::Silent { for_ms: 1_500 };
const LONG_SILENT: Verdict = Verdict::Silent { for_ms: 6_000 };

fn name(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

fn site(text: &str) -> Domain {
    Domain::Site(SiteName::new(text).unwrap())
}

fn ballot(observer: &str, domain: &str, verdict: Verdict) -> Ballot {
    Ballot { observer: name(observer), domain: site(domain), in_majority: true, verdict }
}

fn outside(mut ballot: Ballot) -> Ballot {
    ballot.in_majority = false;
    ballot
}

/// Decides about `p`, which is in site east.
fn decide(ballots: &[Ballot]) -> Decision {
    let watched = Watched { server: ServerId(1), domain: site("east") };
    is_dead(&name("p"), &watched, ballots, &Timing::default())
}

fn found_dead(ballots: &[Ballot]) -> bool {
    matches!(decide(ballots), Decision::Dead(_))
}

#[test]
fn two_witnesses_in_two_domains_are_enough() {
    assert!(found_dead(&[ballot("a", "east", SILENT), ballot("b", "west", SILENT)]));
}

#[test]
fn one_vote_from_the_majority_that_reaches_it_prevents_the_decision() {
    let ballots = [
        ballot("a", "east", SILENT),
        ballot("b", "west", SILENT),
        ballot("c", "west", Verdict::Alive),
    ];
    assert_eq!(decide(&ballots), Decision::Alive([name("c")].into()));
}

#[test]
fn votes_from_outside_the_majority_do_not_count() {
    let ballots = [ballot("a", "east", SILENT), outside(ballot("b", "west", SILENT))];
    assert!(matches!(decide(&ballots), Decision::Undecided(Doubt::FewWitnesses(_))));

    let ballots = [
        ballot("a", "east", SILENT),
        ballot("b", "west", SILENT),
        outside(ballot("c", "west", Verdict::Alive)),
    ];
    assert!(found_dead(&ballots));
}

#[test]
fn a_single_witness_is_never_enough_and_the_node_itself_does_not_count() {
    assert!(!found_dead(&[ballot("a", "west", LONG_SILENT)]));
    let ballots = [ballot("a", "west", LONG_SILENT), ballot("p", "east", LONG_SILENT)];
    assert!(!found_dead(&ballots));
    assert!(!found_dead(&[]));
}

#[test]
fn witnesses_in_the_nodes_own_domain_are_never_enough() {
    let ballots = [ballot("a", "east", LONG_SILENT), ballot("b", "east", LONG_SILENT)];
    assert_eq!(decide(&ballots), Decision::Undecided(Doubt::OneDomain(site("east"))));
}

#[test]
fn a_lost_site_is_detected_from_the_other_one_after_a_longer_silence() {
    let cut = outside(ballot("e", "east", Verdict::Alive));
    let soon = [cut.clone(), ballot("a", "west", SILENT), ballot("b", "west", LONG_SILENT)];
    let doubt = Doubt::DomainMayReturn { left_ms: 500 };
    assert_eq!(decide(&soon), Decision::Undecided(doubt));

    let late = [cut, ballot("a", "west", LONG_SILENT), ballot("b", "west", LONG_SILENT)];
    assert!(found_dead(&late));
}

#[test]
fn an_observer_in_the_nodes_domain_without_an_opinion_still_prevents_the_exception() {
    let ballots = [
        ballot("e", "east", Verdict::Unknown),
        ballot("a", "west", LONG_SILENT),
        ballot("b", "west", LONG_SILENT),
    ];
    assert!(!found_dead(&ballots));
}

#[test]
fn a_suspicion_delays_the_decision() {
    let ballots = [
        ballot("a", "east", SILENT),
        ballot("b", "west", SILENT),
        ballot("c", "west", Verdict::Suspect),
    ];
    assert_eq!(decide(&ballots), Decision::Undecided(Doubt::Suspected([name("c")].into())));
}

fn vote(number: u64) -> Vec<Vote> {
    let verdicts = [(name("p"), SILENT)].into();
    vec![Vote { observer: name("a"), number, in_majority: true, verdicts }]
}

fn counts(book: &VoteBook, now_ms: u64) -> bool {
    let observers = [(name("a"), site("east"))].into();
    let ballots = book.ballots(&name("p"), now_ms, &observers, &Timing::default());
    ballots.iter().any(|ballot| ballot.in_majority)
}

#[test]
fn a_vote_counts_from_its_first_change_until_it_is_old() {
    let mut book = VoteBook::default();
    book.read(1_000, vote(7));
    assert!(!counts(&book, 1_000), "the first read does not show its age");

    book.read(1_300, vote(7));
    assert!(!counts(&book, 1_300), "it did not change");

    book.read(1_600, vote(8));
    assert!(counts(&book, 1_600));
    assert!(counts(&book, 4_300), "born after 1300, so at most 3000 old");
    assert!(!counts(&book, 4_301));

    book.read(4_400, vote(8));
    assert!(!counts(&book, 4_400), "reading it again does not make it younger");
}

#[test]
fn a_vote_that_is_gone_does_not_count() {
    let mut book = VoteBook::default();
    book.read(1_000, vote(7));
    book.read(1_300, vote(8));
    book.read(1_600, Vec::new());
    assert!(!counts(&book, 1_600));
}

#[test]
fn a_vote_that_prevents_a_fence_counts_as_long_as_it_exists() {
    let mut votes = vote(7);
    votes[0].verdicts.insert(name("p"), Verdict::Alive);
    let mut book = VoteBook::default();
    book.read(1_000, votes);
    assert!(counts(&book, 1_000) && counts(&book, 1_000_000));

    book.unheard.insert(name("a"));
    assert!(!counts(&book, 1_000), "unless its observer is not heard, and does not repeat it");
}
