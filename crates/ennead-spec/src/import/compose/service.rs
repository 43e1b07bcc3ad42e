//! A service of a Compose project, in the long form.

use serde_json::Value;

use super::long_form::{entries, items, text};
use super::secrets::has;
use super::template::{plain, shown};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Application,
    Database,
    Cache,
    Proxy,
    /// Another server that keeps files.
    Store,
    /// An admin page, or an aid for development or for running Docker.
    Tool,
}

/// Names of images, without registry and tag.
const KINDS: [(Kind, &str); 5] = [
    (Kind::Database, "postgres postgresql postgis pgvector pgvecto-rs pgautoupgrade pgbouncer"),
    (Kind::Cache, "redis valkey redis-stack redis-stack-server keydb dragonfly"),
    (Kind::Proxy, "nginx traefik caddy haproxy nginx-proxy acme-companion certbot cloudflared"),
    (
        Kind::Store,
        "mysql mariadb mongo minio mc rabbitmq elasticsearch opensearch timescaledb timescaledb-ha \
         clickhouse clickhouse-server kafka cp-kafka zookeeper cp-zookeeper memcached",
    ),
    (
        Kind::Tool,
        "adminer pgadmin4 pgweb phpmyadmin mongo-express redis-commander redisinsight mailpit mailhog \
         maildev mailcatcher watchtower autoheal portainer portainer-ce dozzle postgres-backup-local",
    ),
];

pub(super) struct Service {
    pub(super) name: String,
    pub(super) keys: Value,
    /// Whether it runs with the project's profiles.
    pub(super) is_active: bool,
}

impl Service {
    /// Returns the name of its image, without registry and tag; empty if it is built.
    pub(super) fn program(&self) -> &str {
        let image = if self.keys["build"].is_null() { text(&self.keys["image"]) } else { "" };
        image.rsplit('/').next().and_then(|name| name.split([':', '@']).next()).unwrap_or_default()
    }

    pub(super) fn kind(&self) -> Kind {
        let listed = KINDS.iter().find(|(_, programs)| has(programs, self.program()));
        // Such an image is built, or has another name, but only the server itself keeps files there.
        let mut targets = self.list("volumes").iter().map(|volume| text(&volume["target"]));
        match listed {
            Some((kind, _)) => *kind,
            None if targets.any(|target| target.starts_with("/var/lib/postgresql")) => {
                Kind::Database
            }
            None => Kind::Application,
        }
    }

    pub(super) fn list(&self, key: &str) -> &[Value] {
        items(&self.keys[key])
    }

    /// Returns whether other services reach it by this host name.
    pub(super) fn is_called(&self, host: &str) -> bool {
        let aliases = entries(&self.keys["networks"]).flat_map(|(_, own)| items(&own["aliases"]));
        // A `hostname` with dots is usually the public one.
        let hostname = self.list("hostname").iter().filter(|name| !text(name).contains('.'));
        let mut names = self.list("container_name").iter().chain(hostname).chain(aliases);
        self.name == host || names.any(|name| name == host)
    }

    /// Values may have marks: see [`super::template`].
    pub(super) fn environment(&self) -> impl Iterator<Item = (&str, &str)> {
        entries(&self.keys["environment"]).map(|(name, value)| (name.as_str(), text(value)))
    }

    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        self.keys["environment"][name].as_str()
    }

    /// Returns the value of its first Traefik label whose name has this end.
    pub(super) fn label(&self, end: &str) -> Option<String> {
        let mut labels =
            entries(&self.keys["labels"]).chain(entries(&self.keys["deploy"]["labels"]));
        let label = labels.find(|(name, _)| name.starts_with("traefik.") && name.ends_with(end));
        label.map(|(_, value)| shown(text(value)))
    }

    /// Returns the port and path that its health check requests.
    pub(super) fn health(&self) -> Option<(u16, String)> {
        let line: Vec<&str> = items(&self.keys["healthcheck"]["test"]).iter().map(text).collect();
        let line = shown(&line.join(" "));
        let is_http = line.contains("http://") || line.contains("curl") || line.contains("wget");
        let mut words = line.split([' ', '\'', '"', ';', '`']).filter(|_| is_http);
        words.find_map(|word| {
            let url = word.trim_start_matches("http://");
            let (address, path) = url.split_once('/').unwrap_or((url, ""));
            let (host, port) = address.split_once(':').unwrap_or((address, "80"));
            let is_own = has("localhost 127.0.0.1 0.0.0.0", host)
                || word.starts_with("http://") && self.is_called(host);
            Some((port.parse().ok().filter(|_| is_own && !path.contains('$'))?, format!("/{path}")))
        })
    }

    pub(super) fn depends_on(&self, other: &Service) -> bool {
        let mut links = self.list("links").iter().map(|link| plain(text(link)));
        self.keys["depends_on"].get(&other.name).is_some()
            || links.any(|link| link.split(':').next() == Some(&other.name))
    }

    /// Returns whether it starts only after the other one has ended.
    pub(super) fn waits_for(&self, other: &Service) -> bool {
        self.keys["depends_on"][&other.name]["condition"] == "service_completed_successfully"
    }
}
