//! The separate copy of an earlier state: for queries, and as the source of one database or table.
//!
//! Units on nodes do the work. A command starts them, or finds them running, and shows their end.

use std::time::Duration;

use ennead_backup::partial::order::{Make, Wanted};
use ennead_backup::partial::{Cause, End, Failure, Ticket};
use ennead_backup::repository::contents::TRIES;
use ennead_components::backup::arguments::Target;
use ennead_database::Text;
use ennead_deploy::migration::name_those_since;
use ennead_host::clock;
use ennead_model::{App, DatabaseName, NodeName};
use ennead_platform::Global;
use ennead_platform::backups::copy_nodes;
use ennead_platform::copy::{copy_of, find};
use ennead_platform::database::primary;
use ennead_platform::partial_restore::{self, Attempt, Found, Job};
use ennead_platform::restore_target::target;
use ennead_platform::session::{ChangeLock, Session};
use ennead_terminal::units::minute;
use jiff::Timestamp;

use super::table::TableArgument;
use super::{database, outcome};
use crate::cli::backup::RestoreArgs;
use crate::error::{CommandError, OrExit};
use crate::exit_code::Exit;
use crate::ui;

/// How long to wait for the end of a restore that has ended, or was told to stop.
const STOP_MAX: Duration = Duration::from_mins(3);

/// A restore that is confirmed, and ready to start.
struct Restore<'a> {
    session: &'a Session,
    /// That of its first attempt.
    ticket: Ticket,
    /// `None` if only a copy is made.
    wanted: Option<Wanted>,
}

/// Creates a copy, or restores a database or a table from it.
pub(super) async fn run(
    global: &Global,
    args: &RestoreArgs,
    time: Option<Timestamp>,
) -> Result<Exit, CommandError> {
    let table = args.table.as_deref().map(TableArgument::parse).transpose()?;
    let session = &Session::open(global).await?;
    let nodes = copy_nodes(session.spec())?;
    session.observe_cloud().await?;

    let (command, is_partial) = (command_line(args, time), !args.into_copy);
    let mut attempt = 0;
    let found = if is_partial {
        partial_restore::find_trusted(session).await
    } else {
        partial_restore::find(session).await
    };
    if let Some(Found { job, .. }) = found.last()
        && job.ticket.command == command
    {
        ui::say(format!("This restore began on {}.", minute(job.ticket.began)));
        let mut end = until_ctrl_c(Box::pin(job.follow())).await?;
        job.conclude(&mut end).await?;
        match end {
            Err(failure) if needs_another_backup(&failure) => ui::say(failure.message.as_str()),
            end => return outcome::show(end, is_partial),
        }
        attempt = job.ticket.attempt + 1;
    }

    let lock = session.lock("restore", false).await?;
    let mut busy = Vec::new();
    if is_partial && time.is_some() {
        busy = busy_nodes(session, &nodes).await?;
    } else {
        make_way(session).await?;
    }

    let existing = if is_partial && time.is_none() { Some(existing(session).await?) } else { None };
    let primary = if is_partial { Some(primary(session).await?) } else { None };

    let named = table
        .as_ref()
        .and_then(TableArgument::database)
        .or(args.database.as_ref().map(DatabaseName::as_str));
    let is_affected = |app: &App| {
        let is_named =
            app.database.is_some() && named.is_none_or(|it| app.database_name() == Some(it));
        is_named && is_partial && args.new_name.is_none()
    };
    // The time of an existing copy is not known here.
    let ask_for_deploys =
        || name_those_since(session, time.or(Some(Timestamp::UNIX_EPOCH)), is_affected);
    ask_for_deploys().await;

    let object = match (&primary, &args.database, &table) {
        (Some(node), Some(name), _) => Some(database::confirmed(session, node, name, args).await?),
        (Some(node), _, Some(table)) => {
            Some(table.confirmed(session, node, args.confirm.as_deref()).await?)
        }
        _ => None,
    };
    let wanted = object.map(|object| Wanted { object, is_superuser: args.superuser });
    let target = if existing.is_some() { None } else { target(session, time).await? };

    let run = session.begin_audit(command.as_str(), None).await?.hash();
    let copy = existing.clone().unwrap_or_else(|| nodes[0].clone());
    let ticket = Ticket { command, began: clock::now(), run, attempt, copy, primary };
    let restore = Restore { session, ticket, wanted };
    let end = if existing.is_some() {
        until_ctrl_c(Box::pin(restore.with_existing_copy(lock))).await?
    } else {
        until_ctrl_c(Box::pin(restore.with_new_copy(lock, &nodes, busy, target))).await?
    };
    let exit = outcome::show(end, is_partial)?;
    ask_for_deploys().await;
    Ok(exit)
}

