//! Single faults, each with one rule that must hold.

use std::time::Duration;

use super::super::network::Fault;
use super::{Layout, Simulation, seconds};

/// The others still hear its Keepalived, so they see no reason to take over.
#[tokio::test(start_paused = true)]
async fn a_holder_that_hears_nobody_gives_its_address_up() {
    let mut platform = Simulation::of_preset("default").await;
    let holder = platform.holder_beside(platform.node("crm-ctrl-hil-1"));
    let begun = platform.now();

    platform.cause(holder, Fault::OneWay);
    platform.run_for(seconds(25)).await;

    platform.expect(platform.holder_beside(holder) != holder, "the address has moved");
    platform.expect(platform.outage_after(begun) < seconds(10), "visitors are served again");
    let moves = platform.state().moves.len();
    platform.expect(moves == 1, "it has moved once");
}

#[tokio::test(start_paused = true)]
async fn a_spare_that_hears_nobody_leaves_the_address_alone() {
    let mut platform = Simulation::of_preset("default").await;
    let pair = ["crm-ctrl-hil-1", "crm-svc-hil-1"].map(|name| platform.node(name));
    let holder = platform.holder_beside(pair[0]);

    platform.cause(pair.into_iter().find(|it| *it != holder).unwrap(), Fault::OneWay);
    platform.run_for(seconds(40)).await;

    let has_stayed = platform.state().moves.is_empty();
    platform.expect(has_stayed, "the address has not moved");
}

#[tokio::test(start_paused = true)]
async fn a_flood_that_silences_the_other_site_and_the_applications_closes_no_site() {
    let mut platform = Simulation::of_preset("compact").await;

    for name in ["crm-ctrl-hil-1", "crm-app-hil-1", "crm-ctrl-ash-2"] {
        platform.cause(platform.node(name), Fault::FrozenHaproxy);
    }
    for name in ["crm-app-hil-1", "crm-app-ash-1"] {
        platform.cause(platform.node(name), Fault::SilentApplications);
    }
    platform.run_for(seconds(20)).await;

    platform.expect(!platform.has_noted("crm-ctrl-ash-1: resets"), "the last site stays open");
}

/// It then serves as soon as it reaches the others again. A server that is off never would.
#[tokio::test(start_paused = true)]
async fn the_last_load_balancer_takes_the_address_even_if_it_is_cut_off() {
    let mut platform = Simulation::of_preset("starter").await;
    let last = platform.node("starter-ctrl-3");

    platform.cause(last, Fault::PrivateCut);
    platform.run_for(seconds(20)).await;
    platform.expect(platform.has_noted("ctrl-3: leaves"), "it yields while the others serve");

    for name in ["starter-ctrl-1", "starter-ctrl-2"] {
        platform.cause(platform.node(name), Fault::PowerLoss);
    }
    platform.run_for(seconds(20)).await;
    platform.expect(platform.holder_beside(last) == last, "it has the address");
}

#[tokio::test(start_paused = true)]
async fn a_site_that_is_cut_off_closes_before_resolvers_forget_it() {
    let mut platform = Simulation::of_preset("compact").await;
    let (far, begun) = (platform.node("crm-ctrl-hil-1"), platform.now());

    platform.state().cut_off(platform.layout().nodes[far].site);
    platform.run_for(seconds(34)).await;

    platform.expect(platform.outage_after(begun) < seconds(30), "visitors go to the other site");
    platform.expect(!platform.has_noted("ash-1: resets"), "that one stays open");
}

/// The other site still reaches it, but it does not reach the primary.
#[tokio::test(start_paused = true)]
async fn no_site_sends_requests_to_a_worker_whose_private_network_is_cut() {
    let mut platform = Simulation::of_preset("compact").await;
    let begun = platform.now();

    platform.cause(platform.node("crm-app-ash-1"), Fault::PrivateCut);
    platform.run_for(seconds(25)).await;

    platform.expect(platform.outage_after(begun) < seconds(10), "the other worker serves");
}

/// Kubernetes keeps its replica in the service for 20 seconds.
#[tokio::test(start_paused = true)]
async fn calls_between_pods_avoid_a_worker_that_hangs() {
    let mut platform = Simulation::of_preset("compact").await;
    let begun = platform.now();

    platform.cause(platform.node("crm-app-hil-1"), Fault::Hang);
    platform.run_for(seconds(20)).await;

    platform.expect(platform.outage_after(begun) < seconds(3), "the other replica answers");
}

#[tokio::test(start_paused = true)]
async fn a_dead_primary_is_fenced_and_the_same_seed_gives_the_same_run() {
    let mut reports = Vec::new();
    for _ in 0..2 {
        let mut platform = Simulation::of_preset("compact").await;
        let primary = platform.state().primary().unwrap();
        let begun = platform.now();

        platform.cause(platform.node("crm-app-hil-1"), Fault::Loss(20));
        platform.cause(primary, Fault::Hang);
        platform.run_for(seconds(20)).await;

        let fenced = platform.state().cloud.fenced.clone();
        platform.expect(fenced == [primary], "only the primary is switched off");
        platform.expect(platform.has_noted("a guard revokes its lease"), "nobody waits for it");
        platform.expect(platform.outage_after(begun) > seconds(1), "visitors notice");
        reports.push(platform.report());
    }
    assert_eq!(reports[0], reports[1]);
}

