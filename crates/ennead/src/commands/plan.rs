//! `ennead plan`: shows what `up` would do now.

use ennead_planner::plan::whole_plan;

use crate::cli::{Global, PlanArgs};
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::platform::operation::show;
use crate::session::Session;

/// Prints the plan. Changes only the vault: creates missing keys, and renews certificates that are due.
pub(crate) async fn run(global: &Global, args: &PlanArgs) -> Result<Exit, CommandError> {
    let session = Session::open_to_change(global).await?;
    let inventory = session.observe().await?;
    show(&session.decide(&inventory, &args.allow_destroy, whole_plan), args.json)
}
