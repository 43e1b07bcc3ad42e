//! Writes `docs/reference/ennead.schema.json`, in draft 7 of JSON Schema, which all editors read.

use ennead_components::ALL;
use ennead_model::Catalogue;
use serde_json::{Value, json};

use super::page::meaning;
use super::{ANY, Key, Table};

pub(super) fn schema(tables: &[Table]) -> String {
    let mut root = closed_table();
    root["$schema"] = json!("http://json-schema.org/draft-07/schema#");
    root["title"] = json!("The spec of an ennead platform");

    for table in tables {
        let mut schema = &mut root;
        for part in table.path.split('.').filter(|part| !part.is_empty()) {
            schema = match part {
                ANY => &mut schema["additionalProperties"],
                name => &mut schema["properties"][name],
            };
            if !schema.is_object() {
                *schema = closed_table();
            }
        }

        schema["description"] = json!(table.about);
        for key in &table.keys {
            schema["properties"][&key.name] = of_key(key);
        }

        let required = table.keys.iter().filter(|key| key.default == "required");
        let required: Vec<&str> = required.map(|key| key.name.as_str()).collect();
        if !required.is_empty() {
            schema["required"] = json!(required);
        }
    }

    serde_json::to_string_pretty(&root).unwrap() + "\n"
}

fn closed_table() -> Value {
    json!({ "type": "object", "additionalProperties": false })
}

fn of_key(key: &Key) -> Value {
    let list = |items: Value| json!({ "type": "array", "items": items });
    let table = |kind: &str| json!({ "type": "object", "additionalProperties": { "type": kind } });
    let components: Vec<&str> = ALL.iter().map(|component| component.name.as_str()).collect();
    let locations: Vec<&str> =
        Catalogue::embedded().locations.iter().map(|location| location.name.as_str()).collect();

    let mut schema = match key.kind.as_str() {
        "string" | "boolean" | "number" => json!({ "type": key.kind }),
        "integer" => json!({ "type": "integer", "minimum": 0 }),
        "strings" => list(json!({ "type": "string" })),
        "integers" => list(json!({ "type": "integer" })),
        "components" => list(json!({ "enum": components })),
        "location" => json!({ "enum": locations }),
        "string or strings" => {
            json!({ "type": ["string", "array"], "items": { "type": "string" } })
        }
        "boolean or string" => json!({ "type": ["boolean", "string"] }),
        r#"integer or "workers""# => {
            json!({ "anyOf": [{ "type": "integer", "minimum": 0 }, { "const": "workers" }] })
        }
        "table" => json!({ "type": "object" }),
        "table of strings" => table("string"),
        "table of lists" => table("array"),
        "table of integers" => table("integer"),
        choices => {
            json!({ "enum": serde_json::from_str::<Value>(&format!("[{choices}]")).unwrap() })
        }
    };

    schema["description"] = json!(meaning(key));
    if let Some(default) = key.default_value() {
        schema["default"] = json!(default);
    }
    schema
}
