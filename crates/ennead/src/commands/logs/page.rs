//! `ennead logs --web`: opens a store's search page through SSH, for reading and only for the
//! operator's browser.

use std::net::Ipv4Addr;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse as _, Response};
use ennead_components::logs::{SOCKET, Search};
use ennead_console::{Access, guarded};
use ennead_host::ssh::SshHost;
use ennead_host::{Command, clock};
use ennead_model::NodeName;
use ennead_platform::session::Session;
use ennead_reports::console;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use tokio::net::TcpListener;
use tokio::signal::ctrl_c;

use crate::error::{CommandError, OrExit as _};
use crate::exit_code::Exit;
use crate::ui;

/// Serves the page of the first store that answers, until Ctrl-C.
pub(super) async fn open(
    session: &Session,
    stores: &[&NodeName],
    search: Search,
) -> Result<Exit, CommandError> {
    let (store, host) = first_answering(session, stores).await?;
    let forward = host.forward_to_socket(SOCKET).await.or_exit(Exit::ApplyFailed)?;
    let client = reqwest::Client::builder().unix_socket(forward.path());
    let client =
        client.redirect(reqwest::redirect::Policy::none()).build().or_exit(Exit::Internal)?;

    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.or_exit(Exit::Internal)?;
    let address = listener.local_addr().or_exit(Exit::Internal)?.to_string();
    let (access, key) = Access::new(address.clone());
    let start = format!("/select/vmui/#/?{}", parameters(search));
    let pages = guarded(Router::new().fallback(proxy).with_state(client), access, start);

    let url = format!("http://{address}/?key={key}");
    ui::line(&url);
    ui::say(format!("Showing the logs on {store}. Ctrl-C closes the connection."));
    console::open(&url).await;

    let ended = tokio::select! {
        _ = ctrl_c() => Ok(Exit::Done),
        served = axum::serve(listener, pages) => served.or_exit(Exit::Internal).map(|()| Exit::Done),
        () = host.keep_open() => {
            let message = format!("the connection to {store} broke");
            Err(CommandError::failed(message).hint("run the same command again"))
        }
    };
    forward.close().await;
    ended
}

/// Forwards a request to the store, if it only reads.
async fn proxy(
    State(client): State<reqwest::Client>,
    method: Method,
    uri: Uri,
    mut headers: HeaderMap,
    body: Bytes,
) -> Result<Response, StatusCode> {
    let path = uri.path();
    if !path.starts_with("/select/") || path.contains("..") || path.contains('%') {
        return Err(StatusCode::NOT_FOUND);
    }

    let url = format!("http://127.0.0.1{path}?{}", uri.query().unwrap_or_default());
    let content_type = |headers: &mut HeaderMap| {
        HeaderMap::from_iter(headers.remove(CONTENT_TYPE).map(|value| (CONTENT_TYPE, value)))
    };
    let request = client.request(method, url).headers(content_type(&mut headers)).body(body);
    let mut answer = request.send().await.map_err(|_| StatusCode::BAD_GATEWAY)?;
    let (status, headers) = (answer.status(), content_type(answer.headers_mut()));

    // Stream the body, because the page can follow new lines.
    let pieces = futures::stream::try_unfold(answer, async |mut answer| {
        Ok::<_, reqwest::Error>(answer.chunk().await?.map(|piece| (piece, answer)))
    });
    Ok((status, headers, Body::from_stream(pieces)).into_response())
}

async fn first_answering<'s>(
    session: &Session,
    stores: &[&'s NodeName],
) -> Result<(&'s NodeName, SshHost), CommandError> {
    let mut failed = None;
    for &store in stores {
        let health = ["--unix-socket", SOCKET, "http://127.0.0.1/health"];
        let curl = Command::new("curl").args(["-sS", "--fail-with-body", "--max-time", "5"]);
        match session.run_on(store, curl.args(health)).await {
            Ok(_) => {
                return Ok((store, session.pool().host(store).await.or_exit(Exit::ApplyFailed)?));
            }
            Err(error) => failed = Some(error),
        }
    }

    let none = || CommandError::usage("no node stores the platform's logs");
    Err(failed.unwrap_or_else(none).hint("see `ennead status`"))
}

/// Returns the query parameters of the page's address. The page expects the time range separately
/// from the query.
fn parameters(mut search: Search) -> String {
    let now = clock::now();
    let (since, until) = (search.since.take(), search.until.take());
    let mut pairs = vec![("query", search.page_query())];
    let end = until.map_or(now, |it| it.time(now));
    let seconds = since.map_or(3600, |it| end.duration_since(it.time(now)).as_secs());
    match since.or(until) {
        None => pairs.push(("g0.relative_time", "last_1_hour".to_owned())),
        Some(_) => pairs.extend([
            ("g0.range_input", format!("{seconds}s")),
            ("g0.end_input", end.to_string()),
            ("g0.relative_time", "none".to_owned()),
        ]),
    }

    let pair = |(key, value): &(&str, String)| {
        format!("{key}={}", utf8_percent_encode(value, NON_ALPHANUMERIC))
    };
    pairs.iter().map(pair).collect::<Vec<_>>().join("&")
}
