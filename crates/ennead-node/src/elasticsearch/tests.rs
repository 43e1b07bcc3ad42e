//! Tests the sender against a destination that misbehaves.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::post;
use ennead_components::elasticsearch::Settings;
use serde_json::{Value, json};

use super::destination::Destination;
use super::document::Line;
use super::journal::Batch;

#[derive(Default)]
struct Store {
    /// The messages, by ID.
    messages: BTreeMap<String, String>,
    /// The status of all items, in place of the usual one.
    refuses_all: Option<u16>,
    is_busy: bool,
    /// How many requests a proxy still refuses.
    forbids: usize,
    /// Whether a proxy replaces the answer by its own page.
    garbles: bool,
    /// Whether a line that a mapping refuses is put aside, and reported as created.
    puts_aside: bool,
}

type Shared = Arc<Mutex<Store>>;

impl Store {
    fn create(&mut self, id: &str, document: &Value) -> u16 {
        let message = document["message"].as_str().unwrap();
        let is_bad = message.contains("poison") || document["service"]["name"] == "odd";
        match self.refuses_all {
            Some(status) => status,
            None if is_bad => 400,
            None if message.contains("rerouted") => 403,
            None if self.is_busy && message == "later" => 429,
            None if self.messages.contains_key(id) => 409,
            None => {
                self.messages.insert(id.to_owned(), message.to_owned());
                201
            }
        }
    }

    /// Answers a bulk request of at most six items.
    fn bulk(&mut self, body: &str) -> (StatusCode, String) {
        let rows: Vec<Value> = body.lines().map(|row| serde_json::from_str(row).unwrap()).collect();
        if rows.len() > 12 {
            return (StatusCode::PAYLOAD_TOO_LARGE, String::new());
        }

        if body.contains("<script>") || self.forbids > 0 {
            self.forbids = self.forbids.saturating_sub(1);
            return (StatusCode::FORBIDDEN, String::new());
        }

        let mut items = Vec::new();
        for pair in rows.chunks(2) {
            let status = self.create(pair[0]["create"]["_id"].as_str().unwrap(), &pair[1]);
            let outcome = if status == 400 && self.puts_aside {
                json!({ "status": 201, "failure_store": "used" })
            } else {
                json!({ "status": status })
            };
            items.push(json!({ "create": outcome }));
        }
        let answer = if self.garbles { json!({ "items": [] }) } else { json!({ "items": items }) };
        (StatusCode::OK, answer.to_string())
    }
}

async fn start() -> (Settings, Shared) {
    ennead_host::tls::install_provider();

    let store = Shared::default();
    let bulk = |State(store): State<Shared>, body: String| {
        std::future::ready(store.lock().unwrap().bulk(&body))
    };
    let router = Router::new().route("/logs-ennead-shop/_bulk", post(bulk));
    let router: Router = router.with_state(Arc::clone(&store));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });

    (Settings { url, namespace: "shop".to_owned(), ..Settings::default() }, store)
}

/// Returns a line of the output of `journalctl`.
fn raw(number: usize, mut fields: Value) -> Vec<u8> {
    fields["__CURSOR"] = json!(format!("i={number}"));
    fields["__SEQNUM"] = json!(number.to_string());
    fields["__REALTIME_TIMESTAMP"] = json!("1790000000000001");
    fields.to_string().into_bytes()
}

/// Each message is also the name of its service.
fn lines(messages: &[&str]) -> Vec<Line> {
    let mut batch = Batch::default();
    for (number, message) in messages.iter().enumerate() {
        let entry = raw(number, json!({ "MESSAGE": message, "SYSLOG_IDENTIFIER": message }));
        assert!(batch.add(&entry, &Settings::default()).is_continue());
    }
    batch.lines
}

fn stored(store: &Shared) -> Vec<String> {
    let mut messages: Vec<String> = store.lock().unwrap().messages.values().cloned().collect();
    messages.sort();
    messages
}

#[tokio::test]
async fn a_line_waits_until_it_has_arrived_and_arrives_once() {
    let (settings, store) = start().await;
    let mut destination = Destination::new(&settings, "key").unwrap();
    let messages = ["a", "b", "c", "d", "later", "same", "same", "x"];
    let mut waiting = lines(&messages);

    // A closed index refuses with the same status as a bad line.
    for status in [400, 403, 503] {
        store.lock().unwrap().refuses_all = Some(status);
        let problem = destination.deliver(&mut waiting).await.unwrap_err();
        assert!(problem.contains(&status.to_string()), "{problem}");
        assert_eq!(waiting.len(), 8);
    }

    *store.lock().unwrap() = Store { garbles: true, is_busy: true, ..Store::default() };
    destination.deliver(&mut waiting).await.unwrap_err();
    assert_eq!(waiting.len(), 8);

    store.lock().unwrap().garbles = false;
    destination.deliver(&mut waiting).await.unwrap_err();
    assert_eq!(stored(&store), ["a", "b", "c", "d", "same", "same", "x"]);

    store.lock().unwrap().is_busy = false;
    destination.deliver(&mut waiting).await.unwrap();
    assert_eq!(stored(&store), messages);

    // As after a crash before the place was saved.
    destination.deliver(&mut lines(&messages)).await.unwrap();
    assert_eq!(stored(&store), messages);
    assert_eq!(destination.refusal, None);
}

