//! The `[components.NAME]` tables: each component's own options.
//!
//! Components describe their options as plain serde types, which stop at the first mistake. To find
//! all of them, each wrong entry is removed and the rest is read again.

use ennead_components::{ALL, Component, Options};
use ennead_model::Finding;
use ennead_model::suggest::did_you_mean;
use serde::Deserialize as _;
use toml::Spanned;
use toml::de::{DeString, DeTable, DeValue};

use crate::text::{Document, Section, join, one_line};

/// The table that has the options of all components.
const COMPONENTS: &str = "components";

/// Reads the options. The second value is true if all of them are valid.
pub(crate) fn read_options<'t>(document: &Document<'t>, root: &Section<'_, 't>) -> (Options, bool) {
    let Some(DeValue::Table(table)) = root.value(COMPONENTS) else {
        return (Options::default(), root.section(COMPONENTS).is_none());
    };

    let mut table = table.clone();
    let mut is_valid = drop_unknown(document, &mut table);

    // Each error removes at least one entry, so this ends. The limit is a safeguard.
    for _ in 0..1000 {
        let spanned = Spanned::new(0..0, table.clone());
        let error = match Options::deserialize(toml::Deserializer::from(spanned)) {
            Ok(options) => return (options, is_valid),
            Err(error) => error,
        };

        is_valid = false;
        let span = error.span().unwrap_or(0..0);
        let path = document.places().path_at(span.start).unwrap_or(COMPONENTS).to_owned();
        document.note(options_finding(&path, error.message()));
        if !remove_at(&mut table, span.start) {
            break;
        }
    }
    (Options::default(), false)
}

/// Removes the tables of components that do not exist, with a finding for each. Returns true if
/// there were none.
fn drop_unknown(document: &Document<'_>, table: &mut DeTable<'_>) -> bool {
    let exists = |name: &str| ALL.iter().any(|component| component.name.as_str() == name);
    let before = table.len();
    for key in table.keys() {
        let name: &str = key.get_ref();
        if !exists(name) {
            document.note(unknown_component(join(COMPONENTS, name), name));
        }
    }

    keep(table, |key, _| exists(key.get_ref()));
    table.len() == before
}

/// Returns the finding for a component that does not exist.
pub(crate) fn unknown_component(place: String, name: &str) -> Finding {
    let names = ALL.iter().map(|component: &&Component| component.name.as_str());
    Finding::error("unknown-component", place, format!("there is no component {name:?}"))
        .hint(did_you_mean(name, "components", names))
}

/// Keeps the entries for which the test is true.
fn keep<'t>(
    table: &mut DeTable<'t>,
    test: impl Fn(&Spanned<DeString<'t>>, &Spanned<DeValue<'t>>) -> bool,
) {
    let entries = std::mem::take(table);
    *table = entries.into_iter().filter(|(key, value)| test(key, value)).collect();
}

/// Removes the innermost entry that contains this byte. Returns false if there is none. Removes a
/// whole list instead of a single item, because a missing item could cause another error.
fn remove_at(table: &mut DeTable<'_>, offset: usize) -> bool {
    for (_, value) in &mut *table {
        if let DeValue::Table(inner) = value.get_mut()
            && remove_at(inner, offset)
        {
            return true;
        }
    }

    let before = table.len();
    keep(table, |key, value| !key.span().contains(&offset) && !value.span().contains(&offset));
    table.len() < before
}

/// Turns serde's message into a finding. Values are left out: one may be a misplaced secret.
fn options_finding(path: &str, message: &str) -> Finding {
    let message = one_line(message);
    let mut quoted = message.split('`').skip(1).step_by(2);
    let unknown = quoted.next().unwrap_or_default();

    if message.starts_with("unknown field") {
        let hint = did_you_mean(unknown, "keys here", quoted);
        return Finding::error("unknown-key", path, "unknown key").hint(hint);
    }
    if message.starts_with("unknown variant") {
        return Finding::error("bad-value", path, format!("{unknown:?} is not possible here"))
            .hint(did_you_mean(unknown, "possible", quoted));
    }

    if let Some((found, expected)) =
        message.strip_prefix("invalid type: ").and_then(|rest| rest.rsplit_once(", expected "))
    {
        let found = found.split(['"', '`']).next().unwrap_or_default().trim();
        let (expected, found) = (plain_type(expected), plain_type(found));
        let message = format!("has the wrong type: expected {expected}, found {found}");
        return Finding::error("wrong-type", path, message);
    }

    if message.starts_with("invalid value: integer") {
        return Finding::error("wrong-type", path, "is a whole number out of range");
    }
    if let Some(rest) = message.strip_prefix("missing field ") {
        let message = format!("{} is missing", rest.replace('`', "\""));
        return Finding::error("missing-key", path, message);
    }
    Finding::error("bad-value", path, message.chars().take(200).collect::<String>())
}

/// Translates serde's name of a type.
fn plain_type(name: &str) -> &str {
    match name {
        "string" | "a string" | "str" | "borrowed string" => "a string",
        "integer" | "u8" | "u16" | "u32" | "u64" | "usize" | "i64" => "a whole number",
        "floating point" | "f64" => "a number with a fraction",
        "boolean" | "a boolean" => "true or false",
        "sequence" | "a sequence" => "a list",
        "map" | "a map" => "a table",
        other if other.starts_with("struct ") => "a table",
        other => other,
    }
}
