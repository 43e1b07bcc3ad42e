//! `ennead down`: deletes the platform's cloud objects, including all data.

use ennead_audit::Verdict;
use ennead_executor::walk::StepResult;
use ennead_model::{CloudAction, StepAction};
use ennead_planner::plan::down_plan;
use ennead_platform::Global;
use ennead_platform::operation::failed;
use ennead_platform::session::{Session, add_walk, cancelled_by_ctrl_c, nothing_yet};
use ennead_terminal::confirm::require_name;

use crate::cli::DownArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui;

/// Deletes the platform after the operator has typed its name, or passed it with `--confirm`.
pub(crate) async fn run(global: &Global, args: &DownArgs) -> Result<Exit, CommandError> {
    let session = Session::open_to_delete(global).await?;
    let platform = session.spec().platform.clone();
    let cloud = session.observe_cloud().await?;
    let plan = down_plan(&platform, &cloud);
    if plan.steps.is_empty() {
        ui::say(format!("{platform} has nothing in the cloud."));
        return Ok(Exit::Done);
    }

    if args.confirm.is_none() {
        for step in &plan.steps {
            ui::say(format!("  {}", step.summary()));
        }
        ui::say(format!("This deletes all data of {platform}."));
    }
    require_name(&platform, args.confirm.as_deref())?;

    let _lock = session.lock("down", args.wait).await?;
    let cancel = cancelled_by_ctrl_c()?;
    let audit = session.begin_audit("down", Some(&plan)).await?;
    let walked = session.walk(&plan, &cancel).await;

    let mut tally = nothing_yet();
    add_walk(&mut tally, &walked.report);
    // Unless something failed, the nodes with copies of the log no longer exist.
    audit.end(tally, tally.verdict != Verdict::Done).await?;
    if !walked.report.is_done() {
        return Err(failed(&walked.report));
    }

    session.forget_connections().await;
    session.forget_nodes();
    session.forget_shares();

    for (step, report) in plan.steps.iter().zip(&walked.report.steps) {
        if let StepAction::Cloud { action: CloudAction::DeleteZone { name } } = &step.action
            && matches!(report.result, StepResult::Done { changed: 0 })
        {
            ui::say(format!(
                "The DNS zone {name} stays, because it has records that ennead did not create."
            ));
        }
    }
    ui::say(format!("{platform} is deleted: {} objects.", plan.steps.len()));
    Ok(Exit::Done)
}
