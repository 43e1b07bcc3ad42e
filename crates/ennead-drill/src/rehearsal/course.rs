//! One run, from the steady state until writes succeed again. The fault itself is in `breaking`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ennead_host::clock::{DeadlineError, Stopwatch, now, wait_sparingly};
use ennead_model::inventory::Scope;
use ennead_model::{Fleet, Inventory, Node, NodeName};
use ennead_node::drill_client::{Endpoint, ProbeConfig};
use futures::future::join_all;
use jiff::Timestamp;
use tokio_util::sync::CancellationToken;

use super::{DrillError, Progress, RunError, Tell};
use crate::mark::MarkKind;
use crate::plan::{Move, Plan, joined};
use crate::platform::Platform;
use crate::platform_info::{DrillOptions, PlatformInfo};
use crate::steady::{GUARD, POSTGRES, Steady, primaries, steady};
use crate::waiting::observe_until;
use crate::watch::Watch;

/// A moment on the clock of this machine or of the probe.
#[derive(Debug, Clone, Copy)]
pub(super) enum Moment {
    Here(Duration),
    Probe(u64),
}

/// The state of the fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    /// Not requested yet.
    Untouched,
    /// Requested, but not confirmed.
    Doubtful,
    /// Active.
    Broken,
    /// Ended.
    Repaired,
}

/// One run, with its results so far.
pub(super) struct Rehearsal<'a> {
    pub(super) platform: &'a dyn Platform,
    pub(super) info: &'a PlatformInfo,
    pub(super) options: &'a DrillOptions,
    pub(super) number: u32,
    pub(super) clock: Stopwatch,
    pub(super) started: Timestamp,
    pub(super) run: String,
    pub(super) steady_before: Option<Steady>,
    pub(super) primary_after: Option<NodeName>,
    pub(super) plan: Option<Plan>,
    pub(super) state: State,
    /// Ids of the faults in the lab that make up the drill's fault.
    pub(super) fault_ids: Vec<u64>,
    /// Id of the lab's fault that blocks the servers' access to the API.
    pub(super) hidden_api: Option<u64>,
    /// When the fault was requested, and when it was confirmed.
    pub(super) asked: Duration,
    pub(super) confirmed: Duration,
    pub(super) watch: Option<Watch>,
    pub(super) config: Option<ProbeConfig>,
    /// The client on the other side of a partition.
    pub(super) beyond: Option<(Watch, ProbeConfig)>,
    pub(super) moments: Vec<(MarkKind, Moment, String)>,
    pub(super) versions: BTreeMap<String, String>,
    on_progress: Tell<'a>,
}

impl<'a> Rehearsal<'a> {
    pub(super) fn new(
        platform: &'a dyn Platform,
        info: &'a PlatformInfo,
        options: &'a DrillOptions,
        number: u32,
        on_progress: Tell<'a>,
    ) -> Self {
        let started = now();
        Self {
            platform,
            info,
            options,
            number,
            clock: Stopwatch::start(),
            started,
            run: format!(
                "{}-{}-{number}",
                options.fault.name(),
                started.strftime("%Y%m%dt%H%M%Sz")
            ),
            steady_before: None,
            primary_after: None,
            plan: None,
            state: State::Untouched,
            fault_ids: Vec::new(),
            hidden_api: None,
            asked: Duration::ZERO,
            confirmed: Duration::ZERO,
            watch: None,
            config: None,
            beyond: None,
            moments: Vec::new(),
            versions: BTreeMap::new(),
            on_progress,
        }
    }

