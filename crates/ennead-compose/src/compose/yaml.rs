//! Reads YAML with Compose's tags `!reset` and `!override`, and merges files by its rules.

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_json::{Map, Value, json};
use serde_saphyr::{NonFiniteFloatPolicy, Spanned, Tagged, UserMessageFormatter};

/// One document of a file.
pub(super) struct Layer {
    pub(super) value: Value,
    /// The paths of keys whose values from earlier files are discarded.
    pub(super) cleared: Vec<Vec<String>>,
}

/// A value whose tags are maps with one key: `{ "!reset": VALUE }`. A number is such a map too,
/// with its place in the text: the parser has lost the spelling of `01067` and `1.10`.
struct Node(Value);

const NUMBER: &str = "!number";

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Spanned { value: Parsed(value), defined, .. } = Spanned::deserialize(deserializer)?;
        let place = || [defined.span().byte_offset(), defined.span().byte_len()];
        Ok(Self(if value.is_number() { json!({ NUMBER: place() }) } else { value }))
    }
}

struct Parsed(Value);

impl<'de> Deserialize<'de> for Parsed {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NodeVisitor).map(Self)
    }
}

struct NodeVisitor;

macro_rules! as_number {
    ($($method:ident: $type:ty),*) => {
        $(fn $method<E>(self, _: $type) -> Result<Value, E> {
            Ok(0.into())
        })*
    };
}

impl<'de> Visitor<'de> for NodeVisitor {
    type Value = Value;

    as_number!(visit_i64: i64, visit_u64: u64, visit_i128: i128, visit_u128: u128, visit_f64: f64);

    /// Compose reads booleans as text, or accepts text for them.
    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.to_string().into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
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

/// Reads the documents of a file. Their scalars are all text or null. The error quotes no line,
/// because it may be secret.
pub(super) fn read(text: &str) -> Result<Vec<Layer>, String> {
    // Web pages indent with these. To YAML they begin a name, which moves its line up a level.
    if let Some(at) = text.lines().position(|it| it.trim_start_matches(' ').starts_with('\u{a0}')) {
        return Err(format!("line {} is indented with a no-break space: use spaces", at + 1));
    }

    let options = serde_saphyr::options! {
        strict_booleans: true,
        with_snippet: false,
        non_finite_float_policy: NonFiniteFloatPolicy::PassThrough,
        // The limits of depth and size remain. Many services often share a few anchors.
        budget: serde_saphyr::budget! { enforce_alias_anchor_ratio: false },
    };
    let documents: Vec<Node> = serde_saphyr::from_str_multiple_with_options(text, options)
        .map_err(|error| {
            let why = error.render_with_formatter(&UserMessageFormatter);
            why.lines().next().unwrap_or_default().to_owned()
        })?;

    let mut layers = Vec::new();
    for Node(mut value) in documents.into_iter().filter(|document| !document.0.is_null()) {
        let mut cleared = Vec::new();
        spell(&mut value, text);
        untag(&mut value, &[], &mut cleared);
        if !value.is_object() {
            return Err("it must have keys such as `services:`".to_owned());
        }
        layers.push(Layer { value, cleared });
    }
    Ok(layers)
}

/// Replaces each number with its text.
fn spell(value: &mut Value, text: &str) {
    if let Ok([start, length]) = <[usize; 2]>::deserialize(&value[NUMBER]) {
        *value = text.get(start..start + length).into();
    }
    match value {
        Value::Array(items) => items.iter_mut().for_each(|item| spell(item, text)),
        Value::Object(map) => map.values_mut().for_each(|item| spell(item, text)),
        _ => {}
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
