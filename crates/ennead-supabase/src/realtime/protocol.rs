//! The messages of Phoenix channels, as `realtime-js` 2.109 writes and reads them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::message::{Message, Payload};

/// The prefix of all topics on a socket. Policies and HTTP requests name topics without it.
pub(super) const PREFIX: &str = "realtime:";
/// Lengths in a binary message have one byte.
pub(super) const NAME_BYTES_MAX: usize = 255;

const BROADCAST_FROM_CLIENT: u8 = 3;
const BROADCAST_TO_CLIENT: u8 = 4;
const BINARY_PAYLOAD: u8 = 0;

/// The client's `vsn`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
pub(super) enum Version {
    /// Messages are JSON objects.
    #[default]
    #[serde(rename = "1.0.0")]
    Objects,
    /// Messages are JSON arrays, and broadcasts may be binary.
    #[serde(rename = "2.0.0")]
    Arrays,
}

/// A private and a public channel of the same name have nothing in common.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Topic {
    /// Without [`PREFIX`].
    pub(super) name: String,
    pub(super) is_private: bool,
}

/// What a client has sent. The order of the fields is that of [`Version::Arrays`].
#[derive(Debug, Deserialize)]
pub(super) struct Request {
    #[serde(default, deserialize_with = "crate::json::scalar")]
    pub(super) join_ref: Value,
    #[serde(default, rename = "ref", deserialize_with = "crate::json::scalar")]
    pub(super) reference: Value,
    pub(super) topic: String,
    pub(super) event: String,
    pub(super) payload: Box<RawValue>,
}

/// The content of a broadcast.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Broadcast {
    /// An object with `type`, `event` and `payload`.
    Json(Box<RawValue>),
    Binary {
        event: String,
        payload: Vec<u8>,
        /// Messages from the database have one.
        id: Option<String>,
    },
}

impl Request {
    /// Reads a binary broadcast. `None` if it is malformed.
    pub(super) fn parse_binary(bytes: &[u8]) -> Option<(Self, Broadcast)> {
        let (&[BROADCAST_FROM_CLIENT, ref lengths @ .., encoding], mut rest) =
            bytes.split_first_chunk::<7>()?
        else {
            return None;
        };

        let mut fields = Vec::new();
        for length in lengths {
            let field = rest.split_off(..usize::from(*length))?;
            // Older versions of `realtime-js` write Latin-1, and other clients UTF-8.
            let latin_1 = |_| field.iter().copied().map(char::from).collect();
            fields.push(String::from_utf8(field.to_vec()).unwrap_or_else(latin_1));
        }
        let [join_ref, reference, topic, event, _metadata] = fields.try_into().ok()?;

        let broadcast = if encoding == BINARY_PAYLOAD {
            Broadcast::Binary { event, payload: rest.to_vec(), id: None }
        } else {
            Broadcast::json(&event, serde_json::from_slice(rest).ok()?, None)?
        };

        let request = Self {
            join_ref: join_ref.into(),
            reference: reference.into(),
            topic,
            event: "broadcast".to_owned(),
            payload: RawValue::NULL.to_owned(),
        };
        Some((request, broadcast))
    }

    /// Returns whether its references are small. That matters because the server stores and echoes
    /// them.
    pub(super) fn is_plain(&self) -> bool {
        [&self.join_ref, &self.reference].into_iter().all(|reference| match reference {
            Value::String(text) => text.len() <= NAME_BYTES_MAX,
            other => other.is_null() || other.is_number(),
        })
    }

    /// Returns the answer: a response, or the reason for a refusal.
    pub(super) fn reply(&self, version: Version, outcome: Result<Value, String>) -> Message {
        let payload = match outcome {
            Ok(response) => json!({ "status": "ok", "response": response }),
            Err(reason) => json!({ "status": "error", "response": { "reason": reason } }),
        };
        let references = [&self.join_ref, &self.reference];
        version.encode(references, &self.topic, "phx_reply", &payload.to_string())
    }
}

