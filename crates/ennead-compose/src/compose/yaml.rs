//! Reads YAML with Compose's tags `!reset` and `!override`, and merges files by its rules.

use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value, json};
use serde_saphyr::{NonFiniteFloatPolicy, Tagged};

/// One file.
pub(super) struct Layer {
    pub(super) value: Value,
    /// The paths of keys whose values from earlier files are discarded.
    pub(super) cleared: Vec<Vec<String>>,
}

/// A value whose tags are maps with one key: `{ "!reset": VALUE }`.
struct Node(Value);

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor).map(Self)
    }
}

struct NodeVisitor;

/// Such a number is really a key or a hash, like `123e4567`, and the parser has lost its spelling.
/// The parser appends the line.
const TOO_LARGE: &str = "a value reads as a number that is too large; put quotes around it";

/// Compose reads numbers and booleans as text, or accepts text for them.
macro_rules! as_text {
    ($($method:ident: $type:ty),*) => {
        $(fn $method<E>(self, value: $type) -> Result<Value, E> {
            Ok(value.to_string().into())
        })*
    };
}

impl<'de> Visitor<'de> for NodeVisitor {
    type Value = Value;

    as_text!(visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_str: &str);

    fn visit_f64<E: Error>(self, value: f64) -> Result<Value, E> {
        if value.is_finite() { Ok(value.to_string().into()) } else { Err(E::custom(TOO_LARGE)) }
    }

    fn visit_i128<E: Error>(self, _: i128) -> Result<Value, E> {
        Err(E::custom(TOO_LARGE))
    }

    fn visit_u128<E: Error>(self, _: u128) -> Result<Value, E> {
        Err(E::custom(TOO_LARGE))
    }

    fn expecting(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        std::iter::from_fn(|| items.next_element::<Node>().transpose())
            .map(|item| item.map(|node| node.0))
            .collect()
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let mut map = Map::new();
        while let Some((key, Tagged(Node(value), tag))) =
            entries.next_entry::<String, Tagged<Node>>()?
        {
            let tag = tag.filter(|tag| tag == "!reset" || tag == "!override");
            map.insert(key, if let Some(tag) = tag { json!({ tag: value }) } else { value });
        }
        Ok(map.into())
    }
}

/// Reads a file. Its scalars are all text or null. The error quotes no line, because it may be
/// secret.
pub(super) fn read(text: &str) -> Result<Layer, String> {
    let options = serde_saphyr::options! {
        strict_booleans: true,
        with_snippet: false,
        non_finite_float_policy: NonFiniteFloatPolicy::PassThrough,
    };
    let Node(mut value) = serde_saphyr::from_str_with_options(text, options)
        .map_err(|error| error.to_string().lines().next().unwrap_or_default().to_owned())?;

    let mut cleared = Vec::new();
    untag(&mut value, &[], &mut cleared);
    if value.is_object() {
        Ok(Layer { value, cleared })
    } else {
        Err("it must be a mapping".to_owned())
    }
}

fn untag(value: &mut Value, above: &[String], cleared: &mut Vec<Vec<String>>) {
    let Some(map) = value.as_object_mut() else { return };
    map.retain(|key, value| {
        let path = [above, std::slice::from_ref(key)].concat();
        let is_reset = value.get("!reset").is_some();
        let replacement = value.get_mut("!override").map(Value::take);
        cleared.extend((is_reset || replacement.is_some()).then(|| path.clone()));
        if let Some(replacement) = replacement {
            *value = replacement;
        }

        untag(value, &path, cleared);
        !is_reset
    });
}

pub(super) fn clear(value: &mut Value, path: &[String]) {
    let Some((last, above)) = path.split_last() else { return };
    let parent = above.iter().try_fold(value, |value, key| value.get_mut(key));
    if let Some(map) = parent.and_then(Value::as_object_mut) {
        map.remove(last);
    }
}

/// Merges the value of `key` in a later file into that of an earlier one. Both must be in the long
/// form.
pub(super) fn merge(earlier: &mut Value, later: Value, key: &str) {
    match (earlier, later) {
        (Value::Object(earlier), Value::Object(later)) => {
            for (key, value) in later {
                merge(earlier.entry(&key).or_insert(Value::Null), value, &key);
            }
        }
        (Value::Array(earlier), Value::Array(later))
            if !["command", "entrypoint", "test", "pieces"].contains(&key) =>
        {
            for item in later {
                let is_same = |old: &&mut Value| {
                    **old == item || key == "volumes" && old["target"] == item["target"]
                };
                match earlier.iter_mut().find(is_same) {
                    Some(old) => *old = item,
                    None => earlier.push(item),
                }
            }
        }
        (Value::Object(_), Value::Null) => {}
        (earlier, later) => *earlier = later,
    }
}
