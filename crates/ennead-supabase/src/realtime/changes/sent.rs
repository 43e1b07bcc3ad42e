//! Broadcasts that the database has sent.

use serde::Deserialize;
use serde_json::value::RawValue;

use crate::realtime::protocol::{Broadcast, Topic};

/// A row of `realtime.messages`.
#[derive(Deserialize)]
struct Sent<'r> {
    id: String,
    topic: String,
    event: String,
    private: Option<bool>,
    #[serde(borrow)]
    payload: &'r RawValue,
    /// Like `\xdeadbeef`.
    binary_payload: Option<String>,
}

/// Reads such a row from its JSON. `None` if it is malformed: anyone in the database can emit
/// anything.
pub(super) fn parse(row: &[u8]) -> Option<(Topic, Broadcast)> {
    let Sent { id, topic, event, private, payload, binary_payload } =
        serde_json::from_slice(row).ok()?;

    let broadcast = match binary_payload {
        Some(text) => Broadcast::Binary { event, payload: parse_bytea(&text)?, id: Some(id) },
        None => Broadcast::json(&event, payload, Some(&id))?,
    };
    Some((Topic { name: topic, is_private: private == Some(true) }, broadcast))
}

fn parse_bytea(text: &str) -> Option<Vec<u8>> {
    let digits = text.strip_prefix(r"\x")?;
    let byte = |start: usize| u8::from_str_radix(digits.get(start..start + 2)?, 16).ok();
    (0..digits.len()).step_by(2).map(byte).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::realtime::protocol::Version;

    #[test]
    fn fuzz_rows() {
        let seeds = [
            r#"{"id":"1","topic":"a","event":"e","private":true,"payload":{"a":[1]}}"#,
            r#"{"id":"1","topic":"a","event":"e","payload":null,"binary_payload":"\\xdeadbeef"}"#,
        ];
        assert!(seeds.iter().all(|seed| parse(seed.as_bytes()).is_some()));

        crate::fuzz::run(&seeds, 64 << 10, |row| {
            if let Some((topic, broadcast)) = parse(row) {
                broadcast.encode(Version::Arrays, &topic);
            }
        });
    }
}
