//! HTTP for the API: authentication, the rate limit, and the headers of every response.
//!
//! The checks have the same order as in the cloud. The rate limit counts every API request, even a
//! refused one. A missing route is reported before an invalid token, and an invalid token before an
//! unsupported method.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::extract::Query;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Response, StatusCode, header, request};
use ennead_host::clock::now;
use futures::stream;
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use hyper::body::{Body as _, Incoming};
use percent_encoding::percent_decode_str;

use crate::admin;
use crate::api::{self, Found, Method, Reply, Request};
use crate::connections::IO_TIMEOUT;
use crate::distance::{self, Distance};
use crate::engine::Engine;
use crate::rate::{Gate, Take};
use crate::s3::ObjectStorage;
use crate::state::{Code, Refusal};
use crate::token::LabToken;

/// Maximum size of a request's body in bytes. The largest useful one, a server with 32 KiB of user
/// data, is much smaller.
const BODY_BYTES: usize = 1 << 20;

/// Path of the API.
pub(crate) const API_ROOT: &str = "/v1";

/// Everything needed to answer requests.
pub(crate) struct Handler {
    /// The state and the faults.
    pub(crate) engine: Arc<Engine>,
    /// The rate limit.
    pub(crate) gate: Arc<Gate>,
    /// The token that every request must have.
    pub(crate) token: LabToken,
    /// For example `http://127.0.0.1:4000`.
    pub(crate) base: String,
    /// The S3 server; only with real servers.
    pub(crate) s3: Option<Arc<ObjectStorage>>,
    /// The distances between locations.
    pub(crate) distances: Vec<Distance>,
}

/// The socket through which a request arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Origin {
    /// On loopback, for the operator's tools.
    Operator,
    /// In the lab's internet, for its servers. Only the cloud's API is available there, not the
    /// lab's own routes.
    Servers,
}

