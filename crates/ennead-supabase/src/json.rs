//! Reads a stranger's JSON whose shape is not known.
//!
//! Never deserialize that as a [`Value`]. It parses the text under the key
//! `$serde_json::private::RawValue` again, each time with a new limit for depth, until the stack
//! overflows. For the same reason, do not pass a stranger's [`RawValue`] to `json!`.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;
use serde_json::{Map, Value};

/// An object in which no key is special, so it has at most 128 levels. It may need a hundred times
/// the memory of its text, so limit that first.
pub(crate) struct Object(pub(crate) Map<String, Value>);

struct Member(Value);

struct MemberVisitor;

/// Reads a field that should be a text, a number or null. Any array or object becomes `[]`.
pub(crate) fn scalar<'de, D: Deserializer<'de>>(input: D) -> Result<Value, D::Error> {
    let text = <&RawValue>::deserialize(input)?.get();
    if text.starts_with(['[', '{']) {
        return Ok(Value::Array(Vec::new()));
    }
    serde_json::from_str(text).map_err(Error::custom)
}

impl<'de> Deserialize<'de> for Object {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        let members = BTreeMap::<String, Member>::deserialize(input)?;
        Ok(Self(members.into_iter().map(|(key, Member(value))| (key, value)).collect()))
    }
}

impl<'de> Deserialize<'de> for Member {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        input.deserialize_any(MemberVisitor).map(Self)
    }
}

impl<'de> Visitor<'de> for MemberVisitor {
    type Value = Value;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("any JSON")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_i64<E>(self, value: i64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_u64<E>(self, value: u64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_str<E>(self, value: &str) -> Result<Value, E> {
        Ok(value.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Value, A::Error> {
        let items = Vec::<Member>::deserialize(SeqAccessDeserializer::new(items))?;
        Ok(items.into_iter().map(|Member(value)| value).collect())
    }

    fn visit_map<A: MapAccess<'de>>(self, members: A) -> Result<Value, A::Error> {
        Ok(Object::deserialize(MapAccessDeserializer::new(members))?.0.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_keeps_every_kind_of_value() {
        let text = r#"{"a":[null,true,-1,18446744073709551615,0.5,"\n",{"b":[]}]}"#;
        let Object(members) = serde_json::from_str(text).unwrap();
        assert_eq!(Value::Object(members).to_string(), text);
    }
}
