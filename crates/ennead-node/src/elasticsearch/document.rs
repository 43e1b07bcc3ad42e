//! Turns entries of the journal into documents with the fields of the Elastic Common Schema (ECS).
//!
//! The set of fields is fixed, so an application can neither forge one, nor use up the
//! destination's limit of fields.

use std::net::IpAddr;

use ennead_components::elasticsearch::Settings;
use ennead_model::sha256_hex;
use jiff::Timestamp;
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
        let inner: Value = serde_json::from_str(&message).unwrap_or_default();
        let usual = integer("PRIORITY").and_then(|it| LEVELS.get(it).copied());
        let level = inner["level"].as_str().filter(|it| it.len() <= 16).or(usual);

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
            if service.as_deref() == Some("haproxy") && inner["request_id"].is_string() {
                add_request(&mut document, &inner);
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
        let action = format!("{{\"create\":{{\"_id\":\"{:.32}\"}}}}\n", sha256_hex(&self.cursor));
        body.extend([action.as_str(), self.document.as_str(), "\n"]);
        if !self.is_suspect {
            return 1;
        }

        let document: Value = serde_json::from_str(&self.document).unwrap_or_default();
        let (node, service) = (&document["host"]["name"], &document["service"]["name"]);
        let text = document["message"].as_str().unwrap_or_default();
        for message in [
            format!("Refused with its fields, from {service} on {node}: {text}"),
            format!("Refused: on {node}, see journalctl --all -n1 --cursor '{}'", self.cursor),
        ] {
            let simpler = json!({ "@timestamp": document["@timestamp"], "message": message });
            body.extend([action.as_str(), simpler.to_string().as_str(), "\n"]);
        }
        3
    }
}

/// Adds the fields of a request that a load balancer has logged.
fn add_request(document: &mut Value, request: &Value) {
    let word = |name: &str| request[name].as_str();
    let number = |name: &str| request[name].as_i64().filter(|it| *it >= 0);

    let nanoseconds = number("duration_ms").map(|it| it.saturating_mul(1_000_000));
    document["event"]["duration"] = json!(nanoseconds);
    document["client"]["ip"] = json!(word("client").filter(|it| it.parse::<IpAddr>().is_ok()));
    document["url"] = json!({ "domain": word("host"), "path": word("path") });
    document["http"] = json!({
        "request": { "id": word("request_id"), "method": word("method") },
        "response": { "status_code": number("status"), "bytes": number("bytes") },
    });
}

/// Returns a field's text. One with control characters is a list of bytes, and one that an entry
/// has several times is a list of its values.
fn text(value: &Value) -> Option<String> {
    let Value::Array(items) = value else { return value.as_str().map(str::to_owned) };
    let bytes: Option<Vec<u8>> = items.iter().map(|it| u8::try_from(it.as_u64()?).ok()).collect();
    bytes.map(|it| String::from_utf8_lossy(&it).into_owned()).or_else(|| text(items.first()?))
}
