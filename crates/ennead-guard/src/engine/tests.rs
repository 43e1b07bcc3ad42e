//! The engine alone, with its real timings: one guard, and a test that answers its requests.

use ennead_model::{ComponentName, NodeName, SiteName};

use super::*;
use crate::after_fence::{Balancers, Postgres};
use crate::detect::Reach;
use crate::intent::Writing;
use crate::may_fence::SyncKey;
use crate::message::{ActionState, ApiAnswer, ServerStatus, Written};
use crate::votes::Vote;
use crate::words::{ActionId, Holder, LeaseId, ServerId, Term};

fn name(text: &str) -> NodeName {
    NodeName::new(text).unwrap()
}

/// A guard on `g`, a primary `p` and a replica `r`. `r` and another guard `w` are in the other
/// site.
struct Bench {
    guard: Guard,
    now_ms: u64,
    seen: ClusterSnapshot,
    /// Whether p answers probes.
    alive: bool,
    /// The cloud's answer to a power-off; `None` if it does not answer.
    power_off: Option<ApiAnswer>,
    /// The states that the cloud reports for the action and the server.
    action: ActionState,
    status: ServerStatus,
    reported: Vec<What>,
    sent: Vec<(u64, String)>,
    /// The probes, reads and votes, since the test last took them.
    routine: Vec<String>,
    leads: bool,
}

impl Bench {
    fn new() -> Self {
        let site = |text: &str| Domain::Site(SiteName::new(text).unwrap());
        let watched = |id, domain: &str| Watched { server: ServerId(id), domain: site(domain) };
        let settings = Settings {
            own: name("g"),
            nodes: [(name("p"), watched(1, "east")), (name("r"), watched(2, "west"))].into(),
            observers: [(name("g"), site("east")), (name("w"), site("west"))].into(),
            timing: Timing::default(),
        };

        let component = |text: &str| ComponentName::new(text).unwrap();
        let reactions: Vec<Box<dyn Reaction>> = vec![
            Box::new(Postgres),
            Box::new(Balancers::new(component("balancer"), vec![name("g"), name("p")])),
        ];

        let seen = ClusterSnapshot {
            asked_ms: 0,
            leader: Some(Holder { member: name("p"), lease: LeaseId(7) }),
            sync: SyncKey { standbys: [name("r")].into(), quorum: 0 },
            streaming: [name("r")].into(),
            paused: false,
            maintenance: false,
            recent_fences: 0,
            intent: None,
            is_stalled: false,
        };

        let mut bench = Self {
            guard: Guard::new(Arc::new(settings), reactions.into()),
            now_ms: 0,
            seen,
            alive: true,
            power_off: Some(ApiAnswer::Accepted(ActionId(5))),
            action: ActionState::Success,
            status: ServerStatus::Off,
            reported: Vec::new(),
            sent: Vec::new(),
            routine: Vec::new(),
            leads: true,
        };
        bench.run(15_000);
        bench
    }

    /// Runs for a time in steps of 100 ms and answers every request.
    fn run(&mut self, for_ms: u64) {
        let end = self.now_ms + for_ms;
        while self.now_ms < end {
            self.now_ms += 100;
            let until_ms = self.now_ms + 3_000;
            if self.leads {
                self.give(Event::Leads { term: Term(1), until_ms });
            }
            self.give(Event::Tick);
        }
    }

    fn give(&mut self, event: Event) {
        for command in self.guard.step(self.now_ms, event) {
            match &command {
                Command::Probe { node } => self.routine.push(format!("probe {node}")),
                Command::ReadCluster { .. } => self.routine.push("read".to_owned()),
                Command::WriteVote { .. } => self.routine.push("vote".to_owned()),
                _ => {}
            }
            if let Some(answer) = self.answer(command) {
                self.give(answer);
            }
        }
    }

    fn send(&mut self, what: &str) {
        self.sent.push((self.now_ms, what.to_owned()));
    }

