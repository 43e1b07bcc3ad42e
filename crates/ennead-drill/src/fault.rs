//! The faults of drills, as data; `plan.rs` applies them to a fleet.

use std::fmt;

use ennead_model::{NodeName, SiteName};
use serde::Serialize;

/// A server to switch off.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Target {
    /// The node that is primary when the run begins.
    Primary,
    Node(NodeName),
}

/// A process of the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Process {
    /// PostgreSQL's main process; its other processes end with this one.
    Postgres,
    /// Patroni, which watches PostgreSQL and holds the leader lock.
    Patroni,
}

impl fmt::Display for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Postgres => "postgres",
            Self::Patroni => "patroni",
        })
    }
}

/// What to break.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fault {
    /// Servers lose power at the same time.
    PowerLoss { targets: Vec<Target> },
    /// All servers of a site lose power at the same time.
    SiteLoss {
        /// Which site; `None` for the primary's.
        site: Option<SiteName>,
    },
    /// A process on the primary is killed with SIGKILL.
    ProcessKill { process: Process },
    /// All processes on the primary's server are frozen. The server keeps its addresses.
    Freeze,
    /// The primary's server hangs and answers nothing, and the cloud finishes no action on it.
    DeadHost,
    /// Nothing fails: another node becomes primary in a planned switchover.
    Switchover,
    /// The network between two sides of the platform fails.
    Partition {
        /// A site, by default the primary's, and the one beyond the cut, by default all others.
        sites: Option<(SiteName, Option<SiteName>)>,
    },
}

impl Fault {
    /// Returns the name of its drill.
    pub fn name(&self) -> &'static str {
        match self {
            Self::PowerLoss { .. } => "power-loss",
            Self::SiteLoss { .. } => "site-loss",
            Self::ProcessKill { .. } => "process-kill",
            Self::Freeze => "freeze",
            Self::DeadHost => "dead-host",
            Self::Switchover => "switchover",
            Self::Partition { .. } => "partition",
        }
    }

    /// Returns why only the lab supports the fault; `None` if every cloud does.
    pub fn only_in_lab(&self) -> Option<&'static str> {
        match self {
            Self::Freeze => Some("Hetzner cannot freeze a server"),
            Self::DeadHost => Some("Hetzner cannot make a host fail on request"),
            _ => None,
        }
    }
}

/// A fault that only the lab supports, in the format of the lab's admin API.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum LabFault {
    /// All processes of the servers are frozen. The servers keep their addresses. A power cycle
    /// ends the fault.
    Freeze { servers: Vec<String> },
    /// The servers hang and answer nothing. Their actions wait until the fault ends.
    DeadHost { servers: Vec<String> },
    /// No packet from one side reaches the other.
    Partition {
        /// Names of servers.
        from: Vec<String>,
        /// Names of servers.
        to: Vec<String>,
    },
    /// Some packets between the two sides are lost.
    Loss { from: Vec<String>, to: Vec<String>, one_way: bool, percent: u8 },
    /// The `public` or the `private` interface carries nothing.
    Cut { servers: Vec<String>, side: &'static str },
    /// That interface drops the packets that are larger than this.
    Mtu { servers: Vec<String>, side: &'static str, bytes: u16 },
    /// Writes to the servers' disks hang. A power cycle ends the fault.
    StalledDisk { servers: Vec<String> },
    /// The cloud's API does not answer requests from servers. It still answers the operator.
    Unreachable,
}

impl fmt::Display for LabFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Freeze { servers } => write!(f, "freeze {}", servers.join(", ")),
            Self::DeadHost { servers } => write!(f, "let the host of {} die", servers.join(", ")),
            Self::Partition { from, to } => {
                write!(f, "separate {} from {}", from.join(", "), to.join(", "))
            }
            Self::Loss { to, .. } => write!(f, "drop packets of {}", to.join(", ")),
            Self::Cut { servers, side } => {
                write!(f, "cut the {side} side of {}", servers.join(", "))
            }
            Self::Mtu { servers, .. } => write!(f, "drop large packets of {}", servers.join(", ")),
            Self::StalledDisk { servers } => write!(f, "stall the disk of {}", servers.join(", ")),
            Self::Unreachable => f.write_str("block the servers' access to the cloud's API"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faults_of_the_lab_are_written_as_its_admin_api_reads_them() {
        let json = |fault| serde_json::to_string(&fault).unwrap();
        let servers = || vec!["db-1".to_owned()];
        assert_eq!(
            json(LabFault::Freeze { servers: servers() }),
            r#"{"kind":"freeze","servers":["db-1"]}"#
        );
        assert_eq!(
            json(LabFault::Partition { from: servers(), to: vec!["db-2".to_owned()] }),
            r#"{"kind":"partition","from":["db-1"],"to":["db-2"]}"#
        );
        assert_eq!(json(LabFault::Unreachable), r#"{"kind":"unreachable"}"#);
    }
}
