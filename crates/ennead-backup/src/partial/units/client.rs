//! Runs the sandbox that loads, connects it to the copy, and ends it if it must not go on.

use std::cell::{Cell, RefCell};
use std::convert::Infallible;
use std::io;
use std::ops::ControlFlow;
use std::os::unix::fs::PermissionsExt as _;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ennead_components::postgres::{self, SOCKET_DIRECTORY, data_directory};
use ennead_database::{Disk, Identifier, Text};
use ennead_host::clock::pause_for;
use ennead_host::{Host as _, files, local};
use ennead_terminal::units::{ago, size};
use serde_json::json;
use tokio::io::AsyncReadExt as _;
use tokio::net::{UnixListener, UnixStream};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use super::channel::{Call, Caller, pass, require_peer};
use super::meter::{Meter, PROCESSES};
use super::{Log, host};
use crate::partial::order::LoadOrder;
use crate::partial::sandbox::load::{Event, Loaded, Order, Problem, SOCKET, Sides, Step, Task};
use crate::partial::{self, Cause, Failure};

/// The directory of the socket that leads to the copy.
const DIRECTORY: &str = "/run/ennead-restore";
/// PostgreSQL's own limit for a startup message.
const STARTUP_BYTES_MAX: u32 = 10_000;
const PAUSE: Duration = Duration::from_secs(1);
/// After this many looks without progress, a restore has stalled.
const LOOKS: u32 = 10;

/// The surroundings of the sandbox.
pub(super) struct Client<'a> {
    pub(super) order: &'a LoadOrder,
    pub(super) log: &'a Log,
    pub(super) stop: &'a CancellationToken,
    pub(super) caller: &'a Caller,
}

/// How the sandbox has ended.
pub(super) struct Ended {
    /// What it has said; or why it was ended or has died.
    pub(super) result: Result<Result<Loaded, Problem>, Failure>,
    /// The last step that it has begun.
    pub(super) step: Option<Step>,
}

impl Client<'_> {
    pub(super) fn stall_limit(&self) -> Duration {
        Duration::from_secs(self.order.stall_s)
    }

    /// Returns the name of this node.
    pub(super) fn node(&self) -> &str {
        self.log.ticket.primary.as_ref().map_or("this node", |node| node.as_str())
    }

    /// Loads a database as a role from `Request::StandIn`, or else as the superuser.
    pub(super) async fn run(
        &self,
        database: &Identifier,
        role: Option<&Identifier>,
        task: Task,
    ) -> Result<Ended, Failure> {
        let sides = Sides {
            copy: DIRECTORY.to_owned(),
            live: SOCKET_DIRECTORY.to_owned(),
            programs: format!("/usr/lib/postgresql/{}/bin", self.order.version),
            database: database.clone(),
            role: role.cloned(),
        };
        let command = partial::client(json!(Order { sides, task }).to_string(), role);
        let (listener, received) = (listen().await?, Arc::new(AtomicU64::new(0)));

        let (step, said) = (Cell::new(None), RefCell::new(None));
        let mut sandbox = pin!(local::read_lines(&command, |line| {
            match serde_json::from_slice(line) {
                Ok(Event::Began(next)) if Some(next) > step.get() => {
                    step.set(Some(next));
                    self.log.begin(describe(next));
                }
                Ok(Event::Ended(result)) => *said.borrow_mut() = Some(result),
                _ => tracing::debug!("the sandbox has printed something else than an event"),
            }
            ControlFlow::Continue(())
        }));

        let (output, reason) = tokio::select! {
            output = &mut sandbox => (output?, None),
            never = self.forward(listener, partial::account(role), &received) => match never {},
            // Its remaining lines tell whether it has committed.
            reason = self.until_it_must_end(&received) => tokio::select! {
                output = sandbox => (output?, Some(reason)),
                never = end_sandbox() => match never {},
            },
        };

        let result = match (said.take(), reason) {
            (Some(Ok(loaded)), _) => Ok(Ok(loaded)),
            (_, Some(reason)) => Err(reason),
            (Some(problem), None) => Ok(problem),
            (None, None) => Err(Failure::new(
                Cause::Other,
                format!("the sandbox that loads has ended with status {}", output.status),
            )
            .hint(format!("it may use a quarter of the memory. {:.300}", output.stderr_tail()))),
        };
        Ok(Ended { result, step: step.get() })
    }

    /// Passes the sandbox's sessions on to the copy. They end when this is dropped.
    async fn forward(
        &self,
        listener: UnixListener,
        account: &str,
        received: &Arc<AtomicU64>,
    ) -> Infallible {
        let mut sessions = JoinSet::new();
        loop {
            let Ok((socket, _)) = listener.accept().await else {
                pause_for(PAUSE).await;
                continue;
            };
            while sessions.try_join_next().is_some() {}

            if require_peer(&socket, account).is_ok() {
                let (caller, received) = (self.caller.clone(), Arc::clone(received));
                sessions.spawn(async move {
                    if let Err(error) = Box::pin(session(socket, &caller, &received)).await {
                        tracing::warn!("a session in the copy has ended: {error}");
                    }
                });
            }
        }
    }

    async fn until_it_must_end(&self, received: &AtomicU64) -> Failure {
        tokio::select! {
            () = self.stop.cancelled() => Failure::stopped(),
            failure = Box::pin(self.until_stalled(received)) => failure,
            failure = Box::pin(self.until_nearly_full()) => failure,
        }
    }

    async fn until_stalled(&self, received: &AtomicU64) -> Failure {
        let (mut meter, mut before, mut unchanged) = (Meter::default(), 0, 0);
        while unchanged < LOOKS {
            // The pause includes the look, which is slow if a side does not answer.
            let ((), here, there) = tokio::join!(
                pause_for(self.stall_limit() / LOOKS),
                meter.has_advanced(postgres::query(PROCESSES)),
                self.caller.ask::<bool>(Call::Work)
            );

            let bytes = received.load(Ordering::Relaxed);
            let has_advanced = here || there.unwrap_or_default() || bytes != before;
            (before, unchanged) = (bytes, if has_advanced { 0 } else { unchanged + 1 });
            self.log.change(|report| report.received = bytes);
        }

        let time = ago(self.order.stall_s.cast_signed());
        Failure::new(Cause::Other, format!("the restore has made no progress for {time}, and was stopped")).hint(
            format!(
                "check the disks of {} and {}, the network between them, and the replicas; then try again",
                self.node(),
                self.log.ticket.copy
            ),
        )
    }

    async fn until_nearly_full(&self) -> Failure {
        loop {
            pause_for(PAUSE).await;
            if let Some(disk) = self.own_disk().await.filter(|disk| !disk.fits(0)) {
                return Failure::new(Cause::Other, "stopped, because a disk is nearly full")
                    .hint(shortage(self.node(), disk))
                    .hint(Disk::MAKE_ROOM);
            }
        }
    }

    /// Returns `None` if it cannot be measured, which must not end the work of hours.
    async fn own_disk(&self) -> Option<Disk> {
        Disk::of(&host(), &data_directory(self.order.version)).await.ok()
    }

    /// Returns the disks of all instances.
    pub(super) async fn room(&self) -> Room<'_> {
        let replicas = self.order.replicas.iter().map(|(node, disk)| (node.as_str(), *disk));
        Room(
            self.own_disk()
                .await
                .map(|disk| (self.node(), disk))
                .into_iter()
                .chain(replicas)
                .collect(),
        )
    }
}