    fn answer(&mut self, command: Command) -> Option<Event> {
        Some(match command {
            Command::Probe { node } => {
                let reached = node != name("p") || self.alive;
                let reach = if reached { Reach::Reached } else { Reach::Silent };
                Event::Probed { node, sent_ms: self.now_ms, reach }
            }
            Command::ReadVotes { request } => {
                let verdict =
                    if self.alive { Verdict::Alive } else { Verdict::Silent { for_ms: 1 } };
                let verdicts = [(name("p"), verdict)].into();
                let vote =
                    Vote { observer: name("w"), number: self.now_ms, in_majority: true, verdicts };
                Event::VotesRead { request, votes: Some(vec![vote]) }
            }
            Command::ReadCluster { request } => {
                Event::ClusterRead { request, seen: Some(Box::new(self.seen.clone())) }
            }
            Command::WriteIntent { request, intent, writing } => {
                let is_note = !matches!(writing, Writing::Fence { .. });
                let is_later = self.seen.intent.as_ref().is_none_or(|open| open.id < intent.id);
                if !is_note && !is_later {
                    return Some(Event::IntentWritten { request, written: Written::No });
                }

                self.seen.recent_fences += u32::from(!is_note);
                self.seen.recent_fences -= u32::from(writing == Writing::Uncount);
                self.send(if is_note { "note" } else { "record" });
                self.seen.intent = Some(intent);
                Event::IntentWritten { request, written: Written::Yes }
            }
            Command::ClearIntent { request, .. } => {
                self.send("clear");
                self.seen.intent = None;
                Event::IntentCleared { request, written: Written::Yes }
            }
            Command::AskPowerOff { request, .. } => {
                self.send("power off");
                Event::PowerAnswered { request, answer: self.power_off.clone()? }
            }
            Command::AskAction { request, action } => {
                Event::ActionSeen { request, action, state: self.action.clone() }
            }
            Command::AskServer { request, server } => {
                Event::ServerSeen { request, server, status: Some(self.status) }
            }
            Command::ReadLease { request } => {
                Event::LeaseRead { request, holder: Ok(self.seen.leader.clone()) }
            }
            Command::RevokeLease { request, order } => {
                self.send(&format!("revoke {}", order.lease_id()));
                self.seen.leader = Some(Holder { member: name("r"), lease: LeaseId(8) });
                Event::LeaseRevoked { request, written: Written::Yes }
            }
            Command::AskPowerOn { request, .. } => {
                self.send("power on");
                (self.status, self.alive) = (ServerStatus::Running, true);
                Event::PowerAnswered { request, answer: ApiAnswer::Accepted(ActionId(6)) }
            }
            Command::React { order } => {
                let text = format!("{:?} at {}", order.doing(), order.at());
                self.send(&text);
                return None;
            }
            Command::Record { evidence } => {
                self.reported.push(evidence.what);
                return None;
            }
            Command::WriteVote { .. } => return None,
        })
    }

    /// Runs for a time, and counts the probes of `p` and of `r`, the reads and the votes.
    fn count_routine(&mut self, for_ms: u64) -> [usize; 4] {
        self.routine.clear();
        self.run(for_ms);
        ["probe p", "probe r", "read", "vote"]
            .map(|kind| self.routine.iter().filter(|it| *it == kind).count())
    }

    fn sent(&self) -> Vec<&str> {
        self.sent.iter().map(|(_, what)| what.as_str()).collect()
    }
}

#[test]
fn a_dead_primary_is_fenced_replaced_and_switched_on_again_in_this_order() {
    let mut bench = Bench::new();
    assert!(bench.sent.is_empty(), "{:?}", bench.sent);

    bench.alive = false;
    let died_ms = bench.now_ms;
    bench.run(60_000);

    let order = ["record", "power off", "note", "revoke 7", "MarkDown at g", "power on", "clear"];
    assert_eq!(bench.sent(), order);
    // Four missed probes 300 ms apart, a step of 100 ms, and another read of the votes.
    assert!(bench.sent[0].0 - died_ms <= 1_900, "{:?}", bench.sent[0]);
    assert!(bench.reported.contains(&What::BackOn), "{:?}", bench.reported);

    let cleared_ms = bench.sent.last().unwrap().0;
    assert!(cleared_ms - bench.sent[5].0 >= Timing::default().doubt_ms);
}