/// Returns the command in a form that is the same each time.
fn command_line(args: &RestoreArgs, time: Option<Timestamp>) -> Text {
    let words = [
        Some("restore".to_owned()),
        args.into_copy.then(|| "--into-copy".to_owned()),
        args.database.as_ref().map(|name| format!("--database {name}")),
        args.new_name.as_ref().map(|name| format!("--as {name}")),
        args.table.as_ref().map(|table| format!("--table {table}")),
        time.map(|time| format!("--to {time}")),
        args.superuser.then(|| "--superuser".to_owned()),
    ];
    Text::lossy(words.into_iter().flatten().collect::<Vec<_>>().join(" "))
}

fn needs_another_backup(failure: &Failure) -> bool {
    matches!(failure.cause, Cause::BadBackup | Cause::NoBackup)
}

async fn until_ctrl_c(
    watch: impl Future<Output = Result<End, CommandError>>,
) -> Result<End, CommandError> {
    tokio::select! {
        biased;
        Ok(()) = tokio::signal::ctrl_c() => {
            Err(CommandError::failed("no longer watching; the restore goes on without this command")
                .hint("the same command shows its progress, or its result")
                .hint("`ennead restore --stop` stops it"))
        }
        end = watch => end,
    }
}

/// Fails while another restore runs. Shows and removes those that have ended unseen.
async fn make_way(session: &Session) -> Result<(), CommandError> {
    let found = partial_restore::find(session).await;
    partial_restore::refuse_running(&found)?;
    for Found { job, .. } in &found {
        show_earlier(job).await?;
    }
    Ok(())
}

/// Like [`make_way`], but what a backup node reports holds up only that node, because it may lie.
/// Returns those that are held up, and fails if they all are.
async fn busy_nodes(session: &Session, nodes: &[NodeName]) -> Result<Vec<NodeName>, CommandError> {
    partial_restore::refuse_running(&partial_restore::find_trusted(session).await)?;

    let (found, mut busy) = (partial_restore::find(session).await, Vec::new());
    for Found { job, is_running } in &found {
        let show = clock::timeout(STOP_MAX, Box::pin(show_earlier(job)));
        if *is_running || !matches!(show.await, Some(Ok(()))) {
            let Ticket { copy, command, .. } = &job.ticket;
            ui::say(format!("{copy} is left out: it has not finished `ennead {command}`."));
            busy.push(copy.clone());
        }
    }

    if nodes.iter().all(|node| busy.contains(node)) {
        partial_restore::refuse_running(&found)?;
    }
    Ok(busy)
}

/// Waits for a restore that another command has started, and says how it has ended.
async fn show_earlier(job: &Job<'_>) -> Result<(), CommandError> {
    let Ticket { command, began, primary, .. } = &job.ticket;
    ui::say(format!("`ennead {command}` began on {}.", minute(*began)));

    let mut end = job.follow().await?;
    job.conclude(&mut end).await?;
    if let Err(error) = outcome::show(end, primary.is_some()) {
        ui::say(format!("It has ended: {}", error.message));
        error.hints.iter().for_each(|hint| ui::say(format!("  {hint}")));
    }
    Ok(())
}

/// Returns the node with the copy that the operator made earlier and may have inspected.
async fn existing(session: &Session) -> Result<NodeName, CommandError> {
    let found = async {
        let node = find(session).await?;
        let newest = session.run_on(&node, copy_of(session).newest()).await?;
        Ok::<_, CommandError>((node, newest))
    };
    let (node, newest) = found.await.map_err(|_| {
        CommandError::usage("there is no copy to restore from")
            .hint("name the time to restore, with --to")
    })?;

    ui::say(format!("Using the copy on {node}; its newest change is from {newest}."));
    Ok(node)
}

