//! The guard as a state machine: [`Guard::step`] takes an event and the time, and returns commands.
//!
//! ```text
//! Follower -> Starting -> Watching -> Intending -> Asking -> Action -> Status -> Lease -> Revoking
//!                            ^  |                    |         |         |        |         |
//!                            |  +-- a record is open +---------+----+----+--------+---------+
//!                            |              |                       v
//!                         Clearing <-- Restoring <------------- Takeover
//! ```
//! After a refused power-off, the guard is in the state `Refused`, and then returns to `Intending`
//! to retry. Every wait for an answer has a timeout. A timeout before `Confirmed` never leads to a
//! revocation. A guard that loses the leadership abandons its work; the next leader finds the
//! record in etcd.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ennead_model::NodeName;

use crate::after_fence::Reaction;
use crate::detect::{Detector, Verdict};
use crate::evidence::{Evidence, What};
use crate::fence::{Confirmed, Permitted, PowerOffAsked, PowerOffDone};
use crate::intent::{Intent, IntentId};
use crate::may_fence::{ClusterSnapshot, Leadership, Refusal, Tenure, leads};
use crate::message::{Command, Event};
use crate::timing::Timing;
use crate::votes::VoteBook;
use crate::words::{Domain, LeaseId, Request, ServerId, Term, Watched};

mod ask;
mod fencing;
mod restore;
#[cfg(test)]
mod tests;
mod watch;

use ask::{Pending, Poll};

/// A guard's fixed settings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// The node that the guard runs on.
    pub own: NodeName,
    /// The nodes that may be fenced: the members of the PostgreSQL cluster.
    pub nodes: BTreeMap<NodeName, Watched>,
    /// All nodes that run a guard, with their failure domains. See [`crate::words::domains`].
    pub observers: BTreeMap<NodeName, Domain>,
    /// The timings.
    pub timing: Timing,
}

/// One guard.
///
/// # Expected flow
/// Call [`Guard::step`] with [`Event::Tick`] at least every `probe_every_ms`, and with each answer
/// as it arrives. Execute the returned commands in order. `now_ms` comes from a monotonic clock of
/// this machine.
///
/// # Guarantees
/// No lease is revoked without a [`Confirmed`] fence. A guard fences only while it leads. No server
/// is switched off without a record in etcd.
///
/// # Assumptions
/// See [`Timing`]. Also, the daemon writes a record only in a transaction that compares the guard's
/// term.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone))]
pub struct Guard {
    settings: Arc<Settings>,
    reactions: Arc<[Box<dyn Reaction>]>,
    state: State,
}

#[derive(Debug, Default)]
#[cfg_attr(test, derive(Clone, PartialEq, Eq, Hash))]
pub(crate) struct State {
    requests: u64,
    attempts: u64,
    detectors: BTreeMap<NodeName, Detector>,
    stepped_ms: Option<u64>,
    /// Until when this guard counts as late itself.
    late_until_ms: u64,
    probed_ms: Option<u64>,
    replicas_probed_ms: Option<u64>,
    read_ms: Option<u64>,
    /// Whether the cluster may have changed since the last read, or that read has failed.
    is_changed: bool,
    voted: Voted,
    book: VoteBook,
    votes_read: Option<Pending>,
    cluster_read: Option<Pending>,
    majority_ms: Option<u64>,
    seen: Option<ClusterSnapshot>,
    tenure: Tenure,
    leadership: Option<Leadership>,
    phase: Phase,
    noted: Option<Evidence>,
    off_poll: Poll,
    /// The server that this poll found off, and when it asked.
    seen_off: Option<(ServerId, u64)>,
}

/// The last vote written.
#[derive(Debug, Default)]
#[cfg_attr(test, derive(Clone, PartialEq, Eq, Hash))]
struct Voted {
    number: u64,
    at_ms: Option<u64>,
    verdicts: BTreeMap<NodeName, Verdict>,
    is_lost: bool,
    /// Whether a guard that does not hear this one would let the vote expire.
    is_doubted: bool,
}

#[derive(Debug, Default)]
#[cfg_attr(test, derive(Clone, PartialEq, Eq, Hash))]
enum Phase {
    /// Does not lead.
    #[default]
    Follower,
    /// Leads, but has not read the state of the cluster yet.
    Starting,
    /// Leads, and no record is open.
    Watching,
    /// Writes the record.
    Intending { permitted: Permitted, intent: Intent, since_ms: u64, pending: Pending },
    /// Waits for the cloud to accept the power-off.
    Asking { permitted: Permitted, intent: Intent, since_ms: u64, pending: Pending },
    /// The power-off certainly did not happen, and is retried.
    Refused { permitted: Permitted, intent: Intent, since_ms: u64, at_ms: u64, error: String },
    /// Waits for the action to succeed.
    Action { asked: PowerOffAsked, intent: Intent, poll: Poll },
    /// Waits until the server is `off`.
    Status { done: PowerOffDone, intent: Intent, poll: Poll },
    /// Reads the leader key again.
    Lease { proof: Confirmed, intent: Intent, pending: Pending },
    /// Waits for the revocation.
    Revoking { lease: LeaseId, intent: Intent, pending: Pending },
    /// Waits until another member is primary, the node is back, or the timeout has passed.
    Takeover { intent: Intent, adopted: bool, since_ms: u64 },
    /// Switches the server on again.
    Restoring(restore::Restoring),
    /// Removes the record.
    Clearing { id: IntentId, poll: Poll },
}

