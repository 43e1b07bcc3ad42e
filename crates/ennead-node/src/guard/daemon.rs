//! The task that owns the guard: it passes events to the guard, and starts a task for each command.

use std::collections::VecDeque;
use std::sync::Arc;

use ennead_guard::detect::Reach;
use ennead_guard::disk_stall::Wal;
use ennead_guard::may_fence::ClusterSnapshot;
use ennead_guard::message::Command;
use ennead_guard::status::Status;
use ennead_guard::votes::Vote;
use ennead_guard::{Event, Evidence, Guard, Request};
use ennead_model::NodeName;

use super::cluster::Reading;
use super::election::{Election, Upkeep};
use super::status::Recent;
use super::store::Voting;
use super::tasks::{TaskEvent, Tasks};

/// Maximum number of lines of evidence in the status file. Two fences in ten minutes produce about
/// thirty.
const EVIDENCE_MAX: usize = 30;

/// The guard, and the data that the daemon keeps for it.
pub(crate) struct Daemon {
    tasks: Arc<Tasks>,
    guard: Guard,
    election: Election,
    /// The newest read, which writes are compared with.
    latest: Option<Reading>,
    voting: Votes,
    /// The last lines of evidence. All are in the journal.
    evidence: VecDeque<String>,
    /// Why the last read of the cluster failed, if it did.
    problem: Option<String>,
    wal: Wal,
    recent: Recent,
}

/// The votes to write: one at a time, and only the newest one waits.
#[derive(Debug, Default)]
struct Votes {
    /// Revision of this guard's last vote; 0 if there is none, or it is unknown.
    last: u64,
    in_flight: Option<Vote>,
    next: Option<Vote>,
}

impl Daemon {
    /// Creates the daemon. Nothing is requested yet.
    pub(crate) fn new(tasks: Arc<Tasks>, guard: Guard) -> Self {
        let election = Election::new(u64::from(tasks.config.etcd.lease_s));
        Self {
            tasks,
            guard,
            election,
            latest: None,
            voting: Votes::default(),
            evidence: VecDeque::new(),
            problem: None,
            wal: Wal::default(),
            recent: Recent::default(),
        }
    }

    /// Tells the guard that time has passed.
    pub(crate) fn tick(&mut self) {
        let (now_ms, heartbeats) = (self.tasks.now_ms(), self.tasks.heartbeats());
        let unheard = heartbeats.unheard_guards(now_ms);
        let is_heard = heartbeats.is_heard_by_all_guards(now_ms);
        let has_stalled_disk = !heartbeats.stalled_disks(now_ms).is_empty();
        drop(heartbeats);
        let is_stalled = self.latest.as_ref().is_some_and(|it| it.seen.is_stalled);
        let is_cut_off = self.latest.as_ref().is_some_and(|it| self.is_cut_off(&it.seen));

        self.step(Event::Heard { unheard, is_heard });
        // No watch reports whether the WAL still moves, or how long the primary has been cut off.
        if has_stalled_disk || is_cut_off != is_stalled {
            self.step(Event::Changed);
        }
        self.step(Event::Tick);
        self.maintain_lease();
    }

    /// Takes the result of a task.
    pub(crate) fn take(&mut self, result: TaskEvent) {
        let now_ms = self.tasks.now_ms();
        let before = self.election.leadership();
        let event = match result {
            TaskEvent::Guard(Event::Probed { node, sent_ms, .. }) if self.is_stalled(&node) => {
                Some(Event::Probed { node, sent_ms, reach: Reach::Silent })
            }
            TaskEvent::Guard(event) => Some(event),
            TaskEvent::Cluster(request, reading) => {
                Some(self.cluster_read(now_ms, request, reading))
            }
            TaskEvent::Voted(voting) => {
                self.voted(voting);
                (voting == Voting::Unknown).then_some(Event::VoteLost)
            }
            TaskEvent::Granted(sent_ms, answer) => {
                self.election.granted(sent_ms, answer);
                // The last vote has ended with the previous lease, or had none to be written with.
                answer.map(|_| Event::VoteLost)
            }
            TaskEvent::Renewed(sent_ms, lease, answer) => {
                self.election.renewed(sent_ms, lease, answer);
                None
            }
            TaskEvent::Campaigned(answer) => {
                self.election.campaigned(now_ms, answer);
                None
            }
        };

        // Tell the guard if its leadership began, was extended or ended.
        let after = self.election.leadership();
        if after != before {
            match after {
                Some((term, until_ms)) => self.step(Event::Leads { term, until_ms }),
                None => self.step(Event::LeadershipLost),
            }
        }

        if let Some(event) = event {
            let missed = matches!(event, Event::Probed { reach: Reach::Silent, .. });
            self.step(event);
            // The next probe is due now. Waiting for a tick would add a delay to every miss.
            if missed {
                self.step(Event::Tick);
            }
        }
        self.maintain_lease();
    }

