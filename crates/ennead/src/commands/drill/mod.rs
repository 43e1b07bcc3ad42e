//! `ennead drill`: rehearses failures and measures them.

mod apps;
mod cache;
mod control;
mod database;
mod entry;
mod load;
mod soak;
mod update;

use ennead_drill::{
    APP_NODE_LOSS, CACHE_NODE_LOSS, CONTROL_NODE_LOSS, DEPLOY_UNDER_LOAD, Drill, LB_LOSS,
    SITE_ENTRY_LOSS, list,
};
use ennead_platform::Global;

use self::apps::Scenario;
use crate::cli::drill::DrillCommand;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui;

/// Lists drills or runs one.
pub(crate) async fn run(global: &Global, command: &DrillCommand) -> Result<Exit, CommandError> {
    if let Some(asked) = command.asked() {
        return database::run(global, &asked).await;
    }

    match command {
        DrillCommand::List { json } => Ok(show_list(*json)),
        DrillCommand::CacheNodeLoss { target, limit } => {
            cache::run(global, &limit.apply_to(CACHE_NODE_LOSS), target.as_ref()).await
        }
        DrillCommand::LbLoss { site, limit } => {
            entry::run(global, limit.apply_to(LB_LOSS), site.as_ref()).await
        }
        DrillCommand::SiteEntryLoss { site, limit } => {
            entry::run(global, limit.apply_to(SITE_ENTRY_LOSS), site.as_ref()).await
        }
        DrillCommand::ControlNodeLoss { target, limit } => {
            control::run(global, &limit.apply_to(CONTROL_NODE_LOSS), target.as_ref()).await
        }
        DrillCommand::AppNodeLoss { app, limit } => {
            apps::run(global, &limit.apply_to(APP_NODE_LOSS), app.as_ref(), Scenario::NodeLoss)
                .await
        }
        DrillCommand::DeployUnderLoad { app } => {
            apps::run(global, &DEPLOY_UNDER_LOAD, app.as_ref(), Scenario::Changes).await
        }
        DrillCommand::UpdateUnderLoad { app } => update::run(global, app.as_ref()).await,
        DrillCommand::Load(args) => load::run(global, args).await,
        DrillCommand::Soak(args) => soak::run(global, args).await,
        // The database's drills were handled above.
        _ => Ok(Exit::Done),
    }
}

fn show_list(json: bool) -> Exit {
    if json {
        ui::json(&list());
        return Exit::Done;
    }

    let row = |drill: &Drill| {
        vec![drill.name.into(), format!("{} s", drill.rto_limit_s).into(), drill.proves.into()]
    };
    ui::table(&["DRILL", "LIMIT", "PROVES"], list().iter().map(row).collect());
    Exit::Done
}
