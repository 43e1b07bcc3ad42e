//! A service of a Compose project, in the long form.

use std::cell::OnceCell;

use serde::Deserialize as _;
use serde_json::Value;

use super::long_form::{entries, items, text};
use super::parts::words;
use super::template::{Text, Variables};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Application,
    Database,
    Cache,
    Proxy,
}

pub(super) struct Service {
    pub(super) name: String,
    pub(super) keys: Value,
    pub(super) environment: Variables,
    /// Whether it runs with the project's profiles.
    pub(super) is_active: bool,
    /// Whether it ends by itself.
    pub(super) ends: bool,
    /// Whether it acts as a proxy, whatever its image is.
    pub(super) is_proxy: bool,
    pub(super) found: Found,
}

/// What was found out about a service, by the positions of others. It is asked for again and again.
#[derive(Default)]
pub(super) struct Found {
    /// The services that its variables lead to.
    pub(super) named: OnceCell<Vec<usize>>,
    /// The database and the cache that it names or waits for.
    pub(super) used: [OnceCell<Option<usize>>; 2],
    /// The database and the cache that it gets.
    pub(super) backing: [OnceCell<Option<usize>>; 2],
}

impl Service {
    /// Returns the name of its image, without registry and tag; empty if it is built.
    pub(super) fn program(&self) -> &str {
        let image = if self.keys["build"].is_null() { text(&self.keys["image"]) } else { "" };
        image.rsplit('/').next().and_then(|name| name.split([':', '@']).next()).unwrap_or_default()
    }

    pub(super) fn kind(&self) -> Kind {
        match self.program() {
            "postgres" | "postgresql" | "postgis" | "pgvector" | "pgvecto-rs" | "pgautoupgrade"
            | "pgbouncer" | "timescaledb" | "timescaledb-ha" => Kind::Database,
            "redis" | "valkey" | "redis-stack" | "redis-stack-server" | "keydb" | "dragonfly" => {
                Kind::Cache
            }
            "nginx" | "traefik" | "caddy" | "haproxy" | "nginx-proxy" | "acme-companion"
            | "certbot" | "cloudflared" => Kind::Proxy,
            _ if self.is_proxy => Kind::Proxy,
            _ => Kind::Application,
        }
    }

    /// Returns whether it becomes an application.
    pub(super) fn is_app(&self) -> bool {
        self.is_active && self.kind() == Kind::Application && !self.ends
    }

    /// Returns its usual port, if it is a well-known server that does not speak HTTP. Compose files
    /// leave these ports out, because the image and its clients agree on them.
    pub(super) fn server_port(&self) -> Option<u16> {
        match self.program() {
            "mysql" | "mariadb" => Some(3306),
            "rabbitmq" => Some(5672),
            "memcached" => Some(11211),
            "mongo" => Some(27017),
            _ => None,
        }
    }

    pub(super) fn has_image_of(&self, other: &Service) -> bool {
        let key = if self.keys["build"].is_null() { "image" } else { "build" };
        self.keys[key] == other.keys[key]
    }

    /// Returns whether a lowercase word is in its image's name, or in its own if it has none.
    pub(super) fn is_named_by(&self, word: &str) -> bool {
        let image = self.keys["image"].as_str().unwrap_or(&self.name);
        let mut path = image.rsplit('/').take(2).filter_map(|part| part.split([':', '@']).next());
        path.any(|part| words(part).iter().any(|it| it == word))
    }

    /// Returns the words of `entrypoint` and `command`, with `${NAME}` for what is secret or
    /// missing.
    pub(super) fn words(&self) -> Vec<String> {
        let words = |key| {
            let shown: Vec<String> = self.texts(key).iter().map(Text::shown).collect();
            let split = shown.first().filter(|_| !self.keys[key].is_array());
            split.and_then(|line| shlex::split(line)).unwrap_or(shown)
        };
        ["entrypoint", "command"].into_iter().flat_map(words).collect()
    }

    pub(super) fn texts(&self, key: &str) -> Vec<Text> {
        self.list(key).iter().filter_map(|item| Text::deserialize(item).ok()).collect()
    }

    pub(super) fn list(&self, key: &str) -> &[Value] {
        items(&self.keys[key])
    }

    /// Returns the host names by which other services reach it.
    pub(super) fn host_names(&self) -> impl Iterator<Item = &str> {
        let aliases = entries(&self.keys["networks"]).flat_map(|(_, net)| items(&net["aliases"]));
        // A `hostname` with dots is usually the public one.
        let hostname = self.list("hostname").iter().filter(|name| !text(name).contains('.'));
        let names = self.list("container_name").iter().chain(hostname).chain(aliases);
        names.filter_map(Value::as_str).chain([self.name.as_str()])
    }

    pub(super) fn variable(&self, name: &str) -> Option<String> {
        self.environment.get(name).map(Text::plain)
    }

    /// Returns the value of its first Traefik label whose name has this suffix.
    pub(super) fn label(&self, end: &str) -> Option<&str> {
        let mut labels =
            entries(&self.keys["labels"]).chain(entries(&self.keys["deploy"]["labels"]));
        let label = labels.find(|(name, _)| name.starts_with("traefik.") && name.ends_with(end));
        label.map(|(_, value)| text(value))
    }

    /// Returns the port and path that its health check requests.
    pub(super) fn health(&self) -> Option<(u16, String)> {
        let line: Vec<&str> = items(&self.keys["healthcheck"]["test"]).iter().map(text).collect();
        let line = line.join(" ").replace("--noproxy localhost", "");
        let is_http = line.contains("http://") || line.contains("curl") || line.contains("wget");

        let mut words = line.split([' ', '\'', '"', ';', '`']).filter(|_| is_http);
        words.find_map(|word| {
            let url = word.trim_start_matches("http://");
            let (address, path) = url.split_once('/').unwrap_or((url, ""));
            let (host, port) = address.split_once(':').unwrap_or((address, "80"));

            let is_own = ["localhost", "127.0.0.1", "0.0.0.0"].contains(&host)
                || word.starts_with("http://") && self.host_names().any(|name| name == host);
            Some((port.parse().ok().filter(|_| is_own && !path.contains('$'))?, format!("/{path}")))
        })
    }

    pub(super) fn depends_on(&self, other: &Service) -> bool {
        let mut links = self.list("links").iter().map(text);
        self.keys["depends_on"].get(&other.name).is_some()
            || links.any(|link| link.split(':').next() == Some(&other.name))
    }

    /// Returns whether it starts only after the other one has ended.
    pub(super) fn waits_for(&self, other: &Service) -> bool {
        self.keys["depends_on"][&other.name]["condition"] == "service_completed_successfully"
    }
}
