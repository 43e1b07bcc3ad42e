//! Ends a run, even a failed one: repairs the fault, waits until the platform is healthy, reads all
//! rows back, and creates the report.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_model::{Fleet, Inventory, Node, NodeName, Role, components};
use ennead_node::drill_client::{IdRanges, ProbeConfig};
use tokio_util::sync::CancellationToken;

use super::RunError;
use super::course::{Moment, Rehearsal, State, summary, until};
use crate::checker::{Measured, check_history};
use crate::history::History;
use crate::mark::{Mark, MarkKind};
use crate::plan::joined;
use crate::report::RunReport;
use crate::steady::{as_before, has_rejoined, problems};
use crate::verdict::{Verdict, judge};
use crate::watch::read_back;

/// Timeout for reading the rows back, including new connections after a failure.
const READ_BACK_DEADLINE: Duration = Duration::from_mins(3);

impl Rehearsal<'_> {
    /// Carries out the run. Returns the report, the software versions, and whether another run
    /// makes sense.
    pub(super) async fn run(
        mut self,
        cancel: &CancellationToken,
    ) -> (RunReport, BTreeMap<String, String>, bool) {
        let mut reasons = Vec::new();
        let recovered = self.run_until_recovery(cancel).await;
        note(&mut reasons, recovered);

        let mut unrepaired = Vec::new();
        for error in self.repair().await {
            note(&mut unrepaired, Err(error));
        }
        reasons.extend(unrepaired.iter().cloned());

        let mut healthy = false;
        if self.state != State::Untouched {
            let repaired = until(cancel, self.wait_until_healthy()).await;
            healthy = repaired.is_ok();
            note(&mut reasons, repaired);
        }

        let (history, marks) = self.stop_probe().await;
        let beyond = until(cancel, self.end_beyond()).await.unwrap_or_else(|error| {
            note(&mut reasons, Err(error));
            None
        });
        reasons.extend(beyond.iter().flat_map(judge_beyond));

        let present = until(cancel, self.read_back(self.config.as_ref())).await;
        let present = present.unwrap_or_else(|error| {
            note(&mut reasons, Err(error));
            None
        });
        let measured = present.map(|present| check_history(&history, &present));

        match &measured {
            Some(measured) => reasons.extend(judge(measured, self.options.rto_limit)),
            None if reasons.is_empty() => reasons.push("nothing was measured".to_owned()),
            None => {}
        }
        if let Some(first) = history.failures.first().filter(|_| self.allows_no_error()) {
            reasons.push(format!("the client got an error: {}", first.what));
        }

        let verdict = Verdict::of(reasons);
        self.say(format!("run ended: {}", verdict.word()));
        let may_continue = healthy && !cancel.is_cancelled();
        let versions = std::mem::take(&mut self.versions);
        let report = self.report(history, marks, measured, verdict);
        (RunReport { beyond, unrepaired, ..report }, versions, may_continue)
    }

    fn report(
        self,
        history: History,
        marks: Vec<Mark>,
        measured: Option<Measured>,
        verdict: Verdict,
    ) -> RunReport {
        let before = self.steady_before;
        RunReport {
            number: self.number,
            run: self.run,
            started: self.started,
            fault: self.plan.as_ref().map_or_default(|plan| plan.what.clone()),
            target: self.plan.as_ref().and_then(|plan| plan.touched.first().cloned()),
            leaders_before: before.as_ref().map_or_default(|it| it.leaders.clone()),
            primary_before: before.map(|before| before.primary),
            primary_after: self.primary_after,
            probe_node: self.plan.as_ref().map(|plan| plan.probe.clone()),
            touched: self.plan.map_or_default(|plan| plan.touched),
            marks,
            measured,
            beyond: None,
            unrepaired: Vec::new(),
            timelines: history.timelines.clone(),
            failures: history.failures.clone(),
            verdict,
            history,
        }
    }

    async fn wait_until_healthy(&mut self) -> Result<(), RunError> {
        let (Some(plan), Some(before)) = (self.plan.clone(), self.steady_before.clone()) else {
            return Ok(());
        };

        let timing = self.options.timing;
        let is_touched = |node: &Node| plan.touched.contains(&node.name);
        let rejoined = self.observe_until(is_touched, timing.healthy_deadline, |inventory| {
            let is_away = |node: &&NodeName| !has_rejoined(self.fleet(), inventory, node);
            match plan.touched.iter().find(is_away) {
                Some(node) => Err(why_not_rejoined(self.fleet(), node, inventory)),
                None => Ok(()),
            }
        });
        rejoined.await.map_err(RunError::late("the server did not rejoin"))?;
        self.mark(MarkKind::Rejoined, &joined(&plan.touched));

        let healthy = self.observe_until(
            |_| true,
            timing.healthy_deadline,
            |inventory| {
                as_before(&before, self.fleet(), inventory).map_err(|reasons| summary(&reasons))
            },
        );
        let late = RunError::late("the platform did not become as healthy as before");
        let now = healthy.await.map_err(late)?;

        self.primary_after = Some(now.primary);
        self.mark(MarkKind::Healthy, "");
        Ok(())
    }

    /// Stops the probe and converts all moments to the probe's clock.
    async fn stop_probe(&mut self) -> (History, Vec<Mark>) {
        let watch = self.watch.take();
        if watch.is_some() {
            self.mark(MarkKind::Stopped, "");
        }

        let to_mark = |(kind, moment, what): &(MarkKind, Moment, String)| Mark {
            at_us: match (moment, &watch) {
                (Moment::Probe(at_us), _) => *at_us,
                (Moment::Here(here), Some(watch)) => watch.moment_us(*here),
                (Moment::Here(here), None) => u64::try_from(here.as_micros()).unwrap_or(0),
            },
            kind: *kind,
            what: what.clone(),
        };
        let mut marks: Vec<Mark> = self.moments.iter().map(to_mark).collect();
        marks.sort_by_key(|mark| mark.at_us);

        let history = match watch {
            Some(watch) => watch.stop().await,
            None => History::default(),
        };
        (history, marks)
    }

    /// Stops the client on the other side and reads its acknowledged writes back.
    async fn end_beyond(&mut self) -> Result<Option<Measured>, RunError> {
        let Some((watch, config)) = self.beyond.take() else { return Ok(None) };
        let history = watch.stop().await;
        let present = self.read_back(Some(&config)).await?;
        Ok(present.map(|present| check_history(&history, &present)))
    }

    /// Reads all rows of a probe back; `None` if the probe was not started.
    async fn read_back(&self, config: Option<&ProbeConfig>) -> Result<Option<IdRanges>, RunError> {
        let (Some(config), Some(plan)) = (config, &self.plan) else { return Ok(None) };
        let node = &plan.probe;

        self.say("reading all acknowledged writes back");
        let config = config.for_reading_back();
        let present = wait_until(READ_BACK_DEADLINE, self.options.timing.pause, || async {
            let pipe = self.platform.open_probe(node).await.map_err(|error| error.to_string())?;
            read_back(pipe, &config).await.map_err(|error| error.to_string())
        });
        present.await.map(Some).map_err(RunError::late("the rows could not be read back"))
    }
}