/// Answers any request.
pub(crate) async fn answer(
    handler: &Handler,
    origin: Origin,
    request: hyper::Request<Incoming>,
) -> Response<Body> {
    let (head, body) = request.into_parts();
    let body = Handler::read(body).await;
    let is_broken = body.is_err();

    let mut response = handler.answer(origin, &head, body).await;
    if is_broken {
        // The rest of the body will not be read.
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

impl Handler {
    /// Returns whether a fault makes the API unreachable through this socket.
    pub(crate) fn is_hidden_from(&self, origin: Origin) -> bool {
        origin == Origin::Servers && self.engine.faults().hides_api()
    }

    /// Returns the round-trip time between a client and the API. It is zero for the operator.
    pub(crate) fn round_trip(&self, origin: Origin, client: SocketAddr) -> Duration {
        let (Origin::Servers, IpAddr::V4(client)) = (origin, client.ip()) else {
            return Duration::ZERO;
        };
        let location = self.engine.inner().state.location_of(client);
        location.map_or(Duration::ZERO, |it| distance::round_trip_to_api(&self.distances, &it))
    }

    /// Reads a body. One that is too large is refused with `json_error`, because the cloud
    /// documents no code for that.
    async fn read(body: Incoming) -> Result<Bytes, Refusal> {
        let too_large = || Refusal::new(Code::JsonError, "the request's body is too large");
        // Refuses a body at once if its declared size is too large.
        if usize::try_from(body.size_hint().lower()).is_ok_and(|announced| announced > BODY_BYTES) {
            return Err(too_large());
        }

        match tokio::time::timeout(IO_TIMEOUT, Limited::new(body, BODY_BYTES).collect()).await {
            Ok(Ok(body)) => Ok(body.to_bytes()),
            Ok(Err(error)) if error.is::<LengthLimitError>() => Err(too_large()),
            Ok(Err(_)) => Err(Refusal::new(Code::JsonError, "the request's body is broken")),
            Err(_) => Err(Refusal::new(Code::Timeout, "the request's body did not arrive in time")),
        }
    }

    async fn answer(
        &self,
        origin: Origin,
        head: &request::Parts,
        body: Result<Bytes, Refusal>,
    ) -> Response<Body> {
        let method = Method::parse(head.method.as_str());
        let authorized = self.check_token(&head.headers);
        let Some(path) = head.uri.path().strip_prefix(API_ROOT) else {
            // For servers, the lab's own routes do not exist.
            let path = if origin == Origin::Operator { head.uri.path() } else { "" };
            return self.answer_admin(method, path, authorized.and(body)).await;
        };

        let take = self.gate.take();
        // A path that is not valid text after decoding matches no route.
        let path = percent_decode_str(path).decode_utf8();
        let path = path.as_deref().unwrap_or_default();

        let route = api::find(method, path);
        let is_known = !matches!(route, Found::Nothing);
        let checked = check(&route, take, authorized).and(body);
        let refused = || self.engine.faults().refuses(method, path).map_or(Ok(()), Err);

        let answer = match checked.and_then(|body| refused().map(|()| body)) {
            Ok(body) => {
                let query = Query::<Vec<(String, String)>>::try_from_uri(&head.uri);
                let request = Request {
                    method,
                    path: path.to_owned(),
                    query: query.map_or_default(|Query(pairs)| pairs),
                    body: body.to_vec(),
                    root: format!("{}{API_ROOT}", self.base),
                };
                self.engine.answer(&request)
            }
            Err(refusal) => api::refuse(&refusal),
        };

        self.gate.count(take, method != Method::Get);
        if is_known && self.engine.faults().loses(method, path) {
            return cut_connection();
        }
        render(answer, Some(take), if is_known { Layout::Compact } else { Layout::Pretty })
    }

    fn check_token(&self, headers: &HeaderMap) -> Result<(), Refusal> {
        let refuse = |message: &str| Refusal::new(Code::Unauthorized, message);
        let header = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        let given = header.and_then(|header| {
            let (kind, token) = header.split_once(' ')?;
            kind.eq_ignore_ascii_case("bearer").then(|| token.trim())
        });
        let given = given.filter(|given| !given.is_empty());
        let given = given.ok_or_else(|| refuse("token is required"))?;

        if self.token.is(given) {
            Ok(())
        } else {
            Err(refuse("the token you have provided is invalid"))
        }
    }

    async fn answer_admin(
        &self,
        method: Method,
        path: &str,
        body: Result<Bytes, Refusal>,
    ) -> Response<Body> {
        let Some(path) = path.strip_prefix(admin::ROOT) else {
            return render(api::refuse(&api::unknown_route()), None, Layout::Pretty);
        };

        let reply = match body {
            Ok(body) => admin::answer(&self.engine, self.s3.as_deref(), method, path, &body).await,
            Err(refusal) => Err(refusal),
        };
        render(reply.unwrap_or_else(|refusal| api::refuse(&refusal)), None, Layout::Compact)
    }
}

fn check(route: &Found<'_>, take: Take, authorized: Result<(), Refusal>) -> Result<(), Refusal> {
    if !take.passes {
        let message = "limit of requests per hour reached";
        return Err(Refusal::new(Code::RateLimitExceeded, message));
    }
    if matches!(route, Found::Nothing) {
        return Err(api::unknown_route());
    }
    authorized?;
    if matches!(route, Found::WrongMethod) {
        return Err(api::wrong_method());
    }
    Ok(())
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Layout {
    Compact,
    /// Indented JSON, for missing routes. `Content-Type` then also names the charset.
    Pretty,
}

fn render(answer: Reply, take: Option<Take>, layout: Layout) -> Response<Body> {
    let has_body = answer.body.is_some();
    let body = match (answer.body, layout) {
        (None, _) => Body::empty(),
        (Some(body), Layout::Compact) => Body::from(body.to_string()),
        (Some(body), Layout::Pretty) => Body::from(format!("{body:#}")),
    };
    let mut response = Response::new(body);
    *response.status_mut() = StatusCode::from_u16(answer.status).unwrap_or_default();

    let headers = response.headers_mut();
    if has_body {
        let kind = match layout {
            Layout::Compact => "application/json",
            Layout::Pretty => "application/json; charset=utf-8",
        };
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    }
    headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));

    let mut set_header = |name: &'static str, value: String| {
        if let Ok(value) = HeaderValue::from_str(&value) {
            headers.insert(HeaderName::from_static(name), value);
        }
    };
    // The correlation id is lower-case hex without dashes. Hetzner's command-line client adds it to
    // its error messages.
    set_header("x-correlation-id", format!("{:032x}", rand::random::<u128>()));
    if let Some(link) = answer.link {
        set_header("link", link);
    }
    if let Some(take) = take {
        let until_full = i64::try_from(take.until_full.as_secs()).unwrap_or(i64::MAX);
        set_header("ratelimit-limit", take.limit.to_string());
        set_header("ratelimit-remaining", take.remaining.to_string());
        set_header("ratelimit-reset", now().as_second().saturating_add(until_full).to_string());
    }
    response
}

/// Closes the connection before any byte of the response is sent, with a body that fails at once.
fn cut_connection() -> Response<Body> {
    let failure = std::io::Error::from(std::io::ErrorKind::ConnectionReset);
    Response::new(Body::from_stream(stream::iter([Err::<Bytes, _>(failure)])))
}
