//! What commands ask of the workers about the volumes of applications.

use std::time::Duration;

use ennead_components::volume_backup::{self, Report, Task, Wait};
use ennead_components::volume_backup::{Backup, Kind, Restore};
use ennead_components::volumes::{self, State, Status};
use ennead_components::{COPY_DEADLINE_S, backup};
use ennead_host::{Agent, Command, Host as _, clock};
use ennead_model::{App, CloudInventory, Fleet, NodeName, SiteName, VolumeName};
use ennead_planner::plan::objects::volume_name;
use ennead_terminal::error::{CommandError, OrExit as _, chain};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};
use serde::Serialize;

use crate::backups::maker;
use crate::progress::{say_with_time, tell_while};
use crate::session::Session;

const ANSWER_MAX: Duration = Duration::from_secs(20);
/// Interval at which a node is asked why its command waits.
const ASK_EVERY: Duration = Duration::from_secs(5);
const NEARLY_AS_NEW: SignedDuration = SignedDuration::from_hours(3);
const COPY_MAX: Duration = Duration::from_secs(COPY_DEADLINE_S as u64);

/// A volume of the spec, as the cloud and its worker see it.
#[derive(Debug, Serialize)]
pub struct Found {
    pub name: VolumeName,
    /// `None` if it does not exist yet.
    pub size_gb: Option<u64>,
    /// The server that it is attached to.
    pub worker: Option<NodeName>,
    /// `None` if no worker answers for it.
    pub status: Option<Status>,
    /// Its site, if that was given up.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lost_site: Option<SiteName>,
}

impl Found {
    /// Returns the worker on which its files can be read.
    pub fn open_on(&self) -> Result<&NodeName, CommandError> {
        let name = &self.name;
        if let Some(site) = &self.lost_site {
            return Err(CommandError::blocked(format!(
                "the volume {name} is in the lost site {site}"
            ))
            .hint("see docs/guide/restore.md#the-larger-site-is-lost"));
        }

        let (why, hint) = match (&self.worker, self.status.as_ref().map(|it| &it.state)) {
            (Some(worker), Some(State::Mounted | State::Restoring)) => return Ok(worker),
            (Some(worker), Some(State::Unavailable(why))) => {
                (format!("cannot be mounted on {worker}: {why}"), "see `ennead status`".to_owned())
            }
            (Some(worker), None) => (
                format!("is on {worker}, which does not answer"),
                format!("`ennead volume move {name}` moves it to another worker"),
            ),
            _ => ("is not mounted".to_owned(), "run `ennead up`".to_owned()),
        };
        Err(CommandError::blocked(format!("the volume {name} {why}")).hint(hint))
    }
}

/// Returns all volumes of the applications.
pub async fn find_all(session: &Session) -> Result<Vec<Found>, CommandError> {
    let cloud = session.observe_cloud().await?.cloud;
    let names = session.spec().fleet.app_volumes().into_keys();
    Ok(join_all(names.map(|name| find_in(session, &cloud, name))).await)
}

/// Returns a volume that the operator has named.
pub async fn find(session: &Session, name: &VolumeName) -> Result<Found, CommandError> {
    require_known(session, name)?;
    Ok(find_in(session, &session.observe_cloud().await?.cloud, name).await)
}

/// Fails if no application in the spec has this volume.
pub fn require_known(session: &Session, name: &VolumeName) -> Result<(), CommandError> {
    let in_spec = session.spec().fleet.app_volumes();
    if in_spec.contains_key(name) {
        return Ok(());
    }

    let names: Vec<&str> = in_spec.keys().map(|name| name.as_str()).collect();
    let hint = match names.as_slice() {
        [] => "see docs/guide/storage.md#volumes".to_owned(),
        names => format!("volumes: {}", names.join(", ")),
    };
    Err(CommandError::usage(format!("no application has the volume {name}")).hint(hint))
}

/// Returns the applications that mount a volume, as a list for people.
pub fn users(fleet: &Fleet, volume: &VolumeName) -> String {
    let apps = fleet.apps.values().filter(|app| app.volumes.contains_key(volume));
    apps.map(|app| app.name.as_str()).collect::<Vec<_>>().join(", ")
}

