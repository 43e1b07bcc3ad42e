//! Servers that still answer, on the nine servers of `default`.

use ennead_guard::status::Fault::{Disk, Network};

use super::super::network::Fault;
use super::{Simulation, seconds};

/// The other site still reaches it, but it does not reach the primary.
#[tokio::test(start_paused = true)]
async fn a_worker_without_a_guard_is_blamed_and_avoided() {
    let mut platform = Simulation::of_preset("default").await;
    let [cut, stalled] = ["crm-app-ash-1", "crm-svc-ash-2"].map(|name| platform.node(name));
    let begun = platform.now();

    platform.cause(cut, Fault::PrivateCut);
    platform.cause(stalled, Fault::StalledDisk);
    platform.run_for(seconds(30)).await;

    platform.expect(platform.outage_after(begun) < seconds(10), "the other worker serves");
    let name = |node: usize| platform.layout().nodes[node].node.name.clone();
    let seen = platform.faults_seen_by(platform.node("crm-ctrl-hil-1")).half_dead;
    assert_eq!(seen, [(name(cut), Network), (name(stalled), Disk)]);
}

#[tokio::test(start_paused = true)]
async fn a_primary_that_gets_only_small_packets_hands_over() {
    let mut platform = Simulation::of_preset("default").await;
    let primary = platform.state().primary().unwrap();
    let begun = platform.now();

    platform.cause(primary, Fault::SmallMtu);
    platform.run_for(seconds(45)).await;

    let has_moved = platform.state().primary().is_some_and(|it| it != primary);
    platform.expect(has_moved, "another member is the primary");
    platform.expect(platform.outage_after(begun) < seconds(35), "visitors are served again");
}

#[tokio::test(start_paused = true)]
async fn a_primary_with_a_wrong_mtu_that_does_not_hand_over_is_fenced() {
    for (preset, hangs) in [("compact", false), ("default", false), ("default", true)] {
        let mut platform = Simulation::of_preset(preset).await;
        let primary = platform.state().primary().unwrap();
        let begun = platform.now();

        platform.state().database.hangs_in_shutdown = hangs;
        platform.state().database.drops_requests = !hangs;
        platform.cause(primary, Fault::SmallMtu);
        platform.run_for(seconds(60)).await;

        let has_moved = platform.state().primary().is_some_and(|it| it != primary);
        platform.expect(has_moved, "another member is the primary");
        platform.expect(platform.outage_after(begun) < seconds(38), "visitors are served again");
    }
}

#[tokio::test(start_paused = true)]
async fn a_full_disk_waits_for_a_replicas_network_and_has_its_own_patience() {
    let mut platform = Simulation::of_preset("default").await;
    let (primary, far) = (platform.state().primary().unwrap(), platform.node("crm-ctrl-hil-1"));
    let stays = |platform: &Simulation| platform.state().primary() == Some(primary);

    platform.cause(far, Fault::FullDisk);
    platform.run_for(seconds(10)).await;
    platform.cause(primary, Fault::FullDisk);
    platform.state().nodes[far].faults.clear();
    platform.run_for(seconds(9)).await;
    platform.expect(stays(&platform), "another node's time does not count");

    platform.state().nodes[primary].faults.clear();
    platform.cause(platform.node("crm-svc-ash-2"), Fault::Loss(20));
    platform.run_for(seconds(20)).await;
    platform.cause(primary, Fault::FullDisk);
    platform.run_for(seconds(60)).await;
    platform.expect(stays(&platform), "Patroni could choose the replica that loses packets");

    platform.run_for(seconds(90)).await;
    platform.expect(!stays(&platform), "that is better than no writes at all");
}

#[tokio::test(start_paused = true)]
async fn clients_wait_only_for_the_first_requests_that_patroni_drops() {
    let mut platform = Simulation::of_preset("default").await;
    let primary = platform.state().primary().unwrap();

    platform.state().database.drops_requests = true;
    platform.cause(primary, Fault::PublicCut);
    platform.run_for(seconds(45)).await;
    let holds = platform.state().holds;
    platform.expect(holds > 0, "the poolers have held their clients");

    platform.run_for(seconds(60)).await;
    let has_stopped = platform.state().holds == holds;
    platform.expect(has_stopped, "clients are not held again");

    platform.state().database.drops_requests = false;
    platform.run_for(seconds(15)).await;
    let has_moved = platform.state().primary().is_some_and(|it| it != primary);
    platform.expect(has_moved, "another member is the primary");
}

