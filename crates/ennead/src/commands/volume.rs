//! `ennead volume`: lists and moves the volumes of applications.

use ennead_components::volumes::State;
use ennead_deploy::versions::wait_for_users;
use ennead_host::clock;
use ennead_model::{CloudAction, Fleet, StepAction};
use ennead_planner::plan::{PlanInput, move_volume_plan};
use ennead_platform::Global;
use ennead_platform::operation::{announce, execute};
use ennead_platform::session::Session;
use ennead_platform::volumes::{self, Found, users};
use ennead_terminal::confirm::require_name;
use ennead_terminal::units::{ago, size};

use crate::cli::volume::{MoveArgs, VolumeCommand};
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_plan;
use crate::ui::{self, Cell, Tone};

/// Runs one of the commands for volumes.
pub(crate) async fn run(global: &Global, command: &VolumeCommand) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    match command {
        VolumeCommand::List { json } => list(&session, *json).await.map(|()| Exit::Done),
        VolumeCommand::Move(args) => Box::pin(move_volume(&session, args)).await,
    }
}

async fn list(session: &Session, json: bool) -> Result<(), CommandError> {
    let all = volumes::find_all(session).await?;
    if json {
        ui::json(&all);
    } else if all.is_empty() {
        ui::say("No application has a volume; see docs/guide/storage.md#volumes.");
    } else {
        let rows = all.iter().map(|found| row(&session.spec().fleet, found)).collect();
        ui::table(
            &["VOLUME", "STATE", "WORKER", "USED", "SIZE", "BACKED UP", "APPLICATIONS"],
            rows,
        );
    }
    Ok(())
}

fn row(fleet: &Fleet, found: &Found) -> Vec<Cell> {
    let status = found.status.as_ref();
    let state = match (status, &found.worker, found.size_gb) {
        (Some(it), ..) if it.state == State::Mounted => Cell(it.state.to_string(), Tone::Good),
        (Some(it), ..) => Cell(it.state.to_string(), Tone::Warn),
        (None, Some(_), _) => Cell("no answer".to_owned(), Tone::Bad),
        (None, None, Some(_)) => Cell("detached".to_owned(), Tone::Bad),
        (None, None, None) => Cell("not created".to_owned(), Tone::Warn),
    };

    let backed_up = status.and_then(|it| it.backed_up);
    let age = |then| format!("{} ago", ago(clock::now().duration_since(then).as_secs()));
    let or_dash = |text: Option<String>| Cell::from(text.unwrap_or_else(|| "-".to_owned()));
    vec![
        Cell::from(found.name.to_string()),
        state,
        or_dash(found.worker.as_ref().map(ToString::to_string)),
        or_dash(status.and_then(|it| it.space).map(|(used, _)| size(used))),
        or_dash(found.size_gb.map(|gb| format!("{gb} GB"))),
        or_dash(backed_up.map(age)),
        Cell::from(users(fleet, &found.name)),
    ]
}

async fn move_volume(session: &Session, args: &MoveArgs) -> Result<Exit, CommandError> {
    let MoveArgs { volume, to, power_off, confirm, dry_run } = args;
    volumes::require_known(session, volume)?;
    let lock = if *dry_run { None } else { Some(session.lock("volume move", false).await?) };
    let decide = |input: &PlanInput<'_>| move_volume_plan(input, volume, to.as_ref(), *power_off);
    let plan = session.decide(&session.observe().await?, &[], decide);
    let Some(lock) = lock.filter(|_| plan.blocked.is_empty()) else {
        return print_plan(&plan, false);
    };

    announce(&plan);
    let silent = plan.steps.iter().find_map(|step| match &step.action {
        StepAction::Cloud { action: CloudAction::PowerOff { server } } => Some(server),
        _ => None,
    });
    if let Some(silent) = silent {
        ui::say(format!(
            "{silent} is switched off first. Data that it has not written to disk will be lost."
        ));
        require_name(silent, confirm.as_deref())?;
    }
    execute(session, &format!("volume move {volume}"), lock, &plan).await?;

    let found = volumes::find(session, volume).await?;
    ui::line(format!("The volume {volume} is on {}.", found.open_on()?));
    if let Some(silent) = silent {
        ui::say(format!("{silent} is off; `ennead up` switches it on again."));
    }
    wait_for_users(session, volume).await.map(|()| Exit::Done)
}
