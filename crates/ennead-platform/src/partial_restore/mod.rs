//! Partial restores: starts their units on nodes, watches them, and keeps other changes away.
//!
//! A platform runs one at a time. The platform's lock is held only while one starts, so the
//! commands that would disturb it ask here.

mod job;
mod start;

use std::collections::BTreeSet;

use ennead_backup::partial::{MARK, Part, Ticket};
use ennead_components::supabase::DATABASE;
use ennead_model::{App, NodeName, Plan, Risk, Step, components};
use ennead_terminal::error::CommandError;
use futures::future::join_all;

use crate::database::{primary, query};
use crate::session::Session;
use crate::supabase::uses_database;

pub use self::job::{Job, record};
pub use self::start::{Attempt, start};

/// The hint for a command that has to wait for a restore.
const WAIT: &str = "wait until it ends, or stop it with `ennead restore --stop`";
/// Lists the names of the superuser's sessions, which include the marks of restores.
const MARKS: &str = "SELECT application_name FROM pg_stat_activity WHERE usename = 'postgres'";

/// A restore that nodes know of: it runs, or no command has shown its end yet.
pub struct Found<'a> {
    pub job: Job<'a>,
    pub is_running: bool,
}

/// Returns the restores on the nodes that answer, the oldest first.
pub async fn find(session: &Session) -> Vec<Found<'_>> {
    let nodes = session.spec().fleet.running(components::BACKUP);
    find_on(session, nodes.map(|node| &node.name)).await
}

/// Like [`find`], but asks only database nodes. A backup node can forge its report, and must not be
/// able to block a recovery.
pub async fn find_trusted(session: &Session) -> Vec<Found<'_>> {
    let nodes = session.spec().fleet.running(components::BACKUP);
    let nodes = nodes.filter(|node| node.components.contains(components::POSTGRES));
    let names: Vec<&NodeName> = nodes.map(|node| &node.name).collect();
    find_on(session, names).await
}

async fn find_on<'a>(
    session: &'a Session,
    nodes: impl IntoIterator<Item = &'a NodeName>,
) -> Vec<Found<'a>> {
    let places = nodes.into_iter().flat_map(|node| [(node, Part::Load), (node, Part::Copy)]);
    let reports = join_all(places.map(|(node, part)| async move {
        let report = job::look(session, node, part).await.ok()??;
        is_possible(session, &report.ticket, node, part).then_some(report)
    }));
    let reports = reports.await;

    let mut found: Vec<Found<'_>> = Vec::new();
    for report in reports.into_iter().flatten() {
        let is_running = report.end.is_none();
        match found.iter_mut().find(|it| it.job.ticket == report.ticket) {
            Some(known) => known.is_running |= is_running,
            None => found.push(Found { job: Job { session, ticket: report.ticket }, is_running }),
        }
    }
    found.sort_by_key(|it| (it.job.ticket.began, it.job.ticket.attempt));
    found
}

/// Returns whether a node can have this part. A backup node that posed as the primary could make a
/// command disconnect the clients of any database.
fn is_possible(session: &Session, ticket: &Ticket, node: &NodeName, part: Part) -> bool {
    let has_database = |name: &NodeName| {
        session.spec().fleet.running(components::POSTGRES).any(|it| it.name == *name)
    };
    let place = if part == Part::Load { ticket.primary.as_ref() } else { Some(&ticket.copy) };
    place == Some(node) && ticket.primary.as_ref().is_none_or(has_database)
}

/// Fails if one of these restores runs.
pub fn refuse_running(found: &[Found<'_>]) -> Result<(), CommandError> {
    let Some(Found { job, .. }) = found.iter().find(|it| it.is_running) else { return Ok(()) };
    let message =
        format!("nothing was changed, because `ennead {}` is running", job.ticket.command);
    Err(CommandError::blocked(message).hint("that command shows its progress").hint(WAIT))
}

/// Fails if a plan may restart or take away what a running restore needs.
pub async fn refuse_disturbing(session: &Session, plan: &Plan) -> Result<(), CommandError> {
    let disturbed: BTreeSet<&NodeName> = plan.steps.iter().filter_map(disturbed_by).collect();
    if !session.spec().fleet.running(components::BACKUP).any(|it| disturbed.contains(&it.name)) {
        return Ok(());
    }

    let mut found = find_trusted(session).await;
    found.retain(|Found { job: Job { ticket, .. }, .. }| {
        ticket.primary.iter().chain([&ticket.copy]).any(|node| disturbed.contains(node))
    });
    refuse_running(&found)
}

fn disturbed_by(step: &Step) -> Option<&NodeName> {
    let needed = [components::POSTGRES, components::DISKS, components::WIREGUARD];
    match &step.task {
        _ if step.risk == Risk::None => None,
        Some(task) => Some(&task.node),
        None => step.node().filter(|_| step.component().is_some_and(|it| needed.contains(&it))),
    }
}

/// Fails while the database of one of these applications, or a table in it, is being restored: the
/// restore could undo a migration.
pub async fn refuse_deploy(session: &Session, apps: &[&App]) -> Result<(), CommandError> {
    let databases = apps
        .iter()
        .filter_map(|app| if uses_database(app) { Some(DATABASE) } else { app.database_name() });
    let refused = refuse_restoring(session, &databases.collect::<Vec<_>>()).await;
    refused.map_err(|error| error.hint("to deploy other applications, name them"))
}

/// Fails while one of these databases, or a table in it, is being restored.
pub async fn refuse_restoring(session: &Session, databases: &[&str]) -> Result<(), CommandError> {
    if databases.is_empty() || session.spec().fleet.running(components::BACKUP).next().is_none() {
        return Ok(());
    }

    let marks = async { query(session, &primary(session).await?, MARKS).await };
    // Without a primary, nothing is being restored. Whoever needs one reports that.
    let Ok(marks) = marks.await else { return Ok(()) };

    let Some(name) = databases.iter().find(|name| is_marked(&marks, name)) else { return Ok(()) };
    let message =
        format!("nothing was changed, because a restore into the database {name} is running");
    Err(CommandError::blocked(message).hint(WAIT))
}

/// Returns whether the answer to [`MARKS`] has the mark of a database.
fn is_marked(marks: &str, database: &str) -> bool {
    // PostgreSQL shortens the mark like any name.
    let mark = format!("{MARK}{database}");
    marks.lines().any(|it| it == format!("{mark:.63}"))
}
