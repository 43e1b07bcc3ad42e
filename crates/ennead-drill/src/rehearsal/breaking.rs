//! Injects the fault, confirms it, and repairs it in every case.

use std::time::Duration;

use ennead_host::clock::{DeadlineError, wait_until};
use ennead_model::NodeName;
use futures::future::join_all;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::RunError;
use super::course::{Rehearsal, State, until};
use crate::fault::LabFault;
use crate::mark::MarkKind;
use crate::plan::{Break, Plan};
use crate::platform::PlatformError;

/// How long the cloud may still show a server as running after it has confirmed the power-off. A
/// generous estimate.
const STATUS_LAG: Duration = Duration::from_secs(5);
/// Timeout for the cloud to accept a power-on, and for the lab to end a fault. It is long, because
/// a server that stays off is the worst thing that a drill can leave behind.
const REPAIR_DEADLINE: Duration = Duration::from_mins(5);

impl Rehearsal<'_> {
    /// Injects the fault and records when it was requested and confirmed.
    ///
    /// A request to the lab is never aborted, because the fault's id would be lost. An interrupt
    /// waits for the answer.
    pub(super) async fn break_now(
        &mut self,
        plan: &Plan,
        cancel: &CancellationToken,
    ) -> Result<(), RunError> {
        if self.options.without_api && !cancel.is_cancelled() {
            let id = self.order(&LabFault::Unreachable).await?;
            self.hidden_api = Some(id);
            self.mark(MarkKind::ApiHidden, "");
        }
        if cancel.is_cancelled() {
            return Err(RunError::Interrupted);
        }

        self.state = State::Doubtful;
        self.asked = self.clock.elapsed();
        self.mark(MarkKind::FaultAsked, &plan.what);

        let limit = self.options.timing.power_deadline;
        let platform = self.platform;
        match &plan.breaks {
            Break::CutPower(nodes) => {
                let off = join_all(nodes.iter().map(|node| platform.power_off(node)));
                let off = async { off.await.into_iter().collect::<Result<(), _>>() };
                let what = "the cloud did not confirm the power-off";
                until(cancel, confirmed_by(limit, what, off)).await?;
            }
            Break::Kill { node, process } => {
                let killed = platform.kill(node, *process);
                until(cancel, confirmed_by(limit, "the process was not killed", killed)).await?;
            }
            Break::Separate(sides) => {
                // Not aborted by an interrupt, or rules could arrive after the repair.
                let separated = platform.separate(sides, self.lasts_at_most());
                confirmed_by(limit, "the nodes did not load the partition's rules", separated)
                    .await?;
            }
            Break::Order(fault) => {
                let id = self.order(fault).await?;
                self.fault_ids.push(id);
            }
            Break::Switchover(from) => {
                let moved = platform.switch_over(from, None);
                until(cancel, confirmed_by(limit, "the primary did not move", moved)).await?;
            }
        }

        self.state = State::Broken;
        self.confirmed = self.clock.elapsed();
        self.mark(MarkKind::FaultConfirmed, &plan.what);

        match &plan.breaks {
            Break::CutPower(nodes) => until(cancel, self.check_off(nodes)).await,
            _ => Ok(()),
        }
    }

    /// Returns a time that covers the rest of the run until the repair. A fault ends after it, even
    /// if ennead has died, except for a power cut.
    pub(super) fn lasts_at_most(&self) -> Duration {
        let timing = self.options.timing;
        let visitors = self.options.visitors.as_ref().map(|(_, patience)| *patience);
        timing.power_deadline * 2
            + (timing.writes_deadline + timing.keep_writing) * 3
            + visitors.unwrap_or_default()
    }

    async fn order(&self, fault: &LabFault) -> Result<u64, RunError> {
        let ordered = self.platform.order_fault(fault, self.lasts_at_most());
        let limit = self.options.timing.power_deadline;
        confirmed_by(limit, "the lab's fault did not become active", ordered).await
    }

    /// Checks that the cloud reports all these nodes as off. If one is on again after its power-off
    /// was confirmed, a guard has switched it on, which is not an error.
    async fn check_off(&self, nodes: &[NodeName]) -> Result<(), RunError> {
        for node in nodes {
            let Err(late) = self.wait_until_off(node, STATUS_LAG).await else { continue };
            if !late.last_seen.ends_with("running") && !late.last_seen.ends_with("starting") {
                return Err(RunError::late("the cloud did not confirm the power-off")(late));
            }
            self.say(format!("{node} is already on again"));
        }
        Ok(())
    }

    async fn wait_until_off(&self, node: &NodeName, limit: Duration) -> Result<(), DeadlineError> {
        let check_status = || async {
            match self.platform.server_status(node).await {
                Ok(status) if status == "off" => Ok(()),
                Ok(status) => Err(format!("the server is {status}")),
                Err(error) => Err(error.to_string()),
            }
        };
        wait_until(limit, self.options.timing.pause, check_status).await
    }

    /// Repairs everything that was broken, and continues if a part of the repair fails. Must not be
    /// interrupted.
    pub(super) async fn repair(&mut self) -> Vec<RunError> {
        let mut errors = Vec::new();
        if let Some(plan) = self.plan.clone()
            && self.state != State::Untouched
        {
            match &plan.breaks {
                Break::CutPower(nodes) => errors.extend(self.restore_power(&plan, nodes).await),
                Break::Separate(sides) => errors.extend(self.reconnect(&plan, sides).await),
                Break::Order(fault) => errors.extend(self.end_fault(&plan, fault).await),
                Break::Kill { .. } | Break::Switchover(_) => {}
            }
            self.state = State::Repaired;
        }

        if let Some(id) = self.hidden_api.take() {
            match self.clear(id).await {
                Ok(()) => self.mark(MarkKind::ApiShown, ""),
                Err(error) => errors.push(error),
            }
        }
        errors
    }

    async fn restore_power(&mut self, plan: &Plan, nodes: &[NodeName]) -> Vec<RunError> {
        if self.state == State::Doubtful {
            // A pending power-off could otherwise take effect after the power-on, and undo it.
            let this = &*self;
            let checks = nodes.iter().map(|node| async move {
                if let Err(late) = this.wait_until_off(node, this.options.timing.doubt).await {
                    tracing::info!("{node} was not seen off: {}", late.last_seen);
                }
            });
            join_all(checks).await;
        }

        self.mark(MarkKind::MendAsked, &plan.what);
        let errors = self.power_on(nodes).await;
        if errors.is_empty() {
            self.mark(MarkKind::MendConfirmed, &plan.what);
        }
        errors
    }

    /// Switches these nodes on in parallel, and returns the errors.
    async fn power_on(&self, nodes: &[NodeName]) -> Vec<RunError> {
        let requests = nodes.iter().map(|node| async move {
            let attempt = || async {
                self.platform.power_on(node).await.map_err(|error| error.to_string())?;
                match self.platform.server_status(node).await {
                    Ok(status) if status == "running" || status == "starting" => Ok(()),
                    Ok(status) => Err(format!("{node} is {status}")),
                    Err(error) => Err(error.to_string()),
                }
            };
            wait_until(REPAIR_DEADLINE, self.options.timing.pause, attempt).await
        });

        let results = join_all(requests).await;
        let what = "THE SERVER IS STILL WITHOUT POWER: the cloud did not switch it on";
        results.into_iter().filter_map(Result::err).map(RunError::late(what)).collect()
    }

    async fn reconnect(&mut self, plan: &Plan, sides: &[Vec<NodeName>; 2]) -> Vec<RunError> {
        self.mark(MarkKind::MendAsked, &plan.what);
        let (platform, pause) = (self.platform, self.options.timing.pause);
        let requests = sides.iter().flatten().map(|node| {
            let attempt =
                move || async move { platform.reconnect(node).await.map_err(|it| it.to_string()) };
            wait_until(REPAIR_DEADLINE, pause, attempt)
        });

        let results = join_all(requests).await.into_iter();
        let what = "a node keeps the partition's rules until they expire: it did not remove them";
        let errors: Vec<_> = results.filter_map(Result::err).map(RunError::late(what)).collect();
        if errors.is_empty() {
            self.mark(MarkKind::MendConfirmed, &plan.what);
        }
        errors
    }

    async fn end_fault(&mut self, plan: &Plan, fault: &LabFault) -> Vec<RunError> {
        self.mark(MarkKind::MendAsked, &plan.what);

        let mut errors = Vec::new();
        for id in std::mem::take(&mut self.fault_ids) {
            errors.extend(self.clear(id).await.err());
        }
        if matches!(fault, LabFault::Freeze { .. } | LabFault::DeadHost { .. }) {
            // A guard may have switched servers off in the meantime.
            errors.extend(self.power_on(&plan.touched).await);
        }

        if errors.is_empty() {
            self.mark(MarkKind::MendConfirmed, &plan.what);
        }
        errors
    }

    async fn clear(&self, id: u64) -> Result<(), RunError> {
        let attempt =
            || async { self.platform.clear_fault(id).await.map_err(|error| error.to_string()) };
        let cleared = wait_until(REPAIR_DEADLINE, self.options.timing.pause, attempt).await;
        cleared.map_err(RunError::late("A FAULT IN THE LAB IS STILL ACTIVE: it was not cleared"))
    }
}

/// Limits the time of a request.
async fn confirmed_by<T>(
    limit: Duration,
    what: &'static str,
    request: impl Future<Output = Result<T, PlatformError>>,
) -> Result<T, RunError> {
    let answer = timeout(limit, request).await;
    let late = |_| RunError::Late { what, seconds: limit.as_secs(), last_seen: "no answer".into() };
    Ok(answer.map_err(late)??)
}
