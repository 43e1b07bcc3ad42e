//! A cloud that refuses, or takes its time.

use super::super::network::Fault;
use super::{Layout, Simulation, seconds};

fn with_volumes(preset: &str, volumes: &str) -> Layout {
    let spec = ennead_spec::preset(preset).unwrap().text;
    Layout::of(&format!("{spec}[apps.wiki]\nimage = \"wiki\"\nvolumes = {{ {volumes} }}\n"))
}

/// Source: "Rate Limiting" and "Errors" in the API's reference. One request is refilled a second.
/// A lost site leaves work for every loop: an address, a standby, a DNS record and a volume.
#[tokio::test(start_paused = true)]
async fn loops_that_are_refused_leave_most_requests_to_others() {
    let minutes = ennead_host::environment::read("ENNEAD_REFUSED_MINUTES");
    let time = seconds(60 * minutes.map_or(5, |it| it.parse().unwrap()));

    for refusal in [
        (403, "maintenance", &["POST"][..]),
        (423, "locked", &["POST"]),
        (503, "unavailable", &["GET", "POST"]),
    ] {
        let mut platform = Simulation::start(with_volumes("europe", "files = \"/a\""), 1).await;
        platform.state().cloud.refusal = Some(refusal);
        let [holder, worker] = {
            let state = platform.state();
            [state.cloud.holders[0], state.cloud.volumes[0].1].map(Option::unwrap)
        };
        platform.cause(holder, Fault::PowerLoss);
        platform.cause(worker, Fault::PowerLoss);
        platform.run_for(seconds(180)).await;

        let before = platform.state().cloud.requests;
        platform.run_for(time).await;
        let requests = platform.state().cloud.requests - before;
        let what = format!("{refusal:?}: {requests} requests in {time:?}");
        platform.expect(requests < time.as_secs() * 3 / 4, &what);
        let lowest = platform.state().cloud.lowest_budget;
        platform.expect(lowest > 1800, &format!("{what}, and {lowest} were left"));

        platform.state().cloud.refusal = None;
        platform.run_for(seconds(150)).await;
        let has_moved = platform.state().cloud.holders[0] != Some(holder);
        platform
            .expect(has_moved || platform.has_noted("has booted"), "the address is served again");
    }
}

#[tokio::test(start_paused = true)]
async fn three_volumes_move_in_the_time_that_check_computes() {
    let volumes = r#"one = "/a", two = "/b", three = "/c""#;
    let mut platform = Simulation::start(with_volumes("starter", volumes), 1).await;
    let worker = platform.state().cloud.volumes[0].1.unwrap();

    platform.cause(worker, Fault::Hang);
    // Without the 15 s that are left for the replica's start.
    platform.run_for(seconds(45 + 3 * 35 - 15)).await;

    let places: Vec<_> = platform.state().cloud.volumes.iter().map(|(_, at)| *at).collect();
    platform.expect(places.iter().all(|at| at.is_some_and(|it| it != worker)), "all have moved");
}
