//! A service of a Compose file: the keys that mean something here, and the names of the others.

use std::collections::BTreeMap;

use docker_compose_types::{
    BuildArgs, BuildStep, Command, DependsOnOptions, Entrypoint, Environment, HealthcheckTest,
    Labels, Ports, StringOrList, Volumes,
};
use serde_json::{Map, Value, json};

use super::variables::interpolate;

/// The keys that are converted. The library refuses keys that it does not know, so it gets only these.
const READ: &str = "image build.context build.dockerfile build.target build.args command entrypoint environment env_file ports \
    expose volumes depends_on profiles mem_limit healthcheck.test deploy.replicas deploy.resources.limits.memory \
    deploy.resources.limits.cpus labels";

/// Names, each with or without a value.
type Pairs = BTreeMap<String, Option<String>>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Application,
    Database,
    Cache,
    Proxy,
    /// Another server that keeps files.
    Store,
}

pub(super) struct Service {
    pub(super) name: String,
    pub(super) read: docker_compose_types::Service,
    /// Paths of keys, such as `build.ssh`.
    pub(super) left_out: Vec<String>,
}

/// Removes the keys that are not in [`READ`], and notes their paths.
fn prune(map: &mut Map<String, Value>, above: &str, left_out: &mut Vec<String>) {
    map.retain(|key, value| {
        let path = format!("{above}{key}");
        let is_parent = READ.split_whitespace().any(|it| it.starts_with(&format!("{path}.")));
        if let Some(inner) = value.as_object_mut().filter(|_| is_parent) {
            prune(inner, &format!("{path}."), left_out);
        }
        let is_read = is_parent || READ.split_whitespace().any(|it| it == path);
        left_out.extend((!is_read && !key.starts_with("x-")).then_some(path));
        is_read
    });
}

/// Writes the forms that Compose allows in the one that the library expects.
fn normalize(service: &mut Value) {
    let text = |value: &mut Value| {
        if value.is_number() || value.is_boolean() {
            *value = value.to_string().into();
        }
    };
    for (list, key) in
        [("/ports", "target"), ("/expose", ""), ("/env_file", "path"), ("/command", "")]
    {
        for item in service.pointer_mut(list).and_then(Value::as_array_mut).into_iter().flatten() {
            let address = item.get("host_ip").and_then(Value::as_str).map(str::to_owned);
            *item = item.get(key).unwrap_or(item).clone();
            text(item);
            if let Some(address) = address {
                *item = format!("{address}::{}", item.as_str().unwrap_or_default()).into();
            }
        }
    }
    for map in ["/build/args", "/labels", "/deploy/resources/limits"] {
        let values = service.pointer_mut(map).and_then(Value::as_object_mut);
        values.into_iter().flat_map(|it| it.values_mut()).for_each(|it| {
            *it = if it.is_null() { json!("") } else { it.take() };
            text(it);
        });
    }
    service.pointer_mut("/mem_limit").into_iter().for_each(text);
    if let Some(build) = service.pointer_mut("/build").and_then(Value::as_object_mut) {
        build.entry("context").or_insert(json!("."));
    }
}

fn pairs(lines: &[String]) -> Pairs {
    let pair = |line: &String| match line.split_once('=') {
        Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
        None => (line.clone(), None),
    };
    lines.iter().map(pair).collect()
}

fn join(words: &[String]) -> String {
    shlex::try_join(words.iter().map(String::as_str)).unwrap_or_default()
}

impl Service {
    pub(super) fn new(name: &str, value: &Value) -> Result<Self, String> {
        let (mut map, mut left_out) = (value.as_object().cloned().unwrap_or_default(), Vec::new());
        prune(&mut map, "", &mut left_out);
        let mut value = Value::Object(map);
        normalize(&mut value);
        let read = serde_json::from_value(value)
            .map_err(|error| format!("the service {name} cannot be read: {error}"))?;
        Ok(Self { name: name.to_owned(), read, left_out })
    }

    /// Returns the name of its image, without registry and tag; empty if it is built.
    pub(super) fn program(&self) -> &str {
        let image = if self.read.build_.is_some() { "" } else { self.read.image() };
        image.rsplit('/').next().and_then(|it| it.split([':', '@']).next()).unwrap_or_default()
    }

    pub(super) fn kind(&self) -> Kind {
        match self.program() {
            "postgres" | "postgresql" | "postgis" | "pgvector" => Kind::Database,
            "redis" | "valkey" | "redis-stack-server" | "keydb" => Kind::Cache,
            "nginx" | "traefik" | "caddy" | "haproxy" | "nginx-proxy" | "acme-companion"
            | "certbot" | "pgbouncer" => Kind::Proxy,
            "mysql" | "mariadb" | "mongo" | "minio" | "rabbitmq" | "elasticsearch"
            | "opensearch" | "timescaledb" => Kind::Store,
            _ => Kind::Application,
        }
    }

