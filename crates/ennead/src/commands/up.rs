//! `ennead up`: observes, plans and executes until nothing is left to do.

use std::time::Duration;

use ennead_audit::{Tally, Verdict};
use ennead_components::kubernetes::short_of_replicas;
use ennead_deploy::routes;
use ennead_drill::waiting::observe_until;
use ennead_executor::walk::{StepResult, WalkReport};
use ennead_host::clock::{Stopwatch, patiently, wait_sparingly};
use ennead_model::components::POSTGRES;
use ennead_model::{Catalogue, Inventory, Node, NodeName, Plan};
use ennead_planner::cost::{PriceList, bill, buys, cents};
use ennead_planner::plan::objects::{floating_ip_name, volume_name};
use ennead_planner::plan::{
    Failures, PlanInput, left_undone, next_plan, node_by_node, render_plan, repair_plan,
    resize_plan, rounds_max, whole_plan,
};
use ennead_platform::operation::failed;
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::{
    AuditRun, ChangeLock, Session, add_walk, cancelled_by_ctrl_c, nothing_yet,
};
use ennead_platform::{
    Global, leaders, new_volumes, partial_restore, passphrases, purchase, restore, status, supabase,
};
use serde::Serialize;
use tokio_util::sync::CancellationToken;

use crate::cli::UpArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_plan;
use crate::prerequisites;
use crate::ui::{self, Tone};

/// How long to keep observing unhealthy instances before sending their orders again: two
/// observations of at most twenty seconds. Orders may take minutes, so this is worth the wait.
const RECHECK_MAX: Duration = Duration::from_secs(40);

/// First pause between observations of unhealthy instances; later ones are longer.
const RECHECK_PAUSE: Duration = Duration::from_millis(500);

/// How long to wait for applications' replicas after a change. It is short, because a broken
/// application delays every run by this much.
const REPLICAS_MAX: Duration = Duration::from_secs(90);

/// How many plans with only repairs follow a failure. Broken members come first, then those that
/// had to wait for them; the rest allows for further nodes that fail.
const REPAIR_ROUNDS_MAX: u32 = 4;

/// The output of `--json`.
#[derive(Debug, Default, Serialize)]
struct Summary {
    platform: String,
    healthy: bool,
    /// Actions that changed something.
    changed: usize,
    /// Executed steps.
    steps: usize,
    /// Executed plans.
    rounds: u32,
    /// Seconds from the first server's creation until all new nodes answered over SSH.
    servers_ready_s: Option<f64>,
    took_s: f64,
    /// The platform's public addresses.
    entrances: Vec<String>,
}

/// One round of a run: what was observed, and the plan that follows from it.
struct Round {
    inventory: Inventory,
    plan: Plan,
}

/// Makes the platform match the spec.
pub(crate) async fn run(global: &Global, args: &UpArgs) -> Result<Exit, CommandError> {
    let watch = Stopwatch::start();
    let session = passphrases::open_for_up(global, args.dry_run).await?;
    let mut summary = Summary { platform: session.spec().platform.clone(), ..Summary::default() };
    let mut args = args.clone();

    if args.dry_run {
        let inventory = session.observe().await?;
        session.say_falling_shares(&inventory);
        return print_plan(&session.decide(&inventory, &args.allow_destroy, whole_plan), args.json);
    }

    let mut lock = Some(session.lock("up", args.wait).await?);
    let mut round = plan_round(&session, &args).await?;
    let is_first = is_first(&round.inventory, &args);
    Box::pin(prerequisites::require(global, &session, &args, is_first)).await?;
    session.say_falling_shares(&round.inventory);
    if let Some(permitted) = ask_to_destroy(&round.plan, args.json) {
        args.allow_destroy.extend(permitted);
        round = plan_round(&session, &args).await?;
    }

    if round.plan.blocked.is_empty() && must_approve(&session, &round.inventory, &args) {
        purchase::approve(global, &session, &round.inventory.cloud, args.yes).await?;
    }
    if round.plan.blocked.is_empty()
        && !args.yes
        && !args.json
        && ask_to_switch_off(&session, &round.inventory)
    {
        // Purchases are approved by now, so `yes` only allows switching servers off for a resize.
        args.yes = true;
        round = plan_round(&session, &args).await?;
    }

    let args = &args;
    session.make_artifacts().await?;

    // From here on, Ctrl-C no longer ends the process directly: observing may be interrupted at any
    // time, but changes may not.
    let cancel = cancelled_by_ctrl_c()?;

    if !round.plan.blocked.is_empty() {
        return print_plan(&round.plan, args.json);
    }

    require_safe(&session, &round, args).await?;

    // Printed again at the end: the run may be interrupted, or so long that nobody sees its first
    // lines.
    let redeploy_notices = redeploy_notice(&session, &round.inventory, args);
    redeploy_notices.iter().for_each(ui::say);

    if !round.plan.steps.is_empty() {
        session.raise_vault_format()?;
        let audit = session.begin_audit("up", Some(&round.plan)).await?;
        let mut tally = nothing_yet();
        let rounds = Rounds { session: &session, args, audit: &audit, cancel: &cancel };
        let walked = rounds.walk(round, &mut lock, &mut summary, &mut tally).await;

        let is_done = walked.as_ref().is_ok_and(|last| last.plan.blocked.is_empty());
        if !is_done && tally.verdict == Verdict::Done {
            tally.verdict = Verdict::Failed;
        }
        let ended = audit.end(tally, true).await;
        round = walked?;
        ended?;
        if !is_done {
            return print_plan(&round.plan, args.json);
        }
    }

    session.confirm_rolled_out(&round.inventory)?;
    let settling = settle(global, &session, args, round.inventory, &mut summary, &cancel);
    let inventory = Box::pin(settling).await?;
    drop(lock);

    print_pending_resizes(&session, &inventory);
    redeploy_notices.iter().for_each(ui::say);
    Ok(finish(summary, &session, &inventory, watch, args.json))
}

