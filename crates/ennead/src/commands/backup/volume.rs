//! The option `--volume` of `backup` and `restore`: backups of the applications' volumes.

use camino::{Utf8Component, Utf8Path};
use ennead_components::volume_backup::{Backup, Kind, Restore};
use ennead_components::volumes::backup_unit;
use ennead_database::superuser::Request;
use ennead_deploy::migration::name_those_since;
use ennead_deploy::versions::wait_for_users;
use ennead_host::{Command, clock};
use ennead_model::{Fleet, VolumeName};
use ennead_platform::restore_target::parse_time;
use ennead_platform::session::Session;
use ennead_platform::volumes::{self, users};
use ennead_platform::{Global, database};
use ennead_terminal::confirm::require_name;
use ennead_terminal::units::size;

use crate::cli::backup::RestoreArgs;
use crate::error::CommandError;
use crate::exit_code::Exit;
use crate::ui::{self, Cell, Tone};

/// Backs up these volumes, or all if there are no names.
pub(super) async fn back_up(session: &Session, names: &[VolumeName]) -> Result<(), CommandError> {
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

pub(super) async fn list_backups(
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

/// Restores a volume, or with `--skip`, releases one that waits for its restore.
pub(super) async fn restore(
    global: &Global,
    volume: &VolumeName,
    args: &RestoreArgs,
) -> Result<Exit, CommandError> {
    let session = Session::open(global).await?;
    if args.skip {
        skip_restore(&session, volume).await?;
    } else {
        Box::pin(restore_backup(&session, volume, args)).await?;
    }
    Ok(Exit::Done)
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

async fn restore_backup(
    session: &Session,
    volume: &VolumeName,
    args: &RestoreArgs,
) -> Result<(), CommandError> {
    let fleet = &session.spec().fleet;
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

    let list_hint = format!("`ennead backup list --volume {volume}` lists the times and IDs");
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

    name_those_since(session, Some(time), |app| app.volumes.contains_key(volume)).await;
    require_name(volume.as_str(), args.confirm.as_deref())?;

    let request = Restore { volume: volume.clone(), backup: Some(id), path };
    let restored = Box::pin(volumes::restore(session, worker, &request));
    session
        .audited(&format!("volume restore {volume}"), 1, restored)
        .await
        .map_err(|it| it.hint(list_hint))?;
    ui::line(format!("Restored {what} to {time:.0}."));
    if found.status.is_some_and(|status| !status.is_empty) {
        ui::say(format!(
            "What it replaced is the last `before-restore` in `ennead backup list --volume {volume}`."
        ));
    }
    if let Err(error) = Box::pin(forget_migrations(session, volume)).await {
        ui::say(format!("{}; `ennead deploy --migrate` runs the migrations again", error.message));
    }
    wait_for_users(session, volume).await
}

/// Makes the next deploy migrate, because a migration may also change the files of a volume.
async fn forget_migrations(session: &Session, volume: &VolumeName) -> Result<(), CommandError> {
    let apps = session.spec().fleet.apps.values();
    let apps = apps.filter(|app| app.volumes.contains_key(volume) && app.migrate.is_some());
    for name in apps.filter_map(|app| app.database.as_ref()) {
        let request = Request::forget_migrations(Some(name.into()));
        database::ask(session, &database::primary(session).await?, &request).await?;
    }
    Ok(())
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
