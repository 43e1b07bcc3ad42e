//! Serves the API on loopback, and to the lab's servers if they are real.

use std::fmt;
use std::future::Future;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use camino::Utf8PathBuf;
use thiserror::Error;
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::connections::accept;
use crate::distance::Distance;
use crate::engine::{Engine, EngineError, EngineOptions};
use crate::http::{API_ROOT, Handler, Origin};
use crate::pace::Pace;
use crate::rate::Gate;
use crate::s3::ObjectStorage;
use crate::state::{Limits, Prefix, Rules};
use crate::store::{Store, StoreError};
pub use crate::token::LabToken;
use crate::world::{API_PORT, World, WorldError};

/// Requests per hour. Source: the API's description, section "Rate Limiting".
pub const REQUESTS_PER_HOUR: u32 = 3600;

/// How long running jobs may take to finish when the daemon stops. Aborted jobs are repeated at the
/// next start.
const SETTLE_DEADLINE: Duration = Duration::from_secs(30);

/// Settings for serving a lab.
#[derive(Debug, Clone)]
pub struct ServeOptions {
    /// A loopback address. Port 0 chooses a free one.
    pub bind: SocketAddr,
    /// Directory for the state, endpoint and token. With `None`, nothing is stored.
    pub state_dir: Option<Utf8PathBuf>,
    /// The range of servers' public addresses.
    pub public_prefix: Prefix,
    /// Quotas of the account. Default: none.
    pub limits: Limits,
    /// The rate limit.
    pub requests_per_hour: u32,
    /// How long actions take.
    pub pace: Pace,
    /// The S3 server; only with real servers.
    pub s3: Option<Arc<ObjectStorage>>,
    /// The distances between locations, which also apply between servers and the API.
    pub distances: Vec<Distance>,
}

impl Default for ServeOptions {
    fn default() -> Self {
        let rules = Rules::default();
        Self {
            bind: SocketAddr::from((Ipv4Addr::LOCALHOST, 0)),
            state_dir: None,
            public_prefix: rules.public_prefix,
            limits: rules.limits,
            requests_per_hour: REQUESTS_PER_HOUR,
            pace: Pace::default(),
            s3: None,
            distances: Vec::new(),
        }
    }
}

