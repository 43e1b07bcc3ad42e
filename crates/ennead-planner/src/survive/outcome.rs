//! The outcomes of a loss for the services, with reasons.

use serde::Serialize;

use super::entries::{self, Users};
use super::layout::Layout;
use super::pods::{self, Lack};

/// The outcome for a service, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case", tag = "is")]
pub enum Outcome {
    /// It keeps running.
    Up,
    /// It recovers automatically.
    UpAfter {
        /// After at most this many seconds.
        seconds: u32,
    },
    /// There are no writes until the lost servers or the network come back. No data is lost.
    ReadOnly,
    /// Somebody has to repair it. No data is lost.
    ByHand,
    /// Somebody can repair it, but the last writes may be lost.
    DataLost {
        /// The lost writes cover at most this many seconds. A replica that no commit waits for has
        /// no such limit.
        up_to_s: Option<u32>,
    },
    /// It stays down until the lost servers come back.
    Down,
}

impl Outcome {
    /// Returns whether it keeps running, or recovers automatically and without data loss.
    #[must_use]
    pub fn by_itself(self) -> bool {
        matches!(self, Self::Up | Self::UpAfter { .. })
    }
}

impl std::fmt::Display for Outcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Up => f.write_str("up"),
            Self::UpAfter { seconds } => write!(f, "up after {seconds} s"),
            Self::ReadOnly => f.write_str("read-only"),
            Self::ByHand => f.write_str("by hand"),
            Self::DataLost { up_to_s: Some(seconds) } => {
                write!(f, "by hand, up to {seconds} s lost")
            }
            Self::DataLost { up_to_s: None } => f.write_str("by hand, last writes lost"),
            Self::Down => f.write_str("down"),
        }
    }
}

/// The reason for an outcome. [`Verdict::reason`] converts it to a sentence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    /// Nothing that it needs is missing.
    Whole,
    /// The platform does not run it.
    NoneRuns(&'static str),
    /// A service has fewer instances: the name, the number left, and the total.
    Left(&'static str, usize, usize),
    /// Voters left, all voters, and voters needed.
    TooFew(usize, usize, usize),
    /// No side of a partition has a majority.
    NoSide,
    /// The database continues with fewer replicas: the number left, and the total.
    Replicas(usize, usize),
    /// Commits wait until lost replicas are dropped. Then this many confirm them.
    Stalled(usize),
    /// The primary has no replica, and never commits alone.
    Alone,
    /// The primary continues although etcd has no majority.
    Failsafe,
    /// One of this many replicas takes over.
    Takeover(usize),
    /// A former primary resumes its role.
    Resumed,
    /// Too few replicas are left to prove that no commit is missing: the number left, and the
    /// number needed.
    Unproven(usize, usize),
    /// The primary is cut off from the others until the partition ends.
    CutOff,
    /// Without a majority in etcd, there can be no primary.
    NoLock,
    /// No instance is left.
    NoCopy,
    /// The primary may be on this server, which has no connection pool.
    NoPooler(usize),
    /// Without a primary, no replica streams.
    NoStream,
    /// The load balancers remove lost replicas. This many are left.
    ReadersMoved(usize),
    /// No replica is left, so the primary answers reads.
    ReadsAtPrimary,
    /// A planned switchover to one of this many replicas.
    Switchover(usize),
    /// Some of a service's servers are left.
    Parts {
        /// The service's index.
        at: usize,
        /// Servers left.
        left: usize,
        /// All of its servers.
        all: usize,
        /// Number of servers that it needs.
        needed: usize,
    },
    /// Applications run, but their database does not answer.
    WaitForDatabase,
    /// An application may have lost all its replicas.
    NoReplica {
        /// The application's index.
        at: usize,
        /// What is missing to start another one.
        lack: Option<Lack>,
    },
    /// Calls to the application with this index still go to a lost replica.
    DeadReplica(usize),
    /// An entry's address has lost holders.
    Entry {
        /// The entry's index.
        at: usize,
        /// The address's index in the entry.
        site: usize,
        /// What happens to its users.
        users: Users,
    },
}

/// An outcome with its reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Verdict {
    /// What happens to the service.
    pub outcome: Outcome,
    /// The reason.
    pub why: Reason,
    /// The server of the primary before the loss, if it matters.
    pub primary: Option<usize>,
}

