//! `ennead node recover-etcd`: rebuilds etcd after a majority of its members is permanently lost.

use ennead_planner::plan::recover_etcd_plan;
use ennead_platform::Global;
use ennead_platform::operation::continue_with;

use crate::cli::SurvivorArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_plan;

/// Recovers etcd.
pub(crate) async fn run(global: &Global, args: &SurvivorArgs) -> Result<Exit, CommandError> {
    let done =
        format!("etcd runs on {} alone. `ennead up` adds the other members again.", args.node);
    continue_with(global, "etcd recover", args.survivor(), recover_etcd_plan, print_plan, &done)
        .await
}
