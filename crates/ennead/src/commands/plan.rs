//! `ennead plan`: shows what `up` would do now.

use ennead_planner::plan::whole_plan;
use ennead_platform::Global;
use ennead_platform::session::Session;

use crate::cli::PlanArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_plan;

/// Prints the plan. Changes nothing.
pub(crate) async fn run(global: &Global, args: &PlanArgs) -> Result<Exit, CommandError> {
    let session = Session::open_to_plan(global, true).await?;
    let inventory = session.observe().await?;
    session.say_falling_shares(&inventory);
    print_plan(&session.decide(&inventory, &args.allow_destroy, whole_plan), args.json)
}
