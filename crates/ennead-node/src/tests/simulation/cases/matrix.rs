//! Every preset meets every fault on each kind of node, and seeded pairs of faults.
//!
//! This takes minutes, so it belongs to the part `./test simulation`. With `ONLY=TEXT`, it runs
//! the cases with that text in their names, and `--nocapture` shows their timelines.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use super::super::network::Fault;
use super::{Layout, NodeId, Simulation, seconds};

const FAULTS: [Fault; 11] = [
    Fault::PowerLoss,
    Fault::Hang,
    Fault::PrivateCut,
    Fault::PublicCut,
    Fault::OneWay,
    Fault::Loss(20),
    Fault::Flood,
    Fault::SmallMtu,
    Fault::Flapping,
    Fault::StalledDisk,
    Fault::FrozenHaproxy,
];

/// The deadline for serving visitors again, and for the last failover.
const OUTAGE_MAX: Duration = Duration::from_mins(1);
/// A case ends when nothing has happened for this long.
const CALM: Duration = Duration::from_secs(25);
/// A network that flaps is calm in between, so its case goes on until it has been cut again.
const UNTIL_THIRD_CUT: Duration = Duration::from_secs(65);
const PAIRS_PER_PRESET: usize = 5;
/// The requests to the cloud that are reserved for fences.
const RESERVE: u64 = 360;

/// The beginnings of the names of cases whose visitors wait for a person, and the words with which
/// `limits.md` says so.
const LIMITS: [(&[&str], &str); 5] = [
    (&["staging:"], "the one without failover"),
    (
        &["default: SiteLoss ash", "compact: SiteLoss ash"],
        "the loss of the one with etcd's majority",
    ),
    (
        &[
            "europe: PrivateCut crm-ctrl-nbg-1",
            "europe: PrivateCut crm-app-nbg-1",
            "europe: SmallMtu crm-ctrl-nbg-1",
            "europe: SmallMtu crm-app-nbg-1",
            "europe: Flapping crm-ctrl-nbg-1",
            "europe: Flapping crm-app-nbg-1",
        ],
        "only with two other guards in its site",
    ),
    (
        &["seed: StalledDisk seed-1", "seed: Loss(20) seed-1", "seed: Flapping seed-1"],
        "Without guards",
    ),
    (&["europe: Loss(20) crm-ctrl-nbg-1"], "has a second load balancer"),
];

#[derive(Debug, Clone, Copy)]
enum Event {
    Node(NodeId, Fault),
    SiteLoss(usize),
    Partition(usize),
}

struct Case {
    /// Such as `compact: Hang crm-ctrl-ash-1`.
    name: String,
    layout: Layout,
    events: Vec<Event>,
    seed: u64,
}

fn describe(layout: &Layout, events: &[Event]) -> String {
    let site = |site| &layout.nodes[layout.in_site(site)[0]].node.site;
    let words = events.iter().map(|event| match *event {
        Event::Node(node, fault) => format!("{fault:?} {}", layout.name(node)),
        Event::SiteLoss(lost) => format!("SiteLoss {}", site(lost)),
        Event::Partition(cut) => format!("Partition {}", site(cut)),
    });
    words.collect::<Vec<_>>().join(" + ")
}

/// Returns every single fault that differs from the others by more than a node's name.
async fn single_faults(layout: &Layout) -> Vec<Event> {
    let simulation = Simulation::start(layout.clone(), 0).await;
    let state = simulation.state();

    let (mut kinds, mut events) = (BTreeSet::new(), Vec::new());
    for (node, declared) in layout.nodes.iter().enumerate() {
        let roles = (state.is_primary(node), state.cloud.holders.contains(&Some(node)));
        if !kinds.insert((declared.site, &declared.node.components, roles)) {
            continue;
        }
        let has_haproxy = declared.node.components.contains(ennead_model::components::HAPROXY);
        let faults = FAULTS.into_iter().filter(|it| *it != Fault::FrozenHaproxy || has_haproxy);
        events.extend(faults.map(|fault| Event::Node(node, fault)));
    }

    let sites = layout.spec.fleet.sites.len();
    for site in (0..sites).filter(|_| sites > 1) {
        events.extend([Event::SiteLoss(site), Event::Partition(site)]);
    }
    events
}

fn cases(seed: u64) -> Vec<Case> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut cases = Vec::new();
    for preset in &ennead_spec::PRESETS {
        let layout = Layout::of(preset.text);
        let singles = in_paused_time(single_faults(&layout));

        let mut all: Vec<Vec<Event>> = singles.iter().map(|event| vec![*event]).collect();
        for _ in 0..PAIRS_PER_PRESET {
            all.push(singles.sample(&mut random, 2).copied().collect());
        }
        for events in all {
            let name = format!("{}: {}", preset.name, describe(&layout, &events));
            cases.push(Case { name, layout: layout.clone(), events, seed });
        }
    }
    cases
}

