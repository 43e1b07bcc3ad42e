//! An API that returns prepared responses in order and records the requests.

use std::collections::{HashMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::Router;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::response::Response;
use secrecy::SecretString;
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;

use crate::client::{Client, RetryPolicy};

/// A prepared response.
#[derive(Clone)]
pub(super) enum Reply {
    /// A response with this status, headers and body.
    Is(u16, Vec<(&'static str, &'static str)>, Value),
    /// The request arrives, but is never answered.
    Lost,
}

/// Returns a successful response.
pub(super) fn ok(body: Value) -> Reply {
    Reply::Is(200, vec![], body)
}

/// Returns an error response.
pub(super) fn refused(status: u16, code: &str) -> Reply {
    let body = json!({"error": {"code": code, "message": "words", "details": null}});
    Reply::Is(status, vec![("x-correlation-id", "1d1d17e504e28a4c")], body)
}

#[derive(Default)]
struct Script {
    replies: HashMap<&'static str, VecDeque<Reply>>,
    requests: Vec<String>,
    bodies: Vec<Value>,
}

/// The running API. Ends when dropped.
pub(super) struct Scripted {
    script: Arc<Mutex<Script>>,
    address: String,
    task: JoinHandle<()>,
}

impl Drop for Scripted {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Scripted {
    /// Starts the API. `replies` are listed per `METHOD /path`; the last one is repeated.
    pub(super) async fn start(replies: Vec<(&'static str, Vec<Reply>)>) -> Self {
        let replies = replies.into_iter().map(|(key, list)| (key, list.into())).collect();
        let script = Arc::new(Mutex::new(Script { replies, ..Script::default() }));

        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("http://{}/v1", listener.local_addr().unwrap());
        let router = Router::new().fallback(answer).with_state(Arc::clone(&script));
        let task = tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
        Self { script, address, task }
    }

    /// Creates a client with short pauses.
    pub(super) fn client(&self) -> Client {
        self.client_with(quick())
    }

    pub(super) fn client_with(&self, policy: RetryPolicy) -> Client {
        Client::new(&self.address, &SecretString::from("the-token"), policy).unwrap()
    }

    /// Returns the requests so far, as `METHOD /path?query`.
    pub(super) fn requests(&self) -> Vec<String> {
        self.script.lock().unwrap().requests.clone()
    }

    /// Returns the bodies of the requests that had one.
    pub(super) fn bodies(&self) -> Vec<Value> {
        self.script.lock().unwrap().bodies.clone()
    }
}

/// A policy with short pauses. The response timeout is long enough for a busy machine, because a
/// timeout would change the number of requests, which the tests count.
pub(super) fn quick() -> RetryPolicy {
    RetryPolicy {
        tries_max: 4,
        pause_min: Duration::from_millis(1),
        pause_max: Duration::from_millis(4),
        total_max: Duration::from_secs(30),
        connect_total_max: Duration::from_secs(2),
        connect_max: Duration::from_secs(2),
        answer_max: Duration::from_secs(2),
        action_max: Duration::from_secs(30),
        jitter_seed: Some(1),
        is_urgent: false,
    }
}

async fn answer(State(script): State<Arc<Mutex<Script>>>, request: Request) -> Response {
    let (head, body) = request.into_parts();
    let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
    let token = head.headers.get("authorization").map(|value| value.to_str().unwrap().to_owned());
    assert_eq!(token.as_deref(), Some("Bearer the-token"));

    let path = head.uri.path().strip_prefix("/v1").unwrap();
    let query = head.uri.query().map_or_default(|query| format!("?{query}"));
    let reply = {
        let mut script = script.lock().unwrap();
        script.requests.push(format!("{} {path}{query}", head.method));
        script.bodies.extend(serde_json::from_slice::<Value>(&body).ok());
        let key = format!("{} {path}", head.method);
        match script.replies.get_mut(key.as_str()) {
            Some(list) if list.len() > 1 => list.pop_front().unwrap(),
            Some(list) => list.front().unwrap().clone(),
            None => refused(404, "not_found"),
        }
    };

    match reply {
        Reply::Lost => std::future::pending().await,
        Reply::Is(status, headers, body) => {
            let mut builder = Response::builder().status(status);
            for (name, value) in headers {
                builder = builder.header(name, value);
            }
            let body = if body.is_null() { Body::empty() } else { Body::from(body.to_string()) };
            builder.body(body).unwrap()
        }
    }
}
