//! Turns entries of the journal into documents with the fields of the Elastic Common Schema (ECS).
//!
//! The set of fields is fixed, so an application can neither forge one, nor use up the
//! destination's limit of fields.

use std::net::IpAddr;

use ennead_components::elasticsearch::Settings;
use ennead_model::sha256_hex;
use jiff::Timestamp;
use serde::Deserialize;
use serde_json::{Value, json};

/// The fields of the journal that are used.
pub(super) const FIELDS: &str = "MESSAGE,PRIORITY,SYSLOG_IDENTIFIER,POD,_COMM,_PID";
/// The levels, by their priority in syslog.
const LEVELS: [&str; 8] =
    ["emergency", "alert", "critical", "error", "warning", "notice", "info", "debug"];

/// A line on its way to the destination.
pub(super) struct Line {
    cursor: String,
    document: String,
    /// Whether the last refusal may have been about this line, and not about the destination.
    pub(super) is_suspect: bool,
}

/// A line of JSON. Never parse one into a [`Value`]: a crafted one overflows the stack.
#[derive(Deserialize)]
struct Leveled {
    level: String,
}

/// A request that a load balancer has logged.
#[derive(Deserialize)]
struct Request {
    #[serde(rename = "request_id")]
    id: String,
    client: Option<String>,
    host: Option<String>,
    method: Option<String>,
    path: Option<String>,
    status: Option<i64>,
    duration_ms: Option<i64>,
    bytes: Option<i64>,
}

/// Returns the name of the data stream, in Elastic's scheme `TYPE-DATASET-NAMESPACE`.
pub(super) fn stream(settings: &Settings) -> String {
    format!("logs-ennead-{}", settings.namespace)
}

/// Returns the index template. It has the lowest priority, so that the user's own wins, and so does
/// Elasticsearch's for `logs-*-*`, which knows ECS and rolls indices over.
pub(super) fn template(settings: &Settings) -> Value {
    let keyword = json!({ "type": "keyword", "ignore_above": 1024 });
    let mappings = json!({
        "date_detection": false,
        "dynamic_templates": [{ "words": { "match_mapping_type": "string", "mapping": keyword } }],
        "properties": {
            "@timestamp": { "type": "date" },
            "message": { "type": "text" },
            "client": { "properties": { "ip": { "type": "ip" } } },
        },
    });
    let patterns = [stream(settings)];
    json!({ "index_patterns": patterns, "data_stream": {}, "template": { "mappings": mappings } })
}

impl Line {
    pub(super) fn new(
        cursor: &str,
        (time, number): (Timestamp, u64),
        entry: &Value,
        settings: &Settings,
    ) -> Self {
        let field = |name: &str| text(&entry[name]);
        let integer = |name: &str| field(name).and_then(|it| it.parse::<usize>().ok());
        let message = field("MESSAGE").unwrap_or_default();
        let service = field("SYSLOG_IDENTIFIER").or_else(|| field("_COMM"));

        // The journal has `info` for every line of JSON.
        let own = serde_json::from_str::<Leveled>(&message).ok().map(|it| it.level);
        let usual = integer("PRIORITY").and_then(|it| LEVELS.get(it).copied());
        let level = own.as_deref().filter(|it| it.len() <= 16).or(usual);

        let mut document = json!({
            "@timestamp": time,
            "message": message,
            "data_stream": { "type": "logs", "dataset": "ennead", "namespace": settings.namespace },
            "event": { "sequence": number },
            "host": { "name": settings.node },
            "log": { "level": level.map(str::to_lowercase) },
            "service": { "name": service },
        });
        if let Some(pod) = field("POD") {
            document["orchestrator"] = json!({ "resource": { "type": "pod", "name": pod } });
        } else {
            document["process"] = json!({ "pid": integer("_PID") });
            if service.as_deref() == Some("haproxy")
                && let Ok(request) = serde_json::from_str(&message)
            {
                add_request(&mut document, &request);
            }
        }

        Self { cursor: cursor.to_owned(), document: document.to_string(), is_suspect: false }
    }

    pub(super) fn bytes(&self) -> usize {
        self.document.len()
    }

    /// Appends it to a bulk request, and returns the number of items.
    ///
    /// A suspect is followed by two simpler forms with the same ID, so the first that is accepted
    /// stays. That tells a bad line from a destination that takes nothing, whatever the error says.
    pub(super) fn append_to(&self, body: &mut String) -> usize {
        body.push_str(&self.item(&self.document));
        if !self.is_suspect {
            return 1;
        }
        body.extend(self.simpler_items());
        3
    }

    /// Returns two items of a bulk request: its text without the other fields, and a note that says
    /// where it is in the journal.
    pub(super) fn simpler_items(&self) -> [String; 2] {
        let document: Value = serde_json::from_str(&self.document).unwrap_or_default();
        let (node, service) = (&document["host"]["name"], &document["service"]["name"]);
        let text = document["message"].as_str().unwrap_or_default();
        let messages = [
            format!("Refused with its fields, from {service} on {node}: {text}"),
            format!("Refused: on {node}, see journalctl --all -n1 --cursor '{}'", self.cursor),
        ];
        messages.map(|message| {
            let simpler = json!({ "@timestamp": document["@timestamp"], "message": message });
            self.item(&simpler.to_string())
        })
    }

    fn item(&self, document: &str) -> String {
        format!("{{\"create\":{{\"_id\":\"{:.32}\"}}}}\n{document}\n", sha256_hex(&self.cursor))
    }
}

/// Adds the fields of a request that a load balancer has logged.
fn add_request(document: &mut Value, request: &Request) {
    let known = |number: Option<i64>| number.filter(|it| *it >= 0);
    let client = request.client.as_ref().filter(|it| it.parse::<IpAddr>().is_ok());

    let nanoseconds = known(request.duration_ms).map(|it| it.saturating_mul(1_000_000));
    document["event"]["duration"] = json!(nanoseconds);
    document["client"]["ip"] = json!(client);
    document["url"] = json!({ "domain": request.host, "path": request.path });
    document["http"] = json!({
        "request": { "id": request.id, "method": request.method },
        "response": { "status_code": known(request.status), "bytes": known(request.bytes) },
    });
}

/// Returns a field's text. One with control characters is a list of bytes, and one that an entry
/// has several times is a list of its values.
fn text(value: &Value) -> Option<String> {
    let Value::Array(items) = value else { return value.as_str().map(str::to_owned) };
    let bytes: Option<Vec<u8>> = items.iter().map(|it| u8::try_from(it.as_u64()?).ok()).collect();
    bytes.map(|it| String::from_utf8_lossy(&it).into_owned()).or_else(|| text(items.first()?))
}