impl Verdict {
    /// Creates a verdict that does not depend on the primary.
    #[must_use]
    pub fn new(outcome: Outcome, why: Reason) -> Self {
        Self { outcome, why, primary: None }
    }

    /// Returns the worse of two verdicts; the first if they are equal.
    #[must_use]
    pub fn worse(self, other: Self) -> Self {
        if other.outcome > self.outcome { other } else { self }
    }

    /// Returns the reason as a sentence without a full stop.
    #[must_use]
    pub fn reason(&self, layout: &Layout) -> String {
        let text = self.why(layout);
        match self.primary {
            Some(primary) => {
                format!("{text} (the worst case: primary on {})", layout.name(primary))
            }
            None => text,
        }
    }

    fn why(&self, layout: &Layout) -> String {
        match self.why {
            Reason::Whole => "nothing that it needs is missing".to_owned(),
            Reason::NoneRuns(what) => format!("the platform runs no {what}"),
            Reason::Left(what, left, all) => format!("{left} of {all} {what} are left"),
            Reason::TooFew(left, all, needed) => {
                format!("{left} of {all} voters are left; {needed} are needed")
            }
            Reason::NoSide => "no side has a majority of the voters".to_owned(),
            Reason::Replicas(left, all) => {
                format!("the primary continues with {left} of {all} replicas")
            }
            Reason::Stalled(left) => {
                format!("commits wait until lost replicas are dropped; then {left} confirm them")
            }
            Reason::Alone => {
                "no replica is left to confirm commits, so writes wait for one, or for \
                              `ennead database write-alone`"
                    .to_owned()
            }
            Reason::Failsafe => "etcd has no majority, but the primary reaches every instance and \
                              stays (failsafe mode)"
                .to_owned(),
            Reason::Takeover(left) => {
                format!("one of {left} replicas takes over when the primary's lease ends")
            }
            Reason::Resumed => "the former primary resumes its role".to_owned(),
            Reason::Unproven(left, needed) => format!(
                "it takes {needed} replicas to prove that no commit is missing, and with {left} \
                 left, none is promoted"
            ),
            Reason::CutOff => {
                "the primary steps down without etcd's majority, and the others cannot \
                            prove that nothing is missing until the partition ends"
                    .to_owned()
            }
            Reason::NoLock => {
                "etcd has no majority, so there can be no primary until it has one again".to_owned()
            }
            Reason::NoCopy => "no instance of the database is left".to_owned(),
            Reason::NoPooler(index) => format!(
                "the primary may be on {}, which runs no connection pool",
                layout.name(index)
            ),
            Reason::NoStream => {
                "no replica streams without a primary, so the load balancers serve \
                              no reads; an instance may still answer direct connections"
                    .to_owned()
            }
            Reason::ReadersMoved(left) => {
                format!("load balancers move readers of lost instances to the {left} that are left")
            }
            Reason::ReadsAtPrimary => {
                "no replica is left, so the primary answers reads as well".to_owned()
            }
            Reason::Switchover(to) => {
                format!("a planned switchover to one of {to} replicas")
            }
            Reason::Parts { at, left, all, needed } => {
                let name = layout.service_name(at);
                format!("{left} of {all} servers of {name} are left; it needs {needed}")
            }
            Reason::WaitForDatabase => "those that use the database wait for it".to_owned(),
            Reason::NoReplica { at, lack } => pods::describe(layout, at, lack),
            Reason::DeadReplica(at) => format!(
                "too little of Kubernetes is left to lead calls away from a lost replica of {}",
                layout.pods.name(at)
            ),
            Reason::Entry { at, site, users } => entries::describe(layout, at, site, users),
        }
    }

    /// Returns the change to the spec that removes the reason, if a small one does.
    fn remedy(&self) -> Option<&'static str> {
        Some(match self.why {
            Reason::Entry { users: Users::NoKeepalived, .. } => "list keepalived beside haproxy",
            Reason::Entry { users: Users::NoToken, .. } => {
                "list haproxy and keepalived on another node without kubelet"
            }
            Reason::NoReplica { lack: Some(Lack::ControlPlane), .. } | Reason::DeadReplica(_) => {
                "list kubernetes on enough nodes that most of them are left"
            }
            Reason::Alone => "list postgres on another node",
            Reason::NoReplica { lack: Some(Lack::Registry), .. } => "list registry on another node",
            Reason::NoReplica { lack: Some(Lack::Room), .. } => {
                "add a worker, or lower `memory_mib` or `cpu`"
            }
            _ => return None,
        })
    }
}

