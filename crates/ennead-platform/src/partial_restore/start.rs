//! Starts the units of a partial restore.

use std::collections::BTreeSet;
use std::net::SocketAddrV4;
use std::time::Duration;

use ennead_backup::partial::order::{Channel, CopyOrder, LoadOrder, Make, Object, Order, Wanted};
use ennead_backup::partial::{self, Cause, Failure, Part, Ticket};
use ennead_components::backup::names::COPY_PORT;
use ennead_components::kubernetes::apps::database_secret;
use ennead_components::postgres::extensions;
use ennead_database::Password;
use ennead_database::superuser::{OldPassword, Request, Shares};
use ennead_host::clock;
use ennead_model::{DatabaseName, NodeName, components};
use ennead_terminal::error::{CommandError, OrExit as _, chain};
use ennead_terminal::exit_code::Exit;
use ennead_vault::new_certificate;
use futures::future::join_all;

use super::job::look;
use super::{Job, MARKS, is_marked};
use crate::copy::copy_of;
use crate::database::{self, ask};
use crate::disk_space::Disks;
use crate::session::Session;
use crate::supabase;

/// A restore without progress is stopped after this many seconds. It may hold a table's lock.
const STALL_S: u64 = 5 * 60;
/// How long to wait for a replica, since it may be gone.
const REPLICA_MAX: Duration = Duration::from_secs(15);
/// How long to wait for the mark that keeps deploys away, and the pause between two looks.
const MARK_MAX: Duration = Duration::from_secs(15);
const MARK_PAUSE: Duration = Duration::from_millis(100);

/// One try to restore: from one backup on one node, or from the copy that is there.
pub struct Attempt<'a> {
    pub ticket: Ticket,
    /// `None` to use the copy that is there.
    pub make: Option<Make>,
    /// `None` if only a copy is made. Otherwise, the ticket has a primary.
    pub wanted: Option<&'a Wanted>,
}

/// Starts an attempt. The caller must hold the platform's lock. Returns the job, and why it has not
/// started if that is so; some of its units may run then.
pub async fn start<'a>(session: &'a Session, attempt: Attempt<'_>) -> (Job<'a>, Option<Failure>) {
    let Attempt { ticket, make, wanted } = attempt;
    let job = Job { session, ticket };
    let failure = Box::pin(job.start(make, wanted)).await.err();
    (job, failure)
}

fn failure(error: CommandError) -> Failure {
    error.hints.into_iter().fold(Failure::new(Cause::Other, error.message), Failure::hint)
}