impl Broadcast {
    /// Wraps a payload. Messages from the database have an `id`.
    pub(super) fn json(event: &str, payload: &RawValue, id: Option<&str>) -> Option<Self> {
        let meta = id.map_or_default(|id| format!(r#","meta":{}"#, json!({ "id": id })));
        let event = json!(event);
        let text = format!(r#"{{"type":"broadcast","event":{event},"payload":{payload}{meta}}}"#);
        RawValue::from_string(text).ok().map(Self::Json)
    }

    /// Returns the message for clients of a version; `None` if they cannot receive it.
    pub(super) fn encode(&self, version: Version, topic: &Topic) -> Option<Message> {
        let (event, payload, id) = match self {
            Self::Json(json) => {
                return Some(version.event(topic, "broadcast", json.get()));
            }
            Self::Binary { .. } if version == Version::Objects => return None,
            Self::Binary { event, payload, id } => (event, payload, id),
        };

        let topic = format!("{PREFIX}{}", topic.name);
        let meta = id.as_ref().map_or_default(|id| json!({ "id": id }).to_string());
        let length = |text: &str| u8::try_from(text.len()).ok();
        let head =
            [BROADCAST_TO_CLIENT, length(&topic)?, length(event)?, length(&meta)?, BINARY_PAYLOAD];
        let bytes = [&head, topic.as_bytes(), event.as_bytes(), meta.as_bytes(), payload].concat();
        Some(Message::binary(bytes))
    }
}

impl Version {
    /// Returns an event of a channel. Its payload is JSON.
    pub(super) fn event(self, topic: &Topic, event: &str, payload: &str) -> Message {
        self.encode([&Value::Null; 2], &format!("{PREFIX}{}", topic.name), event, payload)
    }

    /// Like [`Version::event`], with the `join_ref` and `ref` of a request.
    pub(super) fn encode(
        self,
        references: [&Value; 2],
        topic: &str,
        event: &str,
        payload: &str,
    ) -> Message {
        let tail = if self == Self::Arrays { "]" } else { "}" };
        Message::text([&self.head(references, topic, event), payload, tail].concat())
    }

    /// Returns the event that ends a channel. Unlike after `phx_close`, the client joins again.
    pub(super) fn error(self, join_ref: &Value, topic: &str, reason: &str) -> Message {
        self.encode([join_ref; 2], topic, "phx_error", &json!({ "reason": reason }).to_string())
    }

    /// Returns the event for a changed row, and for the subscriptions with these IDs.
    pub(super) fn change(self, topic: &Topic, ids: &[u64], data: Arc<Payload>) -> Message {
        let topic = format!("{PREFIX}{}", topic.name);
        let head = self.head([&Value::Null; 2], &topic, "postgres_changes");
        let tail = if self == Self::Arrays { "}]" } else { "}}" };
        Message::around(format!(r#"{head}{{"ids":{ids:?},"data":"#), data, tail)
    }

    /// Returns what comes before a message's payload.
    fn head(self, [join_ref, reference]: [&Value; 2], topic: &str, event: &str) -> String {
        let topic = json!(topic);
        match self {
            Self::Arrays => format!(r#"[{join_ref},{reference},{topic},"{event}","#),
            Self::Objects => {
                let references = format!(r#""join_ref":{join_ref},"ref":{reference}"#);
                format!(r#"{{{references},"topic":{topic},"event":"{event}","payload":"#)
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_payload_cannot_add_to_its_message() {
        let push =
            |payload: &str| [b"\x03\x01\x01\x01\x01\x00\x0112te", payload.as_bytes()].concat();

        assert!(Request::parse_binary(&push(r#"{"a":1}"#)).is_some());
        assert!(Request::parse_binary(&push(r#"1,"meta":{"id":"forged"}"#)).is_none());
        assert!(Request::parse_binary(&push("{}")[..9]).is_none());
    }
}