#[tokio::test(start_paused = true)]
async fn guards_ask_a_worker_only_after_its_heartbeats_have_ended() {
    let mut platform = Simulation::of_preset("default").await;
    let worker = platform.node("crm-app-ash-1");

    platform.state().nodes[worker].connections = 0;
    platform.run_for(seconds(5)).await;
    let connections = platform.state().nodes[worker].connections;
    platform.expect(connections == 0, &format!("nobody connects, but there were {connections}"));

    platform.cause(worker, Fault::PowerLoss);
    platform.run_for(seconds(2)).await;
    platform.expect(platform.has_noted("has a worker's pods replaced"), "its pods are replaced");
}

#[tokio::test(start_paused = true)]
async fn a_lossy_worker_leaves_the_reserve_of_the_api_alone() {
    // With many requests left, the guards must tire. With few, they must not even begin.
    for (budget, first_s) in [(3_000, 240), (400, 0)] {
        let mut platform = Simulation::of_preset("compact").await;
        platform.state().cloud.budget = budget;

        platform.cause(platform.node("crm-app-ash-1"), Fault::Loss(50));
        platform.run_for(seconds(first_s)).await;
        let before = platform.state().cloud.budget;
        platform.run_for(seconds(40)).await;

        let after = platform.state().cloud.budget;
        platform.expect(after > before, &format!("the budget recovers: {before}, then {after}"));
    }
}

#[tokio::test(start_paused = true)]
async fn a_guard_ends_when_one_of_its_loops_panics() {
    let mut platform = Simulation::of_preset("starter").await;

    platform.cause(platform.node("starter-ctrl-2"), Fault::Bug);
    platform.run_for(seconds(10)).await;

    platform.expect(platform.has_noted("its guard has ended: Err"), "systemd can start it again");
}

/// `check` allows a worker on a database node.
#[tokio::test(start_paused = true)]
async fn a_worker_with_volumes_is_not_fenced_if_that_is_forbidden_for_the_primary_on_it() {
    let starter = ennead_spec::preset("starter").unwrap().text;
    let address = "address = \"10.1.0.11\"";
    let spec = starter.replace(address, &format!("{address}\nadd = [\"kubelet\"]"))
        + "[apps.wiki]\nimage = \"wiki\"\nvolumes = { wiki-data = \"/data\" }\n";

    for (name, is_fenced) in [("starter-ctrl-1", false), ("starter-app-1", true)] {
        let mut platform = Simulation::start(Layout::of(&spec), 1).await;
        let worker = platform.node(name);
        platform.state().cloud.volumes[0].1 = Some(worker);
        platform.state().pause_patroni();

        platform.cause(worker, Fault::Hang);
        platform.run_for(seconds(70)).await;

        let fenced = platform.state().cloud.fenced.clone();
        platform.expect(fenced.contains(&worker) == is_fenced, &format!("fenced: {is_fenced}"));
        let holder = platform.state().cloud.volumes[0].1;
        let has_moved = holder.is_some_and(|holder| holder != worker);
        platform.expect(has_moved == is_fenced, "the volume moves only after a fence");
    }
}

/// A new leader of etcd extends every lease, and so the last vote of a dead guard.
#[tokio::test(start_paused = true)]
async fn a_guard_that_dies_with_the_leader_of_etcd_does_not_hold_the_fence_up() {
    let mut platform = Simulation::of_preset("default").await;
    let (primary, witness) = (platform.state().primary().unwrap(), platform.node("crm-svc-ash-1"));
    platform.state().lead_etcd(witness);
    platform.run_for(seconds(5)).await;

    platform.cause(witness, Fault::PowerLoss);
    platform.cause(primary, Fault::Hang);
    // The cloud takes one of these seconds. The lease would end after more than five.
    platform.run_for(Duration::from_millis(5_750)).await;

    let fenced = platform.state().cloud.fenced.clone();
    platform.expect(fenced == [primary], "the primary is switched off");
}

#[tokio::test(start_paused = true)]
async fn idle_guards_write_no_votes_until_one_of_them_is_not_heard() {
    let mut platform = Simulation::of_preset("default").await;
    platform.run_for(seconds(5)).await;
    let votes = |platform: &Simulation| platform.state().etcd.votes_written;

    let before = votes(&platform);
    platform.run_for(seconds(30)).await;
    platform.expect(votes(&platform) == before, "no vote is written");

    platform.cause(platform.node("crm-svc-hil-1"), Fault::PowerLoss);
    platform.run_for(seconds(12)).await;
    platform.expect(votes(&platform) >= before + 45, "five guards vote every second");
}
