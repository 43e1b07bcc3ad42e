//! `ennead volume`: lists, moves, backs up and restores the volumes of applications.

use camino::{Utf8Component, Utf8Path};
use ennead_components::volume_backup::{Backup, Kind, Restore};
use ennead_components::volumes::{State, backup_unit};
use ennead_deploy::cluster::Cluster;
use ennead_deploy::versions::Versions;
use ennead_host::{Command, clock};
use ennead_model::{CloudAction, Fleet, StepAction, VolumeName};
use ennead_planner::plan::{PlanInput, move_volume_plan};
use ennead_platform::Global;
use ennead_platform::operation::{announce, confirm, execute};
use ennead_platform::restore_target::parse_time;
use ennead_platform::session::Session;
use ennead_platform::volumes::{self, Found};
use ennead_terminal::units::{ago, size};

use crate::cli::volume::{MoveArgs, RestoreArgs, VolumeCommand};
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::output::print_plan;
use crate::ui::{self, Cell, Tone};

/// Runs one of the commands for volumes.
pub(crate) async fn run(global: &Global, command: &VolumeCommand) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    match command {
        VolumeCommand::List { json } => list(&session, *json).await?,
        VolumeCommand::Move(args) => return Box::pin(move_volume(&session, args)).await,
        VolumeCommand::Backup { volumes } => {
            session.observe_cloud().await?;
            session.audited("volume backup", 1, Box::pin(back_up(&session, volumes))).await?;
        }
        VolumeCommand::Backups { volume, all, json } => {
            list_backups(&session, volume, *all, *json).await?;
        }
        VolumeCommand::Restore(args) if args.skip => skip_restore(&session, &args.volume).await?,
        VolumeCommand::Restore(args) => Box::pin(restore(&session, args)).await?,
    }
    Ok(Exit::Done)
}

