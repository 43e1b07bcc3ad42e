//! After a fence: waits for a new primary, switches the server on and removes the record.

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
    ordered: Option<Pending>,
    is_running: bool,
    was_reported: bool,
    last: String,
}

impl Restoring {
    pub(super) fn node(&self) -> &NodeName {
        &self.intent.node
    }
}

impl Guard {
    /// Continues once another member is primary, the dead node is back, or no replica took over in time.
    pub(super) fn await_takeover(&mut self, now_ms: u64, out: &mut Vec<Command>) {
        let Phase::Takeover { intent, adopted, since_ms } = &self.state.phase else { return };
        let (intent, adopted, since_ms) = (intent.clone(), *adopted, *since_ms);
        // A guard that continues an earlier guard's work may fence again, with its own power-off and confirmation.
        if adopted && self.consider(now_ms, out) {
            return;
        }
        let leader = self.state.seen.as_ref().and_then(|seen| seen.leader.clone());
        let is_over = leader.as_ref().is_some_and(|it| it.member != intent.node);
        let is_reborn = leader
            .as_ref()
            .is_some_and(|leader| leader.member == intent.node && leader.lease != intent.lease);
        if is_over {
            out.extend(leader.map(|leader| record(intent.node.clone(), What::TakenOver(leader))));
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
        let Phase::Restoring(it) = &mut self.state.phase else { return };
        let since = now_ms.saturating_sub(it.since_ms);
        // Reported even if the server was seen running, because a late power-off may have followed.
        if !it.was_reported && since >= timing.restore_ms {
            it.was_reported = true;
            let what = What::StillOff { last: it.last.clone() };
            out.push(record(it.intent.node.clone(), what));
        }
        if it.ordered.is_some_and(|pending| !pending.is_overdue(now_ms, timing.api_ms)) {
            return;
        }
        it.ordered = None;
        // A running server is checked again once a late power-off can no longer take effect.
        let waits = it.is_running && since < timing.doubt_ms;
        // Once the evidence says that an operator must check the server, the guard checks less often, to save API
        // calls.
        let slower = if it.was_reported { 10 } else { 1 };
        let interval_ms = timing.restore_poll_ms.saturating_mul(slower);
        if waits || !it.poll.is_due(now_ms, interval_ms, timing.api_ms) {
            return;
        }
        let server = it.intent.server;
        let pending = self.ask(now_ms);
        out.push(Command::AskServer { request: pending.request, server });
        if let Phase::Restoring(it) = &mut self.state.phase {
            it.poll = Poll::asked(pending);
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
        let Phase::Restoring(it) = &mut self.state.phase else { return };
        let Some(asked_ms) = it.poll.answered(request) else { return };
        let (node, id) = (it.intent.node.clone(), it.intent.id);
        match status {
            Some(ServerStatus::Running) => {
                it.is_running = true;
                "running, but a power-off was still possible".clone_into(&mut it.last);
                if asked_ms.saturating_sub(it.since_ms) >= doubt_ms {
                    out.push(record(node, What::BackOn));
                    self.clear_intent(id, now_ms, out);
                }
            }
            Some(ServerStatus::Gone) => {
                out.push(record(node, What::Gone));
                self.clear_intent(id, now_ms, out);
            }
            Some(ServerStatus::Off) if it.intent.was_off => {
                out.push(record(node, What::LeftOff));
                self.clear_intent(id, now_ms, out);
            }
            Some(ServerStatus::Off) => {
                it.is_running = false;
                "off".clone_into(&mut it.last);
                let server = it.intent.server;
                let pending = self.ask(now_ms);
                out.push(record(node, What::PowerOn));
                out.push(Command::AskPowerOn { request: pending.request, server });
                if let Phase::Restoring(it) = &mut self.state.phase {
                    it.ordered = Some(pending);
                }
            }
            Some(ServerStatus::Changing | ServerStatus::Migrating) => {
                "changing".clone_into(&mut it.last);
            }
            None => "the cloud did not answer".clone_into(&mut it.last),
        }
    }

    pub(super) fn power_on_answered(&mut self, request: Request, answer: ApiAnswer) {
        let Phase::Restoring(it) = &mut self.state.phase else { return };
        if it.ordered.is_none_or(|pending| pending.request != request) {
            return;
        }
        it.ordered = None;
        it.last = match answer {
            ApiAnswer::Accepted(action) | ApiAnswer::WasOff(action) => {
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
