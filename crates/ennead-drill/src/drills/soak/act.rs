//! Runs one step of a soak. It repairs whatever it breaks, even after a failure or Ctrl-C.

use std::time::Duration;

use ennead_host::clock::{pause_for, wait_until};
use ennead_model::NodeName;
use ennead_planner::survive::Servers;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;

use super::draw::{Kind, Step};
use super::{Soak, failed};
use crate::drills::gray::Gray;
use crate::frame::{healthy, reset_guards};
use crate::steady::primaries;
use crate::{LabFault, Platform as _, operator};

/// Timeout for a repair. The lab also ends its faults after this time, in case this process dies.
const REPAIR_MAX: Duration = Duration::from_mins(5);
/// Power is cut after a step's duration divided by this, so within the first 8 seconds of a
/// command.
const CUT_AFTER_PART: u32 = 5;
const PAUSE: Duration = Duration::from_secs(1);

impl Soak<'_> {
    pub(super) fn describe(&self, step: Step, away: Servers) -> String {
        let (nodes, seconds) = (self.layout.list(away), step.lasts.as_secs());
        match step.kind {
            Kind::PowerLoss => format!("cutting power to {nodes} for {seconds} s"),
            Kind::Freeze => format!("freezing {nodes} for {seconds} s"),
            Kind::Partition => format!("cutting {nodes} off for {seconds} s"),
            Kind::Maintenance => format!("taking {nodes} out of use for {seconds} s"),
            Kind::Gray(fault) => format!("{} on {nodes} for {seconds} s or more", fault.name()),
            Kind::Switchover => "moving the primary".to_owned(),
            Kind::Deploy => format!("deploying {}", self.app.name),
            Kind::Backup => "backing up the database".to_owned(),
            Kind::CutInDeploy => format!("cutting power to {nodes} during a deploy"),
            Kind::CutInBackup => format!("cutting power to {nodes} during a backup"),
        }
    }

    /// Runs a step. A command that fails makes the drill fail, unless the platform `is_healing`.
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
            (Kind::Gray(fault), Some(node)) => Box::pin(self.hold_gray(step, fault, node)).await,
            (Kind::Partition, _) => {
                let (from, to) = (names(away), names(self.layout.all.minus(away)));
                self.hold_fault(step, &LabFault::Partition { from, to }).await
            }
            (Kind::Maintenance, Some(node)) => {
                let taken = operate(&["node", "maintenance", node.as_str()]).await;
                let held = self.hold(step).await;
                let end = ["node", "maintenance", node.as_str(), "--end"];
                let ended = wait_until(REPAIR_MAX, PAUSE, || self.ennead(&end)).await;
                ended.or_exit(Exit::DrillFailed).and(taken).and(held)
            }
            (Kind::Switchover, _) => operate(&["database", "switchover"]).await,
            (Kind::Deploy, _) => operate(&["deploy", self.app.name.as_str()]).await,
            (Kind::Backup, _) => operate(&["backup", "create"]).await,
            (Kind::CutInDeploy, Some(node)) => {
                self.cut_during(&["deploy", self.app.name.as_str()], node, step).await
            }
            (Kind::CutInBackup, Some(node)) => {
                self.cut_during(&["backup", "create"], node, step).await
            }
            (_, None) => Ok(()),
        }
    }

    /// Cuts power to a node while a command runs. The command may fail, but once the platform has
    /// healed, it must succeed.
    async fn cut_during(
        &self,
        words: &[&str],
        node: &NodeName,
        step: Step,
    ) -> Result<(), CommandError> {
        let outage = async {
            pause_for(step.lasts / CUT_AFTER_PART).await;
            let cut = self.session.power_off(node).await.or_exit(Exit::DrillFailed);
            self.power_on(node).await.and(cut)
        };
        let (ended, outage) = tokio::join!(self.ennead(words), outage);
        outage?;

        let Err(why) = ended else { return Ok(()) };
        say_with_time(&why);
        healthy(self.session).await?;
        self.ennead(words).await.map_err(failed)
    }

    /// Nobody would repair such a fault soon, so it stays until users are served.
    async fn hold_gray(
        &self,
        step: Step,
        fault: Gray,
        node: &NodeName,
    ) -> Result<(), CommandError> {
        if !fault.fits(&self.session.spec().fleet, node) {
            say_with_time(&format!("skipped: {node} is no load balancer"));
            return Ok(());
        }

        reset_guards(self.session).await?;
        let served = async {
            self.hold(step).await?;
            self.users.served_since(self.users.clock.elapsed()).await.map_err(|error| {
                failed(format!("users suffered until {node} was repaired: {}", error.message))
            })
        };
        let held = Box::pin(self.cancel.run_until_cancelled(served));
        fault.during(self.session, node, held).await?.unwrap_or(Ok(()))
    }

    async fn hold_fault(&self, step: Step, fault: &LabFault) -> Result<(), CommandError> {
        let id = self.session.order_fault(fault, REPAIR_MAX).await.or_exit(Exit::DrillFailed)?;
        let held = self.hold(step).await;
        self.session.clear_fault(id).await.or_exit(Exit::DrillFailed).and(held)
    }

    /// Waits for the duration of a fault. After a partition that outlasts the lease, only one side
    /// may have a primary.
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
        let output = operator::ennead(self.global, words).await?;
        if output.success() {
            return Ok(());
        }
        Err(format!("{} failed: {}", operator::name(words), output.stderr_tail()))
    }
}