impl<'a> Restore<'a> {
    /// Starts an attempt, releases the platform's lock, and waits for the end.
    async fn attempt(
        &self,
        lock: ChangeLock,
        ticket: Ticket,
        make: Option<Make>,
    ) -> Result<(Job<'a>, End), CommandError> {
        let attempt = Attempt { ticket, make, wanted: self.wanted.as_ref() };
        let (job, failure) = partial_restore::start(self.session, attempt).await;
        drop(lock);

        let end = match failure {
            Some(failure) => Err(failure),
            None => job.follow().await?,
        };
        Ok((job, end))
    }

    async fn with_existing_copy(&self, lock: ChangeLock) -> Result<End, CommandError> {
        let (job, mut end) = self.attempt(lock, self.ticket.clone(), None).await?;
        job.conclude(&mut end).await?;
        Ok(end)
    }

    /// Tries the newest backup of each node that is not `left_out`, and then older ones.
    async fn with_new_copy(
        &self,
        lock: ChangeLock,
        nodes: &[NodeName],
        mut left_out: Vec<NodeName>,
        target: Option<Target>,
    ) -> Result<End, CommandError> {
        let session = self.session;
        let only = self.wanted.as_ref().and_then(|wanted| wanted.object.source());
        let backups = (0..TRIES).flat_map(|age| nodes.iter().map(move |node| (age, node)));
        let mut lock = Some(lock);

        for (attempt, (skipped, node)) in backups.enumerate().skip(self.ticket.attempt) {
            if left_out.contains(node) {
                continue;
            }
            let lock = match lock.take() {
                Some(lock) => lock,
                None => self.lock_again().await?,
            };

            let ticket = Ticket { attempt, copy: node.clone(), ..self.ticket.clone() };
            let make = Make { target, skipped, only: only.clone() };
            let (job, mut end) = self.attempt(lock, ticket, Some(make)).await?;
            match &end {
                Err(failure) if needs_another_backup(failure) => {
                    ui::say(failure.message.as_str());
                    left_out.extend((failure.cause == Cause::NoBackup).then(|| node.clone()));
                    job.clear().await;
                }
                _ => return job.conclude(&mut end).await.map(|()| end),
            }
        }

        let end = Err(Failure::new(Cause::Other, "no copy could be made")
            .hint("`ennead backup list` shows what can be restored"));
        partial_restore::record(session, &self.ticket, &end).await.map(|()| end)
    }

    async fn lock_again(&self) -> Result<ChangeLock, CommandError> {
        let lock = self.session.lock("restore", true).await?;
        partial_restore::refuse_running(&partial_restore::find_trusted(self.session).await)
            .map(|()| lock)
    }
}

/// Stops the restore that is running.
pub(super) async fn stop(global: &Global) -> Result<Exit, CommandError> {
    let session = &Session::open(global).await?;
    session.find_nodes().await?;

    // All are told first: a backup node can report a restore that never ends.
    let found = partial_restore::find(session).await;
    for Found { job, is_running } in &found {
        if *is_running {
            job.interrupt().await;
        }
    }

    for Found { job, .. } in &found {
        let Some(shown) = clock::timeout(STOP_MAX, Box::pin(show_earlier(job))).await else {
            let message = format!("`ennead {}` was told to stop, but has not", job.ticket.command);
            return Err(CommandError::failed(message)
                .hint("it may still be deleting what it has written: run this command again")
                .hint("a backup node cannot hold up `ennead up`, or a restore of all databases"));
        };
        shown?;
    }
    ui::say("No restore of a table, a database or a copy runs on the nodes that answer.");
    Ok(Exit::Done)
}

/// Removes the copy, on whichever node it is.
pub(super) async fn remove(session: &Session) -> Result<Exit, CommandError> {
    let nodes = copy_nodes(session.spec())?;
    let _lock = session.lock("restore", false).await?;
    make_way(session).await?;
    for node in &nodes {
        let host = session.pool().host(node).await.or_exit(Exit::ApplyFailed)?;
        copy_of(session).remove(&host).await.or_exit(Exit::ApplyFailed)?;
    }

    ui::say("No copy is left.");
    Ok(Exit::Done)
}