/// Why a lab cannot be served.
#[derive(Debug, Error)]
pub enum ServeError {
    /// The address is not a loopback address.
    #[error("{address} is not a loopback address")]
    NotLoopback { address: SocketAddr },
    /// Listening on the address failed.
    #[error("cannot listen on {address}")]
    Listen {
        address: SocketAddr,
        /// The cause.
        source: std::io::Error,
    },
    /// The API cannot be opened to servers.
    #[error("cannot open the API to servers")]
    World(#[source] WorldError),
    /// The state directory cannot be used.
    #[error("cannot use the state directory")]
    Store(#[source] StoreError),
    /// The engine cannot start.
    #[error("cannot start the lab")]
    Engine(#[source] EngineError),
}

/// A running lab.
pub struct Bound {
    /// The loopback address of the API.
    pub address: SocketAddr,
    /// For example `http://127.0.0.1:4000/v1`.
    pub endpoint: String,
    pub token: LabToken,
    /// The state and the faults.
    pub engine: Arc<Engine>,
    /// The rate limit and request counts.
    pub gate: Arc<Gate>,
    server: JoinHandle<()>,
}

impl Bound {
    /// Waits until the lab is no longer served.
    pub async fn ended(self) {
        if let Err(error) = self.server.await {
            tracing::error!(error = &error as &dyn std::error::Error, "the lab's server failed");
        }
    }
}

impl fmt::Debug for Bound {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bound").field("endpoint", &self.endpoint).finish_non_exhaustive()
    }
}

/// Serves until `shutdown` completes, then finishes active work.
pub async fn serve(
    options: ServeOptions,
    world: Arc<dyn World>,
    shutdown: impl Future<Output = ()> + Send + 'static,
) -> Result<Bound, ServeError> {
    if !options.bind.ip().is_loopback() {
        return Err(ServeError::NotLoopback { address: options.bind });
    }

    let store = options.state_dir.as_deref().map(Store::open).transpose();
    let store = store.map_err(ServeError::Store)?;

    let listen = |source| ServeError::Listen { address: options.bind, source };
    let listener = TcpListener::bind(options.bind).await.map_err(listen)?;
    let address = listener.local_addr().map_err(listen)?;
    let base = format!("http://{address}");
    let endpoint = format!("{base}{API_ROOT}");
    let token = store_endpoint_and_token(store.as_ref(), &endpoint).map_err(ServeError::Store)?;

    let rules =
        Rules { public_prefix: options.public_prefix, limits: options.limits, ..Rules::default() };
    let inner = listen_for_servers(world.as_ref(), store.as_ref()).await?;
    let engine = Engine::start(world, store, EngineOptions { rules, pace: options.pace }).await;
    let engine = engine.map_err(ServeError::Engine)?;

    if let Some(s3) = &options.s3 {
        s3.obey(&engine);
    }

    let gate = Arc::new(Gate::new(options.requests_per_hour));
    let handler = Arc::new(Handler {
        engine: Arc::clone(&engine),
        gate: Arc::clone(&gate),
        token: token.clone(),
        base,
        s3: options.s3,
        distances: options.distances,
    });

    tracing::info!(endpoint, "the lab answers");
    let server = tokio::spawn(run(listener, inner, handler, shutdown));
    Ok(Bound { address, endpoint, token, engine, gate, server })
}

/// Opens the socket on which the lab's servers reach the API, and stores that endpoint. `None` if
/// there are no real servers.
async fn listen_for_servers(
    world: &dyn World,
    store: Option<&Store>,
) -> Result<Option<TcpListener>, ServeError> {
    let listener = world.api_listener().await.map_err(ServeError::World)?;
    let Some(listener) = listener else { return Ok(None) };

    let listen = |source| ServeError::Listen {
        address: SocketAddr::from((Ipv4Addr::UNSPECIFIED, API_PORT)),
        source,
    };
    let listener = TcpListener::from_std(listener).map_err(listen)?;
    let address = listener.local_addr().map_err(listen)?.ip();

    if let Some(store) = store {
        let endpoint = format!("http://{address}{API_ROOT}");
        store.save_word("endpoint-of-servers", &endpoint).map_err(ServeError::Store)?;
    }
    Ok(Some(listener))
}

/// Stores the endpoint and the token for clients. The token is created once and never changes.
fn store_endpoint_and_token(store: Option<&Store>, endpoint: &str) -> Result<LabToken, StoreError> {
    let Some(store) = store else { return Ok(LabToken::random()) };
    let token = store.token()?.map_or_else(LabToken::random, LabToken::new);
    store.save_word("token", token.text())?;
    store.save_word("endpoint", endpoint)?;
    Ok(token)
}

async fn run(
    listener: TcpListener,
    inner: Option<TcpListener>,
    handler: Arc<Handler>,
    shutdown: impl Future<Output = ()> + Send + 'static,
) {
    let closed = CancellationToken::new();
    let close = async {
        shutdown.await;
        closed.cancel();
    };

    let answering = accept(listener, Origin::Operator, Arc::clone(&handler), closed.clone());
    let servers = async {
        if let Some(inner) = inner {
            accept(inner, Origin::Servers, Arc::clone(&handler), closed.clone()).await;
        }
    };
    let listening = closed.run_until_cancelled(handler.engine.listen());
    tokio::join!(close, answering, servers, listening);

    if tokio::time::timeout(SETTLE_DEADLINE, handler.engine.settle()).await.is_err() {
        tracing::warn!("jobs were cut off; they are carried out again at the next start");
    }
}