impl Guard {
    /// Creates a guard that knows nothing yet and does not lead.
    pub fn new(settings: Arc<Settings>, reactions: Arc<[Box<dyn Reaction>]>) -> Self {
        Self { settings, reactions, state: State::default() }
    }

    /// Handles an event that happened at `now_ms`, and returns the commands to execute, in order.
    pub fn step(&mut self, now_ms: u64, event: Event) -> Vec<Command> {
        let mut out = Vec::new();
        self.check_punctuality(now_ms);
        self.check_leadership(now_ms, &mut out);
        self.handle(now_ms, event, &mut out);
        self.check_leadership(now_ms, &mut out);
        self.advance(now_ms, &mut out);
        out
    }

    fn handle(&mut self, now_ms: u64, event: Event, out: &mut Vec<Command>) {
        match event {
            Event::Tick => self.tick(now_ms, out),
            Event::Changed => self.state.is_changed = true,
            Event::VoteLost => self.state.voted.is_lost = true,
            Event::Heard { unheard, is_heard } => {
                self.state.book.unheard = unheard;
                self.state.voted.is_doubted = !is_heard;
            }
            Event::Probed { node, sent_ms, reach } => {
                let is_late = self.is_late(now_ms);
                self.state.detectors.entry(node).or_default().probed(sent_ms, reach, is_late);
                self.vote_if_changed(now_ms, out);
            }
            Event::VotesRead { request, votes } => self.votes_read(request, votes),
            Event::ClusterRead { request, seen } => {
                self.cluster_read(request, seen.map(|seen| *seen));
            }
            Event::Leads { term, until_ms } => self.lead(now_ms, term, until_ms),
            Event::LeadershipLost => self.depose(out),
            Event::IntentWritten { request, written } => {
                self.intent_written(now_ms, request, written, out);
            }
            Event::IntentCleared { request, written } => self.intent_cleared(request, written),
            Event::PowerAnswered { request, answer } => {
                self.power_answered(now_ms, request, answer, out);
            }
            Event::ActionSeen { request, action, state } => {
                self.action_seen(now_ms, request, action, state, out);
            }
            Event::ServerSeen { request, server, status } => {
                self.server_seen(now_ms, request, server, status, out);
            }
            Event::LeaseRead { request, holder } => self.lease_read(now_ms, request, holder, out),
            Event::LeaseRevoked { request, written } => {
                self.lease_revoked(now_ms, request, written, out);
            }
        }
    }

    /// Extends the leadership, or starts afresh in a new term.
    fn lead(&mut self, now_ms: u64, term: Term, until_ms: u64) {
        if let Some(current) = &mut self.state.leadership
            && current.term == term
        {
            current.until_ms = current.until_ms.max(until_ms);
            return;
        }

        self.state.phase = Phase::Starting;
        self.forget_cluster();
        self.state.leadership = Some(Leadership { term, since_ms: now_ms, until_ms });
    }

    /// Changes the phase if the time or new data allows it.
    fn advance(&mut self, now_ms: u64, out: &mut Vec<Command>) {
        match &self.state.phase {
            Phase::Follower => {}
            Phase::Starting => {
                let since_ms = self.state.leadership.map_or(u64::MAX, |it| it.since_ms);
                if self.state.seen.as_ref().is_some_and(|seen| seen.asked_ms >= since_ms) {
                    self.state.phase = Phase::Watching;
                    self.watch(now_ms, out);
                }
            }
            Phase::Watching => self.watch(now_ms, out),
            Phase::Takeover { .. } => self.await_takeover(now_ms, out),
            Phase::Restoring(_) => self.restore(now_ms, out),
            Phase::Clearing { .. } => self.clear(now_ms, out),
            Phase::Intending { .. }
            | Phase::Asking { .. }
            | Phase::Refused { .. }
            | Phase::Action { .. }
            | Phase::Status { .. }
            | Phase::Lease { .. }
            | Phase::Revoking { .. } => self.check_deadlines(now_ms, out),
        }
    }

    /// Notices that this guard was not running: a longer time than between two ticks has passed.
    fn check_punctuality(&mut self, now_ms: u64) {
        let Timing { probe_every_ms, misses, .. } = self.settings.timing;
        let last_ms = self.state.stepped_ms.replace(now_ms).unwrap_or(now_ms);
        if now_ms.saturating_sub(last_ms) > probe_every_ms {
            self.state.late_until_ms = now_ms + probe_every_ms * u64::from(misses);
        }
    }

