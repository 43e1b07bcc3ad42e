//! The ways in which a server can be half dead.

use std::time::Duration;

use ennead_host::Command;
use ennead_host::clock::{pause_for, wait_until};
use ennead_model::{Fleet, NodeName, components};
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use crate::{LabFault, Platform as _, PlatformError};

/// A fault ends by itself after this time, in case this process dies.
const FAULT_MAX: Duration = Duration::from_mins(10);
/// A guard may be switching the server off or on, and the cloud refuses other actions meanwhile.
const POWER_MAX: Duration = Duration::from_mins(2);
const FLAP: Duration = Duration::from_secs(20);
/// HAProxy is frozen for as long as this unit runs.
const FREEZER: &str = "ennead-drill-freezer";

/// A fault after which a server still answers in some way.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Gray {
    PrivateCut,
    PublicCut,
    /// It hears no other server. They still hear it, so it seems alive to them.
    OneWay,
    /// A fifth of the packets between it and the other servers are lost.
    Loss,
    /// Its private network drops large packets.
    Mtu,
    /// Its private network is cut for [`FLAP`], then works for as long, and so on.
    Flapping,
    StalledDisk,
    FrozenHaproxy,
}

impl Gray {
    pub const ALL: [Self; 8] = [
        Self::PrivateCut,
        Self::PublicCut,
        Self::OneWay,
        Self::Loss,
        Self::Mtu,
        Self::Flapping,
        Self::StalledDisk,
        Self::FrozenHaproxy,
    ];

    /// Returns its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::PrivateCut => "private-cut",
            Self::PublicCut => "public-cut",
            Self::OneWay => "one-way",
            Self::Loss => "loss",
            Self::Mtu => "mtu",
            Self::Flapping => "flapping",
            Self::StalledDisk => "stalled-disk",
            Self::FrozenHaproxy => "frozen-haproxy",
        }
    }

    /// Returns whether a node can have this fault.
    pub(crate) fn fits(self, fleet: &Fleet, node: &NodeName) -> bool {
        self != Self::FrozenHaproxy || fleet.running(components::HAPROXY).any(|it| it.name == *node)
    }

    /// Returns for how long a drill keeps the fault at least.
    pub(super) fn lasts(self) -> Duration {
        // Users may notice nothing until a lease ends or a guard acts, so a fault outlasts both.
        // A network that flaps is cut three times.
        if self == Self::Flapping { FLAP * 5 } else { Duration::from_secs(30) }
    }

    /// Returns the lab's fault; `None` if the node causes it itself.
    fn in_lab(self, fleet: &Fleet, node: &NodeName) -> Option<LabFault> {
        let servers = vec![node.to_string()];
        let from = fleet.nodes.keys().filter(|it| *it != node).map(ToString::to_string).collect();
        Some(match self {
            Self::PrivateCut | Self::Flapping => LabFault::Cut { servers, side: "private" },
            Self::PublicCut => LabFault::Cut { servers, side: "public" },
            Self::OneWay => LabFault::Loss { from, to: servers, one_way: true, percent: 100 },
            Self::Loss => LabFault::Loss { from, to: servers, one_way: false, percent: 20 },
            Self::Mtu => LabFault::Mtu { servers, side: "private", bytes: 1200 },
            Self::StalledDisk => LabFault::StalledDisk { servers },
            Self::FrozenHaproxy => return None,
        })
    }

    /// Causes the fault, waits for `meanwhile`, and repairs the node.
    pub(crate) async fn during<T>(
        self,
        session: &Session,
        node: &NodeName,
        meanwhile: impl Future<Output = T>,
    ) -> Result<T, CommandError> {
        let fault = self.in_lab(&session.spec().fleet, node);
        let mut id = None;
        if let Some(fault) = &fault {
            let at_most = if self == Self::Flapping { FLAP } else { FAULT_MAX };
            id = Some(session.order_fault(fault, at_most).await.or_exit(Exit::DrillFailed)?);
        } else {
            session.run_on(node, freeze_haproxy()).await?;
        }

        let done = match fault.filter(|_| self == Self::Flapping) {
            Some(cut) => tokio::select! {
                done = meanwhile => Ok(done),
                error = flap(session, &cut, &mut id) => Err(error),
            },
            None => Ok(meanwhile.await),
        };

        say_with_time(&format!("repairing {node}"));
        let repaired = if let Some(id) = id {
            session.clear_fault(id).await.or_exit(Exit::DrillFailed)
        } else {
            // With a pattern, it is no error if the unit has ended.
            let thaw = Command::new("systemctl").arg("stop").arg(format!("{FREEZER}*"));
            session.run_on(node, thaw).await.map(drop)
        };
        let on = || async { session.power_on(node).await.map_err(|error| error.to_string()) };
        wait_until(POWER_MAX, Duration::from_secs(1), on).await.or_exit(Exit::DrillFailed)?;
        repaired?;
        done.or_exit(Exit::DrillFailed)
    }
}

/// Repeats a fault that has just begun, and keeps the ID of the last one. Each ends by itself.
/// Returns only if the lab fails.
async fn flap(session: &Session, fault: &LabFault, id: &mut Option<u64>) -> PlatformError {
    loop {
        pause_for(FLAP * 2).await;
        match session.order_fault(fault, FLAP).await {
            Ok(next) => *id = Some(next),
            Err(error) => return error,
        }
    }
}

fn freeze_haproxy() -> Command {
    let kill = "/usr/bin/systemctl kill haproxy*.service --signal";
    Command::new("systemd-run")
        .args(["--collect", "--unit", FREEZER, "--property=MemoryMax=32M", "--property=TasksMax=8"])
        .arg(format!("--property=ExecStartPre={kill} STOP"))
        .arg(format!("--property=ExecStopPost={kill} CONT"))
        .arg("sleep")
        .arg(FAULT_MAX.as_secs().to_string())
}
