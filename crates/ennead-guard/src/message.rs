//! The guard's input (events) and output (commands).
//!
//! Commands that expect an answer carry a [`Request`], and the answer is an event with the same
//! number. Late answers and duplicates are ignored. The daemon must not deliver answers to requests
//! of an earlier process, because each process numbers its requests from 1.

use std::collections::BTreeSet;

use ennead_model::NodeName;

use crate::detect::Reach;
use crate::evidence::Evidence;
use crate::fence::{ReactionOrder, RevokeOrder};
use crate::intent::{Intent, IntentId, Writing};
use crate::may_fence::ClusterSnapshot;
use crate::votes::Vote;
use crate::words::{ActionId, Holder, Request, ServerId, Term};

/// What happened.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Event {
    /// Time has passed. Expected at least every `probe_every_ms`.
    Tick,
    /// The primary or the leading guard may have changed, so the next read should not wait.
    Changed,
    /// This guard's last vote may not be in etcd: its write failed, or its lease has ended.
    VoteLost,
    /// What the heartbeats say about the other guards. Expected before each tick.
    Heard {
        /// The guards whose heartbeats do not arrive.
        unheard: BTreeSet<NodeName>,
        /// Whether all guards get this one's heartbeats.
        is_heard: bool,
    },
    /// A probe that was sent at `sent_ms` ended.
    Probed {
        /// The probed node.
        node: NodeName,
        /// When it was sent.
        sent_ms: u64,
        /// Its result.
        reach: Reach,
    },
    /// All votes in etcd, read from the majority; `None` if it did not answer.
    VotesRead {
        /// The request that it answers.
        request: Request,
        votes: Option<Vec<Vote>>,
    },
    /// The state of the PostgreSQL cluster and the guards; `None` if etcd did not answer.
    ClusterRead {
        /// The request that it answers.
        request: Request,
        /// The state. The guard itself sets `asked_ms`.
        seen: Option<Box<ClusterSnapshot>>,
    },
    /// This guard was elected, or renewed its leadership.
    Leads {
        term: Term,
        /// When the leadership ends: the time at which the election or renewal was *sent*, plus the
        /// lease's length.
        until_ms: u64,
    },
    /// This guard no longer leads.
    LeadershipLost,
    /// The result of writing a record.
    IntentWritten {
        /// The request that it answers.
        request: Request,
        /// The result.
        written: Written,
    },
    /// The result of removing a record.
    IntentCleared {
        /// The request that it answers.
        request: Request,
        /// The result.
        written: Written,
    },
    /// The cloud answered a power-off or power-on.
    PowerAnswered {
        /// The request that it answers.
        request: Request,
        answer: ApiAnswer,
    },
    /// A check of an action ended.
    ActionSeen {
        /// The request that it answers.
        request: Request,
        action: ActionId,
        state: ActionState,
    },
    /// A check of a server ended.
    ServerSeen {
        /// The request that it answers.
        request: Request,
        server: ServerId,
        /// Its state; `None` if the cloud did not answer.
        status: Option<ServerStatus>,
    },
    /// The leader key was read again.
    LeaseRead {
        /// The request that it answers.
        request: Request,
        /// The holder; `Err` if etcd did not answer.
        holder: Result<Option<Holder>, Unanswered>,
    },
    /// The result of revoking a lease.
    LeaseRevoked {
        /// The request that it answers.
        request: Request,
        /// The result.
        written: Written,
    },
}

/// The other side did not answer. The request may have taken effect, or may still do so.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Unanswered;

/// The result of a write to etcd.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Written {
    /// The write succeeded.
    Yes,
    /// The write certainly had no effect: a comparison in its transaction failed, or etcd refused
    /// it or could not be reached.
    No,
    /// The write may have succeeded.
    Unknown,
}

/// The cloud's answer to a request to switch a server on or off.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum ApiAnswer {
    /// The cloud accepted the request.
    Accepted(ActionId),
    /// Like [`Self::Accepted`], but the server was already off: an earlier guard or somebody else
    /// had switched it off.
    WasOff(ActionId),
    /// Like [`Self::Accepted`], but the cloud did not report the server's state before.
    MaybeOff(ActionId),
    /// The server no longer exists.
    Gone,
    /// The server certainly will not be switched: the cloud refused, could not be reached, or was
    /// not contacted.
    Refused(String),
    /// The cloud did not give a usable answer in time, and may still switch the server.
    Unknown(String),
}

/// The state of a cloud action.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum ActionState {
    /// The action is not finished.
    Running,
    Success,
    /// The action failed with this error.
    Error(String),
    /// The cloud did not answer.
    Unknown,
}

/// The state of a server. Source: `Server.status` in Hetzner's API description.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ServerStatus {
    Running,
    Off,
    /// The cloud is moving the server to another host. The server is paused until that is done.
    Migrating,
    /// Any other state, or unknown.
    Changing,
    /// The server does not exist.
    Gone,
}

/// What the daemon must do.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq, Eq, Hash))]
pub enum Command {
    /// Probe a node, with `probe_every_ms` as timeout.
    Probe { node: NodeName },
    /// Read all votes from the majority.
    ReadVotes { request: Request },
    /// Replace this guard's vote.
    WriteVote { vote: Vote },
    /// Read the state of the PostgreSQL cluster and of the guards, from the majority.
    ReadCluster { request: Request },
    /// Write the record of a fence, in a transaction that [`Writing`] describes.
    WriteIntent {
        request: Request,
        /// The record.
        intent: Intent,
        /// The kind of write.
        writing: Writing,
    },
    /// Remove the record, in a transaction that compares its attempt and this guard's term.
    ClearIntent {
        request: Request,
        /// The attempt that the record must belong to.
        id: IntentId,
        /// The term that the guard must still be in.
        term: Term,
    },
    /// Cut power to a server.
    AskPowerOff {
        request: Request,
        server: ServerId,
        /// The latest time to *send* the request, retries included.
        not_after_ms: u64,
    },
    /// Check an action.
    AskAction { request: Request, action: ActionId },
    /// Check a server.
    AskServer { request: Request, server: ServerId },
    /// Read the leader key again, from the majority.
    ReadLease { request: Request },
    /// Revoke the dead member's lease.
    RevokeLease {
        request: Request,
        /// The order, which only a confirmed fence can create.
        order: RevokeOrder,
    },
    /// Carry out a component's reaction. Best effort: nothing waits for it.
    React { order: ReactionOrder },
    /// Switch a server on.
    AskPowerOn { request: Request, server: ServerId },
    /// Store a line of evidence, if possible outside this guard's memory.
    Record { evidence: Evidence },
}