async fn cause(simulation: &mut Simulation, case: &Case) {
    for (index, event) in case.events.iter().enumerate() {
        if index > 0 {
            let pause = simulation.state().random.random_range(0..15);
            simulation.run_for(seconds(pause)).await;
        }
        match *event {
            Event::Node(node, fault) => simulation.cause(node, fault),
            Event::Partition(site) => simulation.state().cut_off(site),
            Event::SiteLoss(site) => {
                for node in case.layout.in_site(site) {
                    simulation.cause(node, Fault::PowerLoss);
                }
            }
        }
    }
}

fn may_power_off(case: &Case) -> bool {
    match case.events[..] {
        [Event::Node(_, Fault::SmallMtu)] => false,
        // In a single site, a server without its private network looks dead to all guards.
        [Event::Node(_, Fault::Flapping)] => case.layout.spec.fleet.sites.len() == 1,
        _ => !case.events.iter().all(|event| matches!(event, Event::Node(_, Fault::Flood))),
    }
}

/// Returns what has gone wrong, and the seed with the timeline.
async fn run(case: &Case) -> (Vec<String>, String) {
    let mut simulation = Simulation::start(case.layout.clone(), case.seed).await;
    let primary = simulation.state().primary();
    cause(&mut simulation, case).await;
    let mut since = simulation.now();
    if matches!(case.events[..], [Event::Node(_, Fault::Flapping)]) {
        simulation.run_for(UNTIL_THIRD_CUT).await;
    }
    simulation.run_until_calm(CALM, OUTAGE_MAX + CALM).await;

    // These may stop the platform, but then it must recover by itself after the repair.
    let mut limits = LIMITS.iter().flat_map(|(names, _)| *names);
    if case.events.len() > 1 || limits.any(|name| case.name.starts_with(name)) {
        simulation.state().repair();
        since = simulation.now();
        simulation.run_until_calm(CALM, OUTAGE_MAX + CALM).await;
    }

    let mut wrong = Vec::new();
    if simulation.outage_after(since) > OUTAGE_MAX {
        wrong.push("visits still fail after a minute".to_owned());
    }
    {
        let state = simulation.state();
        wrong.extend_from_slice(&state.database.violations);
        if state.moves.iter().any(|at| *at > since + OUTAGE_MAX) {
            wrong.push("an address or the primary still moves after a minute".to_owned());
        }
        if !may_power_off(case) && !state.cloud.fenced.is_empty() {
            wrong.push("a server was switched off".to_owned());
        }
        if let [Event::Node(node, Fault::StalledDisk)] = case.events[..]
            && ![Some(node), state.primary()].contains(&primary)
        {
            wrong.push("the primary has moved for another node's disk".to_owned());
        }
        if state.cloud.lowest_budget < RESERVE {
            wrong.push("the reserve of requests to the cloud was used".to_owned());
        }
    }
    (wrong, simulation.report())
}

fn in_paused_time<T>(work: impl Future<Output = T>) -> T {
    let mut runtime = tokio::runtime::Builder::new_current_thread();
    runtime.enable_time().start_paused(true).build().unwrap().block_on(work)
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a test that takes its seed from the environment")]
fn every_preset_meets_every_fault() {
    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(1, |seed| seed.parse().unwrap());
    let only = std::env::var("ONLY").ok();
    let mut cases = cases(seed);
    cases.retain(|case| only.as_ref().is_none_or(|text| case.name.contains(text)));
    assert!(!cases.is_empty(), "no case has {only:?} in its name");
    println!("{} cases", cases.len());

    let (queue, failures) = (Mutex::new(cases.iter()), Mutex::new(Vec::new()));
    let next = || queue.lock().unwrap().next();
    let work = || {
        while let Some(case) = next() {
            let (wrong, report) = in_paused_time(run(case));
            if !wrong.is_empty() {
                let failure = format!("{}: {}\n{report}", case.name, wrong.join("; "));
                failures.lock().unwrap().push(failure);
            } else if only.is_some() {
                println!("{}\n{report}\n", case.name);
            }
        }
    };
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().unwrap().get() {
            scope.spawn(work);
        }
    });

    let failures = failures.into_inner().unwrap();
    assert!(failures.is_empty(), "\n{}", failures.join("\n\n"));
}

#[test]
fn the_documentation_names_each_limit() {
    let limits = include_str!("../../../../../../docs/reference/limits.md");
    for (_, words) in LIMITS {
        assert!(limits.contains(words), "limits.md does not say {words:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_fault_that_follows_the_address_stops_moving_it() {
    let mut platform = Simulation::of_preset("compact").await;
    let far = platform.node("crm-ctrl-hil-1");

    for _ in 0..1_000 {
        let holder = platform.holder_beside(far);
        for (node, state) in platform.state().nodes.iter_mut().enumerate() {
            state.faults = if node == holder { vec![Fault::Loss(20)] } else { Vec::new() };
        }
        platform.run_for(seconds(1)).await;
    }

    let moves = platform.state().moves.clone();
    platform.expect(moves.len() > 2, "it flees at first");
    platform.expect(moves.iter().all(|at| *at < seconds(800)), "it comes to rest");
}