async fn find_in(session: &Session, cloud: &CloudInventory, name: &VolumeName) -> Found {
    let facts = cloud.volumes.get(&volume_name(&session.spec().platform, name));
    let holder = cloud.servers.iter().find(|(_, it)| Some(it.id) == facts.and_then(|it| it.server));
    let worker: Option<NodeName> = holder.and_then(|(name, _)| name.parse().ok());

    let ask = async {
        let host = session.pool().host(worker.as_ref()?).await.ok()?;
        volumes::statuses(&host).await.ok()?.into_iter().find(|status| status.name == *name)
    };
    let status = clock::patiently(clock::timeout(ANSWER_MAX, ask)).await.flatten();
    let lost_site = facts.and_then(|it| session.spec().fleet.lost_site_in(&it.location)).cloned();
    Found { name: name.clone(), size_gb: facts.map(|it| it.size_gb), worker, status, lost_site }
}

/// Leaves out the applications with a volume in a lost site, and says so.
pub async fn skip_stranded(session: &Session, apps: &mut Vec<&App>) -> Result<(), CommandError> {
    if session.spec().fleet.lost_sites.is_empty() {
        return Ok(());
    }
    for Found { name, lost_site, .. } in find_all(session).await? {
        let Some(site) = lost_site else { continue };
        for app in apps.extract_if(.., |app| app.volumes.contains_key(&name)) {
            ui::say(format!("{} is left out, because its volume {name} is in {site}.", app.name));
        }
    }
    Ok(())
}

/// Fails unless the volumes of these applications are ready for them. Only `up` buys one.
pub async fn require_mounted(session: &Session, apps: &[&App]) -> Result<(), CommandError> {
    left_to_up(session, apps).await?.iter().try_for_each(|found| found.open_on().map(drop))
}

/// Returns those volumes of these applications that `up` has yet to buy or to mount. Fails if one
/// is not ready for another reason.
pub async fn left_to_up(session: &Session, apps: &[&App]) -> Result<Vec<Found>, CommandError> {
    let mut left = Vec::new();
    if apps.iter().all(|app| app.volumes.is_empty()) {
        return Ok(left);
    }

    for found in find_all(session).await? {
        if !apps.iter().any(|app| app.volumes.contains_key(&found.name)) {
            continue;
        }
        let state = found.status.as_ref().map(|it| &it.state);
        if found.worker.is_none() || matches!(state, Some(State::New | State::Released)) {
            left.push(found);
            continue;
        }

        found.open_on()?;
        if found.status.is_some_and(|status| status.state == State::Restoring) {
            let name = found.name;
            return Err(CommandError::blocked(format!("the volume {name} waits for a restore"))
                .hint(format!(
                    "run `ennead restore --volume {name}`; with --skip, a new one stays empty"
                )));
        }
    }
    Ok(left)
}

/// Returns a volume's backups, oldest first, and the errors of repositories that could not be
/// asked. Backups that only the bucket has are copied to a node first.
pub async fn backups(
    session: &Session,
    worker: &NodeName,
    volume: &VolumeName,
) -> Result<(Vec<Backup>, Vec<String>), CommandError> {
    // Workers see only the repositories of the current passphrase.
    let moved = move_to_current_passphrase(session).await;
    let copied = copy_with_bucket(session).await;
    let list = volumes::limited_command(Agent::VolumesBackups).arg(volume.as_str());
    let listed = run(session, worker, list, &format!("listing the backups of {volume}")).await?;

    let (backups, mut errors): (_, Vec<String>) =
        serde_json::from_slice(&listed).or_exit(Exit::Internal)?;
    errors.extend(moved.and(copied).err());
    Ok((backups, errors))
}

/// Leaves out each first pass that is followed by its second one.
pub fn without_first_passes(all: &[Backup]) -> Vec<Backup> {
    let mut kept = Vec::new();
    for (index, backup) in all.iter().enumerate() {
        let next = all.get(index + 1).map(|next| next.kind);
        if (backup.kind, next) != (Kind::Live, Some(Kind::Frozen)) {
            kept.push(backup.clone());
        }
    }
    kept
}

