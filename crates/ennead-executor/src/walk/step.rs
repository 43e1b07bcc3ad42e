//! Carries out one step: its gates, its action, its deadline.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ennead_host::clock::{DeadlineError, Stopwatch, pause_for, timeout, wait_sparingly};
use ennead_model::{Gate, NodeOrder, NodeReport, Outcome, Step, StepAction};
use futures::future::join_all;

use super::effects::EffectError;
use super::report::{StepReport, StepResult};
use super::run::Walk;

/// How often a node is asked for the progress of its order.
const PROGRESS_PAUSE: Duration = Duration::from_secs(15);

/// How a step's action ended.
enum Ending {
    Finished(Result<StepResult, EffectError>),
    TimedOut,
    Aborted,
}

impl Walk<'_> {
    /// Carries out a step whose predecessors have succeeded. The deadline starts once the step has
    /// a slot, so time spent queuing does not count.
    pub(super) async fn execute(&self, step: &Step) -> StepReport {
        if let StepAction::Converge { order } = &step.action {
            let prepared = tokio::select! {
                biased;
                () = self.cancel.cancelled() => return not_started(step, "it was cancelled"),
                prepared = self.effects.prepare(order) => prepared,
            };
            if let Err(EffectError { error, hint }) = prepared {
                return report(step, failed(error, hint), Duration::ZERO);
            }
        }

        let slots = match step.action {
            StepAction::Cloud { .. } => &self.cloud_slots,
            StepAction::Reach { .. } | StepAction::Converge { .. } => &self.node_slots,
        };
        let slot = tokio::select! {
            biased;
            () = self.cancel.cancelled() => return not_started(step, "it was cancelled"),
            slot = slots.acquire() => slot,
        };

        let watch = Stopwatch::start();
        let deadline = Duration::from_secs(step.deadline_s.into());
        let gates = tokio::select! {
            biased;
            () = self.cancel.cancelled() => return not_started(step, "it was cancelled"),
            gates = self.wait_for_gates(step, deadline) => gates,
        };

        let result = if let Err(failure) = gates {
            failure
        } else {
            self.progress.started(step);
            self.act_in_time(step, deadline).await
        };

        drop(slot);
        report(step, result, watch.elapsed())
    }

    /// Waits until all gates hold. Returns the step's failure if the deadline passes first.
    async fn wait_for_gates(&self, step: &Step, deadline: Duration) -> Result<(), StepResult> {
        let last_closed: Mutex<Option<(&Gate, String)>> = Mutex::default();
        let last_closed = || last_closed.lock().unwrap_or_else(PoisonError::into_inner);

        let waited = wait_sparingly(deadline, self.limits.gate_pause, || async {
            // Test the gate that was closed last time first. While it stays closed, the other nodes
            // are left alone.
            let before = last_closed().clone();
            let mut closed = None;
            if let Some((gate, _)) = before.as_ref().filter(|_| step.gates.len() > 1) {
                closed = self.closed_gate(std::slice::from_ref(*gate)).await;
            }
            if closed.is_none() {
                closed = self.closed_gate(&step.gates).await;
            }

            let Some((gate, seen)) = closed else { return Ok(()) };
            if before.is_none_or(|(_, seen_before)| seen_before != seen) {
                self.progress.waiting(step, &gate.why, &seen);
            }
            *last_closed() = Some((gate, seen.clone()));
            Err(seen)
        })
        .await;

        let closed = last_closed().take().map(|(gate, _)| gate);
        waited.map_err(|error| gates_did_not_hold(closed.or(step.gates.first()), &error))
    }

    /// Tests all gates concurrently and returns the first that does not hold.
    async fn closed_gate<'a>(&self, gates: &'a [Gate]) -> Option<(&'a Gate, String)> {
        let tests = gates.iter().map(|gate| async move {
            let (holds, seen) = self.effects.test(&gate.node, &gate.condition).await;
            (gate, holds, seen)
        });
        let answers = join_all(tests).await;
        let closed = answers.into_iter().find(|(_, holds, _)| !holds);
        closed.map(|(gate, _, seen)| (gate, format!("{}: {seen}", gate.node)))
    }

    /// Runs the action until it ends, times out (see [`Self::act`]), or is aborted.
    async fn act_in_time(&self, step: &Step, deadline: Duration) -> StepResult {
        let aborted = async {
            self.cancel.cancelled().await;
            pause_for(self.limits.grace).await;
        };
        // On a busy machine both may be ready. Then the step has ended, and its result counts.
        let ended = tokio::select! {
            biased;
            ended = self.act(step, deadline) => ended.map_or(Ending::TimedOut, Ending::Finished),
            () = aborted => Ending::Aborted,
        };

        let (reason, hint) = match ended {
            Ending::Finished(Ok(done)) => return done,
            Ending::Finished(Err(failure)) => return failed(failure.error, failure.hint),
            Ending::TimedOut => {
                let hint = "find out what blocks it, then run the same command again";
                (format!(": timed out after {} s", step.deadline_s), hint)
            }
            Ending::Aborted => (" was aborted by the operator".to_owned(), ""),
        };

        let seen = match step.node() {
            Some(node) => self.effects.last_seen(node).await,
            None => None,
        };
        let seen = seen.map_or_default(|seen| format!("; last seen: {seen}"));
        let error = format!("{}{reason}{seen}", step.summary());
        failed(error, hint)
    }

    /// Returns `None` if the deadline passes. It applies only to cloud actions and to reaching a
    /// node: an order has its own limit.
    async fn act(
        &self,
        step: &Step,
        deadline: Duration,
    ) -> Option<Result<StepResult, EffectError>> {
        let done = |changed| StepResult::Done { changed: usize::from(changed) };
        Some(match &step.action {
            StepAction::Cloud { action } => {
                timeout(deadline, self.effects.cloud(action)).await?.map(done)
            }
            StepAction::Reach { node } => {
                match timeout(deadline, self.effects.reach(node)).await? {
                    Ok(()) => self.effects.install(node).await.map(done),
                    Err(error) => Err(error),
                }
            }
            StepAction::Converge { order } => {
                let report = tokio::select! {
                    report = self.effects.converge(order) => report,
                    never = self.report_progress(step, order) => never,
                };
                report.map(|report| node_result(order, &report))
            }
        })
    }

    async fn report_progress<T>(&self, step: &Step, order: &NodeOrder) -> T {
        loop {
            pause_for(PROGRESS_PAUSE).await;
            if let Some(seen) = self.effects.progress(order).await {
                self.progress.waiting(step, "its data is copied", &seen);
            }
        }
    }
}