#[tokio::test]
async fn a_line_that_is_refused_for_good_leaves_a_trace_and_blocks_nothing() {
    for puts_aside in [false, true] {
        let (settings, store) = start().await;
        store.lock().unwrap().puts_aside = puts_aside;
        let mut destination = Destination::new(&settings, "key").unwrap();
        destination.deliver(&mut lines(&["odd", "poison", "fine"])).await.unwrap();

        let stored = stored(&store);
        assert!(
            stored[0].starts_with("Refused with") && stored[0].ends_with(": odd"),
            "{stored:?}"
        );
        assert!(stored[1].ends_with("--cursor 'i=1'"), "{stored:?}");
        assert_eq!(stored[2..], ["fine"]);
        assert!(destination.refusal.is_some());
    }
}

#[tokio::test]
async fn a_line_that_is_forbidden_blocks_nothing_but_a_revoked_key_loses_no_line() {
    let (settings, store) = start().await;
    let mut destination = Destination::new(&settings, "key").unwrap();
    let mut waiting = lines(&["a", "<script>", "b", "rerouted", "c"]);

    store.lock().unwrap().forbids = 100;
    assert!(destination.deliver(&mut waiting).await.unwrap_err().contains("403"));
    assert_eq!(waiting.len(), 5);

    store.lock().unwrap().forbids = 1;
    destination.deliver(&mut vec![waiting.remove(0)]).await.unwrap();
    destination.deliver(&mut waiting).await.unwrap();
    let stored = stored(&store);
    assert!(stored[0].ends_with("'i=1'") && stored[1].ends_with("'i=3'"), "{stored:?}");
    assert_eq!(stored[2..], ["a", "b", "c"]);
}

#[test]
fn a_line_that_is_parsed_again_and_again_overflows_no_stack() {
    let mut text = "0".to_owned();
    for _ in 0..100 {
        let quoted = text.replace('\\', "\\u005c").replace('"', "\\u0022");
        let raw = format!(r#"{{"$serde_json::private::RawValue":"{quoted}"}}"#);
        text = format!("{}{raw}{}", "[".repeat(120), "]".repeat(120));
    }
    assert_eq!(lines(&[&format!(r#"{{"level": {text}, "other": {text}}}"#)]).len(), 1);
}

#[test]
fn an_entry_out_of_turn_counts_only_when_it_is_seen_twice() {
    let mut batch = Batch::default();
    let mut add = |number| batch.add(&raw(number, json!({})), &Settings::default()).is_continue();

    // Each reading begins with the last entry of the one before.
    assert_eq!([1, 5].map(&mut add), [true, false]);
    assert_eq!([1, 2, 9].map(&mut add), [true, true, false]);
    assert_eq!([2, 9, 10].map(&mut add), [true; 3]);
    assert_eq!(batch.lines.len(), 4);
}

#[test]
fn only_a_load_balancer_fills_the_fields_of_a_request() {
    let document = |fields: Value| -> Value {
        let (mut batch, mut body) = (Batch::default(), String::new());
        assert!(batch.add(&raw(1, fields), &Settings::default()).is_continue());
        batch.lines[0].append_to(&mut body);
        serde_json::from_str(body.lines().nth(1).unwrap()).unwrap()
    };
    let text = r#"{"request_id": "r", "status": 502, "duration_ms": 2, "level": "WARN"}"#;

    let request = document(json!({ "MESSAGE": text, "SYSLOG_IDENTIFIER": "haproxy" }));
    assert_eq!(request["@timestamp"], "2026-09-21T14:13:20.000001Z");
    assert_eq!(request["http"]["response"]["status_code"], 502);
    assert_eq!(request["event"]["duration"], 2_000_000);

    let pod =
        document(json!({ "MESSAGE": text.as_bytes(), "SYSLOG_IDENTIFIER": "haproxy", "POD": "p" }));
    assert_eq!(pod["message"], text);
    assert_eq!(pod["log"]["level"], "warn");
    assert!(pod["http"].is_null());
}
