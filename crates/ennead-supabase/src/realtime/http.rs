//! The HTTP side: upgrades to WebSockets, broadcasts from servers, health and metrics.

use std::collections::HashSet;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use axum::body::Bytes;
use axum::extract::{ConnectInfo, DefaultBodyLimit, Path, Query, Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Extension, Router};
use hyper_util::rt::TokioIo;
use ring::digest::{SHA256, digest};
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use tokio_tungstenite::tungstenite::handshake::server::create_response_with_body;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};

use super::budget::{Account, Party, Reservation};
use super::hub::HubEvent;
use super::metered::Metered;
use super::outbox::FRAME_BYTES_MAX;
use super::peers::{self, Greeting};
use super::protocol::{Broadcast, Topic, Version};
use super::socket::{self, MESSAGE_BYTES_MAX, WebSocket};
use super::token::{Identity, is_opaque_key};
use super::{Server, metrics};

/// What fits into the application's default `memory_mib`.
const SOCKETS_MAX: usize = 15_000;
const BATCH_MESSAGES_MAX: usize = 100;
const READ_BUFFER_BYTES: usize = 2 << 10;
/// A request's body is in the connection's buffer, in one piece, and parsed.
const BODY_COPIES: usize = 3;

type Shared = State<Arc<Server>>;

struct Refusal(StatusCode, String);

/// Who posts broadcasts.
#[derive(Clone)]
struct Poster {
    identity: Arc<Identity>,
    account: Arc<Account>,
}

#[derive(Deserialize)]
struct Connect {
    apikey: Option<String>,
    #[serde(default)]
    vsn: Version,
}

#[derive(Deserialize)]
struct Batch {
    messages: Vec<Posted>,
}

#[derive(Deserialize)]
struct Posted {
    topic: String,
    event: String,
    payload: Option<Box<RawValue>>,
    private: Option<bool>,
}

#[derive(Deserialize)]
struct Privacy {
    #[serde(default)]
    private: bool,
}

pub(super) fn router(server: Arc<Server>) -> Router {
    Router::new()
        .route("/api/broadcast", post(post_batch))
        .route("/api/broadcast/{topic}/events/{event}", post(post_one))
        .route_layer(middleware::from_fn_with_state(Arc::clone(&server), reserve_body))
        .route("/websocket", get(connect))
        .route("/peer", get(connect_peer))
        .route("/health", get(health))
        .route("/metrics", get(async |State(server): Shared| metrics::render(&server)))
        .layer(DefaultBodyLimit::max(MESSAGE_BYTES_MAX))
        .with_state(server)
}

/// Returns the party of a request's address. The load balancer sets the header, whatever the client
/// has sent.
fn origin(request: &Request) -> Party {
    let forwarded =
        header_text(request.headers(), "x-forwarded-for").and_then(|it| it.parse().ok());
    let direct = request.extensions().get::<ConnectInfo<SocketAddr>>().map(|it| it.ip());
    Party::address(forwarded.or(direct).unwrap_or([0; 4].into()))
}

/// Lets in a request of a known client, and reserves memory for its body before that is read.
async fn reserve_body(
    State(server): Shared,
    mut request: Request,
    next: Next,
) -> Result<Response, Refusal> {
    let identity = identify(&server, request.headers())?;
    let account = server.budget.open(identity.user.clone().unwrap_or_else(|| origin(&request)));

    let length = header_text(request.headers(), "content-length").and_then(|it| it.parse().ok());
    let bytes = length.unwrap_or(MESSAGE_BYTES_MAX).min(MESSAGE_BYTES_MAX);
    let mut memory = Reservation::new(&account);
    memory.set(BODY_COPIES * bytes).map_err(Refusal::too_many)?;

    request.extensions_mut().insert(Poster { identity, account: Arc::clone(&account) });
    let response = account.evicted.run_until_cancelled(next.run(request)).await;
    response.ok_or_else(|| Refusal::too_many("memory is short; send fewer requests at a time"))
}

async fn health(State(server): Shared) -> Result<&'static str, Refusal> {
    let is_ready = server.is_ready.load(Relaxed) && !server.peers.is_any_ahead();
    is_ready.then_some("ok").ok_or_else(Refusal::no_database)
}

async fn connect(
    State(server): Shared,
    Query(query): Query<Connect>,
    request: Request,
) -> Result<Response, Refusal> {
    let key = query.apikey.as_deref().filter(|key| !is_opaque_key(key));
    let key = key.or_else(|| header_text(request.headers(), "apikey"));
    let identity = verify(&server, key)?;
    refuse_replaced_key(&server, request.headers())?;

    if server.sockets.len() >= SOCKETS_MAX {
        let message = format!("this replica has {SOCKETS_MAX} sockets, and takes no more");
        return Err(Refusal(StatusCode::SERVICE_UNAVAILABLE, message));
    }

    let counted = server.sockets.token();
    let account = server.budget.open(identity.user.clone().unwrap_or_else(|| origin(&request)));
    upgrade(request, account, move |socket| async move {
        socket::serve(server, socket, query.vsn, identity).await;
        drop(counted);
    })
}

/// Fails if a load balancer has accepted the previous secret key, as it does until a deploy ends.
fn refuse_replaced_key(server: &Server, headers: &HeaderMap) -> Result<(), Refusal> {
    let Some((sent, own)) = headers.get("x-forwarded-key").zip(server.secret_key.as_ref()) else {
        return Ok(());
    };
    // The time to compare digests tells nothing about the key.
    if digest(&SHA256, sent.as_bytes()).as_ref() == digest(&SHA256, own.as_bytes()).as_ref() {
        return Ok(());
    }
    Err(Refusal(StatusCode::UNAUTHORIZED, "this key has been replaced".to_owned()))
}

