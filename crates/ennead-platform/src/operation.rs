//! Shows, executes and records the plans of operations.

use ennead_audit::{Tally, UNATTENDED_UPDATE, UPDATE, Verdict};
use ennead_executor::walk::{StepResult, WalkReport};
use ennead_model::{CloudAction, NodeName, Plan, StepAction};
use ennead_planner::plan::{PlanInput, node_by_node, render_plan, update_plan};
use ennead_terminal::confirm::require_name;
use ennead_terminal::error::CommandError;
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use tokio_util::sync::CancellationToken;

use crate::Global;
use crate::session::{AuditRun, ChangeLock, Session, add_walk, cancelled_by_ctrl_c, nothing_yet};

/// Shows a blocked plan with the error that it causes.
pub(crate) fn refuse(plan: &Plan) -> Result<Exit, CommandError> {
    ui::say(render_plan(plan).trim_end());
    refuse_blocked(plan).map(|()| Exit::Done)
}

/// Fails if the plan has blocked steps, and reports the first reason.
pub fn refuse_blocked(plan: &Plan) -> Result<(), CommandError> {
    let Some(first) = plan.blocked.first() else { return Ok(()) };
    let others = plan.blocked.len() - 1;
    let more = if others == 0 { String::new() } else { format!(" (and {others} more)") };
    let message = format!("nothing was changed; {}: {}{more}", first.what, first.why);
    Err(CommandError::blocked(message).hint(first.hint.clone()))
}

/// Shows a plan on standard error, unless it is empty.
pub fn announce(plan: &Plan) {
    if !plan.is_empty() {
        ui::say(render_plan(plan).trim_end());
    }
}

/// Executes a plan, one node after another.
pub async fn execute(
    session: &Session,
    command: &str,
    lock: ChangeLock,
    plan: &Plan,
) -> Result<(), CommandError> {
    execute_until(session, command, lock, plan, &cancelled_by_ctrl_c()?).await
}

/// Like [`execute`], but `cancel` stops it instead of Ctrl-C.
pub async fn execute_until(
    session: &Session,
    command: &str,
    lock: ChangeLock,
    plan: &Plan,
    cancel: &CancellationToken,
) -> Result<(), CommandError> {
    if plan.steps.is_empty() {
        return Ok(());
    }

    crate::partial_restore::refuse_disturbing(session, plan).await?;
    let mut run = Run::begin(session, command, plan, cancel).await?;
    let mut lock = Some(lock);

    let all = async {
        for part in node_by_node(plan) {
            let guard = match lock.take() {
                Some(lock) => lock,
                // Lock again for each node, because a reboot may have released the lock.
                None => session.lock(command, false).await?,
            };
            run.walk(&part).await?;
            drop(guard);
        }
        Ok(())
    };
    let done = all.await;
    run.end(done).await
}

/// Executes a plan in one piece. It takes no lock.
pub async fn execute_at_once(
    session: &Session,
    command: &str,
    plan: &Plan,
) -> Result<(), CommandError> {
    let cancel = cancelled_by_ctrl_c()?;
    let mut run = Run::begin(session, command, plan, &cancel).await?;
    let walked = run.walk(plan).await;
    run.end(walked).await
}

/// Installs the updates that nodes have found, and reboots the nodes that need it, one after
/// another.
pub async fn update_nodes(session: &Session, lock: ChangeLock) -> Result<Exit, CommandError> {
    let plan = session.decide(&session.observe().await?, &[], update_plan);
    if !plan.blocked.is_empty() {
        return refuse(&plan);
    }

    announce(&plan);
    execute(session, UPDATE, lock, &plan).await?;
    Ok(Exit::Done)
}

/// Executes the plan of an update. After each node, `watch` decides whether to go on.
pub async fn update_unattended(
    session: &Session,
    mut lock: ChangeLock,
    plan: &Plan,
    watch: impl AsyncFn(&NodeName) -> Result<(), CommandError>,
) -> Result<(), CommandError> {
    let cancel = cancelled_by_ctrl_c()?;
    crate::partial_restore::refuse_disturbing(session, plan).await?;

    // Each node is a run of its own, so that one without an end soon counts as killed.
    for part in node_by_node(plan) {
        let Some(task) = part.steps.first().and_then(|step| step.task.as_ref()) else { continue };
        let mut run = Run::begin(session, UNATTENDED_UPDATE, &part, &cancel).await?;
        let done = async {
            run.walk(&part).await?;
            let watching = cancel.run_until_cancelled(async {
                session.lock_again(&mut lock, &task.node).await?;
                watch(&task.node).await
            });
            watching.await.unwrap_or_else(|| Err(CommandError::failed("the update was stopped")))
        };
        let done = Box::pin(done).await;
        run.end(done).await?;
    }
    Ok(())
}