/// Returns the IDs of the backups of the same second and kind as this one, including its own. A
/// worker never makes two, but whoever has the volume's key can add one with any time.
pub fn namesakes<'a>(backups: &'a [Backup], backup: &Backup) -> Vec<&'a str> {
    let name = |it: &Backup| (it.time.as_second(), it.kind);
    backups.iter().filter(|it| name(it) == name(backup)).map(|it| it.id.as_str()).collect()
}

/// Like [`choose`], from all that [`backups`] returns. Fails if the time fits several backups.
pub fn choose_one(
    volume: &VolumeName,
    all: &[Backup],
    until: Option<Timestamp>,
) -> Result<Option<Backup>, CommandError> {
    let Some(chosen) = choose(&without_first_passes(all), until).cloned() else { return Ok(None) };
    let ids = namesakes(all, &chosen);
    if ids.len() == 1 {
        return Ok(Some(chosen));
    }

    let message = format!(
        "{} backups of the volume {volume} have the time {:.0}, so some may be forged",
        ids.len(),
        chosen.time
    );
    Err(CommandError::blocked(message)
        .hint(format!("`ennead backup list --volume {volume} --all` lists their IDs"))
        .hint(format!(
            "restore one with `ennead restore --volume {volume} --id ID`, and check its files"
        )))
}

/// Returns the last backup up to a time, in whole seconds.
///
/// Without a time, it is never a backup that a restore made, or else repeating a restore would undo
/// it. A backup that lacks its frozen pass is chosen only if its exact time is given, or no other
/// is nearly as new.
fn choose(backups: &[Backup], until: Option<Timestamp>) -> Option<&Backup> {
    let limit = until.unwrap_or_else(clock::now).as_second();
    let fits = |backup: &&Backup| {
        backup.time.as_second() <= limit && (backup.kind != Kind::BeforeRestore || until.is_some())
    };
    let mut earlier = backups.iter().rev().filter(fits).peekable();
    let last = *earlier.peek()?;

    let is_named = until.is_some() && last.time.as_second() == limit;
    let mut near = earlier.take_while(|it| last.time.duration_since(it.time) < NEARLY_AS_NEW);
    Some(near.find(|it| it.kind != Kind::Live && !is_named).unwrap_or(last))
}

/// Restores a backup of a volume on a worker.
pub async fn restore(
    session: &Session,
    worker: &NodeName,
    request: &Restore,
) -> Result<(), CommandError> {
    let restore = volumes::limited_command(Agent::VolumesRestore)
        .stdin(serde_json::json!(request).to_string());
    let what = format!("restoring the volume {}", request.volume);
    run(session, worker, restore, &what).await.map(drop)
}

/// Synchronizes the backups between the bucket and the first node that answers. Does nothing
/// without a bucket.
pub async fn copy_with_bucket(session: &Session) -> Result<(), String> {
    let repositories = backup::repositories(&session.spec().fleet, &session.spec().options.backup);
    let bucket = repositories.into_iter().find(|it| it.store == backup::Store::S3);
    let Some(mut bucket) = bucket else { return Ok(()) };
    bucket.makers.retain(|node| node.components.contains(volume_backup::NAME));
    if bucket.makers.is_empty() {
        return Ok(());
    }

    let (node, host) = maker(session.pool(), &bucket).await?;
    run_task(session, node, Task::Copy).await?;
    let report = Task::Copy.report(&host).await.map_err(|error| chain(&error))?;
    if report.is_some_and(|it| it.has_left_bucket) {
        return Err(format!(
            "{node} leaves the bucket to a node that this machine cannot reach; see `ennead status`"
        ));
    }
    Ok(())
}

/// Moves the backups that earlier passphrases encrypt, on every node. Returns the first error.
pub async fn move_to_current_passphrase(session: &Session) -> Result<(), String> {
    if session.vault().passphrases().len() < 2 {
        return Ok(());
    }
    let nodes = session.spec().fleet.running(volume_backup::NAME);
    let moved = join_all(nodes.map(|node| run_task(session, &node.name, Task::Copy))).await;
    moved.into_iter().collect()
}

