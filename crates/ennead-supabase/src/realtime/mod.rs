//! A server that is compatible with Supabase Realtime: changed rows, broadcasts and presence.
//!
//! ```text
//! WAL -> reader -> changes -> outbox -> client
//!                     |         ^          |
//!                  checker     hub <- channel <- socket
//!                               ^
//!                    other replicas (peers)
//! ```
//!
//! It has two logins. The *reader* gets the published changes and runs none of the project's SQL.
//! The *checker* runs the project's policies, and can do no more than the API's own login.
//!
//! A client that misses a change always loses its channel or its socket, so it knows when to load
//! its data again. Public broadcasts and presence need no database, and go on without it.

mod budget;
mod changes;
mod channel;
mod checker;
mod comparison;
mod filter;
#[cfg(test)]
mod fuzz;
mod http;
mod hub;
mod message;
mod metered;
mod metrics;
mod outbox;
mod pattern;
mod peers;
mod protocol;
mod reader;
mod socket;
mod subscription;
mod table;
mod token;
mod wal;

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use anyhow::Context as _;
use axum::serve::ListenerExt as _;
use ennead_host::clock;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use self::budget::Budget;
use self::checker::Checkers;
use self::hub::Hub;
use self::metrics::Metrics;
use self::peers::Peers;
use self::token::Keys;
use crate::database::Login;

/// How long a stopping server waits for its sockets to close.
const GOODBYE_MAX: Duration = Duration::from_secs(3);

/// What all tasks of a replica share.
struct Server {
    keys: Keys,
    /// The key that begins with `sb_secret_`.
    secret_key: Option<String>,
    /// The schemas that the API exposes. Changes in others are not delivered.
    schemas: Vec<String>,
    budget: Budget,
    hub: Hub,
    peers: Peers,
    checkers: Checkers,
    metrics: Metrics,
    /// A token while changes are read without a gap.
    stream: watch::Sender<Option<CancellationToken>>,
    /// Whether load balancers should send clients here. An outage of the database does not reset
    /// it.
    is_ready: AtomicBool,
    stop: CancellationToken,
    sockets: TaskTracker,
}

/// Serves clients until `stop`.
///
/// Reads `PORT`, `READER_URL`, `CHECKER_URL`, `SCHEMAS`, `JWKS` with the keys of tokens, and
/// `SECRET_KEY` if it is set.
pub async fn run(stop: &CancellationToken) -> anyhow::Result<()> {
    let port = crate::required_variable("PORT")?.parse().context("PORT is not a port")?;
    let reader = Login::from_variable("READER_URL")?;
    let jwks = crate::required_variable("JWKS")?;
    let keys = Keys::parse(&jwks).context("JWKS is not a set of keys")?;

    let listener = TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await;
    let listener = listener.with_context(|| format!("cannot listen on port {port}"))?;
    let address = SocketAddr::new(peers::own_address(&reader).await?, port);

    let checker = Login::from_variable("CHECKER_URL")?;
    let server = Arc::new(Server::new(address, keys, checker, stop.clone()));

    let listener = listener.tap_io(|connection| {
        // It fails only for a connection that has already ended.
        let _ = connection.set_nodelay(true);
    });
    let router = http::router(Arc::clone(&server));
    let serving = axum::serve(listener, router.into_make_service_with_connect_info::<SocketAddr>());
    tokio::select! {
        served = tokio::spawn(serving.into_future()) => served??,
        never = reader::run(&server, &reader) => match never {},
        never = peers::relink(&server) => match never {},
        () = stop.cancelled() => {}
    }

    server.sockets.close();
    clock::timeout(GOODBYE_MAX, server.sockets.wait()).await;
    Ok(())
}

impl Server {
    fn new(address: SocketAddr, keys: Keys, checker: Login, stop: CancellationToken) -> Self {
        Self {
            peers: Peers::new(address, keys.secret()),
            keys,
            secret_key: ennead_host::environment::read("SECRET_KEY"),
            schemas: crate::list_variable("SCHEMAS"),
            budget: Budget::default(),
            hub: Hub::default(),
            checkers: Checkers::new(checker),
            metrics: Metrics::default(),
            stream: watch::Sender::new(None),
            is_ready: AtomicBool::new(false),
            stop,
            sockets: TaskTracker::new(),
        }
    }

    fn has_stream(&self) -> bool {
        self.stream.borrow().is_some()
    }

    /// Ends the channels that need the database, and refuses such until the reader has a slot
    /// again.
    fn interrupt(&self) {
        if let Some(stream) = self.stream.send_replace(None) {
            self.metrics.interruptions.add(1);
            stream.cancel();
            outbox::discard_held();
        }
    }
}