#[test]
fn nothing_is_revoked_if_the_cloud_is_silent_refuses_or_fails() {
    type Breaking = fn(&mut Bench);
    let broken: [(&str, Breaking); 5] = [
        ("silent", |bench| bench.power_off = None),
        ("refuses", |bench| bench.power_off = Some(ApiAnswer::Refused("locked".to_owned()))),
        ("not reached", |bench| bench.power_off = Some(ApiAnswer::Unknown("down".to_owned()))),
        ("slow", |bench| bench.action = ActionState::Running),
        ("fails", |bench| bench.action = ActionState::Error("failed".to_owned())),
    ];

    for (case, break_it) in broken {
        let mut bench = Bench::new();
        break_it(&mut bench);
        (bench.alive, bench.status) = (false, ServerStatus::Running);
        bench.run(120_000);

        assert!(bench.sent().contains(&"power off"), "{case}");
        assert!(
            !bench.sent().iter().any(|it| it.starts_with("revoke")),
            "{case}: {:?}",
            bench.sent
        );
        assert!(!bench.sent().iter().any(|it| it.starts_with("MarkDown")), "{case}");
        assert!(bench.reported.iter().any(|it| matches!(it, What::GaveUp(_))), "{case}");
        assert_eq!(bench.sent.last().unwrap().1, "clear", "{case}");
        let attempts = bench.sent().iter().filter(|it| **it == "record").count();
        assert_eq!(attempts, 2, "{case}: the guard tries once more and then stops");
    }
}

#[test]
fn a_power_off_that_did_not_happen_is_retried_in_the_same_attempt() {
    let mut bench = Bench::new();
    bench.power_off = Some(ApiAnswer::Refused("too late to be sent".to_owned()));
    bench.alive = false;
    bench.run(4_000);
    assert!(!bench.reported.iter().any(|it| matches!(it, What::GaveUp(_))), "{:?}", bench.reported);

    bench.power_off = Some(ApiAnswer::Accepted(ActionId(5)));
    bench.run(500);

    let sent = bench.sent();
    assert!(sent.contains(&"revoke 7"), "{sent:?}");
    assert_eq!(sent.iter().filter(|it| **it == "record").count(), 1, "{sent:?}");
}

#[test]
fn a_server_that_somebody_else_switched_off_stays_off() {
    let mut bench = Bench::new();
    bench.power_off = Some(ApiAnswer::WasOff(ActionId(5)));
    (bench.alive, bench.status) = (false, ServerStatus::Off);
    bench.run(60_000);

    let sent = bench.sent();
    assert!(sent.contains(&"revoke 7") && !sent.contains(&"power on"), "{sent:?}");
    assert_eq!(sent.last(), Some(&"clear"));
}

#[test]
fn a_server_that_an_earlier_guard_switched_off_is_switched_on() {
    let mut bench = Bench::new();
    bench.seen.intent = Some(an_earlier_guards());
    bench.power_off = Some(ApiAnswer::WasOff(ActionId(5)));
    (bench.alive, bench.status) = (false, ServerStatus::Off);
    bench.run(60_000);

    let sent = bench.sent();
    assert!(sent.contains(&"revoke 7") && sent.contains(&"power on"), "{sent:?}");
}

#[test]
fn a_deleted_server_counts_as_switched_off() {
    let mut bench = Bench::new();
    bench.power_off = Some(ApiAnswer::Gone);
    (bench.alive, bench.status) = (false, ServerStatus::Gone);
    bench.run(60_000);

    let sent = bench.sent();
    assert!(sent.contains(&"revoke 7") && sent.contains(&"MarkDown at g"), "{sent:?}");
    assert_eq!(sent.last(), Some(&"clear"));
}

#[test]
fn a_pause_and_maintenance_are_reported_once_and_nothing_is_done() {
    let mut bench = Bench::new();
    (bench.seen.paused, bench.seen.maintenance, bench.alive) = (true, true, false);
    bench.run(30_000);

    assert!(bench.sent.is_empty(), "{:?}", bench.sent);
    let refused = bench.reported.iter().filter(|it| matches!(it, What::Refused(_))).count();
    assert_eq!(refused, 1, "{:?}", bench.reported);
}

#[test]
fn a_primary_that_answers_again_before_the_record_is_written_is_not_fenced() {
    let mut bench = Bench::new();
    bench.alive = false;
    bench.run(900);

    bench.alive = true;
    bench.run(10_000);
    assert!(bench.sent.is_empty(), "{:?}", bench.sent);
}

fn an_earlier_guards() -> Intent {
    Intent {
        id: IntentId { term: Term(0), number: 3 },
        node: name("p"),
        server: ServerId(1),
        lease: LeaseId(7),
        by: name("w"),
        action: Some(ActionId(4)),
        was_off: false,
    }
}

