//! Tests the guarantees of a walk with small plans.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use async_trait::async_trait;
use ennead_host::clock::pause_for;
use ennead_model::plan::PLAN_FORMAT_VERSION;
use ennead_model::{
    Blocked, CloudAction, Condition, Gate, NodeName, NodeOrder, NodeReport, Plan, Risk, Step,
    StepAction, StepId,
};
use tokio_util::sync::CancellationToken;

use super::*;

/// A world in which switching on a server takes a while, and some attempts fail.
#[derive(Default)]
struct World {
    takes: BTreeMap<&'static str, Duration>,
    failing: Vec<&'static str>,
    open_after: usize,
    tests: Mutex<usize>,
    at_once: Mutex<(usize, usize)>,
    cancel: Option<(&'static str, CancellationToken)>,
}

#[async_trait]
impl Effects for World {
    async fn cloud(&self, action: &CloudAction) -> Result<bool, EffectError> {
        let CloudAction::PowerOn { server } = action else { return Ok(false) };
        if let Some((name, cancel)) = &self.cancel
            && name == server
        {
            cancel.cancel();
        }

        {
            let mut counts = self.at_once.lock().unwrap();
            counts.0 += 1;
            counts.1 = counts.1.max(counts.0);
        }
        let time = self.takes.get(server.as_str()).copied().unwrap_or(Duration::from_millis(2));
        pause_for(time).await;
        self.at_once.lock().unwrap().0 -= 1;

        if self.failing.contains(&server.as_str()) {
            return Err(EffectError::new("no power").hint("buy some"));
        }
        Ok(true)
    }

    async fn reach(&self, _node: &NodeName) -> Result<(), EffectError> {
        std::future::pending().await
    }

    async fn install(&self, _node: &NodeName) -> Result<bool, EffectError> {
        Ok(false)
    }

    async fn converge(&self, _order: &NodeOrder) -> Result<NodeReport, EffectError> {
        Err(EffectError::new("not here"))
    }

    async fn test(&self, _node: &NodeName, _condition: &Condition) -> (bool, String) {
        let mut tests = self.tests.lock().unwrap();
        *tests += 1;
        (*tests > self.open_after, format!("test {tests}"))
    }

    async fn last_seen(&self, _node: &NodeName) -> Option<String> {
        Some("connection refused".to_owned())
    }
}

fn step(name: &str, after: &[&str]) -> Step {
    Step {
        id: StepId(name.to_owned()),
        action: StepAction::Cloud { action: CloudAction::PowerOn { server: name.to_owned() } },
        task: None,
        after: after.iter().map(|id| StepId((*id).to_owned())).collect(),
        gates: Vec::new(),
        risk: Risk::None,
        notices: Vec::new(),
        deadline_s: 20,
        why: "a test".to_owned(),
    }
}

fn plan(steps: Vec<Step>) -> Plan {
    let platform = "p".to_owned();
    let format_version = PLAN_FORMAT_VERSION;
    Plan { format_version, platform, generation: 1, steps, blocked: Vec::new() }
}

const LIMITS: Limits = Limits {
    cloud_steps: 3,
    node_steps: 3,
    gate_pause: Duration::from_millis(1),
    grace: Duration::from_millis(20),
};

async fn run_plan(world: &World, plan: &Plan) -> Vec<String> {
    let cancel = world.cancel.as_ref().map_or_default(|(_, token)| token.clone());
    let report = walk_within(plan, world, &NoProgress, &cancel, LIMITS).await;

    let describe = |step: &StepReport| match &step.result {
        StepResult::Done { .. } => format!("{} done", step.id),
        StepResult::Failed { error, .. } => format!("{} failed: {error}", step.id),
        StepResult::NotStarted { because } => format!("{} not started: {because}", step.id),
    };
    report.steps.iter().map(describe).collect()
}

#[tokio::test]
async fn a_failure_stops_only_the_steps_that_depend_on_it() {
    let world = World { failing: vec!["a"], ..World::default() };
    let steps = vec![step("a", &[]), step("b", &["a"]), step("c", &["b"]), step("d", &[])];
    let results = run_plan(&world, &plan(steps)).await;

    let expected =
        ["a failed: no power", "b not started: a failed", "c not started: b was not started"];
    assert_eq!(results[..3], expected);
    assert_eq!(results[3], "d done");
}

#[tokio::test]
async fn concurrent_steps_stay_within_the_limit() {
    let world = World::default();
    let names: Vec<String> = (0..12).map(|number| format!("s{number}")).collect();
    let steps = names.iter().map(|name| step(name, &[])).collect();
    let results = run_plan(&world, &plan(steps)).await;
    assert!(results.iter().all(|line| line.ends_with("done")), "{results:?}");
    assert_eq!(world.at_once.lock().unwrap().1, LIMITS.cloud_steps);
}

#[tokio::test]
async fn a_blocked_plan_is_not_started() {
    let mut plan = plan(vec![step("a", &[])]);
    let text = || "x".to_owned();
    plan.blocked.push(Blocked { what: text(), why: text(), hint: text(), destroys: None });

    let world = World::default();
    let results = run_plan(&world, &plan).await;
    assert_eq!(results, ["a not started: the plan is blocked"]);
    assert_eq!(world.at_once.lock().unwrap().1, 0);
}

#[tokio::test]
async fn after_a_cancellation_short_steps_finish_and_long_ones_are_aborted() {
    let takes = [("long", Duration::from_secs(30))].into();
    let cancel = Some(("short", CancellationToken::new()));
    let world = World { takes, cancel, ..World::default() };
    let steps = vec![step("long", &[]), step("short", &[]), step("later", &["short"])];

    let results = run_plan(&world, &plan(steps)).await;
    assert_eq!(
        results,
        [
            "long failed: power on long was aborted by the operator",
            "short done",
            "later not started: it was cancelled",
        ]
    );
}

fn gated(name: &str) -> Step {
    let gate = Gate {
        node: NodeName::new("n1").unwrap(),
        condition: Condition::UnitActive { unit: "etcd.service".to_owned() },
        why: "the others work".to_owned(),
    };
    Step { gates: vec![gate], deadline_s: 1, ..step(name, &[]) }
}

#[tokio::test]
async fn a_step_waits_for_its_gates_and_reports_their_last_state() {
    let plan = plan(vec![gated("a")]);
    let world = World { open_after: 3, ..World::default() };
    assert_eq!(run_plan(&world, &plan).await, ["a done"]);
    assert_eq!(*world.tests.lock().unwrap(), 4);

    let world = World { open_after: usize::MAX, ..World::default() };
    let results = run_plan(&world, &plan).await.join("");
    assert!(results.starts_with("a failed: the others work: timed out after 1 s; last seen: n1: "));
    assert_eq!(world.at_once.lock().unwrap().1, 0);
}

#[tokio::test]
async fn a_timeout_reports_the_last_state() {
    let action = StepAction::Reach { node: NodeName::new("n1").unwrap() };
    let plan = plan(vec![Step { action, deadline_s: 0, ..step("node/n1/reach", &[]) }]);
    let results = run_plan(&World::default(), &plan).await;
    let expected = "node/n1/reach failed: reach n1 over SSH: timed out after 0 s";
    assert_eq!(results, [format!("{expected}; last seen: connection refused")]);
}
