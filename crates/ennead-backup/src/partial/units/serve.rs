//! The copy's node: makes the copy, and lets the primary's node read one database of it.

use std::convert::Infallible;
use std::io;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ennead_host::clock::{pause_for, while_it_advances};
use ennead_host::with_causes;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream, UnixStream};
use tokio::sync::{Mutex, Notify};
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

use super::channel::{ANSWER_MAX, Call, State, acceptor, pass, require_peer};
use super::meter::{Meter, PROCESSES};
use super::offer::{self, Login};
use super::{Log, host};
use crate::partial::order::{Channel, CopyOrder, Make, Offer, Wanted};
use crate::partial::sandbox::APPLICATION;
use crate::partial::{self, Cause, Done, Failure};
use crate::restore::copy::Copy;

/// If the primary's node makes no call for this long, it is gone.
const SILENCE_MAX: Duration = Duration::from_mins(30);
/// How often the removal of the copy is put off while it is in use.
const KEEP_PERIOD: Duration = Duration::from_hours(1);
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Version 3.0 of PostgreSQL's protocol.
const PROTOCOL: u32 = 3 << 16;

pub(super) async fn run(order: &CopyOrder, log: &Log, stop: &CancellationToken) {
    let work = async {
        match &order.serve {
            None => log.end(provide(order, log, stop).await.map(|()| Done::default())),
            Some((wanted, channel)) => match listen(&order.copy, channel).await {
                Ok((server, listener)) => tokio::select! {
                    () = serve(&server, order, wanted, log, stop) => {}
                    never = accept(&server, listener) => match never {},
                },
                Err(failure) => log.end(Err(failure)),
            },
        }
    };
    let keep_in_use = async {
        loop {
            keep(&order.copy).await;
            pause_for(KEEP_PERIOD).await;
        }
    };

    tokio::select! { () = Box::pin(work) => {}, () = keep_in_use => {} }
    keep(&order.copy).await;
}

async fn keep(copy: &Copy) {
    if let Err(error) = copy.keep(&host()).await {
        tracing::warn!("cannot put off the removal of the copy: {}", with_causes(&error));
    }
}

/// Makes the copy, unless the order uses the one that is there.
async fn provide(order: &CopyOrder, log: &Log, stop: &CancellationToken) -> Result<(), Failure> {
    let Some(Make { target, skipped, only }) = &order.make else { return Ok(()) };
    let (node, host) = (&log.ticket.copy, host());
    log.begin(format!("restoring into a copy on {node}"));

    let make = Box::pin(order.copy.make(&host, *target, *skipped, only.as_ref()));
    match stop.run_until_cancelled(make).await {
        Some(Ok(Some(newest))) => {
            log.begin(format!("the copy is ready; its newest change is from {newest}"));
            Ok(())
        }
        Some(Ok(None)) => {
            let message = format!("{node} has no other backup from before that time");
            Err(Failure::new(Cause::NoBackup, message))
        }
        Some(Err(error)) => {
            Err(Failure::new(Cause::BadBackup, format!("{node}: {}", with_causes(&error))))
        }
        None => {
            order.copy.remove(&host).await?;
            Err(Failure::stopped())
        }
    }
}

/// What the connections of the primary's node share.
struct Server {
    copy: Copy,
    tls: TlsAcceptor,
    /// Set once the copy is ready, or to `None` if it never will be.
    prepared: OnceLock<Option<(Offer, Login)>>,
    meter: Mutex<Meter>,
    calls: AtomicUsize,
    ended: Notify,
}

async fn listen(copy: &Copy, channel: &Channel) -> Result<(Arc<Server>, TcpListener), Failure> {
    let listener = TcpListener::bind(channel.address).await.map_err(|error| {
        Failure::new(Cause::Other, format!("cannot listen on {}: {error}", channel.address))
    })?;
    let server = Server {
        copy: copy.clone(),
        tls: acceptor(channel)?,
        prepared: OnceLock::new(),
        meter: Mutex::default(),
        calls: AtomicUsize::new(0),
        ended: Notify::new(),
    };
    Ok((Arc::new(server), listener))
}

/// Prepares the copy, reports that, and waits until the primary's node no longer needs it.
async fn serve(
    server: &Server,
    order: &CopyOrder,
    wanted: &Wanted,
    log: &Log,
    stop: &CancellationToken,
) {
    let prepare = async {
        provide(order, log, stop).await?;
        let prepare = Box::pin(offer::prepare(&order.copy, wanted));
        stop.run_until_cancelled(prepare).await.unwrap_or_else(|| Err(Failure::stopped()))
    };
    let prepared = prepare.await;
    log.end(prepared.as_ref().map(|_| Done::default()).map_err(Failure::clone));
    server.prepared.get_or_init(|| prepared.ok());

    let needed = while_it_advances(SILENCE_MAX, &server.calls, server.ended.notified());
    stop.run_until_cancelled(needed).await;
}

async fn accept(server: &Arc<Server>, listener: TcpListener) -> Infallible {
    loop {
        let Ok((tcp, peer)) = listener.accept().await else {
            pause_for(ACCEPT_PAUSE).await;
            continue;
        };
        let server = Arc::clone(server);
        tokio::spawn(async move {
            if let Err(error) = Box::pin(server.answer(tcp)).await {
                tracing::debug!("a connection of {peer} has ended: {error}");
            }
        });
    }
}

impl Server {
    async fn answer(&self, tcp: TcpStream) -> io::Result<()> {
        tcp.set_nodelay(true)?;
        let mut stream = timeout(ANSWER_MAX, self.tls.accept(tcp)).await??;
        let call = Call::of(timeout(ANSWER_MAX, stream.read_u8()).await??);
        self.calls.fetch_add(1, Ordering::Relaxed);

        let answer = match (call, self.prepared.get()) {
            (Some(Call::State), None) => json!(State::Preparing),
            (Some(Call::State), Some(None)) => json!(State::Failed),
            (Some(Call::State), Some(Some((offer, _)))) => json!(State::Ready(offer.clone())),
            (Some(Call::Work), _) => {
                json!(self.meter.lock().await.has_advanced(self.copy.query(PROCESSES)).await)
            }
            (Some(Call::Session), Some(Some((_, login)))) => {
                return pass(stream, self.log_in(login).await?, &AtomicU64::new(0)).await;
            }
            (Some(Call::End), _) => {
                self.ended.notify_one();
                return Ok(());
            }
            _ => return Ok(()),
        };
        stream.write_all(answer.to_string().as_bytes()).await?;
        stream.shutdown().await
    }

    /// Opens a session. The copy trusts whoever reaches its socket, so the caller has no say in the
    /// role or the database.
    async fn log_in(&self, login: &Login) -> io::Result<UnixStream> {
        let (path, account) = self.copy.socket();
        let mut socket = UnixStream::connect(path).await?;
        // That account could have put a link to any other socket in its place.
        require_peer(&socket, account)?;

        let parameters = [
            ["user", partial::account(login.role.as_ref())],
            ["database", login.database.as_str()],
            ["application_name", APPLICATION],
            ["client_encoding", "UTF8"],
            // The role that has logged in sees the rows that policies hide from the owner.
            ["options", "-c role=none -c client_connection_check_interval=1s"],
        ];
        let parameters = parameters.as_flattened().join("\0") + "\0\0";
        socket.write_u32(u32::try_from(8 + parameters.len()).map_err(io::Error::other)?).await?;
        socket.write_u32(PROTOCOL).await?;
        socket.write_all(parameters.as_bytes()).await?;
        Ok(socket)
    }
}
