//! After a fence: waits for a new primary, switches the server on and removes the record.
//!
//! 1. **Wait** until another member is primary, the node is back, or the time is up (`Takeover`).
//! 2. **Switch the server on,** unless it is gone or somebody else had switched it off. Watch it
//!    until a late power-off can no longer take effect (`Restoring`).
//! 3. **Remove the record** (`Clearing`).
//!
//! The record stays until the last step, so after a crash the next leader starts again at step 1.

use ennead_model::NodeName;

use super::ask::{Pending, Poll};
use super::{Guard, Phase, record};
use crate::detect::Verdict;
use crate::evidence::What;
use crate::intent::Intent;
use crate::message::{ApiAnswer, Command, ServerStatus, Written};
use crate::words::Request;

/// A server that is being switched on again.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq, Eq, Hash))]
pub(super) struct Restoring {
    intent: Intent,
    since_ms: u64,
    poll: Poll,
    /// The pending power-on.
    ordered: Option<Pending>,
    is_running: bool,
    was_reported: bool,
    /// The server's last state, or the cloud's last answer, for the evidence.
    last: String,
}

impl Restoring {
    pub(super) fn node(&self) -> &NodeName {
        &self.intent.node
    }
}

impl Guard {
    /// Continues once another member is primary, the dead node is back, or no replica took over in
    /// time.
    pub(super) fn await_takeover(&mut self, now_ms: u64, out: &mut Vec<Command>) {
        let Phase::Takeover { intent, adopted, since_ms } = &self.state.phase else { return };
        let intent = intent.clone();
        let adopted = *adopted;
        let since_ms = *since_ms;

        // A guard that continues an earlier guard's work may fence again, with its own power-off
        // and confirmation.
        if adopted && self.try_fence(now_ms, out) {
            return;
        }

        let leader = self.state.seen.as_ref().and_then(|seen| seen.leader.clone());
        let is_reborn = leader
            .as_ref()
            .is_some_and(|leader| leader.member == intent.node && leader.lease != intent.lease);
        if let Some(leader) = leader
            && leader.member != intent.node
        {
            out.push(record(intent.node.clone(), What::TakenOver(leader)));
        } else if now_ms.saturating_sub(since_ms) >= self.settings.timing.takeover_ms {
            out.push(record(intent.node.clone(), What::NoTakeover));
        } else if !is_reborn && self.verdict(&intent.node, now_ms) != Verdict::Alive {
            return;
        }

        self.state.phase = Phase::Restoring(Restoring {
            intent,
            since_ms: now_ms,
            poll: Poll::default(),
            ordered: None,
            is_running: false,
            was_reported: false,
            last: "not checked yet".to_owned(),
        });
        self.restore(now_ms, out);
    }

    /// Checks the server at regular intervals.
    pub(super) fn restore(&mut self, now_ms: u64, out: &mut Vec<Command>) {
        let timing = self.settings.timing.clone();
        let Phase::Restoring(work) = &mut self.state.phase else { return };
        let elapsed_ms = now_ms.saturating_sub(work.since_ms);

        // Reported even if the server was seen running, because a late power-off may have followed.
        if !work.was_reported && elapsed_ms >= timing.restore_ms {
            work.was_reported = true;
            let what = What::StillOff { last: work.last.clone() };
            out.push(record(work.intent.node.clone(), what));
        }

        if work.ordered.is_some_and(|pending| !pending.is_overdue(now_ms, timing.api_ms)) {
            return;
        }
        work.ordered = None;

        // A running server is checked again once a late power-off can no longer take effect.
        let waits = work.is_running && elapsed_ms < timing.doubt_ms;
        // Once the evidence says that an operator must check the server, the guard checks less
        // often, to save API calls.
        let slower = if work.was_reported { 10 } else { 1 };
        let interval_ms = timing.restore_poll_ms.saturating_mul(slower);
        if waits || !work.poll.is_due(now_ms, interval_ms, timing.api_ms) {
            return;
        }

        let server = work.intent.server;
        let pending = self.ask(now_ms);
        out.push(Command::AskServer { request: pending.request, server });
        if let Phase::Restoring(work) = &mut self.state.phase {
            work.poll = Poll::asked(pending);
        }
    }

    pub(super) fn restored_seen(
        &mut self,
        now_ms: u64,
        request: Request,
        status: Option<ServerStatus>,
        out: &mut Vec<Command>,
    ) {
        let doubt_ms = self.settings.timing.doubt_ms;
        let Phase::Restoring(work) = &mut self.state.phase else { return };
        let Some(asked_ms) = work.poll.answered(request) else { return };
        let node = work.intent.node.clone();
        let id = work.intent.id;

        match status {
            Some(ServerStatus::Running) => {
                work.is_running = true;
                "running, but a power-off was still possible".clone_into(&mut work.last);
                if asked_ms.saturating_sub(work.since_ms) >= doubt_ms {
                    out.push(record(node, What::BackOn));
                    self.clear_intent(id, now_ms, out);
                }
            }
            Some(ServerStatus::Gone) => {
                out.push(record(node, What::Gone));
                self.clear_intent(id, now_ms, out);
            }
            Some(ServerStatus::Off) if work.intent.was_off => {
                out.push(record(node, What::LeftOff));
                self.clear_intent(id, now_ms, out);
            }
            Some(ServerStatus::Off) => {
                work.is_running = false;
                "off".clone_into(&mut work.last);
                let server = work.intent.server;
                let pending = self.ask(now_ms);
                out.push(record(node, What::PowerOn));
                out.push(Command::AskPowerOn { request: pending.request, server });
                if let Phase::Restoring(work) = &mut self.state.phase {
                    work.ordered = Some(pending);
                }
            }
            Some(ServerStatus::Changing | ServerStatus::Migrating) => {
                "changing".clone_into(&mut work.last);
            }
            None => "the cloud did not answer".clone_into(&mut work.last),
        }
    }

    pub(super) fn power_on_answered(&mut self, request: Request, answer: ApiAnswer) {
        let Phase::Restoring(work) = &mut self.state.phase else { return };
        if work.ordered.is_none_or(|pending| pending.request != request) {
            return;
        }

        work.ordered = None;
        work.last = match answer {
            ApiAnswer::Accepted(action)
            | ApiAnswer::WasOff(action)
            | ApiAnswer::MaybeOff(action) => {
                format!("the cloud is switching it on (action {action})")
            }
            ApiAnswer::Gone => "gone".to_owned(),
            ApiAnswer::Refused(error) => format!("the cloud did not accept the power-on: {error}"),
            ApiAnswer::Unknown(error) => format!("the cloud did not answer the power-on: {error}"),
        };
    }

    /// Requests the removal of the record, at the same interval as the checks of the server.
    pub(super) fn clear(&mut self, now_ms: u64, out: &mut Vec<Command>) {
        let timing = self.settings.timing.clone();
        let Phase::Clearing { id, poll } = &self.state.phase else { return };
        let id = *id;
        let Some(term) = self.state.leadership.map(|it| it.term) else { return };
        if !poll.is_due(now_ms, timing.restore_poll_ms, timing.etcd_ms) {
            return;
        }

        let pending = self.ask(now_ms);
        out.push(Command::ClearIntent { request: pending.request, id, term });
        self.state.phase = Phase::Clearing { id, poll: Poll::asked(pending) };
    }

    pub(super) fn intent_cleared(&mut self, request: Request, written: Written) {
        let Phase::Clearing { poll, .. } = &mut self.state.phase else { return };
        if poll.answered(request).is_some() && written != Written::Unknown {
            self.state.phase = Phase::Watching;
            self.forget_cluster();
        }
    }
}