fn node_result(order: &NodeOrder, report: &NodeReport) -> StepResult {
    if report.node != order.node || report.component != order.component {
        let NodeReport { component, node, .. } = report;
        return failed(format!("{} answered for {component} on {node}", order.node), "");
    }
    if let Some(action) = report.failed()
        && let Outcome::Failed { error, hint } = &action.outcome
    {
        return failed(format!("{}: {error}", action.action), hint);
    }
    StepResult::Done { changed: report.changed() }
}

fn gates_did_not_hold(closed: Option<&Gate>, error: &DeadlineError) -> StepResult {
    let why = closed.map_or("its gates", |gate| gate.why.as_str());
    failed(
        format!("{why}: {error}"),
        "repair the unhealthy instance, then run the same command again",
    )
}

fn failed(error: impl Into<String>, hint: impl Into<String>) -> StepResult {
    StepResult::Failed { error: error.into(), hint: hint.into() }
}

fn report(step: &Step, result: StepResult, took: Duration) -> StepReport {
    let took_ms = u64::try_from(took.as_millis()).unwrap_or(u64::MAX);
    StepReport { id: step.id.clone(), result, took_ms }
}

pub(super) fn not_started(step: &Step, because: impl Into<String>) -> StepReport {
    report(step, StepResult::NotStarted { because: because.into() }, Duration::ZERO)
}
