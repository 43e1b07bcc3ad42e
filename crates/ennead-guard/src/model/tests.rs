//! The explorations.

use super::*;

fn run(beginning: Beginning, faults: u8) -> Explored {
    let world = beginning.world(faults);
    let horizon = world.tick + HORIZON;
    explore(vec![world], horizon)
}

fn invariants_hold(beginning: Beginning, faults: u8) -> Explored {
    let result = run(beginning, faults);
    println!("{beginning:?}, {faults} faults: {} states, {} ends", result.states, result.ends);
    assert_eq!(result.violation, None, "{beginning:?}");
    result
}

#[test]
fn without_further_faults_the_dead_primary_is_fenced_and_brought_back() {
    for beginning in [Beginning::Hangs, Beginning::Isolated] {
        let happened = invariants_hold(beginning, 0).happened;
        assert!(happened.revoked && happened.marked_down, "{beginning:?}: {happened:?}");
    }
}

#[test]
fn a_guard_in_the_minority_and_a_living_primary_are_left_alone() {
    for beginning in [Beginning::GuardCut, Beginning::SiteCut] {
        let happened = invariants_hold(beginning, 0).happened;
        assert!(!happened.revoked && !happened.marked_down, "{beginning:?}: {happened:?}");
    }
}

#[test]
fn nothing_goes_wrong_with_two_faults_when_the_primary_hangs() {
    let happened = invariants_hold(Beginning::Hangs, 2).happened;
    // The model has reached the interesting states. Otherwise it would prove nothing.
    assert!(happened.revoked && happened.marked_down && happened.restored, "{happened:?}");
    assert!(happened.gave_up && happened.not_revoked && happened.reported, "{happened:?}");
    assert!(happened.adopted && happened.refenced, "{happened:?}");
}

#[test]
fn nothing_goes_wrong_with_two_faults_when_the_primary_is_cut_off_and_writes() {
    invariants_hold(Beginning::Isolated, 2);
}

#[test]
fn nothing_goes_wrong_with_two_faults_when_a_site_is_cut_off() {
    invariants_hold(Beginning::SiteCut, 2);
}

#[test]
fn nothing_goes_wrong_with_two_faults_when_a_guard_is_cut_off() {
    invariants_hold(Beginning::GuardCut, 2);
}

#[test]
fn nothing_goes_wrong_with_two_faults_when_the_primary_loses_power() {
    invariants_hold(Beginning::NoPower, 2);
}

#[test]
fn nothing_goes_wrong_with_one_fault_when_reads_are_late_too() {
    for beginning in [Beginning::Hangs, Beginning::Isolated] {
        let mut world = beginning.world(1);
        world.reads_are_messages = true;
        let horizon = world.tick + HORIZON;
        let result = explore(vec![world], horizon);

        println!("{beginning:?}, 1 fault, reads are messages: {} states", result.states);
        assert_eq!(result.violation, None, "{beginning:?}");
        assert!(result.happened.revoked && result.happened.adopted, "{:?}", result.happened);
    }
}

#[test]
fn a_third_fence_in_ten_minutes_does_not_happen() {
    let mut world = Beginning::Hangs.world(1);
    (world.fences, world.power_offs) = (2, 2);
    assert_eq!(explore(vec![world], HORIZON + 104).violation, None);
}

#[test]
fn a_revocation_while_the_primary_still_writes_would_be_seen_as_two_primaries() {
    let mut world = Beginning::Isolated.world(0);
    world.drop_lease(1);
    world.check();
    assert_eq!(world.violation.as_deref(), Some("two primaries write"));
}
