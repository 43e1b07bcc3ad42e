//! `ennead drill`: rehearses failures and measures them.

mod apps;
mod cache;
pub(crate) mod client;
mod control;
pub(crate) mod database;
mod entry;
pub(crate) mod users;

use std::time::Duration;

use ennead_audit::{Tally, Verdict};
use ennead_components::{postgres, valkey};
use ennead_drill::{Drill, list};
use ennead_host::clock::wait_until;

use self::apps::Scenario;
pub(crate) use self::apps::address;
use super::status::status_of;
use super::up::roles;
use crate::cli::Global;
use crate::cli_drill::DrillCommand;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::progress::tell_while;
use crate::session::{Session, nothing_yet};
use crate::ui;

/// How long the platform may take to become healthy.
const HEALTHY_MAX: Duration = Duration::from_mins(5);
/// Pause between observations, which take processor time from the lab's servers.
const HEALTHY_EVERY: Duration = Duration::from_secs(5);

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
        DrillCommand::UpdateUnderLoad { app } => {
            apps::run(global, app.as_ref(), Scenario::Update).await
        }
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

/// Runs a drill and records it in the audit log. `rehearsal` returns whether it passed.
async fn audited(
    session: &Session,
    global: &Global,
    drill: &Drill,
    rehearsal: impl Future<Output = Result<bool, CommandError>>,
) -> Result<Exit, CommandError> {
    let audit = session.begin_audit(global, &format!("drill {}", drill.name), None).await?;
    let done = rehearsal.await;
    let passed = matches!(done, Ok(true));
    let verdict = if passed { Verdict::Done } else { Verdict::Failed };
    let failed = u64::from(!passed);
    audit.end(Tally { verdict, steps: 1, changed: 1, failed, ..nothing_yet() }, true).await?;
    done.map(|passed| if passed { Exit::Done } else { Exit::DrillFailed })
}

/// Fails if the platform does not allow drills.
fn expect_drills_allowed(session: &Session) -> Result<(), CommandError> {
    if session.spec().drills {
        return Ok(());
    }
    Err(CommandError::new(Exit::DrillFailed, "the spec does not allow drills")
        .hint("if drills may disrupt the platform, set `drills = true` under [platform]"))
}

/// Waits until the whole platform is healthy.
async fn healthy(session: &Session) -> Result<(), CommandError> {
    let look = || async {
        let inventory = session.observe().await.map_err(|error| error.message)?;
        let status = status_of(session.spec(), session.endpoint(), &inventory);
        if !status.healthy() {
            return Err("not everything is healthy".to_owned());
        }
        // An old primary that has just come back says that it is healthy too.
        for component in [postgres::COMPONENT.name, valkey::NAME] {
            let roles = roles(session, &inventory, component);
            let primaries = roles.iter().filter(|(_, role)| role == "primary").count();
            if !roles.is_empty() && primaries != 1 {
                return Err(format!("{component} has {primaries} primaries"));
            }
        }
        Ok(())
    };
    let waiting = Box::pin(wait_until(HEALTHY_MAX, HEALTHY_EVERY, look));
    let late = tell_while("waiting until the platform is healthy", waiting).await;
    late.map_err(|late| {
        CommandError::new(Exit::DrillFailed, format!("the platform is not healthy: {late}"))
            .hint("`ennead status` shows each node")
    })
}