/// Returns whether the run builds a new platform, and does not recover one.
fn is_first(inventory: &Inventory, args: &UpArgs) -> bool {
    inventory.cloud.servers.is_empty() && inventory.cloud.volumes.is_empty() && !args.restore
}

/// Fails if the run would undo newer changes, or if the platform is in no state for it.
async fn require_safe(session: &Session, round: &Round, args: &UpArgs) -> Result<(), CommandError> {
    session.refuse_revoked_keys()?;

    // The audit log outlives a platform that was deleted without `ennead down`, for example with
    // its lab.
    let intended = intended_plan(session, round, args);
    if is_first(&round.inventory, args) {
        session.allow_older();
        session.note_empty_cloud().await?;
    } else if args.allow_older {
        session.allow_older();
    } else if !round.plan.steps.is_empty() {
        if args.is_newest {
            session.allow_older();
        } else {
            session.require_newest().await?;
        }
        routes::require_all_apps(session, &round.inventory, &intended).await?;
    }
    partial_restore::refuse_disturbing(session, &intended).await?;
    leaders::require_a_majority(session, &round.inventory).await?;
    leaders::require_a_primary(session, &round.inventory).await
}

/// Returns the plan that must be safe before the run begins. That is the first one, unless it only
/// installs the binary.
fn intended_plan(session: &Session, round: &Round, args: &UpArgs) -> Plan {
    if round.inventory.with_other_binary().next().is_none() {
        return round.plan.clone();
    }
    session.plan(&round.inventory, &args.allow_destroy)
}

/// Returns why applications need a deploy after this run, if they do.
fn redeploy_notice(session: &Session, inventory: &Inventory, args: &UpArgs) -> Option<String> {
    let fleet = &session.spec().fleet;
    // A new platform has no store either. Its database comes up only shortly before that.
    let has_database = |node: &NodeName| inventory.observation(node.as_str(), POSTGRES).is_some();
    let has_lost_one =
        args.is_replacement || args.restore || inventory.nodes.keys().any(has_database);
    let lost = routes::lost_store(fleet, inventory).filter(|_| has_lost_one);
    lost.or_else(|| routes::new_cache_addresses(fleet, inventory))
}

/// Prepares new volumes, restores backups if requested, and waits for applications. Returns the
/// latest inventory.
async fn settle(
    global: &Global,
    session: &Session,
    args: &UpArgs,
    inventory: Inventory,
    summary: &mut Summary,
    cancel: &CancellationToken,
) -> Result<Inventory, CommandError> {
    // Volumes come before the database: once the database has tables, `--restore` is refused, so an
    // interrupted run could not continue.
    let (prepared, failure) = new_volumes::prepare_all(session, args.restore).await?;
    summary.changed += prepared;
    if args.restore {
        restore::onto_empty(global, args.allow_older, cancel).await?;
    }
    failure?;

    if summary.steps + prepared == 0 {
        return Ok(inventory);
    }
    supabase::report_access(session).await;
    let inventory = if prepared > 0 { session.observe().await? } else { inventory };
    Ok(wait_for_replicas(session, inventory, cancel).await)
}

