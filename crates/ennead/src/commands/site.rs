//! `ennead site promote` and `ennead site rejoin`.

use ennead_platform::Global;
use ennead_platform::site::{self, Promotion};

use crate::cli::UpArgs;
use crate::cli::site::{PromoteArgs, RejoinArgs, SiteCommand};
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_plan;
use crate::ui;

/// Runs a command, of which `up` is a part.
pub(crate) async fn run(
    global: &Global,
    command: &SiteCommand,
    up: &impl AsyncFn(UpArgs) -> Result<Exit, CommandError>,
) -> Result<Exit, CommandError> {
    let args =
        UpArgs { wait: true, is_newest: true, allow_open_backups: true, ..UpArgs::default() };
    match command {
        SiteCommand::Promote(PromoteArgs { site, dry_run, confirm, unfenced, json }) => {
            let (confirm, unfenced) = (confirm.as_deref(), unfenced.as_deref());
            let request = Promotion { site, confirm, unfenced, dry_run: *dry_run };
            let (loss, plan) = Box::pin(site::promote(global, request)).await?;
            if *dry_run {
                return print_plan(&plan, false);
            }
            if *json {
                ui::json(&loss);
            }

            up(args).await?;
            ui::say(format!("{site} runs alone. Share {}, which says so.", global.spec));
        }
        SiteCommand::Rejoin(RejoinArgs { site, dry_run, confirm, yes }) => {
            let plan = Box::pin(site::clear(global, site, confirm.as_deref(), *dry_run)).await?;
            if *dry_run {
                // Without old servers there is no plan, but "nothing to do" would be wrong.
                return if plan.is_empty() { Ok(Exit::Done) } else { print_plan(&plan, false) };
            }

            up(UpArgs { yes: *yes, ..args }).await?;
            Box::pin(site::finish(global, site)).await?;
            ui::say(format!(
                "{site} is back. Share {}, and run `ennead deploy`. `ennead status` shows where \
                 its former database is kept.",
                global.spec
            ));
        }
    }
    Ok(Exit::Done)
}
