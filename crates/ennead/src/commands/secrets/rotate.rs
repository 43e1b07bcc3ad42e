//! `ennead secret rotate --all`: after a leak, changes the platform's secrets and rolls them out.

use std::collections::BTreeSet;

use ennead_access::lockout::{self, Up, advice};
use ennead_platform::Global;
use ennead_platform::session::OperatorVault;
use ennead_vault::Reach;

use crate::error::CommandError;
use crate::ui;

/// Shows the plan and carries it out, or continues an unfinished one.
pub(super) async fn run(
    global: &Global,
    dry_run: bool,
    yes: bool,
    up: &impl Up,
) -> Result<(), CommandError> {
    let vault = OperatorVault::of_spec(global)?.open(false)?;
    let plan = [advice::first(&vault), vec!["ennead does this:".to_owned()], advice::steps(&vault)];
    let plan = plan.concat().join("\n");
    if dry_run {
        ui::line(plan);
        return Ok(());
    }

    if let Some(unfinished) = vault.lockout().filter(|it| it.reach == Reach::Secrets) {
        ui::say(format!("Continuing `ennead {}`.", unfinished.command()));
    } else {
        ui::say(plan);
        lockout::confirm(yes)?;
        Box::pin(lockout::begin(global, BTreeSet::new(), Reach::Secrets)).await?;
    }
    Box::pin(lockout::finish(global, up)).await?;

    ui::line("The platform's secrets are changed.");
    ui::line(Box::pin(advice::last(global)).await?.join("\n"));
    Ok(())
}