/// Asks the operator to confirm each deletion in the plan, if the terminal is interactive and
/// nothing else blocks the plan. Returns `None` unless all were confirmed.
fn ask_to_destroy(plan: &Plan, json: bool) -> Option<Vec<NodeName>> {
    if json || plan.blocked.is_empty() || !ui::can_ask() {
        return None;
    }

    let names: Option<Vec<&String>> =
        plan.blocked.iter().map(|blocked| blocked.destroys.as_ref()).collect();
    let mut permitted = Vec::new();
    for (blocked, name) in plan.blocked.iter().zip(names?) {
        ui::say(format!("{}: {}", blocked.what, blocked.why));
        if ui::prompt(&format!("Type {name} to agree:")).as_ref() != Some(name) {
            return None;
        }
        permitted.push(name.parse().ok()?);
    }
    Some(permitted)
}

/// Returns whether the run would cost money that the operator has not agreed to.
fn must_approve(session: &Session, inventory: &Inventory, args: &UpArgs) -> bool {
    if session.is_lab() || args.is_replacement {
        return false;
    }

    // No plan contains a server yet if its predecessor must be deleted first.
    let is_missing = |name: &NodeName| !inventory.cloud.servers.contains_key(name.as_str());
    session.spec().fleet.nodes.keys().any(is_missing)
        || buys(&session.decide(inventory, &args.allow_destroy, whole_plan))
}

/// Asks the operator whether servers may be switched off to change their types.
fn ask_to_switch_off(session: &Session, inventory: &Inventory) -> bool {
    let resize = session.decide(inventory, &[], resize_plan);
    if resize.steps.is_empty() || !ui::can_ask() {
        return false;
    }

    // Show the plan even if it is blocked, because the other changes may unblock it.
    ui::say(render_plan(&Plan { blocked: Vec::new(), ..resize }).trim_end());
    ui::say("These servers are switched off, one at a time, after all other changes.");
    ui::say("Their disks grow with the type, and cannot shrink again.");
    let platform = &session.spec().platform;
    ui::prompt(&format!("Type {platform} to allow it:")).as_ref() == Some(platform)
}

/// Prints which servers still have a different type from the spec.
fn print_pending_resizes(session: &Session, inventory: &Inventory) {
    let resize = session.decide(inventory, &[], resize_plan);
    let mut nodes: Vec<&str> =
        resize.steps.iter().filter_map(|step| Some(step.task.as_ref()?.node.as_str())).collect();
    nodes.dedup();
    if nodes.is_empty() {
        return;
    }

    let next = match resize.blocked.first() {
        Some(blocked) => format!("{}: {}; {}", blocked.what, blocked.why, blocked.hint),
        None => "`ennead up --yes` switches them off, one at a time".to_owned(),
    };
    ui::say(format!("Left to do: the server types of {}. {next}.", nodes.join(", ")));
}

/// The data that all rounds of a run share.
struct Rounds<'a> {
    session: &'a Session,
    args: &'a UpArgs,
    audit: &'a AuditRun<'a>,
    cancel: &'a CancellationToken,
}

