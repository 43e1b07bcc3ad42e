//! `ennead restore`: chooses what to restore, and restores the whole database cluster.

use ennead_components::backup::arguments::goal;
use ennead_deploy::migration::name_those_since;
use ennead_host::clock;
use ennead_model::components;
use ennead_planner::plan::restores;
use ennead_platform::operation::announce;
use ennead_platform::restore::{decide, execute};
use ennead_platform::restore_target::{parse_time, target};
use ennead_platform::session::{Session, cancelled_by_ctrl_c};
use ennead_platform::{Global, partial_restore};
use ennead_terminal::confirm::require_name;
use ennead_terminal::units::ago;
use jiff::Timestamp;

use super::{copy, volume};
use crate::cli::backup::RestoreArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_plan;
use crate::ui;

/// Restores what the options name. Without any, restores all databases after the operator has typed
/// the platform's name.
pub(crate) async fn run(global: &Global, args: &RestoreArgs) -> Result<Exit, CommandError> {
    if let Some(name) = &args.volume {
        return Box::pin(volume::restore(global, name, args)).await;
    }

    if args.stop {
        return Box::pin(copy::stop(global)).await;
    }

    let now = clock::now();
    let time = args.to.as_deref().map(|text| parse_time(text, now)).transpose()?;
    if args.into_copy || args.table.is_some() || args.database.is_some() {
        return Box::pin(copy::run(global, args, time)).await;
    }

    let session = Session::open_to_plan(global, args.dry_run).await?;
    // Keep the lock until the end: otherwise, `up` could start the old database while the restored
    // one replaces it.
    let lock = if args.dry_run { None } else { Some(session.lock("restore", false).await?) };
    if lock.is_some() {
        partial_restore::refuse_running(&partial_restore::find_trusted(&session).await)?;
    }
    let target = target(&session, time).await?;
    let plan = decide(&session, target).await?;
    if args.dry_run || !plan.blocked.is_empty() {
        return print_plan(&plan, false);
    }

    announce(&plan);
    for node in session.spec().fleet.running(components::BACKUP) {
        if plan.steps.iter().all(|step| step.node() != Some(&node.name)) {
            ui::say(format!("{} does not answer; run `ennead up` when it does", node.name));
        }
    }

    let ask_for_deploys = || name_those_since(&session, time, |app| app.database.is_some());
    if restores(&plan) {
        ask_for_deploys().await;
        confirm(&session.spec().platform, args, time, now)?;
    } else {
        let goal = goal(target);
        ui::say(format!(
            "The database was already restored to {goal}. This finishes the interrupted restore. To restore again, run \
             the same command afterwards."
        ));
    }

    execute(&session, &plan, target, &cancelled_by_ctrl_c()?).await?;
    drop(lock);
    ask_for_deploys().await;
    Ok(Exit::Done)
}

fn confirm(
    platform: &str,
    args: &RestoreArgs,
    time: Option<Timestamp>,
    now: Timestamp,
) -> Result<(), CommandError> {
    ui::say(match time {
        Some(time) => format!(
            "All databases of {platform} go back to {time}. What was written since then, in the last {}, is lost.",
            ago(now.duration_since(time).as_secs())
        ),
        None => {
            format!("All databases of {platform} are replaced by the newest state in the backups.")
        }
    });
    ui::say("To restore a single database, use `--database NAME`; for a volume, `--volume NAME`.");
    require_name(platform, args.confirm.as_deref())
}