    pub(super) fn fleet(&self) -> &'a Fleet {
        &self.info.fleet
    }

    /// Waits until `judge` accepts the state of the wanted nodes.
    pub(super) async fn observe_until<T>(
        &self,
        wanted: impl Fn(&Node) -> bool,
        deadline: Duration,
        judge: impl Fn(&Inventory) -> Result<T, String>,
    ) -> Result<T, DeadlineError> {
        let nodes: Vec<&Node> = self.fleet().nodes.values().filter(|node| wanted(node)).collect();
        observe_until(self.platform, &nodes, deadline, self.options.timing.platform_pause, judge)
            .await
    }

    pub(super) fn say(&self, text: impl Into<String>) {
        self.report_progress(None, text.into());
    }

    fn report_progress(&self, mark: Option<MarkKind>, text: String) {
        (self.on_progress)(Progress { run: self.number, runs: self.options.runs, text, mark });
    }

    /// Records a moment and reports it as progress.
    pub(super) fn mark(&mut self, kind: MarkKind, what: &str) {
        let here = Moment::Here(self.clock.elapsed());
        self.moments.push((kind, here, what.to_owned()));
        let gap = if what.is_empty() { "" } else { ": " };
        self.report_progress(Some(kind), format!("{}{gap}{what}", kind.label()));
    }

    /// Runs from the steady state until writes succeed again. Leaves the fault active.
    pub(super) async fn run_until_recovery(
        &mut self,
        cancel: &CancellationToken,
    ) -> Result<(), RunError> {
        let plan = until(cancel, self.prepare()).await?;
        self.break_now(&plan, cancel).await?;
        until(cancel, self.wait_for_writes(&plan)).await?;

        let Some((client, patience)) = &self.options.visitors else { return Ok(()) };
        self.say("waiting until visitors are served");
        let since = self.clock.elapsed().saturating_sub(self.confirmed);
        let served = client.served_within(client.clock.elapsed().saturating_sub(since), *patience);
        until(cancel, async { served.await.map_err(RunError::late("visitors were not served")) })
            .await
    }

    async fn prepare(&mut self) -> Result<Plan, RunError> {
        if let Some(node) = self.fleet().running(GUARD).next() {
            self.say("resetting the guards' count of fenced nodes");
            self.platform.reset_fence_count(&node.name).await?;
        }

        self.say("checking that everything is healthy");
        let (mut steady, mut plan) = self.wait_for_steady().await?;
        if let Some(Move { from, to }) = plan.first.take() {
            self.say(format!("moving the primary from {from} to {to} first"));
            self.platform.switch_over(&from, Some(&to)).await?;
            (steady, plan) = self.wait_for_steady().await?;
            if let Some(Move { from, .. }) = &plan.first {
                let what = format!("break {}", plan.what);
                let why = format!("{from} is still primary after the move to {to}");
                return Err(crate::platform::PlatformError { what, why }.into());
            }
        }

        self.steady_before = Some(steady);
        self.plan = Some(plan.clone());
        self.start_probe(&plan).await?;
        Ok(plan)
    }

    /// Waits for the steady state and plans the run.
    async fn wait_for_steady(&mut self) -> Result<(Steady, Plan), RunError> {
        let timing = self.options.timing;
        let judge = |inventory: &Inventory| {
            let steady = steady(self.fleet(), inventory).map_err(|reasons| summary(&reasons))?;
            let mut plan = self.options.fault.plan(&steady, self.fleet());
            if self.options.hits_primary {
                plan = plan.and_then(|it| it.hitting_the_primary(&steady, self.fleet()));
            }
            match plan {
                // A replica becomes synchronous only after it has caught up, so keep waiting.
                Err(error @ DrillError::NoReplica { .. }) => Err(error.to_string()),
                plan => Ok((steady, versions(self.fleet(), inventory), plan)),
            }
        };

        let observed = self.observe_until(|_| true, timing.steady_deadline, judge).await;
        let late = RunError::late("the platform did not reach its steady state");
        let (steady, versions, plan) = observed.map_err(late)?;
        self.versions = versions;
        Ok((steady, plan?))
    }

    async fn start_probe(&mut self, plan: &Plan) -> Result<(), RunError> {
        let timing = self.options.timing;
        if let Some(node) = &plan.beyond {
            let opened = self.open_probe(node, &format!("beyond-{}", self.run)).await?;
            let (watch, _) = self.beyond.insert(opened);
            watch.wait_until_steady(timing.steady_for, timing.steady_deadline).await?;
        }

        let (watch, config) = self.open_probe(&plan.probe, &self.run).await?;
        watch.count_in(&self.options.written);
        let watch = self.watch.insert(watch);
        self.config = Some(config);
        watch.wait_until_steady(timing.steady_for, timing.steady_deadline).await?;
        self.mark(MarkKind::Steady, "");
        Ok(())
    }

    /// Returns whether the client acts like an application during a planned switchover: it must
    /// never have to retry or reconnect.
    pub(super) fn allows_no_error(&self) -> bool {
        self.options.fault == crate::Fault::Switchover
            && self.fleet().running(crate::plan::POOLER).next().is_some()
    }

    async fn open_probe(
        &self,
        node: &NodeName,
        run: &str,
    ) -> Result<(Watch, ProbeConfig), RunError> {
        let mut config = self.info.probe(run);
        // It must outlast the fault, and the two waits for health after it.
        let waits = self.lasts_at_most() + self.options.timing.healthy_deadline * 2;
        config.duration_s_max = config.duration_s_max.max(waits.as_secs());
        if self.allows_no_error() {
            let (name, address) = self.info.pooler.clone();
            config = config.patient(name, Endpoint { node: node.to_string(), address });
        }

        self.say(format!("starting the probe on {node}"));
        let pipe = self.platform.open_probe(node).await?;
        Ok((Watch::start(pipe, &config, self.clock).await?, config))
    }

    async fn wait_for_writes(&mut self, plan: &Plan) -> Result<(), RunError> {
        let timing = self.options.timing;
        let watch = self.watch.as_ref().ok_or(RunError::Nothing("probe"))?;
        let (asked_us, confirmed_us) =
            (watch.moment_us(self.asked), watch.moment_us(self.confirmed));
        let written_us = watch.wait_until_written(confirmed_us, timing.writes_deadline).await?;

        // Writes may have succeeded again before the confirmation arrived.
        let again_us = watch.end_of_gap(asked_us, written_us);
        self.moments.push((MarkKind::WritesAgain, Moment::Probe(again_us), String::new()));
        let after = crate::verdict::seconds(again_us.saturating_sub(asked_us));
        let text = format!(
            "writes succeeded again {after} after the fault was requested, which includes the time to cause it"
        );
        self.report_progress(Some(MarkKind::WritesAgain), text);

        let write_until_us = again_us + u64::try_from(timing.keep_writing.as_micros()).unwrap_or(0);
        let keep_writing = watch
            .wait_until_written(write_until_us, timing.keep_writing * 2 + timing.writes_deadline);
        let (written, primary) = tokio::join!(keep_writing, self.wait_for_primary(plan));

        let (primary, seen_at) = primary?;
        if plan.takeover {
            self.moments.push((MarkKind::NewPrimary, Moment::Here(seen_at), primary.to_string()));
        }
        self.primary_after = Some(primary);
        written?;
        Ok(())
    }

    /// Waits until exactly one node is primary. If the plan expects a takeover, it must be a node
    /// outside the fault.
    async fn wait_for_primary(&self, plan: &Plan) -> Result<(NodeName, Duration), RunError> {
        let timing = self.options.timing;
        let observe_once = || async {
            let scope = &Scope::only([POSTGRES]);
            let answers = self.fleet().running(POSTGRES).map(|node| async move {
                (node.name.clone(), self.platform.observe_node(&node.name, scope).await)
            });
            let nodes = join_all(answers).await.into_iter().collect();
            let inventory = Inventory { nodes, ..Inventory::empty() };

            let names = primaries(self.fleet(), &inventory);
            match names.as_slice() {
                [one] if !plan.takeover || !plan.touched.contains(one) => {
                    Ok((one.clone(), self.clock.elapsed()))
                }
                [] => Err("no node is primary".to_owned()),
                names => Err(format!("primary: {}", joined(names))),
            }
        };

        let answer =
            wait_sparingly(timing.writes_deadline, timing.platform_pause, observe_once).await;
        let what = if plan.takeover {
            "no other node became primary"
        } else {
            "the database did not get a primary"
        };
        let (primary, seen_at) = answer.map_err(RunError::late(what))?;

        let mark = plan.takeover.then_some(MarkKind::NewPrimary);
        self.report_progress(mark, format!("{primary} is primary"));
        Ok((primary, seen_at))
    }
}

