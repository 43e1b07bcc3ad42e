//! `ennead drill`: rehearses failures and measures them.

mod apps;
mod cache;
mod control;
mod database;
mod entry;
mod load;
mod soak;
mod update;

use ennead_drill::{Drill, list};

use self::apps::Scenario;
use crate::cli::Global;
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
        DrillCommand::CacheNodeLoss { target } => cache::run(global, target.as_ref()).await,
        DrillCommand::LbLoss { site } => entry::run(global, site.as_ref(), false).await,
        DrillCommand::SiteEntryLoss { site } => entry::run(global, site.as_ref(), true).await,
        DrillCommand::ControlNodeLoss { target } => control::run(global, target.as_ref()).await,
        DrillCommand::AppNodeLoss { app } => {
            apps::run(global, app.as_ref(), Scenario::NodeLoss).await
        }
        DrillCommand::DeployUnderLoad { app } => {
            apps::run(global, app.as_ref(), Scenario::Changes).await
        }
        DrillCommand::UpdateUnderLoad { app } => update::run(global, app.as_ref()).await,
        DrillCommand::Load(args) => load::run(global, args).await,
        DrillCommand::Soak(args) => soak::run(global, args).await,
        // Drills of the database.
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
