//! Watching: regular probes, votes and reads, and the decision to fence.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use ennead_model::NodeName;

use super::{Guard, Phase, Poll, Settings, Voted, record};
use crate::detect::Verdict;
use crate::evidence::{Evidence, What};
use crate::fence::{Permitted, Suspected};
use crate::intent::{Intent, IntentId, Writing};
use crate::may_fence::{Checks, ClusterSnapshot, Refusal, refusals};
use crate::message::Command;
use crate::votes::{Ballot, Death, Decision, Vote, is_dead};
use crate::words::{ActionId, Domain, Request, ServerId, Term, Watched};

/// A guard that is late itself asks this many times less often, so that it does not add to the load
/// that has delayed it.
const LATE_FACTOR: u64 = 3;

impl Guard {
    /// Sends every request that is due.
    pub(super) fn tick(&mut self, now_ms: u64, out: &mut Vec<Command>) {
        let timing = &self.settings.timing;
        let factor = if self.is_late(now_ms) { LATE_FACTOR } else { 1 };
        let is_due = |last: Option<u64>, interval_ms: u64| {
            last.is_none_or(|last| now_ms.saturating_sub(last) >= interval_ms)
        };
        let due = |last, interval_ms| is_due(last, interval_ms * factor);
        let is_quiet = self.is_quiet(now_ms);
        let read_interval_ms = match self.state.phase {
            Phase::Follower if is_quiet && !self.state.is_changed => timing.calm_every_ms,
            _ if is_quiet => timing.vote_every_ms,
            Phase::Follower => timing.probe_every_ms,
            _ => timing.probe_every_ms / 3,
        };

        // The others wait for this guard's verdict on the primary, so only an abstainer may rest.
        let verdict = self.primary().map(|primary| self.verdict(primary, now_ms));
        let slowdown = if verdict == Some(Verdict::Unknown) { factor } else { 1 };
        let probe_due = is_due(self.state.probed_ms, timing.probe_every_ms * slowdown);
        let replicas_due = !is_quiet || due(self.state.replicas_probed_ms, timing.calm_every_ms);
        let vote_due = self.must_repeat_vote() && due(self.state.voted.at_ms, timing.vote_every_ms);
        let read_due = due(self.state.read_ms, read_interval_ms);

        if probe_due {
            self.probe(now_ms, replicas_due, out);
        }
        if vote_due {
            self.vote(now_ms, out);
        }
        if read_due {
            self.read_all(now_ms, out);
        }
    }

    /// Probes the primary, and every node that has missed its last probe. A fence needs fresh
    /// verdicts on the replicas too, but only after the primary has missed several probes.
    fn probe(&mut self, now_ms: u64, replicas_due: bool, out: &mut Vec<Command>) {
        self.state.probed_ms = Some(now_ms);
        if replicas_due {
            self.state.replicas_probed_ms = Some(now_ms);
        }

        for node in self.settings.nodes.keys().filter(|node| **node != self.settings.own) {
            if replicas_due || self.may_be_primary(node) || !self.reaches(node, now_ms) {
                out.push(Command::Probe { node: node.clone() });
            }
        }
    }

    fn primary(&self) -> Option<&NodeName> {
        Some(&self.state.seen.as_ref()?.leader.as_ref()?.member)
    }

    fn may_be_primary(&self, node: &NodeName) -> bool {
        self.primary().is_none_or(|primary| primary == node)
    }

    /// Returns whether the last vote is lost, or counts only while it is recent.
    fn must_repeat_vote(&self) -> bool {
        let Voted { verdicts, is_lost, is_doubted, .. } = &self.state.voted;
        let accuses = verdicts.iter().any(|(node, it)| it.is_silent() && self.may_be_primary(node));
        *is_lost || *is_doubted || accuses
    }

    /// Returns whether the primary answers and this guard is not fencing a node. Then reads can be
    /// less frequent.
    fn is_quiet(&self, now_ms: u64) -> bool {
        if !matches!(self.state.phase, Phase::Follower | Phase::Watching | Phase::Restoring(_)) {
            return false;
        }

        self.primary().is_some_and(|primary| self.reaches(primary, now_ms))
            || self.settings.nodes.keys().all(|node| self.reaches(node, now_ms))
    }