impl Rounds<'_> {
    /// Executes plans until one is blocked or empty, and returns that plan with its inventory.
    async fn walk(
        &self,
        mut round: Round,
        lock: &mut Option<ChangeLock>,
        summary: &mut Summary,
        tally: &mut Tally,
    ) -> Result<Round, CommandError> {
        let Self { session, args, .. } = self;
        let rounds_max = rounds_max(&session.spec().fleet, &round.inventory);
        while round.plan.blocked.is_empty() && !round.plan.steps.is_empty() {
            let next = round.plan;
            if summary.rounds == rounds_max {
                return Err(unsettled(&next));
            }
            purchase::require_stock(session, &round.inventory, &next).await?;

            if summary.rounds == 0 && !args.json {
                ui::say(format!("{} steps, generation {}.", next.steps.len(), next.generation));
            } else if summary.rounds > 0 {
                self.audit.go_on(&next).await?;
            }
            summary.rounds += 1;

            for part in node_by_node(&next) {
                let walked = session.walk(&part, self.cancel).await;
                add_walk(tally, &walked.report);
                summary.changed += walked.report.changed();
                summary.steps += walked.report.steps.len();
                summary.servers_ready_s = summary.servers_ready_s.or(walked.servers_ready_s);
                if !walked.report.is_done() {
                    let going_on =
                        self.after_failure(&round.inventory, &part, walked.report, tally);
                    if let Err(error) = Box::pin(going_on).await {
                        return Err(error.hint(running_costs(session).await.unwrap_or_default()));
                    }
                    break;
                }
                if part.steps.iter().any(|step| step.task.is_some()) {
                    // Lock again, because switching off the node may have released the lock.
                    *lock = None;
                    *lock = Some(session.lock("up", false).await?);
                }
            }
            round = plan_round(session, args).await?;
        }
        Ok(round)
    }

    /// Repairs what is safe after a plan has failed, and returns the run's error. Succeeds only if
    /// no failure counts, so that the next plan tries again.
    async fn after_failure(
        &self,
        before: &Inventory,
        plan: &Plan,
        mut report: WalkReport,
        tally: &mut Tally,
    ) -> Result<(), CommandError> {
        // An operation may have left a node half out of use, and only that operation continues.
        let is_operation = plan.steps.iter().any(|step| step.task.is_some());
        let (done, failed_steps) = report.done_and_failed(plan);
        if report.cancelled || is_operation || failed_steps.is_empty() {
            return Err(failed(&report));
        }

        let mut failures = Failures::default();
        failures.record(before, &done, &failed_steps);
        if failures.is_empty() {
            say_with_time(
                "a node is back, and the failed repairs may have needed it: trying again",
            );
            return Ok(());
        }
        report.steps.retain(|step| {
            failures.has(&step.id) || !matches!(step.result, StepResult::Failed { .. })
        });

        say_with_time("a step has failed: looking for repairs that are safe without it");
        let repaired = self.repair(&mut failures, &mut report, tally).await;
        let mut error = failed(&report);
        let nodes: Vec<&str> = failures.nodes().map(NodeName::as_str).collect();
        if nodes.len() > 1 {
            error = error.hint(format!("steps have failed on {}", nodes.join(", ")));
        }

        Err(error.hint(match repaired {
            Ok(inventory) => {
                let rest = self.session.decide(&inventory, &self.args.allow_destroy, whole_plan);
                let rest = left_undone(&rest, &inventory);
                rest.map_or_default(|it| format!("left undone: {it}; see `ennead plan`"))
            }
            Err(other) => format!("cannot go on with the other nodes: {}", other.message),
        }))
    }

    /// Executes plans with only repairs until none is left, and adds their results to `report`.
    /// Returns the last inventory.
    async fn repair(
        &self,
        failures: &mut Failures,
        report: &mut WalkReport,
        tally: &mut Tally,
    ) -> Result<Inventory, CommandError> {
        let Self { session, args, .. } = self;
        let mut inventory = session.observe().await?;
        for _ in 0..REPAIR_ROUNDS_MAX {
            let decide =
                |input: &PlanInput<'_>| repair_plan(input, ennead_components::ALL, failures);
            let plan = session.decide(&inventory, &args.allow_destroy, decide);
            if plan.steps.is_empty() || self.cancel.is_cancelled() {
                break;
            }

            self.audit.go_on(&plan).await?;
            let walked = session.walk(&plan, self.cancel).await.report;
            add_walk(tally, &walked);
            let (done, failed_steps) = walked.done_and_failed(&plan);
            failures.record(&inventory, &done, &failed_steps);
            report.steps.extend(walked.steps);
            inventory = session.observe().await?;
        }
        Ok(inventory)
    }
}