    /// Returns the context, Dockerfile, stage and arguments of its build.
    pub(super) fn build(&self) -> Option<(&str, [Option<&str>; 2], Pairs)> {
        Some(match self.read.build_.as_ref()? {
            BuildStep::Simple(context) => (context, [None; 2], BTreeMap::new()),
            BuildStep::Advanced(build) => {
                let args = match &build.args {
                    Some(BuildArgs::KvPair(args)) => {
                        args.iter().map(|(name, it)| (name.clone(), Some(it.clone()))).collect()
                    }
                    Some(BuildArgs::List(lines)) => pairs(lines),
                    Some(BuildArgs::Simple(line)) => pairs(std::slice::from_ref(line)),
                    None => BTreeMap::new(),
                };
                (&build.context, [build.dockerfile.as_deref(), build.target.as_deref()], args)
            }
        })
    }

    /// Returns its entry point and command, as one line for a shell.
    pub(super) fn command(&self) -> Option<String> {
        let entrypoint = self.read.entrypoint.as_ref().map(|it| match it {
            Entrypoint::Simple(line) => line.clone(),
            Entrypoint::List(words) => join(words),
        });
        let command = self.read.command.as_ref().map(|it| match it {
            Command::Simple(line) => line.trim().to_owned(),
            Command::Args(words) => join(words),
        });
        let line =
            entrypoint.into_iter().chain(command).collect::<Vec<_>>().join(" ").replace("$$", "$");
        (!line.is_empty()).then_some(line)
    }

    /// A variable without a value comes from the environment of `docker compose`.
    pub(super) fn environment(&self) -> Pairs {
        match &self.read.environment {
            Environment::List(lines) => pairs(lines),
            Environment::KvPair(map) => map
                .iter()
                .map(|(name, it)| (name.clone(), it.as_ref().map(ToString::to_string)))
                .collect(),
        }
    }

    pub(super) fn env_files(&self) -> &[String] {
        match &self.read.env_file {
            Some(StringOrList::Simple(path)) => std::slice::from_ref(path),
            Some(StringOrList::List(paths)) => paths,
            None => &[],
        }
    }

    pub(super) fn labels(&self) -> Pairs {
        match &self.read.labels {
            Labels::List(lines) => pairs(lines),
            Labels::Map(map) => {
                map.iter().map(|(name, it)| (name.clone(), Some(it.clone()))).collect()
            }
        }
    }

    /// Returns the container's side of its published ports.
    pub(super) fn published(&self) -> Vec<u16> {
        let Ports::Short(ports) = &self.read.ports else { return Vec::new() };
        let ports = ports.iter().map(|it| interpolate(it, |_| String::new()));
        ports
            .filter_map(|it| it.rsplit(':').next()?.trim_end_matches("/tcp").parse().ok())
            .collect()
    }

    /// Returns whether a port is open to other machines; `None` if none is published.
    pub(super) fn is_open(&self) -> Option<bool> {
        let Ports::Short(ports) = &self.read.ports else { return None };
        ports
            .first()
            .map(|_| ports.iter().any(|it| !it.starts_with("127.") && !it.starts_with("[::1]")))
    }

    /// Returns the port and path that its health check requests.
    pub(super) fn health(&self) -> Option<(u16, String)> {
        let line = match self.read.healthcheck.as_ref()?.test.as_ref()? {
            HealthcheckTest::Single(line) => line.clone(),
            HealthcheckTest::Multiple(words) => words.join(" "),
        };
        let url = line.split("http://").nth(1)?.split([' ', '\'', '"']).next()?;
        let (host, path) = url.split_once('/').unwrap_or((url, ""));
        Some((host.split_once(':').map_or(Some(80), |it| it.1.parse().ok())?, format!("/{path}")))
    }

    /// Returns the source and target of each volume.
    pub(super) fn volumes(&self) -> impl Iterator<Item = (&str, &str)> {
        self.read.volumes.iter().map(|volume| match volume {
            Volumes::Simple(text) => text
                .split_once(':')
                .map_or(("", text.as_str()), |it| (it.0, it.1.split(':').next().unwrap_or(it.1))),
            Volumes::Advanced(volume) => {
                (volume.source.as_deref().unwrap_or_default(), volume.target.as_str())
            }
        })
    }

    pub(super) fn depends_on(&self, other: &str) -> bool {
        match &self.read.depends_on {
            DependsOnOptions::Simple(names) => names.iter().any(|it| it == other),
            DependsOnOptions::Conditional(conditions) => conditions.contains_key(other),
        }
    }

    /// Returns whether it starts only after the other one has ended.
    pub(super) fn waits_for(&self, other: &str) -> bool {
        let DependsOnOptions::Conditional(conditions) = &self.read.depends_on else { return false };
        conditions.get(other).is_some_and(|it| it.condition == "service_completed_successfully")
    }
}
