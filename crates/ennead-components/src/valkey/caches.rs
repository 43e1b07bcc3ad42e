//! The caches of applications: their ports, passwords and variables.

use std::collections::BTreeSet;

use ennead_model::{AppName, Changes, Fleet, Notice, sha256_hex};
use serde::{Deserialize, Serialize};

use crate::leaf::internal_name;
use crate::{Context, SecretKind, SecretRequest};

/// The administrator's password. Replicas and Sentinels log in with it too.
pub const ADMIN_SECRET: &str = "valkey-admin";
/// The password with which the workers' proxies ask an instance for its role.
pub(crate) const PROBE_SECRET: &str = "valkey-probe";
/// The password of the metrics exporter.
pub(super) const METRICS_SECRET: &str = "valkey-metrics";
const SECRET_PREFIX: &str = "cache-";
/// The variable with the name of an application's cache, for when the spec no longer has it.
pub const NAME_VARIABLE: &str = "ENNEAD_CACHE";

const FIRST_PORT: u16 = 16001;
/// The number of ports to choose from. Changing it would give every cache another port.
const PORTS: u32 = 1023;

/// The keys of one application, or of several that share them. Each node runs an instance of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cache {
    pub name: String,
    /// The port of its instances, and of the proxy on each worker.
    pub port: u16,
}

impl Cache {
    /// Derives the port from the name, so that it does not change when other caches come and go.
    pub(super) fn new(name: &AppName) -> Self {
        let digest = sha256_hex(name.as_str().as_bytes());
        let number = digest.get(..8).and_then(|digits| u32::from_str_radix(digits, 16).ok());
        let offset = u16::try_from(number.unwrap_or_default() % PORTS).unwrap_or_default();

        Self { name: name.to_string(), port: FIRST_PORT + offset }
    }

    /// Returns the name under which Sentinels know it.
    pub(super) fn group(&self) -> String {
        format!("cache-{}", self.name)
    }

    pub(super) fn unit(&self) -> String {
        format!("valkey-server@{}.service", self.name)
    }

    /// Returns the path of its settings, which Debian's unit dictates.
    pub(super) fn config_path(&self) -> String {
        format!("/etc/valkey/valkey-{}.conf", self.name)
    }

    pub(super) fn users_path(&self) -> String {
        format!("/etc/valkey/users-{}.acl", self.name)
    }

    pub(super) fn data_directory(&self) -> String {
        format!("{}/{}", super::plan::DATA_DIRECTORY, self.name)
    }

    /// Returns the file that names the primary. Sentinel cannot make an instance save its role,
    /// because root owns the settings, so the action `follow` writes this before each start.
    pub(super) fn role_path(&self) -> String {
        format!("{}/role.conf", self.data_directory())
    }
}

/// Returns the caches that applications name, sorted by name.
pub fn caches(fleet: &Fleet) -> Vec<Cache> {
    let mut names: BTreeSet<_> = fleet.apps.values().filter_map(|app| app.cache.as_ref()).collect();
    names.extend(fleet.leaving_apps.iter().filter_map(|app| app.cache.as_ref()));
    names.into_iter().map(Cache::new).collect()
}

/// An instance hands over before it restarts, and the proxies then close its connections. Clients
/// do not use Sentinel.
pub(super) fn notices(context: &Context<'_>, changes: &Changes) -> Vec<Notice> {
    let mut notices: Vec<Notice> = changes.removed.iter().cloned().map(Notice::Cut).collect();
    for cache in caches(context.fleet) {
        if changes.interrupts(&cache.unit()) {
            notices.push(Notice::Cut(format!("the cache {}", cache.name)));
        }
    }
    notices
}

pub(super) fn secrets(context: &Context<'_>) -> Vec<SecretRequest> {
    let mut secrets = vec![
        SecretRequest::generated(ADMIN_SECRET, "password of `admin`, with all rights to the cache"),
        SecretRequest::generated(
            PROBE_SECRET,
            "password with which workers find a cache's primary",
        ),
        SecretRequest::generated(
            METRICS_SECRET,
            "password with which the cache's metrics are read",
        ),
    ];

    let of_cache = |Cache { name, .. }| {
        SecretRequest::generated(cache_secret(&name), format!("password of {name} for the cache"))
    };
    secrets.extend(caches(context.fleet).into_iter().map(of_cache));
    secrets
}

/// Returns `REDIS_URL` and its parts. They lead to the primary through the worker's own proxy.
/// `secret` reads a secret from the vault.
pub(crate) fn variables(
    context: &Context<'_>,
    name: &AppName,
    secret: impl Fn(&str) -> String,
) -> [(String, String); 7] {
    let (host, port) = (host(context), Cache::new(name).port);
    let password = secret(&cache_secret(name));

    [
        ("REDIS_URL", format!("redis://:{password}@{host}:{port}")),
        ("REDIS_HOST", host),
        ("REDIS_PORT", port.to_string()),
        ("REDIS_PASSWORD", password),
        // For clients that require them.
        ("REDIS_USERNAME", "default".to_owned()),
        ("REDIS_DB", "0".to_owned()),
        (NAME_VARIABLE, name.to_string()),
    ]
    .map(|(variable, value)| (variable.to_owned(), value))
}

/// Returns the host name of all caches for pods.
pub(crate) fn host(context: &Context<'_>) -> String {
    internal_name(context, "cache")
}

pub fn cache_secret(name: &impl std::fmt::Display) -> String {
    format!("{SECRET_PREFIX}{name}")
}

/// Returns whether a secret is the password of a cache. Instances accept its previous value too,
/// because applications have that until they are deployed again.
pub fn is_cache_secret(name: &str, kind: &SecretKind) -> bool {
    name.starts_with(SECRET_PREFIX) && matches!(kind, SecretKind::Generated(_))
}
