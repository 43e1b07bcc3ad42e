//! Five guards on a simulated network: 0 to 2 are in one site, 3 and 4 in another.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use super::*;

fn name(number: usize) -> NodeName {
    NodeName::new(format!("n{number}")).unwrap()
}

fn is_far(from: usize, to: usize) -> bool {
    (from < 3) != (to < 3)
}

/// Runs for 50 s, of which the first 10 have no fault. `loss` gives the percent of heartbeats that
/// are lost from one node to another, at a time. Returns the nodes that a majority of guards finds
/// bad at the end, and those that any guard has ever found bad.
fn judge(loss: impl Fn(usize, usize, u64) -> u64) -> [Vec<usize>; 2] {
    let mut guards: Vec<_> = (0..5).map(|it| Heartbeats::new(name(it))).collect();
    let mut ever = BTreeSet::new();
    for now_ms in (0..200).map(|step| step * EVERY_MS) {
        for from in 0..5 {
            let heartbeat = guards[from].beat(now_ms, false);
            ever.extend(guards[from].bad_networks(0));
            for to in (0..5).filter(|to| *to != from) {
                let mut dice = DefaultHasher::new();
                (now_ms, from, to).hash(&mut dice);
                if now_ms < 10_000 || dice.finish() % 100 >= loss(from, to, now_ms) {
                    guards[to].received(now_ms, name(from), heartbeat.clone());
                }
            }
        }
    }

    let votes = |node| guards.iter().filter(|it| it.bad_networks(10_000).contains(&node)).count();
    [
        (0..5).filter(|it| votes(name(*it)) >= 3).collect(),
        (0..5).filter(|it| ever.contains(&name(*it))).collect(),
    ]
}

fn percent(is_hit: bool, percent: u64) -> u64 {
    if is_hit { percent } else { 0 }
}

#[test]
fn each_fault_is_blamed_on_its_node_alone() {
    for node in 0..5 {
        let (hit, expected) = (|from, to| from == node || to == node, [vec![node], vec![node]]);
        assert_eq!(judge(|from, to, _| percent(hit(from, to), 20)), expected, "loss");
        assert_eq!(judge(|from, _, _| percent(from == node, 20)), expected, "outgoing loss");
        assert_eq!(judge(|_, to, _| percent(to == node, 100)), expected, "nothing comes in");

        let public = judge(|from, to, _| percent(hit(from, to) && is_far(from, to), 100));
        assert_eq!(public, expected, "public side");

        // In the small site, only one link is cut, and either end may be the cause.
        let private = judge(|from, to, _| percent(hit(from, to) && !is_far(from, to), 100));
        assert_eq!(private, if node < 3 { expected } else { Default::default() }, "private side");
    }
}

#[test]
fn a_second_fault_does_not_hide_the_first() {
    let on = |node, from, to, loss| percent(from == node || to == node, loss);
    assert_eq!(judge(|from, to, _| on(0, from, to, 20) + on(4, from, to, 100)), [[0], [0]]);
    assert_eq!(judge(|from, to, _| on(0, from, to, 20) + on(4, from, to, 20)), [[0, 4], [0, 4]]);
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