    fn read_all(&mut self, now_ms: u64, out: &mut Vec<Command>) {
        self.state.read_ms = Some(now_ms);
        let etcd_ms = self.settings.timing.etcd_ms;

        if self.state.votes_read.is_none_or(|it| it.is_overdue(now_ms, etcd_ms)) {
            let pending = self.ask(now_ms);
            self.state.votes_read = Some(pending);
            out.push(Command::ReadVotes { request: pending.request });
        }

        if self.state.cluster_read.is_none_or(|it| it.is_overdue(now_ms, etcd_ms)) {
            let pending = self.ask(now_ms);
            self.state.cluster_read = Some(pending);
            self.state.is_changed = false;
            out.push(Command::ReadCluster { request: pending.request });
        }
    }

    pub(super) fn vote_if_changed(&mut self, now_ms: u64, out: &mut Vec<Command>) {
        let kinds = |verdicts: &BTreeMap<NodeName, Verdict>| -> Vec<_> {
            verdicts.values().map(discriminant).collect()
        };
        if kinds(&self.verdicts(now_ms)) != kinds(&self.state.voted.verdicts) {
            self.vote(now_ms, out);
        }
    }

    /// Returns this guard's verdict on every other watched node.
    pub(super) fn verdicts(&self, now_ms: u64) -> BTreeMap<NodeName, Verdict> {
        let others = self.settings.nodes.keys().filter(|node| **node != self.settings.own);
        others.map(|node| (node.clone(), self.verdict(node, now_ms))).collect()
    }

    fn vote(&mut self, now_ms: u64, out: &mut Vec<Command>) {
        let verdicts = self.verdicts(now_ms);
        let in_majority = self.in_majority(now_ms);

        let voted = &mut self.state.voted;
        voted.number = voted.number.saturating_add(1);
        voted.at_ms = Some(now_ms);
        voted.is_lost = false;
        voted.verdicts.clone_from(&verdicts);

        let observer = self.settings.own.clone();
        out.push(Command::WriteVote {
            vote: Vote { observer, number: voted.number, in_majority, verdicts },
        });
    }

    /// Returns whether the majority recently answered a request from this guard.
    fn in_majority(&self, now_ms: u64) -> bool {
        let age = self.state.majority_ms.map(|at| now_ms.saturating_sub(at));
        age.is_some_and(|age| age <= self.settings.timing.vote_max_age_ms)
    }

    pub(super) fn votes_read(&mut self, request: Request, votes: Option<Vec<Vote>>) {
        let Some(pending) = self.state.votes_read.filter(|it| it.request == request) else {
            return;
        };
        self.state.votes_read = None;

        if let Some(votes) = votes {
            self.state.book.read(pending.asked_ms, votes);
            self.state.majority_ms = self.state.majority_ms.max(Some(pending.asked_ms));
        }
    }

    pub(super) fn cluster_read(&mut self, request: Request, seen: Option<ClusterSnapshot>) {
        let Some(pending) = self.state.cluster_read.filter(|it| it.request == request) else {
            return;
        };
        self.state.cluster_read = None;
        self.state.is_changed |= seen.is_none();

        if let Some(seen) = seen {
            let seen = ClusterSnapshot { asked_ms: pending.asked_ms, ..seen };
            self.state.majority_ms = self.state.majority_ms.max(Some(pending.asked_ms));
            self.state.tenure.update(&seen);
            self.state.seen = Some(seen);
        }
    }

    /// Continues an earlier guard's work, or fences the primary if it is dead.
    pub(super) fn watch(&mut self, now_ms: u64, out: &mut Vec<Command>) {
        let open = self.state.seen.as_ref().and_then(|seen| seen.intent.clone());
        if let Some(intent) = open {
            let what = What::Adopted { by: intent.by.clone() };
            out.push(record(intent.node.clone(), what));
            self.adopt(now_ms, intent, out);
        } else {
            self.try_fence(now_ms, out);
        }
    }