    fn is_late(&self, now_ms: u64) -> bool {
        now_ms < self.state.late_until_ms
    }

    fn check_leadership(&mut self, now_ms: u64, out: &mut Vec<Command>) {
        if self.state.leadership.is_some() && !self.leads(now_ms) {
            self.depose(out);
        }
    }

    fn leads(&self, now_ms: u64) -> bool {
        leads(self.state.leadership, now_ms, &self.settings.timing)
    }

    /// Gives up the leadership, and abandons any work in progress.
    fn depose(&mut self, out: &mut Vec<Command>) {
        self.state.leadership = None;
        let phase = std::mem::take(&mut self.state.phase);
        if let Some(node) = phase.node() {
            out.push(record(node.clone(), What::Deposed));
        }
    }

    /// Discards the last read of the cluster, which may be outdated.
    fn forget_cluster(&mut self) {
        self.state.seen = None;
        self.state.cluster_read = None;
    }

    fn verdict(&self, node: &NodeName, now_ms: u64) -> Verdict {
        match self.state.detectors.get(node) {
            Some(detector) => detector.verdict(now_ms, &self.settings.timing),
            None => Verdict::Unknown,
        }
    }

    /// Returns whether a node answers this guard. Its own always does.
    fn reaches(&self, node: &NodeName, now_ms: u64) -> bool {
        *node == self.settings.own || self.verdict(node, now_ms) == Verdict::Alive
    }

    /// Returns the watched nodes that answer this guard, including its own.
    fn reached(&self, now_ms: u64) -> BTreeSet<NodeName> {
        self.settings.nodes.keys().filter(|node| self.reaches(node, now_ms)).cloned().collect()
    }

    /// Numbers a new request.
    fn ask(&mut self, now_ms: u64) -> Pending {
        self.state.requests = self.state.requests.saturating_add(1);
        Pending { request: Request(self.state.requests), asked_ms: now_ms }
    }
}

/// A snapshot of a guard, for its status.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct View {
    /// Name of its state, as in the README's diagram.
    pub phase: &'static str,
    /// Its term, if it leads.
    pub term: Option<Term>,
    /// Who held the leader key when the cluster was last read.
    pub primary: Option<NodeName>,
    /// Age of the last read that the majority answered, in milliseconds; `None` if it never
    /// answered one.
    pub heard_majority_ms: Option<u64>,
    /// Its verdict on each other watched node.
    pub verdicts: BTreeMap<NodeName, Verdict>,
    /// Why it would not fence the primary if the primary died now; empty if this guard does not
    /// lead. Never contains [`Refusal::OwnNode`], because in that case another guard would lead.
    pub held_back: Vec<Refusal>,
}

impl Phase {
    fn name(&self) -> &'static str {
        match self {
            Self::Follower => "follower",
            Self::Starting => "starting",
            Self::Watching => "watching",
            Self::Intending { .. } => "intending",
            Self::Asking { .. } => "asking",
            Self::Refused { .. } => "refused",
            Self::Action { .. } => "action",
            Self::Status { .. } => "status",
            Self::Lease { .. } => "lease",
            Self::Revoking { .. } => "revoking",
            Self::Takeover { .. } => "takeover",
            Self::Restoring(_) => "restoring",
            Self::Clearing { .. } => "clearing",
        }
    }

    /// Returns the node that is being fenced or restored, if any.
    fn node(&self) -> Option<&NodeName> {
        match self {
            Self::Follower | Self::Starting | Self::Watching | Self::Clearing { .. } => None,
            Self::Intending { permitted, .. }
            | Self::Asking { permitted, .. }
            | Self::Refused { permitted, .. } => Some(permitted.node()),
            Self::Action { intent, .. }
            | Self::Status { intent, .. }
            | Self::Lease { intent, .. }
            | Self::Revoking { intent, .. }
            | Self::Takeover { intent, .. } => Some(&intent.node),
            Self::Restoring(restoring) => Some(restoring.node()),
        }
    }
}

impl Guard {
    /// Returns a snapshot for the guard's status.
    pub fn view(&self, now_ms: u64) -> View {
        let leader = self.state.seen.as_ref().and_then(|seen| seen.leader.as_ref());
        View {
            phase: self.state.phase.name(),
            term: self.state.leadership.map(|it| it.term),
            primary: leader.map(|holder| holder.member.clone()),
            heard_majority_ms: self.state.majority_ms.map(|at| now_ms.saturating_sub(at)),
            verdicts: self.verdicts(now_ms),
            held_back: self.held_back(now_ms),
        }
    }
}

#[cfg(test)]
impl Guard {
    /// Returns everything that the guard has in memory.
    pub(crate) fn state(&self) -> &State {
        &self.state
    }
}

fn record(node: NodeName, what: What) -> Command {
    Command::Record { evidence: Evidence { node, what } }
}
