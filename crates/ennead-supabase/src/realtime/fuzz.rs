//! Fuzzes a replica without a database: its sockets, its HTTP API, tokens and filters.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures::{SinkExt as _, StreamExt as _};
use ring::hmac;
use serde::de::IgnoredAny;
use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio_tungstenite::tungstenite::Message;
use tokio_util::sync::CancellationToken;

use super::socket::MESSAGE_BYTES_MAX;
use super::table::Column;
use super::token::Keys;
use super::{Server, filter, http};
use crate::database::Login;
use crate::fuzz::{block_on, nest_in_strings, run, run_one};

const MESSAGES: [&str; 9] = [
    r#"[null,2,"phoenix","heartbeat",{}]"#,
    r#"{"join_ref":"1","ref":"2","topic":"realtime:a","event":"phx_leave","payload":{}}"#,
    r#"["2","2","realtime:b","phx_join",{"config":{"presence":{"key":"k"},"private":false}}]"#,
    r#"["2","2","realtime:b","phx_join",{"config":{"postgres_changes":[{"event":"*","schema":"public","filter":"","select":["a"]}]}}]"#,
    r#"["1","2","realtime:a","presence",{"event":"track","payload":{"a":[1],"b":"c"}}]"#,
    r#"["1","2","realtime:a","broadcast",{"type":"broadcast","event":"e","payload":{"a":1}}]"#,
    r#"["1","2","realtime:a","access_token",{"access_token":"sb_publishable_a"}]"#,
    "\x03\x01\x01\x0a\x01\x00\x0112realtime:ae{\"a\":1}",
    "\x03\x01\x01\x0a\x01\x00\x0012realtime:aebytes",
];
/// `send_request` replaces the first `|` with the last headers.
const REQUESTS: [&str; 5] = [
    r#"POST /api/broadcast HTTP/1.1|{"messages":[{"topic":"a","event":"e","payload":{"a":1},"private":false}]}"#,
    r#"POST /api/broadcast/a/events/e?private=false HTTP/1.1|{"a":[1]}"#,
    "POST /api/broadcast/a/events/e HTTP/1.1\ncontent-type: application/octet-stream|bytes",
    "GET /peer?name=a-127.0.0.1:1&link=1&proof=AA HTTP/1.1\nx-forwarded-for: ::1|",
    "GET /websocket?vsn=1.0.0&apikey=sb_a HTTP/1.1\nconnection: upgrade\nupgrade: websocket\n\
     sec-websocket-version: 13\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==|",
];
const TOKEN_PARTS: [&str; 2] = [
    r#"{"role":"authenticated","sub":"a","aud":["a"],"exp":99999999999,"nbf":1,"user_metadata":{"a":[1]}}"#,
    r#"{"alg":"HS256","kid":"a","x5c":["a"],"jwk":{"kty":"oct","k":"AA","a":1}}"#,
];
const FILTERS: [&str; 5] = [
    r#"a=not.in.(1, "y,\")"),b=eq."c\\""#,
    "a=gt.-1.50,b=is.null,c=isdistinct.NaN",
    r"a=ilike.%a_\%",
    "a=match.^(a|b)+[c-e]{2}$",
    r"a=imatch.\bé",
];
const HEADER: &[u8] = br#"{"alg":"HS256"}"#;

#[test]
fn fuzz_messages() {
    for seed in MESSAGES {
        let answers = block_on(send_message(seed.as_bytes()));
        assert!(answers.contains("the end") && !answers.contains("error"), "{seed}: {answers}");
    }
    run(&MESSAGES, MESSAGE_BYTES_MAX, |input| drop(block_on(send_message(input))));
}

#[test]
fn fuzz_requests() {
    let status = |seed: &str| block_on(send_request(seed.as_bytes()))[9..12].to_vec();
    assert_eq!(REQUESTS.map(status), [b"202", b"202", b"202", b"403", b"101"]);
    run(&REQUESTS, MESSAGE_BYTES_MAX, |input| drop(block_on(send_request(input))));
}

/// Anybody chooses a token's header, and a user chooses some of the claims.
#[test]
fn fuzz_tokens() {
    assert!(keys().verify(&sign(TOKEN_PARTS[1].as_bytes(), TOKEN_PARTS[0].as_bytes())).is_ok());
    run(&TOKEN_PARTS, 12_000, |input| {
        for token in [sign(HEADER, input), sign(input, b"{}")] {
            // The database gets one line of claims for each user.
            assert!(!keys().verify(&token).is_ok_and(|it| it.claims.contains('\n')));
        }
    });
}

#[test]
fn fuzz_filters() {
    run(&FILTERS, filter::BYTES_MAX, apply_filter);
}