    fn adopt(&mut self, now_ms: u64, intent: Intent, out: &mut Vec<Command>) {
        self.state.phase = Phase::Takeover { intent, adopted: true, since_ms: now_ms };
        self.await_takeover(now_ms, out);
    }

    /// Starts to fence the primary if it is dead and nothing forbids it. Returns whether it did.
    pub(super) fn try_fence(&mut self, now_ms: u64, out: &mut Vec<Command>) -> bool {
        let Some(node) = self.primary().cloned() else { return false };
        let Some(watched) = self.settings.nodes.get(&node).cloned() else { return false };

        if !self.verdict(&node, now_ms).is_silent() {
            self.state.noted = None;
            return false;
        }

        let death = match self.decide(&node, &watched, now_ms) {
            Decision::Dead(death) => death,
            Decision::Alive(_) => return false,
            Decision::Undecided(doubt) => {
                self.note(node, What::Doubted(doubt), out);
                return false;
            }
        };

        match self.permit(death, &watched, now_ms) {
            Ok(permitted) => {
                self.begin(permitted, now_ms, out);
                true
            }
            Err(refusals) => {
                self.ask_whether_off(&refusals, watched.server, now_ms, out);
                self.note(node, What::Refused(refusals), out);
                false
            }
        }
    }

    /// Asks the cloud for the server, if all refusals only protect a running one from false alarms.
    /// This ends with the primary's lease. A stalled primary keeps its lease, but is known to run.
    fn ask_whether_off(
        &mut self,
        refusals: &[Refusal],
        server: ServerId,
        now_ms: u64,
        out: &mut Vec<Command>,
    ) {
        let timing = &self.settings.timing;
        if refusals
            .iter()
            .all(|it| matches!(it, Refusal::TooManyFences { .. } | Refusal::NoNearWitness))
            && self.state.seen.as_ref().is_some_and(|seen| !seen.is_stalled)
            && self.state.off_poll.is_due(now_ms, timing.restore_poll_ms, timing.api_ms)
        {
            let pending = self.ask(now_ms);
            self.state.off_poll = Poll::asked(pending);
            out.push(Command::AskServer { request: pending.request, server });
        }
    }

    fn permit(
        &self,
        death: Death,
        watched: &Watched,
        now_ms: u64,
    ) -> Result<Permitted, Vec<Refusal>> {
        let Settings { observers, timing, .. } = &*self.settings;
        // Servers are domains only if all are in one site.
        let has_near_witness = matches!(watched.domain, Domain::Server(_))
            || death.witnesses().iter().any(|it| observers.get(it) == Some(&watched.domain));
        let is_off = self.state.seen_off.is_some_and(|(server, at_ms)| {
            server == watched.server && now_ms.saturating_sub(at_ms) <= timing.sighting_max_age_ms
        });

        let reached = self.reached(now_ms);
        Suspected::new(death, watched.server).permit(&Checks {
            now_ms,
            timing: &self.settings.timing,
            own: &self.settings.own,
            leadership: self.state.leadership,
            seen: self.state.seen.as_ref(),
            holder_since_ms: self.state.tenure.since_ms(),
            reached: &reached,
            has_near_witness,
            is_off,
        })
    }

    /// Returns why this guard would not fence the primary if the primary died now; empty if this
    /// guard does not lead.
    pub(super) fn held_back(&self, now_ms: u64) -> Vec<Refusal> {
        let leader = self.state.seen.as_ref().and_then(|it| it.leader.as_ref());
        let (Some(leadership), Some(holder)) = (self.state.leadership, leader) else {
            return Vec::new();
        };

        let mut reasons = refusals(
            &holder.member,
            &Checks {
                now_ms,
                timing: &self.settings.timing,
                own: &self.settings.own,
                leadership: Some(leadership),
                seen: self.state.seen.as_ref(),
                holder_since_ms: self.state.tenure.since_ms(),
                reached: &self.reached(now_ms),
                has_near_witness: true,
                is_off: false,
            },
        );

        // These two do not count: another guard fences this guard's own node, and the leadership is
        // renewed continually.
        reasons.retain(|refusal| !matches!(refusal, Refusal::OwnNode | Refusal::NotLeading));
        reasons
    }