/// The outcomes for all services.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcomes {
    /// etcd.
    pub coordination: Verdict,
    /// Writes to the database.
    pub writes: Verdict,
    /// Reads from the database through the load balancers.
    pub reads: Verdict,
    /// The load balancers.
    pub entry: Verdict,
    /// Cache, Kubernetes and applications, in the order of [`Layout::services`].
    pub services: Vec<Verdict>,
    /// The entries, in the order of [`Layout::entries`].
    pub entries: Vec<Verdict>,
}

/// The services that every platform has, in the order of [`Outcomes::verdicts`].
pub const SERVICES: [&str; 4] = ["etcd", "database writes", "database reads", "load balancers"];

impl Outcomes {
    /// Returns the verdicts in the order of [`SERVICES`].
    #[must_use]
    pub fn verdicts(&self) -> [Verdict; 4] {
        [self.coordination, self.writes, self.reads, self.entry]
    }

    /// Returns whether promises are kept: writes recover automatically and without data loss, a
    /// load balancer is left, users can connect to every entry, and every promised service
    /// recovers.
    #[must_use]
    pub fn keeps(&self, layout: &Layout) -> bool {
        self.broken(layout).is_none()
    }

    /// Returns the first promised service that does not recover automatically.
    fn broken<'l>(&self, layout: &'l Layout) -> Option<(&'l str, Verdict)> {
        let base = [("database writes", self.writes), ("load balancers", self.entry)];
        let entries = layout.entries.iter().zip(&self.entries);
        let entries = entries.map(|(entry, verdict)| (entry.name.as_str(), *verdict));
        let others = layout.services.iter().zip(&self.services).filter(|(it, _)| it.promised);
        let others = others.map(|(service, verdict)| (service.name.as_str(), *verdict));

        base.into_iter()
            .chain(entries)
            .chain(others)
            .find(|(_, verdict)| !verdict.outcome.by_itself())
    }

    /// Returns the worse verdict for each service.
    #[must_use]
    pub fn worse(&self, other: &Self) -> Self {
        Self {
            coordination: self.coordination.worse(other.coordination),
            writes: self.writes.worse(other.writes),
            reads: self.reads.worse(other.reads),
            entry: self.entry.worse(other.entry),
            services: self.services.iter().zip(&other.services).map(|(a, b)| a.worse(*b)).collect(),
            entries: self.entries.iter().zip(&other.entries).map(|(a, b)| a.worse(*b)).collect(),
        }
    }

    /// Returns what breaks the promises, or `None` if they are kept. The `situation` begins the
    /// sentence, for example "without site ash".
    pub(super) fn breach(&self, layout: &Layout, situation: &str) -> Option<Breach> {
        let (service, verdict) = self.broken(layout)?;
        let effect = match verdict.outcome {
            Outcome::Up | Outcome::UpAfter { .. } => return None,
            Outcome::ReadOnly => format!("{service} would stop"),
            Outcome::ByHand => format!("you would have to recover {service} by hand"),
            Outcome::DataLost { up_to_s } => {
                let lost = up_to_s.map_or_else(
                    || "the last commits".to_owned(),
                    |seconds| format!("{seconds} s of data"),
                );
                format!("you would have to recover {service} by hand, and could lose {lost}")
            }
            Outcome::Down => format!("{service} would be down"),
        };

        let (reason, remedy) = (verdict.reason(layout), verdict.remedy());
        Some(Breach { summary: format!("{situation}, {effect}"), reason, remedy })
    }
}

/// A loss that breaks a promise. Its parts are sentences without a full stop.
pub(super) struct Breach {
    /// The loss, and what it means for the operator.
    pub(super) summary: String,
    /// Why the loss has that effect.
    pub(super) reason: String,
    /// What to change in the spec, if a small change helps.
    pub(super) remedy: Option<&'static str>,
}
