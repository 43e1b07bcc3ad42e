//! Describes the options of components, from the schema that `schemars` derives for their structs.

use ennead_components::{ALL, Options};
use schemars::generate::SchemaSettings;
use serde_json::Value;

use super::{ANY, Key, Table};

/// The words with which a doc comment begins its last part.
const EFFECT: &str = " Effect of a change";

/// Returns a table for each component, and for each struct in its options.
pub(super) fn tables() -> Vec<Table> {
    // In a schema for serializing, `required` lists all fields, in the order of their struct. The
    // feature `preserve_order` would keep that order too, but change the audit log's hashes.
    let settings = SchemaSettings::default().for_serialize().with(|it| it.inline_subschemas = true);
    let schema = settings.into_generator().into_root_schema_for::<Options>().to_value();

    let mut tables = Vec::new();
    for name in ALL.iter().map(|component| component.name.as_str()) {
        let about = format!("Options of the component `{name}`.");
        let table = Table { path: format!("components.{name}"), about, keys: Vec::new() };
        tables.extend(of_struct(&schema["properties"][name], table, ""));
    }
    tables
}

/// Fills a table with the fields of a struct, and returns it with the tables inside it. `effect`
/// applies to fields whose comments name no effect.
fn of_struct(schema: &Value, mut table: Table, effect: &str) -> Vec<Table> {
    let mut fields: Vec<_> = schema["properties"].as_object().into_iter().flatten().collect();
    let order = schema["required"].as_array();
    fields.sort_by_key(|(name, _)| order?.iter().position(|it| it == *name));

    let mut inner = Vec::new();
    for (name, field) in fields {
        let comment = field["description"].as_str().unwrap_or_default();
        let comment = comment.replace('\n', " ").replace("[`", "`").replace("`]", "`");
        let (about, effect) = match comment.split_once(EFFECT) {
            Some((about, rest)) => (about, rest.trim_start_matches([':', ' '])),
            None => (comment.as_str(), effect),
        };

        let (nested, path) = match &field["additionalProperties"] {
            item if item.is_object() => (item, format!("{}.{name}.{ANY}", table.path)),
            _ => (field, format!("{}.{name}", table.path)),
        };
        if nested["properties"].is_object() {
            let table = Table { path, about: about.to_owned(), keys: Vec::new() };
            inner.extend(of_struct(nested, table, effect));
            continue;
        }

        let is_option = field["type"][1] == "null";
        let default = match field.get("default") {
            None if !is_option => "required".to_owned(),
            None | Some(Value::Null) => "none".to_owned(),
            Some(value) => value.to_string(),
        };
        let [name, about, effect] = [name.as_str(), about, effect].map(str::to_owned);
        table.keys.push(Key { name, kind: kind(field), default, about, effect });
    }

    inner.insert(0, table);
    inner
}

/// Returns the type of a schema in the words of `keys.txt`.
fn kind(schema: &Value) -> String {
    if let Some(choices) = schema["oneOf"].as_array() {
        let names: Vec<String> = choices.iter().map(|choice| choice["const"].to_string()).collect();
        return names.join(", ");
    }

    let item = &schema["additionalProperties"];
    // An `Option` has a list of types, whose second is `null`.
    match schema["type"].get(0).unwrap_or(&schema["type"]).as_str() {
        Some("array") => kind(&schema["items"]) + "s",
        Some("object") if item["type"] == "array" => "table of lists".to_owned(),
        Some("object") if item.is_object() => format!("table of {}s", kind(item)),
        Some("object") => "table".to_owned(),
        Some(plain) => plain.to_owned(),
        None => panic!("the reference has no word for the type of {schema}"),
    }
}