    /// Returns whether this guard is idle and another eligible one votes, so that the other can
    /// take over the leadership.
    pub fn has_candidate(&self, now_ms: u64, leaders: &BTreeSet<NodeName>) -> bool {
        if !matches!(self.state.phase, Phase::Watching) {
            return false;
        }

        let Settings { own, observers, timing, .. } = &*self.settings;
        let ballots = self.state.book.ballots(own, now_ms, observers, timing);
        ballots.iter().any(|ballot| {
            ballot.in_majority && ballot.observer != *own && leaders.contains(&ballot.observer)
        })
    }

    /// Returns the result of all votes, including this guard's own.
    pub(super) fn decide(&self, node: &NodeName, watched: &Watched, now_ms: u64) -> Decision {
        let Settings { own, observers, timing, .. } = &*self.settings;
        let mut ballots = self.state.book.ballots(node, now_ms, observers, timing);
        ballots.retain(|ballot| ballot.observer != *own);

        if let Some(domain) = observers.get(own) {
            ballots.push(Ballot {
                observer: own.clone(),
                domain: domain.clone(),
                in_majority: self.in_majority(now_ms),
                verdict: self.verdict(node, now_ms),
            });
        }

        is_dead(node, watched, &ballots, timing)
    }

    /// Writes the record. The power-off follows once it is written.
    fn begin(&mut self, permitted: Permitted, now_ms: u64, out: &mut Vec<Command>) {
        self.state.noted = None;
        self.state.attempts = self.state.attempts.saturating_add(1);
        let term = self.state.leadership.map_or(Term(0), |it| it.term);
        let id = IntentId { term, number: self.state.attempts };
        let intent = self.intent(&permitted, id);

        let what =
            What::Fencing { witnesses: permitted.witnesses().clone(), lease: permitted.lease() };
        out.push(record(permitted.node().clone(), what));

        let writing = Writing::Fence { fences: permitted.fences() };
        self.write_intent(permitted, intent, writing, now_ms, now_ms, out);
    }

    /// Returns the record of a new attempt. It keeps what an earlier attempt did to the server.
    fn intent(&self, permitted: &Permitted, id: IntentId) -> Intent {
        let earlier = self.state.seen.as_ref().and_then(|seen| seen.intent.as_ref());
        Intent {
            id,
            node: permitted.node().clone(),
            server: permitted.server(),
            lease: permitted.lease(),
            by: self.settings.own.clone(),
            // Another guard may have requested the power-off without recording it.
            action: earlier.map(|intent| intent.action.unwrap_or(ActionId(0))),
            was_off: earlier.is_some_and(|it| it.was_off),
        }
    }

    /// Adds an entry to the evidence, unless the last one says the same, apart from its numbers.
    fn note(&mut self, node: NodeName, what: What, out: &mut Vec<Command>) {
        let evidence = Evidence { node, what };
        if !self.state.noted.as_ref().is_some_and(|noted| is_same(noted, &evidence)) {
            out.push(Command::Record { evidence: evidence.clone() });
        }
        self.state.noted = Some(evidence);
    }

    /// Removes the record of an attempt, and retries until etcd has answered.
    pub(super) fn clear_intent(&mut self, id: IntentId, now_ms: u64, out: &mut Vec<Command>) {
        self.state.phase = Phase::Clearing { id, poll: Poll::default() };
        self.clear(now_ms, out);
    }
}

/// Returns whether two reports differ only in their numbers.
fn is_same(one: &Evidence, other: &Evidence) -> bool {
    if one.node != other.node {
        return false;
    }
    match (&one.what, &other.what) {
        (What::Doubted(one), What::Doubted(other)) => discriminant(one) == discriminant(other),
        (What::Refused(one), What::Refused(other)) => {
            one.iter().map(discriminant).eq(other.iter().map(discriminant))
        }
        (one, other) => one == other,
    }
}
