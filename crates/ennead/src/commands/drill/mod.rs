//! `ennead drill`: rehearses failures and measures them.

mod all;
mod database;
mod gray;
mod load;

use ennead_drill::drills::apps::{self, Scenario};
use ennead_drill::drills::{cache, control, entry, promotion, soak, update};
use ennead_drill::{
    ALL, APP_NODE_LOSS, CACHE_NODE_LOSS, CONTROL_NODE_LOSS, DEPLOY_UNDER_LOAD, Drill, LB_LOSS,
    SITE_ENTRY_LOSS, SITE_PROMOTION, Summary, list,
};
use ennead_platform::Global;
use ennead_platform::operation::confirm;
use ennead_platform::session::check_spec;

use crate::cli::drill::{DrillCommand, Output};
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui;

/// Lists drills or runs one.
pub(crate) async fn run(
    global: &Global,
    command: &DrillCommand,
    yes: bool,
) -> Result<Exit, CommandError> {
    // `all` lists its cases before it asks.
    if !yes && !matches!(command, DrillCommand::List { .. } | DrillCommand::All(_)) {
        confirm_outside_the_lab(global, command)?;
    }
    if let Some((asked, options)) = command.asked() {
        return database::run(global, &asked, options.json).await;
    }

    match command {
        DrillCommand::List { json } => Ok(show_list(*json)),
        DrillCommand::All(args) => Box::pin(all::run(global, args, yes)).await,
        DrillCommand::CacheNodeLoss { target, limit, output } => {
            cache::run(global, &limit.apply_to(CACHE_NODE_LOSS), target.as_ref(), show(output))
                .await
        }
        DrillCommand::LbLoss { site, limit, output } => {
            entry::run(global, limit.apply_to(LB_LOSS), site.as_ref(), show(output)).await
        }
        DrillCommand::SiteEntryLoss { site, limit, output } => {
            entry::run(global, limit.apply_to(SITE_ENTRY_LOSS), site.as_ref(), show(output)).await
        }
        DrillCommand::SitePromotion { site, limit, output } => {
            let drill = limit.apply_to(SITE_PROMOTION);
            Box::pin(promotion::run(global, &drill, site.as_ref(), show(output))).await
        }
        DrillCommand::ControlNodeLoss { target, limit, output } => {
            control::run(global, &limit.apply_to(CONTROL_NODE_LOSS), target.as_ref(), show(output))
                .await
        }
        DrillCommand::AppNodeLoss { app, limit, output } => {
            apps::run(
                global,
                &limit.apply_to(APP_NODE_LOSS),
                app.as_ref(),
                Scenario::NodeLoss,
                show(output),
            )
            .await
        }
        DrillCommand::DeployUnderLoad { app, output } => {
            apps::run(global, &DEPLOY_UNDER_LOAD, app.as_ref(), Scenario::Changes, show(output))
                .await
        }
        DrillCommand::UpdateUnderLoad { app, output } => {
            update::run(global, app.as_ref(), show(output)).await
        }
        DrillCommand::GrayFailure(args) => Box::pin(gray::run(global, args)).await,
        DrillCommand::Load(args) => load::run(global, args).await,
        DrillCommand::Soak(args) => {
            soak::run(global, args.duration, args.seed, args.app.as_ref(), show(&args.output)).await
        }
        // The database's drills were handled above, and `new-project` in `main.rs`.
        _ => Ok(Exit::Done),
    }
}

fn confirm_outside_the_lab(global: &Global, command: &DrillCommand) -> Result<(), CommandError> {
    let (spec, _) = check_spec(&global.spec)?.accepted()?;
    let is_lab = global.endpoint.is_none() && spec.cloud.is_lab();
    // A drill that is not allowed says so itself.
    if is_lab || !spec.drills.are_allowed(is_lab) {
        return Ok(());
    }

    ui::say(format!("This drill disrupts {}, which is not in the lab.", spec.platform));
    if matches!(command, DrillCommand::SitePromotion { .. }) {
        ui::say("It is down for minutes, and its applications lose their last commits.");
    }
    confirm(&spec.platform)
}

fn show(output: &Output) -> fn(&Summary) {
    let as_json = |Summary { title, passed, details, .. }: &Summary| {
        ui::json(&serde_json::json!({ "drill": title, "passed": passed, "details": details }));
    };
    if output.json { as_json } else { show_text }
}

fn show_text(summary: &Summary) {
    ui::line(format!("{} {}", if summary.passed { "PASS" } else { "FAIL" }, summary.title));
    for detail in &summary.details {
        ui::line(format!("  {detail}"));
    }
}

fn show_list(json: bool) -> Exit {
    if json {
        ui::json(&list());
        return Exit::Done;
    }

    let row = |drill: &Drill| {
        let limit =
            if *drill == ALL { "computed".to_owned() } else { format!("{} s", drill.rto_limit_s) };
        vec![drill.name.into(), limit.into(), drill.proves.into()]
    };
    ui::table(&["DRILL", "LIMIT", "PROVES"], list().iter().map(row).collect());
    Exit::Done
}
