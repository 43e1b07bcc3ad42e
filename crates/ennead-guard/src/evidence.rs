//! Evidence of what the guard did, or why it did nothing.

use std::collections::BTreeSet;
use std::fmt;

use ennead_model::NodeName;

use crate::fence::NotRevoked;
use crate::may_fence::Refusal;
use crate::votes::Doubt;
use crate::words::{ActionId, Holder, LeaseId};

/// One line of evidence.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Evidence {
    /// The node that it is about.
    pub node: NodeName,
    /// What happened.
    pub what: What,
}

/// What happened to a node, or why nothing did.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum What {
    /// This guard finds the node silent, but the votes do not agree that it is dead.
    Doubted(Doubt),
    /// The votes agree, but this guard may not fence.
    Refused(Vec<Refusal>),
    /// A power-off is about to be requested.
    Fencing {
        /// The guards that found the node silent.
        witnesses: BTreeSet<NodeName>,
        /// The lease of the leader key that the node holds.
        lease: LeaseId,
    },
    /// As far as this guard knows, the record was not written. Nothing was requested from the
    /// cloud.
    Unrecorded,
    /// The node answered again before its power-off was requested.
    AnswersAgain,
    /// The cloud accepted the power-off.
    PowerOffAccepted(ActionId),
    /// The guard gave up. A replica takes over when PostgreSQL's lease expires.
    GaveUp(GaveUp),
    /// The server is certainly off.
    ConfirmedOff,
    Revoked(LeaseId),
    /// The node's lease may have been revoked.
    RevocationUnknown(LeaseId),
    /// The node is off, but its lease was not revoked.
    NotRevoked(NotRevoked),
    /// Another member is primary.
    TakenOver(Holder),
    /// No replica became primary in time. The server is switched on anyway.
    NoTakeover,
    /// This guard continues an earlier guard's work.
    Adopted {
        /// The earlier guard.
        by: NodeName,
    },
    /// The server was found off and is being switched on.
    PowerOn,
    /// The server runs again.
    BackOn,
    /// The server was not confirmed running again in time, so an operator must check it. The guard
    /// keeps trying.
    StillOff {
        /// The server's last state, or the cloud's last answer.
        last: String,
    },
    /// The server no longer exists.
    Gone,
    /// Somebody else had switched the server off, or may have, so it stays off.
    LeftOff,
    /// This guard lost the leadership before its work was finished. Its successor continues.
    Deposed,
}

/// Why the guard gave up.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum GaveUp {
    /// The cloud refused every power-off, or could not be reached.
    Refused(String),
    /// The cloud did not answer.
    NoAnswer(String),
    /// The action ended with an error.
    ActionFailed(String),
    /// The server was not confirmed off in time.
    TooSlow,
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", self.node)?;
        match &self.what {
            What::Doubted(doubt) => doubt.fmt(f),
            What::Refused(refusals) => {
                write!(f, "dead, but not fenced:")?;
                let mut separator = " ";
                for refusal in refusals {
                    write!(f, "{separator}{refusal}")?;
                    separator = "; ";
                }
                Ok(())
            }
            What::Fencing { witnesses, lease } => {
                write!(f, "silent according to {}; fencing it (lease {lease})", list(witnesses))
            }
            What::Unrecorded => {
                write!(f, "not fenced: the record could not be written to etcd")
            }
            What::AnswersAgain => write!(f, "it answers again, so it is not fenced"),
            What::PowerOffAccepted(action) => {
                write!(f, "the cloud is switching it off (action {action})")
            }
            What::GaveUp(why) => {
                write!(
                    f,
                    "not confirmed off, so nothing is revoked and the lease must expire: {why}"
                )
            }
            What::ConfirmedOff => write!(f, "confirmed off"),
            What::Revoked(lease) => write!(f, "lease {lease} revoked"),
            What::RevocationUnknown(lease) => {
                write!(f, "it is unknown whether lease {lease} was revoked")
            }
            What::NotRevoked(why) => write!(f, "its lease is not revoked: {why}"),
            What::TakenOver(holder) => write!(f, "{} took over", holder.member),
            What::NoTakeover => {
                write!(f, "no replica took over in time: look at Patroni's journal on the replicas")
            }
            What::Adopted { by } => write!(f, "continuing the work of {by}"),
            What::PowerOn => write!(f, "off, switching it on"),
            What::BackOn => write!(f, "running again"),
            What::StillOff { last } => {
                write!(f, "NOT CONFIRMED RUNNING AGAIN ({last}): switch it on if it is off")
            }
            What::LeftOff => write!(
                f,
                "somebody may have switched its server off, so it stays off until `ennead up`"
            ),
            What::Gone => write!(f, "its server no longer exists: run `ennead up` to replace it"),
            What::Deposed => write!(f, "this guard no longer leads; its successor continues"),
        }
    }
}

impl fmt::Display for GaveUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(error) => write!(f, "the cloud did not accept the power-off: {error}"),
            Self::NoAnswer(error) => write!(f, "the cloud did not answer: {error}"),
            Self::ActionFailed(error) => write!(f, "the power-off failed: {error}"),
            Self::TooSlow => write!(f, "the cloud was too slow"),
        }
    }
}

impl fmt::Display for NotRevoked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NobodyHolds => write!(f, "nobody holds the leader key anymore"),
            Self::OtherHolder(holder) => {
                write!(f, "{} holds the leader key with lease {}", holder.member, holder.lease)
            }
            Self::TooLate => write!(f, "the check that found it off is too old"),
            Self::Unread => write!(f, "the leader key could not be read again"),
        }
    }
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Suspected(by) => {
                write!(f, "silent here, but still undecided according to {}", list(by))
            }
            Self::FewWitnesses(by) if by.is_empty() => {
                write!(f, "silent here, and this guard does not belong to the majority")
            }
            Self::FewWitnesses(by) => write!(f, "silent, but only according to {}", list(by)),
            Self::OneDomain(domain) => {
                write!(f, "silent, but all witnesses are in its own {domain}")
            }
            Self::DomainMayReturn { .. } => {
                write!(f, "silent like its whole failure domain, which may come back soon")
            }
        }
    }
}

fn list(names: &BTreeSet<NodeName>) -> String {
    names.iter().map(NodeName::as_str).collect::<Vec<_>>().join(", ")
}