#[test]
fn a_guard_that_leads_again_in_the_same_term_continues_from_its_own_record() {
    let mut bench = Bench::new();
    (bench.alive, bench.power_off) = (false, None);
    while !bench.sent().contains(&"power off") {
        bench.run(100);
    }

    // No renewal is answered until the rest of the lease is too short for a power-off.
    for _ in 0..26 {
        bench.now_ms += 100;
        bench.give(Event::Tick);
    }
    assert!(bench.reported.contains(&What::Deposed), "{:?}", bench.reported);

    bench.power_off = Some(ApiAnswer::Accepted(ActionId(5)));
    bench.run(5_000);

    let sent = bench.sent();
    assert!(sent.starts_with(&["record", "power off", "record", "power off"]), "{sent:?}");
    assert!(sent.contains(&"revoke 7"), "{sent:?}");
}

#[test]
fn only_a_server_that_was_shown_as_off_is_free_of_the_limit() {
    let action = ActionId(5);
    for (before, status, answer, is_fenced, after) in [
        (0, ServerStatus::Off, ApiAnswer::Accepted(action), true, 1),
        (0, ServerStatus::Off, ApiAnswer::MaybeOff(action), true, 1),
        (0, ServerStatus::Off, ApiAnswer::WasOff(action), true, 0),
        (2, ServerStatus::Off, ApiAnswer::WasOff(action), true, 2),
        (2, ServerStatus::Running, ApiAnswer::Accepted(action), false, 2),
    ] {
        let mut bench = Bench::new();
        (bench.seen.recent_fences, bench.status, bench.alive) = (before, status, false);
        bench.power_off = Some(answer);
        bench.run(5_000);

        let result = (bench.sent().contains(&"power off"), bench.seen.recent_fences);
        assert_eq!(result, (is_fenced, after), "{before}, {:?}", bench.power_off);
    }
}

#[test]
fn silence_in_the_tunnels_alone_switches_no_running_server_off() {
    for (status, is_stalled, is_fenced) in [
        (ServerStatus::Running, false, false),
        (ServerStatus::Running, true, true),
        (ServerStatus::Off, false, true),
    ] {
        let mut bench = Bench::new();
        let third = Domain::Site(SiteName::new("north").unwrap());
        Arc::make_mut(&mut bench.guard.settings).observers.insert(name("g"), third);
        (bench.status, bench.seen.is_stalled, bench.alive) = (status, is_stalled, false);
        bench.run(5_000);
        assert_eq!(bench.sent().contains(&"power off"), is_fenced, "{status:?}, {is_stalled}");
    }
}

#[test]
fn a_calm_guard_asks_little_and_repeats_a_vote_only_if_it_is_lost_or_accuses() {
    let mut bench = Bench::new();
    assert_eq!(bench.count_routine(30_000), [100, 6, 30, 0], "the leader");

    bench.leads = false;
    bench.run(5_000);
    assert_eq!(bench.count_routine(30_000), [100, 6, 6, 0], "a follower");

    bench.run(1_000);
    bench.give(Event::Changed);
    bench.give(Event::VoteLost);
    assert_eq!(bench.count_routine(1_000)[2..], [1, 1]);

    bench.alive = false;
    bench.run(3_000);
    assert_eq!(bench.count_routine(3_000), [10, 10, 10, 3], "the primary is silent");
}

#[test]
fn a_guard_that_is_late_asks_less_often_and_suspects_nobody_until_it_is_punctual() {
    let mut bench = Bench::new();
    bench.alive = false;
    let mut probes_in = |late_ticks: usize| {
        bench.routine.clear();
        for _ in 0..late_ticks {
            bench.now_ms += 400;
            bench.run(100);
        }
        let verdict = bench.guard.view(bench.now_ms).verdicts[&name("p")];
        (bench.routine.iter().filter(|it| *it == "probe p").count(), verdict)
    };

    assert_eq!(probes_in(4), (4, Verdict::Unknown), "it soon stops holding the others up");
    assert_eq!(probes_in(60), (30, Verdict::Unknown));
    assert_eq!(bench.sent(), Vec::<&str>::new());

    bench.run(3_000);
    assert!(bench.sent().contains(&"power off"));
}