    /// Returns whether the primary should have handed over by now. Patroni may refuse that while a
    /// replica is out of reach, and a shutdown may wait for that replica.
    fn is_cut_off(&self, seen: &ClusterSnapshot) -> bool {
        let nodes =
            self.tasks.heartbeats().cut_off(self.tasks.now_ms(), &self.tasks.config.observers);
        seen.leader.as_ref().is_some_and(|primary| nodes.contains(&primary.member))
    }

    /// Returns whether this is the primary, and counts as dead because of its disk or its network.
    fn is_stalled(&self, node: &NodeName) -> bool {
        let Some(Reading { seen, .. }) = &self.latest else { return false };
        seen.is_stalled && seen.leader.as_ref().is_some_and(|primary| primary.member == *node)
    }

    /// Returns the guard's status.
    pub(crate) fn status(&mut self) -> Status {
        let faults = self.recent.faults(&self.tasks.monitor);
        let view = self.guard.view(self.tasks.now_ms());
        let status = Status::new(self.tasks.world.now(), &self.tasks.config.node, view, faults);
        Status { problem: self.problem.clone(), evidence: self.evidence.clone(), ..status }
    }

    /// Returns the guard's own lease, to revoke it at the end.
    pub(crate) fn lease(&self) -> Option<ennead_guard::LeaseId> {
        self.election.lease()
    }

    fn step(&mut self, event: Event) {
        let now_ms = self.tasks.now_ms();
        let mut commands = self.guard.step(now_ms, event).into_iter().peekable();
        while let Some(command) = commands.next() {
            if let Command::ReadVotes { request: votes } = command
                && let Some(&Command::ReadCluster { request: cluster }) = commands.peek()
            {
                commands.next();
                self.read_both(votes, cluster);
            } else {
                self.execute(command, now_ms);
            }
        }
    }

    /// Answers two reads with one request, because etcd's leader asks all members for each.
    fn read_both(&self, for_votes: Request, for_cluster: Request) {
        self.tasks.start(async move |tasks| {
            let (votes, reading) = tasks.store.read_both().await;
            // The cluster comes first, so that the votes are judged with its newest state. The
            // receiver is gone when the guard ends.
            let _ = tasks.sender.send(TaskEvent::Cluster(for_cluster, reading.map(Box::new)));
            TaskEvent::Guard(Event::VotesRead { request: for_votes, votes: ok_or_log(votes) })
        });
    }

    /// Renews the lease, and stands for election.
    fn maintain_lease(&mut self) {
        let now_ms = self.tasks.now_ms();
        match self.election.upkeep(now_ms) {
            None => {}
            Some(Upkeep::Grant { ttl_s }) => self.tasks.start(async move |tasks| {
                let sent_ms = tasks.now_ms();
                TaskEvent::Granted(sent_ms, ok_or_log(tasks.store.etcd.grant(ttl_s).await))
            }),
            Some(Upkeep::Renew(lease)) => self.tasks.start(async move |tasks| {
                let sent_ms = tasks.now_ms();
                TaskEvent::Renewed(sent_ms, lease, ok_or_log(tasks.store.etcd.renew(lease).await))
            }),
        }

        let own = &self.tasks.config.node;
        let leaders = &self.tasks.config.leaders;
        if !leaders.contains(own) {
            return;
        }

        let primary = self.latest.as_ref().and_then(|it| it.seen.leader.as_ref());
        let is_on_primary = primary.is_some_and(|holder| holder.member == *own);

        // This guard would die with the primary, and the next one would have to wait until its
        // lease expires.
        if is_on_primary
            && self.guard.has_candidate(now_ms, leaders)
            && let Some(term) = self.election.resign()
        {
            tracing::info!(%term, "the primary runs here, so another guard should lead");
            self.tasks.start(async move |tasks| {
                TaskEvent::Campaigned(ok_or_log(tasks.store.resign(term).await))
            });
        }

        if let Some(lease) = self.election.campaign(now_ms, is_on_primary) {
            self.tasks.start(async move |tasks| {
                TaskEvent::Campaigned(ok_or_log(tasks.store.campaign(lease).await))
            });
        }
    }

    fn cluster_read(
        &mut self,
        now_ms: u64,
        request: Request,
        reading: Result<Box<Reading>, String>,
    ) -> Event {
        let mut reading = match reading {
            Ok(reading) => reading,
            Err(why) => {
                if self.problem.as_ref() != Some(&why) {
                    tracing::warn!(%why, "the cluster cannot be read, so the guard cannot fence");
                }
                self.problem = Some(why);
                return Event::ClusterRead { request, seen: None };
            }
        };

        if self.problem.take().is_some() {
            tracing::info!("the cluster can be read again");
        }

        let disks = self.tasks.heartbeats().stalled_disks(now_ms);
        let has_stalled = self.wal.is_primary_stalled(now_ms, reading.wal, &reading.seen, &disks);
        let is_cut_off = self.is_cut_off(&reading.seen);
        if is_cut_off && self.latest.as_ref().is_some_and(|it| !it.seen.is_stalled) {
            tracing::warn!("the primary is cut off and has not handed over, so it counts as dead");
        }
        reading.seen.is_stalled = has_stalled || is_cut_off;

        let seen = Some(Box::new(reading.seen.clone()));
        self.election.seen(now_ms, reading.revision, reading.elected);
        if self.latest.as_ref().is_none_or(|it| it.revision <= reading.revision) {
            self.latest = Some(*reading);
        }
        Event::ClusterRead { request, seen }
    }