async fn list(session: &Session, json: bool) -> Result<(), CommandError> {
    let all = volumes::find_all(session).await?;
    if json {
        ui::json(&all);
    } else if all.is_empty() {
        ui::say("No application has a volume; see docs/guide/volumes.md.");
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

/// Returns the applications that mount a volume, as a list for people.
fn users(fleet: &Fleet, volume: &VolumeName) -> String {
    let apps = fleet.apps.values().filter(|app| app.volumes.contains_key(volume));
    apps.map(|app| app.name.as_str()).collect::<Vec<_>>().join(", ")
}

async fn move_volume(session: &Session, args: &MoveArgs) -> Result<Exit, CommandError> {
    let MoveArgs { volume, to, power_off, yes, dry_run } = args;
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
    if let Some(silent) = silent.filter(|_| !yes) {
        ui::say(format!(
            "{silent} is switched off first. Data that it has not written to disk will be lost."
        ));
        confirm(silent)?;
    }
    execute(session, &format!("volume move {volume}"), lock, &plan).await?;

    let found = volumes::find(session, volume).await?;
    ui::line(format!("The volume {volume} is on {}.", found.open_on()?));
    if let Some(silent) = silent {
        ui::say(format!("{silent} is off; `ennead up` switches it on again."));
    }
    wait_for_apps(session, volume).await.map(|()| Exit::Done)
}

/// Waits until the deployed applications of a volume run again.
async fn wait_for_apps(session: &Session, volume: &VolumeName) -> Result<(), CommandError> {
    let cluster = Cluster::open(session).await?;
    for app in session.spec().fleet.apps.values().filter(|app| app.volumes.contains_key(volume)) {
        Versions::of(&cluster, &app.name).settle_if_deployed().await?;
    }
    Ok(())
}

async fn back_up(session: &Session, names: &[VolumeName]) -> Result<(), CommandError> {
    names.iter().try_for_each(|name| volumes::require_known(session, name))?;
    let mut all = volumes::find_all(session).await?;
    all.retain(|found| names.is_empty() || names.contains(&found.name));

    for found in &all {
        let (name, worker) = (&found.name, found.open_on()?);
        // Restart it, because a backup that is already running may have missed the newest files.
        let start = Command::new("systemctl").args(["restart", &backup_unit(name)]);
        let ended =
            volumes::run(session, worker, start, &format!("backing up the volume {name}")).await;

        let status = volumes::find(session, name).await?.status;
        if let Some(why) = status.as_ref().and_then(|it| it.backup_error.as_ref()) {
            return Err(CommandError::failed(format!(
                "the backup of the volume {name} failed: {why}"
            ))
            .hint("see `ennead status`"));
        }
        ended?;
        let is_empty = status.is_some_and(|status| status.is_empty);
        ui::line(format!("{name} is {}", if is_empty { "empty" } else { "backed up" }));
    }

    volumes::copy_with_bucket(session).await.map_err(|why| {
        CommandError::failed(format!("the backups are not in the bucket yet: {why}"))
    })
}

async fn list_backups(
    session: &Session,
    volume: &VolumeName,
    all: bool,
    json: bool,
) -> Result<(), CommandError> {
    let found = volumes::find(session, volume).await?;
    let (backups, errors) = volumes::backups(session, found.open_on()?, volume).await?;
    for error in errors {
        ui::say(format!("Not listed: {error}"));
    }
    let backups = if all { backups } else { volumes::without_first_passes(&backups) };

    if json {
        ui::json(&backups);
        return Ok(());
    }

    let row = |backup: &Backup| {
        let Backup { id, time, kind, bytes, repositories } = backup;
        let time = if volumes::namesakes(&backups, backup).len() > 1 {
            Cell(format!("{time:.0} (duplicate)"), Tone::Warn)
        } else {
            Cell::from(format!("{time:.0}"))
        };
        let rest = [kind.tag().to_owned(), size(*bytes), repositories.join(", ")].map(Cell::from);
        [Cell::from(id.clone()), time].into_iter().chain(rest).collect()
    };
    ui::table(&["ID", "TIME", "KIND", "SIZE", "REPOSITORIES"], backups.iter().map(row).collect());
    Ok(())
}

async fn skip_restore(session: &Session, volume: &VolumeName) -> Result<(), CommandError> {
    let _lock = session.lock("volume restore", false).await?;
    let found = volumes::find(session, volume).await?;

    let request = Restore { volume: volume.clone(), backup: None, path: Vec::new() };
    let skipped = Box::pin(volumes::restore(session, found.open_on()?, &request));
    session.audited(&format!("volume restore {volume} --skip"), 1, skipped).await?;
    ui::line(format!("The volume {volume} is mounted as it is."));
    Ok(())
}

async fn restore(session: &Session, args: &RestoreArgs) -> Result<(), CommandError> {
    let (fleet, volume) = (&session.spec().fleet, &args.volume);
    volumes::require_known(session, volume)?;
    let until = args.to.as_deref().map(|text| parse_time(text, clock::now())).transpose()?;
    let path =
        args.path.as_deref().map_or(Ok(Vec::new()), |path| split_path(fleet, volume, path))?;

    let _lock = session.lock("volume restore", false).await?;
    let found = volumes::find(session, volume).await?;
    let worker = found.open_on()?;
    let (backups, errors) = volumes::backups(session, worker, volume).await?;
    for error in errors {
        ui::say(format!("There may be other backups: {error}"));
    }

    let list_hint = format!("`ennead volume backups {volume}` lists the times and IDs");
    let chosen = match &args.id {
        Some(id) => backups.into_iter().find(|backup| backup.id == *id),
        None => volumes::choose_one(volume, &backups, until)?,
    };
    let Some(Backup { id, time, kind, .. }) = chosen else {
        let when = until.map(|until| format!(" up to {until:.0}"));
        let when = when.or(args.id.as_ref().map(|id| format!(" {id}"))).unwrap_or_default();
        return Err(
            CommandError::usage(format!("the volume {volume} has no backup{when}")).hint(list_hint)
        );
    };

    let what = if path.is_empty() {
        format!("the volume {volume}")
    } else {
        format!("{} in the volume {volume}", path.join("/"))
    };
    ui::say(format!(
        "This replaces {what} with the backup {id} of {time:.0}. Meanwhile, {} will not run.",
        users(fleet, volume)
    ));

    if kind == Kind::Live {
        ui::say(
            "That backup was made while applications wrote, so a database in it may be damaged.",
        );
    }

    let answer = args.yes.clone().or_else(|| ui::prompt(&format!("Type {volume} to continue:")));
    if answer.as_deref() != Some(volume.as_str()) {
        return Err(CommandError::usage("not confirmed; nothing was changed")
            .hint(format!("type the volume's name, or pass --yes {volume}")));
    }

    let request = Restore { volume: volume.clone(), backup: Some(id), path };
    let restored = Box::pin(volumes::restore(session, worker, &request));
    session
        .audited(&format!("volume restore {volume}"), 1, restored)
        .await
        .map_err(|it| it.hint(list_hint))?;
    ui::line(format!("Restored {what} to {time:.0}."));
    if found.status.is_some_and(|status| !status.is_empty) {
        ui::say(format!(
            "What it replaced is the last `before-restore` in `ennead volume backups {volume}`."
        ));
    }
    wait_for_apps(session, volume).await
}

/// Returns the components of a path, starting at the volume's root. The path is either relative to
/// that root, or absolute as an application sees it.
fn split_path(fleet: &Fleet, volume: &VolumeName, path: &str) -> Result<Vec<String>, CommandError> {
    let mounts = || fleet.apps.values().filter_map(|app| app.volumes.get(volume));
    let path = Utf8Path::new(path);
    let relative = mounts().find_map(|mount| path.strip_prefix(&mount.path).ok()).unwrap_or(path);

    let name = |part: Utf8Component<'_>| {
        if let Utf8Component::Normal(name) = part {
            return Ok(name.to_owned());
        }
        let mount = mounts().next().map_or("", |mount| &mount.path);
        Err(CommandError::usage(format!("{path} is not in the volume {volume}"))
            .hint(format!("give a path below {mount}, without `..`")))
    };
    relative.components().filter(|part| *part != Utf8Component::CurDir).map(name).collect()
}