#[test]
fn no_field_of_a_message_overflows_the_stack_or_takes_much_memory() {
    let deep = nest_in_strings("$serde_json::private::RawValue", 250_000);
    let wide = |item: &str| format!("[{}]", vec![item; 250_000 / (item.len() + 1)].join(","));

    for value in [wide("{}"), wide(r#"{"":0}"#), deep] {
        for message in [
            r#"[VALUE,"2","phoenix","heartbeat",{}]"#,
            r#"["2",VALUE,"phoenix","heartbeat",{}]"#,
            r#"["2","2","realtime:b","phx_join",{"config":{"presence":{"key":VALUE}}}]"#,
            r#"["2","2","realtime:b","phx_join",{"config":{"postgres_changes":VALUE}}]"#,
        ] {
            let input = message.replace("VALUE", &value).into_bytes();
            run_one(message, input, |input| drop(block_on(send_message(input))));
        }
    }
}

#[test]
fn no_regular_expression_overflows_the_stack() {
    for depth in 1..200 {
        let filter = format!("a=match.a{}", "*".repeat(depth));
        run_one(&filter, filter.clone().into_bytes(), apply_filter);
    }
}

#[test]
fn text_in_claims_is_not_parsed_again() {
    let claims = r#"{"a":{"$serde_json::private::RawValue":"[1]"}}"#;
    assert_eq!(keys().verify(&sign(HEADER, claims.as_bytes())).unwrap().claims, claims);
}

/// Sorting moves the key to the front. Other replicas could not read that, and would drop the link.
#[test]
fn a_presence_with_the_special_key_in_any_place_is_refused() {
    let member = r#""a":{"b":1,"$serde_json::private::RawValue":"[1]"}"#;
    let track = MESSAGES[4].replace(r#""a":[1]"#, member);

    let answers = block_on(send_message(track.as_bytes()));
    assert!(answers.contains("error") && !answers.contains("presence_diff"), "{answers}");
}

/// Joins a channel and sends a message; returns the texts that the replica answers.
async fn send_message(input: &[u8]) -> String {
    let url = format!("ws://replica/websocket?vsn=2.0.0&apikey={}", sign(HEADER, b"{}"));
    let (mut socket, _) = tokio_tungstenite::client_async(url, connect()).await.unwrap();

    let join = r#"["1","1","realtime:a","phx_join",{"config":{"broadcast":{"self":true}}}]"#;
    let text = str::from_utf8(input).ok().filter(|text| !text.starts_with('\x03'));
    let message = text.map_or_else(|| Message::binary(input.to_vec()), Message::text);
    for message in [join.into(), message, r#"[null,"the end","phoenix","heartbeat",{}]"#.into()] {
        socket.feed(message).await.unwrap();
    }
    socket.flush().await.unwrap();

    let mut answers = String::new();
    while !answers.contains("the end")
        && let Some(Ok(answer)) = socket.next().await
    {
        if let Message::Text(text) = answer {
            serde_json::from_str::<[IgnoredAny; 5]>(&text).expect("an answer has five fields");
            answers.push_str(&text);
        }
    }
    answers
}

/// Sends a request with the public key; returns the response.
async fn send_request(input: &[u8]) -> Vec<u8> {
    let mut parts = input.splitn(2, |byte| *byte == b'|');
    let (head, body) = (parts.next().unwrap(), parts.next().unwrap_or_default());
    let headers = format!("\napikey: {}\ncontent-length: {}\n\n", sign(HEADER, b"{}"), body.len());

    let mut connection = connect();
    connection.write_all(&[head, headers.as_bytes(), body].concat()).await.unwrap();
    // The replica drops a request when its connection ends, so it gets some turns first.
    for _ in 0..50 {
        tokio::task::yield_now().await;
    }
    connection.shutdown().await.unwrap();

    let mut response = Vec::new();
    connection.read_to_end(&mut response).await.unwrap();
    response
}

/// Applies a filter to its own text and some other values. Its length chooses the column's type.
fn apply_filter(input: &[u8]) {
    let text = String::from_utf8_lossy(input);
    let types = ["text", "numeric", "float8", "bpchar", "citext"];
    let column = json!({
        "name": "a", "type_name": types[text.len() % types.len()], "category": "S", "labels": [],
        "type_oid": 0, "array_oid": 0, "has_equality": true, "is_foreign_key": false,
        "is_key": false, "is_readable": true, "is_in_policy": false,
    });
    let column: Column = serde_json::from_value(column).unwrap();

    for written in filter::parse(&text).unwrap_or_default() {
        let values = written.typed_values().iter().map(|it| json!(it).to_string()).collect();
        let Ok(condition) = block_on(written.prepare(&column, values)) else { continue };
        for value in ["null", "-1.5", &json!(format!("{text:.100}")).to_string()] {
            condition.holds_for(&column, value);
        }
    }
}

fn keys() -> Keys {
    Keys::parse(r#"{"keys":[{"kty":"oct","k":"c2VjcmV0"}]}"#).unwrap()
}

fn sign(header: &[u8], claims: &[u8]) -> String {
    let text = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part)).join(".");
    let signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, b"secret"), text.as_bytes());
    format!("{text}.{}", URL_SAFE_NO_PAD.encode(signature))
}

/// Starts a replica whose database refuses connections, and connects to it in memory.
fn connect() -> DuplexStream {
    ennead_host::tls::install_provider();
    let login = Login::from_url("postgresql://a@127.0.0.1:1/a?sslmode=disable").unwrap();
    let stop = CancellationToken::new();
    let mut server = Server::new(([127, 0, 0, 1], 1).into(), keys(), login, stop);
    server.schemas = vec!["public".to_owned()];
    server.stream.send_replace(Some(CancellationToken::new()));

    let (near, far) = tokio::io::duplex(2 * MESSAGE_BYTES_MAX);
    let serving = axum::serve(OneConnection(Some(far)), http::router(Arc::new(server)));
    tokio::spawn(serving.into_future());
    near
}

struct OneConnection(Option<DuplexStream>);

impl axum::serve::Listener for OneConnection {
    type Io = DuplexStream;
    type Addr = ();

    async fn accept(&mut self) -> (DuplexStream, ()) {
        let Some(connection) = self.0.take() else { return std::future::pending().await };
        (connection, ())
    }

    fn local_addr(&self) -> std::io::Result<()> {
        Ok(())
    }
}