/// A request to continue with the data of one node.
#[derive(Debug, Clone, Copy)]
pub struct Survivor<'a> {
    /// The node whose data is kept.
    pub node: &'a NodeName,
    /// The name that the operator gave with `--confirm`.
    pub confirm: Option<&'a str>,
    /// Whether to show only the plan.
    pub dry_run: bool,
}

/// Shows a plan that abandons the data of lost servers, and executes it if the operator confirms.
/// A plan that is not executed is the command's result, and goes to `print_plan`.
pub async fn continue_with(
    global: &Global,
    command: &str,
    Survivor { node, confirm, dry_run }: Survivor<'_>,
    decide: fn(&PlanInput<'_>, &NodeName) -> Plan,
    print_plan: fn(&Plan, bool) -> Result<Exit, CommandError>,
    done: &str,
) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    let lock = if dry_run { None } else { Some(session.lock(command, false).await?) };
    let plan = session.decide(&session.observe().await?, &[], |input| decide(input, node));
    if dry_run || plan.steps.is_empty() || !plan.blocked.is_empty() {
        return print_plan(&plan, false);
    }

    announce(&plan);
    ui::say("Writes that only the lost servers had are permanently lost.");
    require_name(node.as_str(), confirm)?;

    execute_at_once(&session, &format!("{command} {node}"), &plan).await?;
    drop(lock);

    for step in &plan.steps {
        if let StepAction::Cloud { action: CloudAction::PowerOff { server } } = &step.action {
            ui::say(format!(
                "Delete the server {server} before you run `ennead up`: switched on again, it could continue with the \
                 old data."
            ));
        }
    }
    ui::say(done);
    Ok(Exit::Done)
}

/// Fails unless the operator types a name. For changes that destroy no data, so that `--yes` may
/// skip it; the others use [`require_name`].
pub fn confirm(name: &str) -> Result<(), CommandError> {
    if ui::prompt(&format!("Type {name} to continue:")).as_deref() == Some(name) {
        return Ok(());
    }
    Err(CommandError::usage("not confirmed; nothing was changed")
        .hint(format!("type {name}, or pass --yes")))
}

/// A plan that is executed in parts, but recorded as one run.
pub(crate) struct Run<'a> {
    session: &'a Session,
    cancel: &'a CancellationToken,
    audit: AuditRun<'a>,
    tally: Tally,
}

impl<'a> Run<'a> {
    /// Records the beginning of the plan.
    pub(crate) async fn begin(
        session: &'a Session,
        command: &str,
        plan: &Plan,
        cancel: &'a CancellationToken,
    ) -> Result<Self, CommandError> {
        let audit = session.begin_audit(command, Some(plan)).await?;
        Ok(Self { session, cancel, audit, tally: nothing_yet() })
    }

    /// Executes a part of the plan.
    pub(crate) async fn walk(&mut self, part: &Plan) -> Result<(), CommandError> {
        let walked = self.session.walk(part, self.cancel).await;
        add_walk(&mut self.tally, &walked.report);
        if walked.report.is_done() { Ok(()) } else { Err(failed(&walked.report)) }
    }

    /// Records the result.
    pub(crate) async fn end(mut self, done: Result<(), CommandError>) -> Result<(), CommandError> {
        if done.is_err() && self.tally.verdict == Verdict::Done {
            self.tally.verdict = Verdict::Failed;
        }
        self.audit.end(self.tally, true).await?;
        done
    }
}

/// Combines the errors of an incomplete walk.
pub fn failed(report: &WalkReport) -> CommandError {
    let not_started = report.not_started().count();
    let mut failures = report.failed();
    let again = "run the same command again: it continues from here";
    let Some(first) = failures.next() else {
        return CommandError::failed(format!("stopped: {not_started} steps were not started"))
            .hint(again);
    };

    let (error, hint) = match &first.result {
        StepResult::Failed { error, hint } => (error.clone(), hint.clone()),
        _ => (String::new(), String::new()),
    };
    let others = failures.count();
    let more = if others == 0 { String::new() } else { format!(" (and {others} more failed)") };
    CommandError::failed(format!("{}: {error}{more}", first.id)).hint(hint).hint(again)
}