#[tokio::test(start_paused = true)]
async fn nothing_moves_if_large_packets_are_lost_everywhere_or_between_the_sites() {
    for is_everywhere in [true, false] {
        let mut platform = Simulation::of_preset("default").await;

        platform.state().has_small_tunnels = !is_everywhere;
        for node in (0..platform.layout().nodes.len()).filter(|_| is_everywhere) {
            platform.cause(node, Fault::SmallMtu);
        }
        platform.run_for(seconds(45)).await;

        let is_still = platform.state().moves.is_empty();
        platform.expect(is_still, "no address or primary moves");
        let is_on = platform.state().cloud.fenced.is_empty();
        platform.expect(is_on, "no server is switched off");
        // This one has a Prometheus, and no guard.
        let seen = platform.faults_seen_by(platform.node("crm-svc-ash-2"));
        platform.expect(!seen.small_mtu.is_empty(), "an alert names the MTU");
        platform.expect(seen.half_dead.is_empty(), &format!("no node is blamed: {seen:?}"));
    }
}

/// Each cut is too short for a switchover.
#[tokio::test(start_paused = true)]
async fn a_primary_that_keeps_failing_and_recovering_hands_over() {
    let mut platform = Simulation::of_preset("default").await;
    let primary = platform.state().primary().unwrap();

    for _ in 0..3 {
        platform.cause(primary, Fault::PrivateCut);
        platform.run_for(seconds(9)).await;
        platform.state().repair();
        platform.run_for(seconds(9)).await;
    }

    let has_moved = platform.state().primary().is_some_and(|it| it != primary);
    platform.expect(has_moved, "another member is the primary");
    platform.expect(platform.holder_beside(primary) != primary, "the address has moved");
}

#[tokio::test(start_paused = true)]
async fn a_worker_that_flaps_gets_requests_again_only_after_a_quiet_minute() {
    let mut platform = Simulation::of_preset("default").await;
    let [worker, balancer] = ["crm-app-ash-1", "crm-ctrl-hil-1"].map(|name| platform.node(name));
    let begun = platform.now();
    let is_used = |platform: &Simulation| {
        platform.state().nodes[balancer].memory.haproxy.workers().contains(&worker)
    };

    platform.cause(worker, Fault::Flapping);
    platform.run_for(seconds(55)).await;
    platform.expect(platform.outage_after(begun) < seconds(10), "only the first cut fails visits");

    platform.state().repair();
    platform.run_for(seconds(55)).await;
    platform.expect(!is_used(&platform), "it is still avoided");
    platform.run_for(seconds(10)).await;
    platform.expect(is_used(&platform), "it serves again");
}

#[tokio::test(start_paused = true)]
async fn a_primary_with_a_full_disk_hands_over_only_if_the_replicas_have_room() {
    for (others, moves) in [(&[][..], true), (&["crm-ctrl-hil-1"], false)] {
        let mut platform = Simulation::of_preset("default").await;
        let primary = platform.state().primary().unwrap();

        platform.cause(primary, Fault::FullDisk);
        for other in others {
            platform.cause(platform.node(other), Fault::FullDisk);
        }
        platform.run_for(seconds(45)).await;

        let has_moved = platform.state().primary() != Some(primary);
        platform
            .expect(has_moved == moves, &format!("with {others:?} full too, it moves: {moves}"));
        let is_on = platform.state().cloud.fenced.is_empty();
        platform.expect(is_on, "no server is switched off");
    }
}

/// An application can fill the primary's disk with temporary files.
#[tokio::test(start_paused = true)]
async fn a_full_disk_does_not_use_up_the_move_for_a_bad_network() {
    let mut platform = Simulation::of_preset("default").await;
    for fault in [Fault::FullDisk, Fault::SmallMtu] {
        let primary = platform.state().primary().unwrap();
        platform.cause(primary, fault);
        platform.run_for(seconds(45)).await;

        let has_moved = platform.state().primary().is_some_and(|it| it != primary);
        platform.expect(has_moved, &format!("the primary moves after {fault:?}"));
    }
}

/// Patroni alone would need half a minute.
#[tokio::test(start_paused = true)]
async fn a_primary_that_hears_nobody_is_replaced_at_once() {
    let mut platform = Simulation::of_preset("default").await;
    let primary = platform.state().primary().unwrap();
    let begun = platform.now();

    platform.cause(primary, Fault::OneWay);
    platform.run_for(seconds(45)).await;

    platform.expect(platform.outage_after(begun) < seconds(15), "visitors are served again");
}