async fn connect_peer(
    State(server): Shared,
    Query(greeting): Query<Greeting>,
    request: Request,
) -> Result<Response, Refusal> {
    if !server.peers.accepts(&greeting) {
        return Err(Refusal(StatusCode::FORBIDDEN, "this path is for replicas".to_owned()));
    }
    let account = server.budget.open(origin(&request));
    upgrade(request, account, |socket| peers::serve(server, greeting, socket))
}

/// Upgrades a connection. It avoids axum's own WebSockets, which cannot split messages into frames.
fn upgrade<F: Future<Output = ()> + Send>(
    mut request: Request,
    account: Arc<Account>,
    serve: impl FnOnce(WebSocket) -> F + Send + 'static,
) -> Result<Response, Refusal> {
    let response = create_response_with_body(&request, axum::body::Body::empty);
    let response = response.map_err(Refusal::bad_request)?;

    let config = WebSocketConfig::default()
        .read_buffer_size(READ_BUFFER_BYTES)
        .write_buffer_size(0)
        // Otherwise, the answers to pings would pile up for a client that reads nothing.
        .max_write_buffer_size(2 * FRAME_BYTES_MAX)
        .max_message_size(Some(MESSAGE_BYTES_MAX))
        .max_frame_size(Some(MESSAGE_BYTES_MAX));

    let upgrading = hyper::upgrade::on(&mut request);
    tokio::spawn(async move {
        if let Ok(connection) = upgrading.await {
            let connection = Metered::new(TokioIo::new(connection), account);
            serve(WebSocket::from_raw_socket(connection, Role::Server, Some(config)).await).await;
        }
    });
    Ok(response)
}

async fn post_batch(
    State(server): Shared,
    Extension(poster): Extension<Poster>,
    body: Bytes,
) -> Result<StatusCode, Refusal> {
    let batch: Batch = serde_json::from_slice(&body).map_err(Refusal::bad_request)?;
    if batch.messages.len() > BATCH_MESSAGES_MAX {
        return Err(Refusal::bad_request(format!("more than {BATCH_MESSAGES_MAX} messages")));
    }

    let convert = |posted: Posted| {
        let payload = posted.payload.as_deref().unwrap_or(RawValue::NULL);
        let broadcast = Broadcast::json(&posted.event, payload, None)?;
        Some((Topic { name: posted.topic, is_private: posted.private == Some(true) }, broadcast))
    };
    publish(&server, &poster, batch.messages.into_iter().filter_map(convert).collect()).await
}

async fn post_one(
    State(server): Shared,
    Path((name, event)): Path<(String, String)>,
    Query(Privacy { private }): Query<Privacy>,
    Extension(poster): Extension<Poster>,
    headers: HeaderMap,
    body: Bytes,
) -> Result<StatusCode, Refusal> {
    let is_binary =
        header_text(&headers, header::CONTENT_TYPE.as_str()) == Some("application/octet-stream");
    let broadcast = if is_binary {
        Some(Broadcast::Binary { event, payload: body.to_vec(), id: None })
    } else {
        Broadcast::json(&event, serde_json::from_slice(&body).map_err(Refusal::bad_request)?, None)
    };

    let topic = Topic { name, is_private: private };
    publish(&server, &poster, Vec::from_iter(broadcast.map(|it| (topic, it)))).await
}

/// Sends all broadcasts, or none if one is not allowed.
async fn publish(
    server: &Server,
    Poster { identity, account }: &Poster,
    broadcasts: Vec<(Topic, Broadcast)>,
) -> Result<StatusCode, Refusal> {
    let topics: HashSet<&Topic> = broadcasts.iter().map(|(topic, _)| topic).collect();
    for topic in topics.into_iter().filter(|topic| topic.is_private) {
        if !server.has_stream() {
            return Err(Refusal::no_database());
        }
        let _turn = account.take_turn().await.map_err(Refusal::too_many)?;
        let rights = server.checkers.rights(identity, topic).await;
        if !rights.map_err(|_| Refusal::no_database())?.broadcast.write {
            let message = format!("no policy lets you send to the private channel {}", topic.name);
            return Err(Refusal(StatusCode::FORBIDDEN, message));
        }
    }

    server.metrics.broadcasts.add(broadcasts.len());
    for (topic, broadcast) in broadcasts {
        server.hub.announce(&HubEvent::Broadcast(topic, broadcast), None);
    }
    Ok(StatusCode::ACCEPTED)
}

/// Returns who has sent a request: the user in `Authorization`, or else the role of the API key.
fn identify(server: &Server, headers: &HeaderMap) -> Result<Arc<Identity>, Refusal> {
    let token =
        header_text(headers, "authorization").and_then(|value| value.strip_prefix("Bearer "));
    verify(server, token.or_else(|| header_text(headers, "apikey")))
}

fn verify(server: &Server, token: Option<&str>) -> Result<Arc<Identity>, Refusal> {
    let verified = token.ok_or("`apikey` is missing").and_then(|token| server.keys.verify(token));
    verified.map_err(|why| Refusal(StatusCode::UNAUTHORIZED, why.to_owned()))
}

fn header_text<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}

impl Refusal {
    fn bad_request(why: impl std::fmt::Display) -> Self {
        Self(StatusCode::BAD_REQUEST, why.to_string())
    }

    fn too_many(why: &str) -> Self {
        Self(StatusCode::TOO_MANY_REQUESTS, why.to_owned())
    }

    fn no_database() -> Self {
        Self(StatusCode::SERVICE_UNAVAILABLE, "waiting for the database".to_owned())
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        (self.0, axum::Json(json!({ "message": self.1 }))).into_response()
    }
}
