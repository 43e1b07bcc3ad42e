//! `ennead node update --unattended`: decides what a person would, before the first node and after
//! each.

use std::time::Duration;

use ennead_audit::{DRILL_MAX, Run, UNATTENDED_UPDATE, running_drill, unfinished_update};
use ennead_drill::traffic::spot_check::SpotCheck;
use ennead_host::clock::{self, Stopwatch, pause_for};
use ennead_model::{Inventory, NodeName};
use ennead_planner::plan::update_plan;
use ennead_planner::survive::judge;
use ennead_platform::operation::{announce, refuse_blocked, update_unattended};
use ennead_platform::progress::{say_with_time, tell_while};
use ennead_platform::session::Session;
use ennead_platform::status::status_of;
use ennead_platform::{alerts, backups, survival};
use ennead_spec::Promise;
use ennead_terminal::units::minute;
use jiff::SignedDuration;

use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui;

/// A backup is recent until `BackupOld` would fire for it.
const BACKUP_AGE_MAX: SignedDuration = SignedDuration::from_hours(30);
/// Pause between two rounds of the watch.
const PAUSE: Duration = Duration::from_secs(5);
/// The update stops when this many rounds have failed. Fewer may be this machine's own network.
const FAILED_ROUNDS_MAX: usize = 3;

/// Updates all nodes if that is safe, and watches the platform for `time` after each. `refresh`
/// makes the nodes look for updates.
pub(crate) async fn run(
    session: &Session,
    time: Duration,
    refresh: impl Future<Output = Result<(), CommandError>>,
) -> Result<Exit, CommandError> {
    require_layout(session)?;
    // Nodes keep copies of the audit log. Their addresses come from the cloud.
    session.observe_cloud().await?;
    // Before the lock, because some drills need that midway, and fail if it is taken.
    require_no_drill(session).await?;
    let lock = session.lock(UNATTENDED_UPDATE, true).await?;
    let visitors = tell_while("checking the platform", Box::pin(require_safety(session))).await?;

    refresh.await?;
    let plan = session.decide(&session.observe().await?, &[], update_plan);
    refuse_blocked(&plan)?;
    announce(&plan);

    if !plan.steps.is_empty() {
        // Minutes may have passed since the first look.
        require_no_drill(session).await?;
        let watch = async |node: &NodeName| {
            let what = format!("watching visitors and alerts for {} s", time.as_secs());
            say_with_time(&format!("{node} is in use again; {what}"));
            let watched = tell_while(&what, Box::pin(watch(session, &visitors, time))).await;
            watched.map_err(|why| CommandError::failed(format!("after {node} was updated, {why}")))
        };
        let updated = Box::pin(update_unattended(session, lock, &plan, watch)).await;
        updated.map_err(|error| {
            error.hint("no unattended update starts until `ennead node update` has passed by hand")
        })?;
    }
    ui::say("Every node is up to date.");
    Ok(Exit::Done)
}

fn refusal(why: impl std::fmt::Display, hint: &str) -> CommandError {
    CommandError::blocked(format!("nothing was changed; {why}")).hint(hint)
}

fn require_layout(session: &Session) -> Result<(), CommandError> {
    let promise = judge(&survival::layout(session.spec())?, &Promise::Maintenance);
    if promise.kept {
        return Ok(());
    }
    let why = format!("the layout does not keep the promise `maintenance`: {}", promise.summary);
    Err(refusal(why, "see `ennead check --survive`, or run `ennead node update` by hand"))
}

/// Fails while a drill runs: between two of its faults, the platform looks healthy.
async fn require_no_drill(session: &Session) -> Result<(), CommandError> {
    let Some(why) = drill_in_progress(session).await? else { return Ok(()) };
    let hint = format!(
        "try again after the drill; if it was killed, wait until it is {} hours old, or run \
         `ennead node update` by hand",
        DRILL_MAX.as_hours()
    );
    Err(refusal(why, &hint))
}

/// Describes a drill of any operator that has not ended.
async fn drill_in_progress(session: &Session) -> Result<Option<String>, CommandError> {
    let runs = Box::pin(session.audited_runs()).await?;
    Ok(running_drill(&runs, clock::now()).map(|Run { who, command, at, .. }| {
        format!("{} began `{command}` on {}, and it has not ended", who.name, minute(*at))
    }))
}

/// Fails unless the platform can afford an update now. Returns what visitors get before it.
async fn require_safety(session: &Session) -> Result<SpotCheck<'_>, CommandError> {
    // This process has the lock, so that run has ended.
    if let Some(run) = unfinished_update(&session.audited_runs().await?) {
        let why = format!("the unattended update of {} has stopped", minute(run.at));
        return Err(refusal(why, "repair its cause, and then run `ennead node update` by hand"));
    }
    session.require_newest().await?;

    let inventory = session.observe().await?;
    let not_well = |why| refusal(why, "see `ennead status` and `ennead alerts`");
    require_health(session, &inventory).map_err(not_well)?;
    if let Some(alert) = critical_alert(session).await? {
        return Err(not_well(alert));
    }

    let listed = backups::look(session, &backups::repositories(session.spec())?).await;
    let newest = listed.iter().flat_map(|it| &it.backups).map(|backup| backup.finished).max();
    if newest.is_none_or(|it| it < clock::now() - BACKUP_AGE_MAX) {
        let why = format!("there is no backup of the last {} hours", BACKUP_AGE_MAX.as_hours());
        return Err(refusal(why, "see `ennead backup list`; `ennead backup create` makes one"));
    }

    SpotCheck::begin(session, &inventory.cloud).await.map_err(not_well)
}

fn require_health(session: &Session, inventory: &Inventory) -> Result<(), String> {
    let status = status_of(session.spec(), session.endpoint(), inventory);
    for node in &status.nodes {
        if let Some(operation) = &node.maintenance {
            return Err(format!("{} is out of use ({operation})", node.name));
        }
    }
    status.first_problem().map_or(Ok(()), Err)
}

/// Describes the oldest critical alert that fires.
async fn critical_alert(session: &Session) -> Result<Option<String>, CommandError> {
    let critical = alerts::firing(session).await?.into_iter().find(alerts::Alert::is_critical);
    Ok(critical.map(|alert| format!("the alert {} fires: {}", alert.name, alert.summary)))
}

/// Fails if a critical alert fires, if visitors are not served, or if a drill has begun. Ends when
/// `time` has passed, and the platform is healthy.
async fn watch(session: &Session, visitors: &SpotCheck<'_>, time: Duration) -> Result<(), String> {
    let (begun, mut failed_rounds) = (Stopwatch::start(), 0);
    loop {
        let mut failure = visitors.failures().await.into_iter().next();
        match critical_alert(session).await {
            Ok(Some(alert)) => return Err(alert),
            Ok(None) => {}
            Err(error) => failure = failure.or(Some(error.message)),
        }

        if let Some(why) = failure {
            failed_rounds += 1;
            if failed_rounds == FAILED_ROUNDS_MAX {
                return Err(why);
            }
            say_with_time(&why);
        } else if begun.elapsed() >= time {
            // Alerts need time to fire, and those of the node are silenced for a little longer.
            Box::pin(ennead_drill::healthy(session)).await.map_err(|it| it.message)?;
            return drill_in_progress(session).await.map_err(|it| it.message)?.map_or(Ok(()), Err);
        }
        pause_for(PAUSE).await;
    }
}
