//! Simulates a site with two load balancers, in rounds. The first one has the address.

use super::Fitness::{Alone, Good, Impaired, Isolated, Offline};
use super::*;

#[derive(Debug, Clone, Copy, PartialEq)]
enum Fault {
    PrivateCut,
    /// It receives nothing from the private network.
    Deaf,
    /// It sends nothing to the private network.
    Mute,
    /// It receives nothing from other servers, on either network.
    OneWay,
    /// The same on a node that runs a replica of an application.
    OneWayWithReplica,
    PublicCut,
    Loss,
    StalledDisk,
    Frozen,
}
use Fault::{
    Deaf, Frozen, Loss, Mute, OneWay, OneWayWithReplica, PrivateCut, PublicCut, StalledDisk,
};

type Faults = [(usize, Fault)];

fn has(faults: &Faults, node: usize, any: &[Fault]) -> bool {
    any.iter().any(|fault| faults.contains(&(node, *fault)))
}

fn found(faults: &Faults, node: usize) -> Fitness {
    let causes: [(&[Fault], _); 4] = [
        (&[PublicCut], Offline),
        (&[OneWay], Alone),
        (&[PrivateCut, Deaf, Mute, OneWayWithReplica], Isolated),
        (&[Loss], Impaired),
    ];
    causes.iter().find(|(any, _)| has(faults, node, any)).map_or(Good, |it| it.1)
}

#[derive(Default)]
struct Site {
    judges: [Judge; 2],
    /// For how many rounds each has been Keepalived's master.
    elected: [u32; 2],
    /// What each has last heard from the other, and how many rounds ago.
    heard: [(Report, u32); 2],
    holder: usize,
    moves: u32,
}

impl Site {
    fn new() -> Self {
        let mut site = Self::default();
        site.run(&[], 10);
        site
    }

    fn run(&mut self, faults: &Faults, rounds: u32) {
        for round in 0..rounds {
            self.step(faults, round, 0);
            self.step(faults, round, 1);
        }
    }

    fn step(&mut self, faults: &Faults, round: u32, own: usize) {
        let peer = 1 - own;
        let either = |any: &[Fault]| has(faults, own, any) || has(faults, peer, any);
        let is_apart = either(&[OneWay, OneWayWithReplica])
            || (either(&[PublicCut]) && either(&[PrivateCut, Deaf, Mute]));
        if is_apart || has(faults, peer, &[Frozen]) || (either(&[Loss]) && round % 5 == 1) {
            self.heard[own].1 += 1;
        } else {
            self.heard[own] = (self.judges[peer].report(self.elected[peer] > 0), 0);
        }

        let seconds = |rounds: u32| Duration::from_secs(rounds.into());
        let (report, age) = (self.heard[own].0, seconds(self.heard[own].1));
        let fitness = if age < HEARD_FOR { report.fitness } else { Fitness::Unknown };
        self.judges[own].round(found(faults, own), &[fitness], false, self.elected[own] > 0);

        // Of two masters that hear each other, the first stays.
        let is_deaf = either(&[PrivateCut])
            || has(faults, own, &[Deaf, OneWay, OneWayWithReplica])
            || has(faults, peer, &[Mute]);
        let follows = !is_deaf && self.elected[peer] > 0 && (own == 1 || self.elected[own] == 0);
        let is_elected = !(follows || self.judges[own].yields() || has(faults, own, &[Frozen]));
        count(&mut self.elected[own], is_elected);

        let takes = is_elected && !report.opposes(age, seconds(self.elected[own]));
        let is_cut_off = matches!(self.judges[own].fitness, Isolated | Alone);
        // A new master takes the address without asking who has it.
        let is_unsure = is_cut_off && fitness == Fitness::Unknown && self.elected[own] > 1;
        if takes && !is_unsure && self.holder != own && !has(faults, own, &[PublicCut]) {
            self.holder = own;
            self.moves += 1;
        }
    }
}

#[test]
fn after_any_one_or_two_faults_the_address_moves_at_most_once_to_who_serves_best() {
    let kinds = [PrivateCut, Deaf, Mute, PublicCut, Loss, StalledDisk, Frozen];
    let all: Vec<_> = kinds.iter().flat_map(|it| [(0, *it), (1, *it)]).collect();

    for faults in all.iter().flat_map(|first| all.iter().map(|second| [*first, *second])) {
        let worth = |node| match found(&faults, node) {
            _ if has(&faults, node, &[Frozen]) => 0,
            Good => 2,
            Impaired => 1,
            _ => 0,
        };
        let best = worth(0).max(worth(1));

        let mut site = Site::new();
        site.run(&faults, 15);
        assert_eq!(worth(site.holder), best, "{faults:?}");
        site.run(&faults, 100);
        assert!(site.moves <= u32::from(worth(0) < best || best == 0), "{faults:?}");

        if best == 2 {
            let moves = site.moves;
            site.run(&[], 100);
            assert_eq!(site.moves, moves, "after the repair of {faults:?}");
        }
    }
}

/// It is still heard, so Keepalived on the other one sees no reason to take over.
#[test]
fn a_holder_that_hears_nobody_gives_the_address_up() {
    for fault in [OneWay, OneWayWithReplica] {
        let mut site = Site::new();
        site.run(&[(0, fault)], 10);
        assert_eq!(site.holder, 1, "{fault:?}");
        site.run(&[(0, fault)], 100);
        site.run(&[], 100);
        assert_eq!(site.moves, 1, "{fault:?}");
    }
}

/// Keepalived needs several rounds to elect a node that has yielded.
#[test]
fn the_last_load_balancer_can_be_elected_even_if_it_is_isolated() {
    let mut judge = Judge::default();
    for (peer, yields) in [(Good, true), (Fitness::Unknown, false)] {
        for _ in 0..10 {
            judge.round(Isolated, &[peer], false, false);
        }
        assert_eq!(judge.yields(), yields, "beside a peer that is {peer:?}");
    }
}

#[test]
fn a_flood_that_follows_the_address_stops_moving_it() {
    let mut site = Site::new();
    for _ in 0..900 {
        site.run(&[(site.holder, Loss)], 1);
    }
    assert_eq!(site.moves, 2 * RELAPSES_MAX + 1);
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
        let mut judge = Judge::default();
        for _ in 0..rounds {
            judge.round(found, &[], other_site_serves, true);
        }
        assert_eq!(judge.report(true).is_closed, closes, "{found:?} for {rounds} rounds");
        judge.round(Good, &[], other_site_serves, true);
        assert!(!judge.report(true).is_closed);
    }
}

#[test]
fn a_dead_masters_claim_does_not_delay_the_next() {
    let claim = Report { claims: true, ..Report::default() };
    assert!(!claim.opposes(Duration::from_secs(2), Duration::ZERO));
    assert!(claim.opposes(Duration::from_secs(2), Duration::from_secs(9)), "one probe was lost");
}