impl Job<'_> {
    async fn start(&self, make: Option<Make>, wanted: Option<&Wanted>) -> Result<(), Failure> {
        let Self { session, ticket } = self;
        let mut load = None;
        if let Some((wanted, primary)) = wanted.zip(ticket.primary.as_ref()) {
            load = Some((primary, self.load_order(wanted, primary).await.map_err(failure)?));
        }

        let serve = load.as_ref().map(|(_, it)| (it.wanted.clone(), it.channel.clone()));
        let copy = Order::Copy(Box::new(CopyOrder { copy: copy_of(session), make, serve }));
        let started = partial::start(&session.host(&ticket.copy), ticket, &copy).await;
        // Another node may answer.
        started.map_err(|error| Failure::new(Cause::NoBackup, chain(&error)))?;

        let Some((primary, order)) = load else { return Ok(()) };
        if let Object::Database(names) = &order.wanted.object
            && let Some(replaced) = &names.keep_as
        {
            self.prepare_replicas(primary, replaced).await;
        }
        let destination = order.wanted.object.destination();
        partial::start(&session.host(primary), ticket, &Order::Load(Box::new(order))).await?;

        if let Some(database) = destination {
            let marked = Box::pin(self.until_marked(primary, database.as_str()));
            // The restore runs by now, so a late mark is no reason to fail.
            let _ = clock::timeout(MARK_MAX, marked).await;
        }
        Ok(())
    }

    /// Waits until deploys can see the restore, or it has ended. Until then, only the platform's
    /// lock keeps them away.
    async fn until_marked(&self, primary: &NodeName, name: &str) {
        loop {
            let marks = database::query(self.session, primary, MARKS).await;
            if marks.is_ok_and(|marks| is_marked(&marks, name)) {
                return;
            }
            let report = look(self.session, primary, Part::Load).await;
            if report.ok().flatten().is_none_or(|report| report.end.is_some()) {
                return;
            }
            clock::pause_for(MARK_PAUSE).await;
        }
    }

    async fn load_order(
        &self,
        wanted: &Wanted,
        primary: &NodeName,
    ) -> Result<LoadOrder, CommandError> {
        let (session, node) = (self.session, &self.ticket.copy);
        let (mut admission, mut extensions) = (Vec::new(), BTreeSet::new());
        if let Object::Database(names) = &wanted.object {
            // What an interrupted restore has left would count as used space.
            ask(session, primary, &Request::abandon_restored(names.unfinished.clone())).await?;
            admission = admit(session, &names.name)?;
            extensions = allowed_extensions(session, &names.original);
        }
        let mut replicas = Disks::of_database(session).measure().await;
        replicas.retain(|(node, _)| node != primary);

        let address = session.spec().fleet.nodes.get(node).map(|node| node.address);
        let address =
            address.ok_or_else(|| CommandError::usage(format!("the spec has no {node}")))?;
        let (certificate, key) = new_certificate(Channel::NAME).or_exit(Exit::Internal)?;
        let (address, key) = (SocketAddrV4::new(address, COPY_PORT), Password::new(key));

        Ok(LoadOrder {
            wanted: wanted.clone(),
            channel: Channel { address, certificate, key },
            version: session.spec().options.postgres.version,
            replicas,
            admission,
            extensions,
            stall_s: STALL_S,
        })
    }

    /// Has each replica disconnect its clients as soon as their database has been replaced.
    async fn prepare_replicas(&self, primary: &NodeName, replaced: &DatabaseName) {
        let (session, order) = (self.session, &Order::Disconnect(replaced.clone()));
        let nodes = session.spec().fleet.running(components::POSTGRES);
        let starts = nodes.filter(|node| node.name != *primary).map(async |node| {
            let host = session.host(&node.name);
            let start = Box::pin(partial::start(&host, &self.ticket, order));
            // The command that shows the result tries again, and reports a failure.
            let _ = clock::timeout(REPLICA_MAX, start).await;
        });
        join_all(starts).await;
    }
}

fn allowed_extensions(session: &Session, name: &DatabaseName) -> BTreeSet<String> {
    let context = session.spec().context();
    let allowed = if *name == supabase::database() {
        extensions::for_supabase(&context)
    } else {
        extensions::allowed(&context, name.as_str())
    };
    allowed.into_iter().map(str::to_owned).collect()
}

/// Returns the requests that let applications use a restored database; none if no application does.
fn admit(session: &Session, name: &DatabaseName) -> Result<Vec<Request>, CommandError> {
    let mut requests = Vec::new();
    if session.spec().fleet.apps.values().any(|app| app.database.as_ref() == Some(name)) {
        let password = session.secret(&database_secret(name))?;
        let application = database::application(session, name, &password, OldPassword::Keep)?;
        // Other applications can be deployed until the restore ends.
        let shares = Shares { may_be_old: true, ..database::shares(session) };
        requests.push(Request::EnsureApplication(application, shares));

        let extensions = database::extensions(session, name)?.into_iter();
        requests.extend(extensions.map(|it| Request::CreateExtension(name.clone(), it)));
    }

    if *name == supabase::database() && supabase::is_in_spec(session) {
        let apps: Vec<_> = session.spec().fleet.apps.values().collect();
        requests.push(Request::EnsureSupabase { logins: supabase::logins(session, &apps)? });
    }
    Ok(requests)
}
