//! Six nodes on a simulated network: 3 and 4 are in one site, and the others in another.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use super::*;

fn name(number: usize) -> NodeName {
    NodeName::new(format!("n{number}")).unwrap()
}

fn is_far(from: usize, to: usize) -> bool {
    (3..5).contains(&from) != (3..5).contains(&to)
}

/// Five guards, and a worker without one.
struct Network {
    nodes: Vec<Heartbeats>,
    now_ms: u64,
    /// The nodes that any guard has ever found bad.
    ever_bad: BTreeSet<NodeName>,
    sent: usize,
}

const WORKER: usize = 5;

impl Network {
    /// Starts with ten seconds without a fault.
    fn new() -> Self {
        let guards: BTreeSet<NodeName> = (0..WORKER).map(name).collect();
        let nodes = (0..=WORKER).map(|it| Heartbeats::new(name(it), guards.clone())).collect();
        let mut network = Self { nodes, now_ms: 0, ever_bad: BTreeSet::new(), sent: 0 };
        network.run(10, |_, _, _| 0);
        network
    }

    /// `loss` gives the percent of packets that are lost from one node to another, at a time.
    fn run(&mut self, seconds: u64, loss: impl Fn(usize, usize, u64) -> u64) {
        for _ in 0..seconds * 1_000 / EVERY_MS {
            let now_ms = self.now_ms;
            for from in 0..=WORKER {
                let Some(heartbeat) = self.nodes[from].beat(now_ms, false) else { continue };
                self.sent += 1;
                for to in (0..=WORKER).filter(|to| *to != from) {
                    let mut dice = DefaultHasher::new();
                    (now_ms, from, to).hash(&mut dice);
                    if dice.finish() % 100 >= loss(from, to, now_ms) {
                        self.nodes[to].received(now_ms, name(from), heartbeat.clone());
                        self.nodes[to].received_probe(&name(from));
                    }
                }
            }
            self.ever_bad.extend(self.nodes[..WORKER].iter().flat_map(Heartbeats::bad_networks));
            self.now_ms += EVERY_MS;
        }
    }

    /// Returns the nodes that a majority of the guards finds unreliable.
    fn unreliable(&self) -> Vec<usize> {
        let guards = &self.nodes[..WORKER];
        let votes = |node| guards.iter().filter(|it| it.unreliable().contains(&node)).count();
        (0..=WORKER).filter(|it| votes(name(*it)) >= 3).collect()
    }
}

/// Causes a fault for 40 s. Returns the nodes that are unreliable then, and those ever found bad.
fn judge(loss: impl Fn(usize, usize, u64) -> u64) -> [Vec<usize>; 2] {
    let mut network = Network::new();
    network.run(40, loss);
    let ever_bad = (0..=WORKER).filter(|it| network.ever_bad.contains(&name(*it))).collect();
    [network.unreliable(), ever_bad]
}

fn percent(is_hit: bool, percent: u64) -> u64 {
    if is_hit { percent } else { 0 }
}

#[test]
fn each_fault_is_blamed_on_its_node_alone() {
    for node in 0..=WORKER {
        let (hit, expected) = (|from, to| from == node || to == node, [vec![node], vec![node]]);
        assert_eq!(judge(|from, to, _| percent(hit(from, to), 20)), expected, "loss");
        assert_eq!(judge(|from, _, _| percent(from == node, 20)), expected, "outgoing loss");
        assert_eq!(judge(|_, to, _| percent(to == node, 100)), expected, "nothing comes in");

        let public = judge(|from, to, _| percent(hit(from, to) && is_far(from, to), 100));
        assert_eq!(public, expected, "public side");

        // In the small site, only one link is cut, and either end may be the cause.
        let private = judge(|from, to, _| percent(hit(from, to) && !is_far(from, to), 100));
        let is_in_small_site = is_far(0, node);
        assert_eq!(private, if is_in_small_site { Default::default() } else { expected });
    }
}

#[test]
fn a_second_fault_does_not_hide_the_first() {
    let on = |node, from, to, loss| percent(from == node || to == node, loss);
    assert_eq!(judge(|from, to, _| on(0, from, to, 20) + on(4, from, to, 100)), [[0], [0]]);
    assert_eq!(judge(|from, to, _| on(0, from, to, 20) + on(4, from, to, 20)), [[0, 4], [0, 4]]);
}

#[test]
fn light_loss_between_the_sites_does_not_hide_a_cut() {
    for node in [0, WORKER] {
        let is_hit = |from, to| from == node || to == node;
        let loss = |from, to, _| if is_far(from, to) { 2 } else { percent(is_hit(from, to), 100) };
        assert_eq!(judge(loss), [[node], [node]]);
    }
    for loss in 2..10 {
        let [unreliable, _] = judge(|from, to, _| percent(is_far(from, to), loss));
        assert!(unreliable.is_empty(), "{loss} % alone");
    }
}

#[test]
fn nobody_is_blamed_for_a_death_a_partition_a_short_cut_or_loss_everywhere() {
    let nobody = <[Vec<usize>; 2]>::default();
    assert_eq!(judge(|from, to, _| percent(from == 0 || to == 0, 100)), nobody);
    assert_eq!(judge(|from, _, now_ms| percent(from == 0 && now_ms < 12_000, 100)), nobody);
    for loss in [1, 20, 100] {
        assert_eq!(judge(|from, to, _| percent(is_far(from, to), loss)), nobody, "{loss}");
        assert_eq!(judge(|_, _, _| loss), nobody, "{loss}");
    }
}

/// Together with one bad link between guards, that would make two.
#[test]
fn a_workers_reports_blame_no_guard() {
    let is_cut = |from, to| from == 0 && (to == WORKER || to == 3);
    assert_eq!(judge(|from, to, _| percent(is_cut(from, to), 100)), <[Vec<usize>; 2]>::default());
}

#[test]
fn short_faults_add_up_and_a_quiet_minute_ends_them() {
    let mut network = Network::new();
    let is_cut = |from, to, now_ms| to == 0 && from < 3 && now_ms % 20_000 >= 10_000;

    network.run(20, |from, to, now_ms| percent(is_cut(from, to, now_ms), 100));
    assert!(network.unreliable().is_empty(), "one cut of 10 s is noticed after 3 s");
    network.run(20, |from, to, now_ms| percent(is_cut(from, to, now_ms), 100));
    assert_eq!(network.unreliable(), [0]);

    network.run(45, |_, _, _| 0);
    assert!(network.unreliable() == [0] && network.nodes[1].bad_networks().is_empty());
    network.run(10, |_, _, _| 0);
    assert!(network.unreliable().is_empty());
}

#[test]
fn one_lost_packet_makes_all_nodes_hurry_for_a_while_and_a_death_does_not() {
    let mut network = Network::new();
    let mut rate = |loss: &dyn Fn(usize, usize, u64) -> u64| {
        network.run(4, loss);
        network.sent = 0;
        network.run(10, loss);
        network.sent / 10 / (WORKER + 1)
    };

    assert_eq!(rate(&|from, to, now_ms| percent((from, to) == (0, 1) && now_ms < 11_000, 100)), 4);
    rate(&|_, _, _| 0);
    assert_eq!(rate(&|_, _, _| 0), 1);
    assert_eq!(rate(&|from, to, _| percent(from == 0 || to == 0, 100)), 1);
}

#[test]
fn a_node_that_was_paused_finds_nobody_silent() {
    let mut network = Network::new();
    let heartbeat = network.nodes[0].beat(network.now_ms + 20_000, false).unwrap();
    assert_eq!(Vec::from_iter(heartbeat.hears.into_values()), [Link::Good; WORKER]);
}