/// Runs a task on a node that keeps backups. Returns the first error in its report.
pub async fn run_task(session: &Session, node: &NodeName, task: Task) -> Result<(), String> {
    let host = session.pool().host(node).await.map_err(|error| chain(&error))?;
    let start = Command::new("systemctl").args(["start", &task.unit()]).deadline(COPY_MAX);
    let what = format!("waiting for {node} to {} the backups of volumes", task.name());
    let ended = follow(session, node, &task.wait_path(), &what, host.run(&start)).await;
    let ended = ended.map_err(|error| chain(&error))?;

    match task.report(&host).await.map_err(|error| chain(&error))? {
        Some(Report { errors, .. }) if !errors.is_empty() => {
            Err(ennead_host::one_line(&errors.join("; ")))
        }
        Some(_) if ended.success() => Ok(()),
        _ => Err(format!("see `journalctl -u {}` on {node}", task.unit())),
    }
}

/// Runs a command on a worker for as long as it takes, and returns its output.
pub async fn run(
    session: &Session,
    worker: &NodeName,
    command: Command,
    what: &str,
) -> Result<Vec<u8>, CommandError> {
    let command = command.deadline(COPY_MAX);
    let output =
        follow(session, worker, volumes::WAIT_PATH, what, session.pool().run(worker, &command))
            .await;
    let output = output.or_exit(Exit::ApplyFailed)?;
    if output.success() {
        return Ok(output.stdout);
    }

    let why = output.ennead_error();
    Err(CommandError::failed(format!("{what} on {worker}: {why}")))
}

/// Like [`tell_while`], but also says why the work waits. The node writes that to `note`.
async fn follow<T>(
    session: &Session,
    node: &NodeName,
    note: &str,
    what: &str,
    work: impl Future<Output = T>,
) -> T {
    tokio::select! {
        done = Box::pin(tell_while(what, work)) => done,
        never = Box::pin(tell_waits(session, node, note)) => match never {},
    }
}

async fn tell_waits(session: &Session, node: &NodeName, note: &str) -> std::convert::Infallible {
    // The work reports it if the node does not answer.
    let read = || async {
        let host = session.pool().host(node).await.ok()?;
        serde_json::from_slice::<Wait>(&host.read(note.into()).await.ok()??).ok()
    };

    clock::pause_for(ASK_EVERY).await;
    let (mut previous, mut told) = (read().await, String::new());
    loop {
        clock::pause_for(ASK_EVERY).await;
        let Some(wait) = read().await else { continue };
        // A note that is not renewed is from a wait that has ended.
        if previous.as_ref() != Some(&wait) && wait.why != told {
            told = ennead_host::one_line(&wait.why);
            say_with_time(&told);
        }
        previous = Some(wait);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(hour: i64) -> Timestamp {
        Timestamp::UNIX_EPOCH + SignedDuration::from_hours(hour)
    }

    fn backup((hour, kind): (i64, Kind)) -> Backup {
        Backup { id: hour.to_string(), time: at(hour), kind, bytes: 0, repositories: Vec::new() }
    }

    #[test]
    fn a_time_that_fits_two_backups_chooses_neither() {
        let mut all =
            [(1, Kind::Live), (1, Kind::Frozen), (2, Kind::Frozen), (2, Kind::Frozen)].map(backup);
        all[3].time += SignedDuration::from_nanos(1);
        let chosen = |hour| choose_one(&"notes".parse().unwrap(), &all, Some(at(hour)));

        assert_eq!(chosen(1).unwrap().unwrap().kind, Kind::Frozen);
        assert!(chosen(2).unwrap_err().message.contains("2 backups"));
    }

    #[test]
    fn a_whole_backup_is_preferred_unless_it_is_much_older() {
        let backups =
            [(1, Kind::Frozen), (2, Kind::Live), (9, Kind::Live), (11, Kind::BeforeRestore)]
                .map(backup);
        let chosen = |until| choose(&backups, until).map(|backup| backup.time);

        assert_eq!(chosen(Some(at(0))), None);
        assert_eq!(chosen(Some(at(2))), Some(at(2)));
        assert_eq!(chosen(Some(at(3))), Some(at(1)));
        assert_eq!(chosen(None), Some(at(9)));
        assert_eq!(chosen(Some(at(12))), Some(at(11)));
    }
}
