//! Writes the short forms of a service's keys in their long form, with paths relative to the first
//! file.

use camino::Utf8Path;
use serde_json::{Map, Value, json};

use crate::joined;

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns the items of a list, or a single value as the only one.
pub(super) fn items(value: &Value) -> &[Value] {
    match value {
        Value::Array(items) => items,
        Value::Null => &[],
        single => std::slice::from_ref(single),
    }
}

pub(super) fn entries(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// Rewrites a service in the long form. Its paths are relative to `dir`.
pub(super) fn expand(service: &mut Value, dir: &Utf8Path) {
    let mut change = |pointer: &str, convert: &dyn Fn(&Value) -> Value| {
        if let Some(value) = service.pointer_mut(pointer).filter(|value| !value.is_null()) {
            *value = convert(value);
        }
    };
    let path = |value: &Value| Value::from(joined(dir, text(value)).as_str());

    change("/build", &|build| under("context", build));
    change("/build/context", &|context| {
        if is_remote(text(context)) { context.clone() } else { path(context) }
    });
    change("/extends", &|extends| under("service", extends));
    for pointer in ["/labels", "/deploy/labels", "/depends_on", "/networks"] {
        change(pointer, &pairs);
    }

    change("/env_file", &|files| {
        let file = |file| {
            let mut file = under("path", file);
            file["path"] = path(&file["path"]);
            file
        };
        items(files).iter().map(file).collect()
    });
    for pointer in ["/configs", "/secrets"] {
        change(pointer, &|list| items(list).iter().map(|item| under("source", item)).collect());
    }
    change("/ports", &|list| items(list).iter().map(port).collect());
    change("/volumes", &|list| items(list).iter().map(|item| volume(item, dir)).collect());
}

pub(super) fn is_remote(context: &str) -> bool {
    context.contains("://") || context.starts_with("git@")
}

/// Returns a map as it is, and another value as a map with this key.
pub(super) fn under(key: &str, value: &Value) -> Value {
    if value.is_object() { value.clone() } else { json!({ key: value }) }
}

pub(super) fn pairs(value: &Value) -> Value {
    let Some(lines) = value.as_array() else { return value.clone() };
    let pair = |line| match text(line).split_once('=') {
        Some((name, value)) => (name.to_owned(), value.into()),
        None => (text(line).to_owned(), Value::Null),
    };
    lines.iter().map(pair).collect::<Map<_, _>>().into()
}

fn port(port: &Value) -> Value {
    let (target, protocol) = match port.as_str().and_then(|line| line.rsplit(':').next()) {
        Some(end) => end.split_once('/').unwrap_or((end, "tcp")),
        None => (text(&port["target"]), port["protocol"].as_str().unwrap_or("tcp")),
    };
    let published = port
        .as_str()
        .map_or(text(&port["published"]), |line| line.rsplit(':').nth(1).unwrap_or_default());
    json!({ "target": target, "published": published, "protocol": protocol })
}

fn volume(volume: &Value, dir: &Utf8Path) -> Value {
    let mut volume = volume.clone();
    if !volume.is_object() {
        let (source, rest) = text(&volume).split_once(':').unwrap_or(("", text(&volume)));
        let (target, modes) = rest.split_once(':').unwrap_or((rest, ""));
        let kind = if source.starts_with(['.', '/', '~', '$']) { "bind" } else { "volume" };
        let read_only = modes.split(',').any(|mode| mode == "ro").to_string();
        volume =
            json!({ "type": kind, "source": source, "target": target, "read_only": read_only });
    }

    if volume["type"] == "bind" {
        volume["source"] = joined(dir, text(&volume["source"])).as_str().into();
    }
    volume["target"] = joined("/".into(), text(&volume["target"])).as_str().into();
    volume
}
