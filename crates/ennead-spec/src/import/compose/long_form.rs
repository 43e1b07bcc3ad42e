//! Writes the short forms of a service's keys in their long form, with paths relative to the first file.

use camino::Utf8Path;
use serde_json::{Map, Value, json};

use super::template::{plain, shown};
use crate::import::joined;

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

/// `folder` is the one that the service's paths are relative to.
pub(super) fn expand(service: &mut Value, folder: &Utf8Path) {
    let mut change = |pointer: &str, convert: &dyn Fn(&Value) -> Value| {
        if let Some(value) = service.pointer_mut(pointer).filter(|value| !value.is_null()) {
            *value = convert(value);
        }
    };
    let path = |value: &Value| Value::from(joined(folder, &shown(text(value))).as_str());
    change("/build", &|build| under("context", build));
    change("/build/context", &|context| {
        if is_remote(text(context)) { context.clone() } else { path(context) }
    });
    change("/extends", &|extends| under("service", extends));
    for pointer in
        ["/environment", "/labels", "/deploy/labels", "/build/args", "/depends_on", "/networks"]
    {
        change(pointer, &pairs);
    }
    for pointer in ["/command", "/entrypoint"] {
        change(pointer, &|command| match command.as_str() {
            Some(line) => json!(shlex::split(line).unwrap_or_else(|| vec![line.to_owned()])),
            None => command.clone(),
        });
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
    change("/ports", &|list| items(list).iter().flat_map(ports).collect());
    change("/volumes", &|list| items(list).iter().map(|item| volume(item, folder)).collect());
}

pub(super) fn is_remote(context: &str) -> bool {
    context.contains("://") || context.starts_with("git@")
}

/// Returns a map as it is, and another value as a map with this key.
pub(super) fn under(key: &str, value: &Value) -> Value {
    if value.is_object() { value.clone() } else { json!({ key: value }) }
}

fn pairs(value: &Value) -> Value {
    let Some(lines) = value.as_array() else { return value.clone() };
    let pair = |line| match text(line).split_once('=') {
        Some((name, value)) => (shown(name), value.into()),
        None => (shown(text(line)), Value::Null),
    };
    lines.iter().map(pair).collect::<Map<_, _>>().into()
}

/// Of a range, returns both ends.
fn ports(port: &Value) -> Vec<Value> {
    let field = |key: &str| plain(text(&port[key]));
    let line = if let Some(line) = port.as_str() {
        plain(line)
    } else {
        let [address, published, target, protocol] =
            ["host_ip", "published", "target", "protocol"].map(field);
        format!("{address}:{published}:{target}/{protocol}")
    };
    let (line, protocol) = line.split_once('/').unwrap_or((&line, ""));
    let protocol = if protocol.is_empty() { "tcp" } else { protocol };
    let mut parts = line.rsplitn(3, ':');
    let [targets, published, address] = [(); 3].map(|()| parts.next().unwrap_or_default());
    let address = address.trim_matches(['[', ']']);
    let port = |(target, published): (&str, &str)| json!({ "target": target, "published": published, "host_ip": address, "protocol": protocol });
    targets.split('-').zip(published.split('-').cycle()).map(port).collect()
}

fn volume(volume: &Value, folder: &Utf8Path) -> Value {
    let [kind, source, target] = if let Some(line) = volume.as_str() {
        let line = shown(line);
        let (source, rest) = line.split_once(':').unwrap_or(("", &line));
        let kind = if source.starts_with(['.', '/', '~', '$']) { "bind" } else { "volume" };
        [kind, source, rest.split(':').next().unwrap_or(rest)].map(str::to_owned)
    } else {
        ["type", "source", "target"].map(|key| shown(text(&volume[key])))
    };
    let source = if kind == "bind" { joined(folder, &source).into_string() } else { source };
    json!({ "type": kind, "source": source, "target": joined("/".into(), &target).as_str() })
}
