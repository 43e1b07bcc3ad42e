//! Which services get the CPUs first when a node is busy.
//!
//! A priority is set in two ways. If systemd has enabled the `cpu` controller, as on a cloud's
//! servers, each unit is a control group, and only weights count between them. Otherwise only nice
//! values count.

use ennead_host::Command;
use ennead_model::NodeAction;

use crate::Declaration;
use crate::action::{directory, file};

/// The priority of a unit. Units without one are housekeeping, and come last: Kubernetes' control
/// plane, monitoring, backups, and commands over SSH.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Priority {
    /// Services that anyone on the internet can keep busy.
    Public,
    /// Services that users' queries and requests pass through.
    Query,
    /// Daemons that trigger a failover if they stop answering, and the tunnel that carries their
    /// packets. They need little CPU time, but must get it even while queries use all CPUs.
    Heartbeat,
}

impl Priority {
    /// Returns the nice value. Ten steps give a process about nine times the CPU time. Source:
    /// sched(7).
    const fn nice(self) -> i8 {
        match self {
            Self::Public => -5,
            Self::Query => -10,
            Self::Heartbeat => -20,
        }
    }

    /// Returns the weight of the control group. The default is 100. Source:
    /// systemd.resource-control(5).
    const fn weight(self) -> u16 {
        match self {
            Self::Public => 300,
            Self::Query => 1000,
            Self::Heartbeat => 10_000,
        }
    }

    /// Returns a wrapper command that runs the arguments appended to it with this priority, even in
    /// an SSH session.
    pub fn command(self) -> Command {
        Command::new("systemd-run")
            .args(["--quiet", "--scope", "--collect", "--slice=system.slice"])
            .args([
                format!("--nice={}", self.nice()),
                format!("--property=CPUWeight={}", self.weight()),
            ])
    }

    /// Returns the actions that give a unit this priority. A running unit gets it without a
    /// restart.
    pub(crate) fn drop_in(self, unit: &str) -> [NodeAction; 2] {
        let dir = format!("/etc/systemd/system/{unit}.d");
        let (nice, weight) = (self.nice(), self.weight());
        let settings =
            format!("# Written by ennead.\n[Service]\nNice={nice}\nCPUWeight={weight}\n");
        let file = file(&format!("{dir}/ennead-priority.conf"), settings);
        [directory(&dir, "root", "root", 0o755), file]
    }
}

/// Lets an operator log in to an overloaded node, and lowers the weight of her session. On a
/// cloud's servers, sessions are in a slice of their own, which by default counts as much as all
/// services together.
pub(crate) fn rank_ssh(declaration: &mut Declaration) {
    let [drop_ins, drop_in] = Priority::Public.drop_in("ssh.service");
    declaration.directories.push(drop_ins);
    declaration.files.push(drop_in);

    let dir = "/etc/systemd/system/user.slice.d";
    let settings = "# Written by ennead.\n[Slice]\nCPUWeight=10\n";
    declaration.directories.push(directory(dir, "root", "root", 0o755));
    declaration.files.push(file(&format!("{dir}/ennead-priority.conf"), settings));
}