    fn vote(&mut self, vote: Vote) {
        if self.voting.in_flight.is_some() {
            self.voting.next = Some(vote);
            return;
        }

        let Some(lease) = self.election.lease() else { return };
        let last = self.voting.last;
        self.voting.in_flight = Some(vote.clone());
        self.tasks.start(async move |tasks| {
            TaskEvent::Voted(tasks.store.write_vote(&vote, lease, last).await)
        });
    }

    fn voted(&mut self, voting: Voting) {
        let written = self.voting.in_flight.take();
        let next = match voting {
            Voting::Done(revision) => {
                self.voting.last = revision;
                self.voting.next.take()
            }
            Voting::Stale(revision) => {
                self.voting.last = revision;
                self.voting.next.take().or(written)
            }
            Voting::Unknown => self.voting.next.take(),
        };

        if let Some(vote) = next {
            self.vote(vote);
        }
    }

    fn record_evidence(&mut self, evidence: &Evidence) {
        let term = self.election.leadership().map(|(term, _)| term);
        tracing::info!(node = %evidence.node, term = term.map(|it| it.0), "{evidence}");

        if self.evidence.len() == EVIDENCE_MAX {
            self.evidence.pop_front();
        }
        self.evidence.push_back(evidence.to_string());
    }

    fn execute(&mut self, command: Command, now_ms: u64) {
        let tasks = &self.tasks;
        let for_guard = TaskEvent::Guard;
        match command {
            Command::Probe { node } => tasks.start(async move |tasks| {
                let reach = tasks.prober.probe(&node).await;
                for_guard(Event::Probed { node, sent_ms: now_ms, reach })
            }),
            Command::ReadVotes { request } => tasks.start(async move |tasks| {
                let votes = ok_or_log(tasks.store.read_votes().await);
                for_guard(Event::VotesRead { request, votes })
            }),
            Command::WriteVote { vote } => self.vote(vote),
            Command::ReadCluster { request } => tasks.start(async move |tasks| {
                let read = tasks.store.read_cluster().await.map(Box::new);
                TaskEvent::Cluster(request, read)
            }),
            Command::WriteIntent { request, intent, writing } => {
                let latest = self.latest.clone();
                // The power-off that follows is sent only if enough of the leadership is left.
                self.election.renew_now(now_ms);
                tasks.start(async move |tasks| {
                    let written = tasks.store.write_intent(&intent, writing, latest.as_ref()).await;
                    for_guard(Event::IntentWritten { request, written })
                });
            }
            Command::ClearIntent { request, id, term } => tasks.start(async move |tasks| {
                let written = tasks.store.clear_intent(id, term).await;
                for_guard(Event::IntentCleared { request, written })
            }),
            Command::AskPowerOff { request, server, not_after_ms } => {
                tasks.start(async move |tasks| {
                    let time_left = || tasks.left(not_after_ms);
                    let answer = tasks.cloud.power_off(server, time_left).await;
                    for_guard(Event::PowerAnswered { request, answer })
                });
            }
            Command::AskPowerOn { request, server } => tasks.start(async move |tasks| {
                let answer = tasks.cloud.power_on(server).await;
                for_guard(Event::PowerAnswered { request, answer })
            }),
            Command::AskAction { request, action } => tasks.start(async move |tasks| {
                let state = tasks.cloud.action(action).await;
                for_guard(Event::ActionSeen { request, action, state })
            }),
            Command::AskServer { request, server } => tasks.start(async move |tasks| {
                let status = tasks.cloud.server(server).await;
                for_guard(Event::ServerSeen { request, server, status })
            }),
            Command::ReadLease { request } => tasks.start(async move |tasks| {
                let holder = tasks.store.read_lease().await;
                for_guard(Event::LeaseRead { request, holder })
            }),
            Command::RevokeLease { request, order } => tasks.start(async move |tasks| {
                let written = tasks.store.revoke(order.lease_id()).await;
                for_guard(Event::LeaseRevoked { request, written })
            }),
            Command::React { order } => tasks.react(&order),
            Command::Record { evidence } => self.record_evidence(&evidence),
        }
    }
}

/// Returns the answer, or logs the error, which the guard treats as a missing answer.
fn ok_or_log<T>(result: Result<T, impl std::fmt::Display>) -> Option<T> {
    result.inspect_err(|error| tracing::debug!(%error, "a request to etcd failed")).ok()
}