/// Says what already costs money, if some of the platform's servers, floating IPs or volumes are
/// still missing.
async fn running_costs(session: &Session) -> Option<String> {
    let cloud = session.observe_cloud().await.ok()?.cloud;
    let mut fleet = session.spec().fleet.clone();
    let platform = fleet.platform.clone();
    fleet.nodes.retain(|name, _| cloud.servers.contains_key(name.as_str()));
    fleet.volumes.retain(|name, _| cloud.volumes.contains_key(&volume_name(&platform, name)));
    fleet
        .scratch_volumes
        .retain(|it| cloud.volumes.contains_key(&volume_name(&platform, &it.name)));
    for (name, entry) in &mut fleet.entries {
        entry.sites.retain(|site| {
            cloud.floating_ips.contains_key(&floating_ip_name(&platform, name, site))
        });
    }

    let bill = bill(&fleet, &PriceList::from_table(Catalogue::embedded()));
    let names: Vec<&str> = fleet.nodes.keys().map(NodeName::as_str).collect();
    (fleet != session.spec().fleet && !names.is_empty()).then(|| {
        format!(
            "these servers exist, and cost about {} {} a month until `ennead down`, even if they are off: {}",
            cents(bill.monthly),
            bill.currency,
            names.join(", ")
        )
    })
}

/// Gives applications time to start the replicas that the run has moved or restarted, and
/// observers time to answer. Returns the latest inventory.
async fn wait_for_replicas(
    session: &Session,
    inventory: Inventory,
    cancel: &CancellationToken,
) -> Inventory {
    let Some(what) = awaited(&inventory) else { return inventory };

    let nodes: Vec<&Node> = session.spec().fleet.nodes.values().collect();
    let judge = |now: &Inventory| match awaited(now) {
        Some(what) => Err(what.to_owned()),
        None => Ok(now.clone()),
    };
    let waiting = Box::pin(observe_until(session, &nodes, REPLICAS_MAX, RECHECK_PAUSE, judge));
    let waited = tell_while(what, waiting);
    cancel.run_until_cancelled(waited).await.and_then(Result::ok).unwrap_or(inventory)
}

fn awaited(inventory: &Inventory) -> Option<&'static str> {
    for node in inventory.nodes.values().filter_map(|it| it.known()) {
        if node.components.values().any(|it| it.is_healthy() && it.status.known().is_none()) {
            return Some("waiting for all components to report their status");
        }
    }
    short_of_replicas(inventory).map(|_| "waiting for replicas to become ready")
}

/// Observes and plans. If the only reason to send orders is that instances seem unhealthy, it
/// observes again first: a busy machine answers late, and the orders would change nothing.
async fn plan_round(session: &Session, args: &UpArgs) -> Result<Round, CommandError> {
    let rechecking = wait_sparingly(RECHECK_MAX, RECHECK_PAUSE, || async {
        match plan_once(session, args).await {
            Ok(Round { inventory, plan })
                if session.is_only_doubt(&inventory, &args.allow_destroy, &plan) =>
            {
                say_with_time("some instances answer late or are unhealthy: checking again");
                Err(String::new())
            }
            round => Ok(round),
        }
    });
    match patiently(rechecking).await {
        Ok(round) => round,
        // The instances had enough time to recover, so use the current result.
        Err(_) => plan_once(session, args).await,
    }
}

async fn plan_once(session: &Session, args: &UpArgs) -> Result<Round, CommandError> {
    let inventory = session.observe().await?;
    let decide = |input: &PlanInput<'_>| next_plan(input, args.yes);
    Ok(Round { plan: session.decide(&inventory, &args.allow_destroy, decide), inventory })
}

fn finish(
    mut summary: Summary,
    session: &Session,
    inventory: &Inventory,
    watch: Stopwatch,
    json: bool,
) -> Exit {
    let status = status::status_of(session.spec(), session.endpoint(), inventory);
    summary.healthy = status.healthy;
    summary.took_s = watch.elapsed().as_secs_f64();
    summary.entrances = session.entrances(&inventory.cloud);

    if json {
        ui::json(&summary);
    } else {
        let state = if summary.healthy {
            ui::paint("healthy", Tone::Good)
        } else {
            ui::paint("up, but not healthy (see `ennead status`)", Tone::Warn)
        };
        ui::say(format!(
            "{} is {state}: {} changed in {} steps, {:.1} s.",
            summary.platform, summary.changed, summary.steps, summary.took_s
        ));
        for entrance in &summary.entrances {
            ui::say(format!("Public address: {entrance}"));
        }
    }
    Exit::Done
}

fn unsettled(plan: &Plan) -> CommandError {
    let first = plan.steps.first().map(|step| format!("{}: {}", step.id, step.why));
    let message = format!(
        "the platform still differs from the spec: {} steps are left: {}",
        plan.steps.len(),
        first.unwrap_or_default()
    );
    CommandError::failed(message).hint("see `ennead status`, then run the same command again")
}