/// Returns why the client on the other side of a partition fails the run, for example because
/// acknowledged writes were lost. The RTO limit does not apply, because that client was cut off.
fn judge_beyond(measured: &Measured) -> Vec<String> {
    let mut reasons = judge(measured, Duration::MAX);
    for reason in &mut reasons {
        reason.insert_str(0, "on the other side: ");
    }
    reasons
}

/// Adds the error of a failed step to the reasons, unless it is already there.
fn note(reasons: &mut Vec<String>, result: Result<(), RunError>) {
    if let Err(error) = result {
        let reason = error.to_string();
        if !reasons.contains(&reason) {
            reasons.push(reason);
        }
    }
}

/// Returns why a node has not rejoined.
fn why_not_rejoined(fleet: &Fleet, target: &NodeName, inventory: &Inventory) -> String {
    let reasons = fleet.nodes.get(target).map_or_default(|node| problems(node, inventory));
    if !reasons.is_empty() {
        return summary(&reasons);
    }

    let role = inventory.observation(target.as_str(), components::POSTGRES).map(|postgres| {
        let role = postgres.role.as_ref().map_or("of unknown role", Role::as_str);
        let streaming = crate::steady::is_streaming(inventory, target);
        format!("{target} is {role}, streaming: {streaming}")
    });
    role.unwrap_or_else(|| format!("{target} has not reported its role yet"))
}
