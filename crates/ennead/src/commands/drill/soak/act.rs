//! Carries out one step of a soak. Whatever it breaks, it repairs, also after a failure or Ctrl-C.

use std::time::Duration;

use ennead_drill::steady::primaries;
use ennead_drill::{LabFault, Platform as _};
use ennead_host::clock::{pause_for, wait_until};
use ennead_host::{Command, Host as _, LocalHost, environment};
use ennead_model::NodeName;
use ennead_planner::survive::Servers;

use super::draw::{Kind, Step};
use super::{Soak, failed};
use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::progress::{say_with_time, tell_while};

/// What to draw from. Power fails twice as often as the rest.
pub(super) const KINDS: [Kind; 8] = [
    Kind::PowerLoss,
    Kind::PowerLoss,
    Kind::Freeze,
    Kind::Partition,
    Kind::Maintenance,
    Kind::Switchover,
    Kind::Deploy,
    Kind::Backup,
];
/// Timeout for a repair. The lab also ends its faults after this time, in case this program dies.
const REPAIR_MAX: Duration = Duration::from_mins(5);
const COMMAND_MAX: Duration = Duration::from_mins(30);
const PAUSE: Duration = Duration::from_secs(1);

impl Soak<'_> {
    pub(super) fn describe(&self, step: Step, away: Servers) -> String {
        let (nodes, seconds) = (self.layout.list(away), step.lasts.as_secs());
        match step.kind {
            Kind::PowerLoss => format!("cutting power to {nodes} for {seconds} s"),
            Kind::Freeze => format!("freezing {nodes} for {seconds} s"),
            Kind::Partition => format!("cutting {nodes} off for {seconds} s"),
            Kind::Maintenance => format!("taking {nodes} out of use for {seconds} s"),
            Kind::Switchover => "moving the primary".to_owned(),
            Kind::Deploy => format!("deploying {}", self.app.name),
            Kind::Backup => "backing up the database".to_owned(),
        }
    }

    /// A command may fail while the platform `is_healing`; otherwise that fails the drill.
    pub(super) async fn act(
        &self,
        step: Step,
        away: Servers,
        is_healing: bool,
    ) -> Result<(), CommandError> {
        let names =
            |set: Servers| set.iter().map(|server| self.layout.name(server).to_owned()).collect();
        let operate = async |words: &[&str]| match self.ennead(words).await {
            Err(why) if is_healing => {
                say_with_time(&why);
                Ok(())
            }
            ended => ended.map_err(failed),
        };
        match (step.kind, away.iter().next().map(|it| &self.layout.names[it])) {
            (Kind::PowerLoss, Some(node)) => {
                let cut = self.session.power_off(node).await.or_exit(Exit::DrillFailed);
                let held = self.hold(step).await;
                self.power_on(node).await.and(cut).and(held)
            }
            (Kind::Freeze, Some(node)) => {
                let held = self.hold_fault(step, &LabFault::Freeze { servers: names(away) }).await;
                // A guard may have switched it off.
                self.power_on(node).await.and(held)
            }
            (Kind::Partition, _) => {
                let (from, to) = (names(away), names(self.layout.all.minus(away)));
                self.hold_fault(step, &LabFault::Partition { from, to }).await
            }
            (Kind::Maintenance, Some(node)) => {
                let taken = operate(&["maintenance", node.as_str()]).await;
                let held = self.hold(step).await;
                let end = ["maintenance", node.as_str(), "--end"];
                let ended = wait_until(REPAIR_MAX, PAUSE, || self.ennead(&end)).await;
                ended.or_exit(Exit::DrillFailed).and(taken).and(held)
            }
            (Kind::Switchover, _) => operate(&["database", "switchover"]).await,
            (Kind::Deploy, _) => operate(&["deploy", self.app.name.as_str()]).await,
            (Kind::Backup, _) => operate(&["backup"]).await,
            (Kind::PowerLoss | Kind::Freeze | Kind::Maintenance, None) => Ok(()),
        }
    }

    async fn hold_fault(&self, step: Step, fault: &LabFault) -> Result<(), CommandError> {
        let id = self.session.order_fault(fault, REPAIR_MAX).await.or_exit(Exit::DrillFailed)?;
        let held = self.hold(step).await;
        self.session.clear_fault(id).await.or_exit(Exit::DrillFailed).and(held)
    }

    /// Lets a fault last. After a partition that outlasts the lease, only one side may have a primary.
    async fn hold(&self, step: Step) -> Result<(), CommandError> {
        let lease = Duration::from_secs(self.layout.settings.ttl_s.into());
        let held = async {
            pause_for(step.lasts).await;
            if step.kind != Kind::Partition || step.lasts <= lease {
                return Ok(());
            }
            match primaries(&self.session.spec().fleet, &self.session.observe().await?).as_slice() {
                [one, other, ..] => Err(failed(format!("{one} and {other} are both primary"))),
                _ => Ok(()),
            }
        };
        let held = tell_while("letting it last", self.cancel.run_until_cancelled(Box::pin(held)));
        held.await.unwrap_or(Ok(()))
    }

    async fn power_on(&self, node: &NodeName) -> Result<(), CommandError> {
        let once =
            || async { self.session.power_on(node).await.map_err(|error| error.to_string()) };
        let on = tell_while("switching the server on", wait_until(REPAIR_MAX, PAUSE, once)).await;
        on.map_err(|late| failed(format!("{node} IS STILL WITHOUT POWER: {late}")))
    }

    /// Runs a command as an operator would. Its error is the command's own.
    async fn ennead(&self, words: &[&str]) -> Result<(), String> {
        let (global, name) = (self.global, format!("`ennead {}`", words.join(" ")));
        let program = environment::executable().map_err(|error| error.to_string())?;
        let command = Command::new(program)
            .args(["--spec", global.spec.as_str(), "--lab", &global.lab])
            .args(global.lab_state.iter().flat_map(|it| ["--lab-state", it.as_str()]))
            .args(global.endpoint.iter().flat_map(|it| ["--endpoint", it]))
            .args(words.iter().copied())
            .deadline(COMMAND_MAX);
        let ran =
            tell_while(&format!("running {name}"), LocalHost::new("this machine").run(&command))
                .await;
        let output = ran.map_err(|error| format!("{name} failed: {error}"))?;
        if output.success() {
            Ok(())
        } else {
            Err(format!("{name} failed: {}", output.stderr_tail()))
        }
    }
}