/// Runs a future until it ends or the operator interrupts. An interrupt drops it, so it must be
/// safe to drop at any moment.
pub(super) async fn until<T>(
    cancel: &CancellationToken,
    work: impl Future<Output = Result<T, RunError>>,
) -> Result<T, RunError> {
    tokio::select! {
        biased;
        () = cancel.cancelled() => Err(RunError::Interrupted),
        done = work => done,
    }
}

/// Joins the first few of many lines.
pub(super) fn summary(lines: &[String]) -> String {
    let shown: Vec<&str> = lines.iter().take(4).map(String::as_str).collect();
    match lines.len().saturating_sub(shown.len()) {
        0 => shown.join(", "),
        more => format!("{} and {more} more", shown.join(", ")),
    }
}

/// Returns the software versions that the nodes report. If the nodes differ, all versions are
/// listed.
fn versions(fleet: &Fleet, inventory: &Inventory) -> BTreeMap<String, String> {
    let mut by_name: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    let mut add = |name: &str, version: &str| {
        by_name.entry(name.to_owned()).or_default().insert(version.to_owned());
    };

    for node in fleet.nodes.values() {
        let Some(facts) = inventory.nodes.get(&node.name).and_then(|facts| facts.known()) else {
            continue;
        };
        add("ennead on the nodes", &facts.ennead);
        add("operating system", &facts.os);
        for (component, instance) in &facts.components {
            if let Some(version) = instance.status.known().and_then(|it| it["version"].as_str()) {
                add(component.as_str(), version);
            }
        }
    }

    let joined = |versions: BTreeSet<String>| Vec::from_iter(versions).join(", ");
    by_name.into_iter().map(|(name, versions)| (name, joined(versions))).collect()
}