/// Nodes with their disks.
pub(super) struct Room<'a>(Vec<(&'a str, Disk)>);

impl Room<'_> {
    /// Returns how many bytes fit on each of them.
    pub(super) fn bytes(&self) -> u64 {
        let rooms = self.0.iter().map(|(_, disk)| disk.free.saturating_sub(disk.reserve()));
        rooms.min().unwrap_or(u64::MAX)
    }

    /// Returns the failure for something that needs more bytes than that.
    pub(super) fn refuse(&self, what: impl std::fmt::Display, bytes: u64) -> Failure {
        let message = format!("there is no room for {what}, which needs {}", size(bytes));
        let short = self.0.iter().filter(|(_, disk)| !disk.fits(bytes));
        let hints = short.map(|(node, disk)| Text::lossy(shortage(node, *disk))).collect();
        Failure { hints, ..Failure::new(Cause::NoRoom, message) }.hint(Disk::MAKE_ROOM)
    }
}

fn shortage(node: &str, disk: Disk) -> String {
    format!("{node} has {} free, and {} must stay free", size(disk.free), size(disk.reserve()))
}

fn describe(step: Step) -> &'static str {
    match step {
        Step::Rows => "copying the rows",
        Step::Indexes => "building the indexes",
        Step::Comparison => "comparing it with the copy",
        Step::Commit => "committing",
    }
}

/// Creates the socket. Everyone can connect, because the sandbox's account may not exist yet, so
/// each peer is checked.
async fn listen() -> Result<UnixListener, Failure> {
    let path = format!("{DIRECTORY}/{SOCKET}");
    files::make_directory(DIRECTORY.into())?;
    files::remove(path.as_str().into())?;

    let listener = UnixListener::bind(&path)?;
    tokio::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o666)).await?;
    Ok(listener)
}

async fn session(mut socket: UnixStream, caller: &Caller, received: &AtomicU64) -> io::Result<()> {
    // The copy's node sends a startup message of its own.
    let length = socket.read_u32().await?.clamp(4, STARTUP_BYTES_MAX);
    socket.read_exact(&mut vec![0; length as usize - 4]).await?;
    pass(socket, caller.call(Call::Session).await?, received).await
}

/// Repeats, because the sandbox may not have started yet.
async fn end_sandbox() -> Infallible {
    loop {
        // Fails if it does not run.
        let _ = host().run(&partial::stop_client()).await;
        pause_for(PAUSE).await;
    }
}
