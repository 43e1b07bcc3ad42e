//! The users of the cache: each application has its own user and database.
//!
//! In Valkey 8, `+select|N` limits a user to a database. Valkey warns that this may change in a later version.
//! No user of an application may publish on channels that begin with `__s`: Sentinels obey messages on
//! `__sentinel__:hello`.

use std::collections::BTreeSet;

use ennead_model::{AppName, Ref, RefKind, sha256_hex};

use super::PORT;
use crate::leaf::internal_name;
use crate::{Context, SecretRequest};

/// The administrator's password. Replicas and Sentinels log in with it too.
pub const ADMIN_SECRET: &str = "valkey-admin";
/// The password of the metrics exporter.
pub(super) const METRICS_SECRET: &str = "valkey-metrics";
/// Number of databases. No application gets database 0, because every connection starts there.
pub(super) const DATABASES: u32 = 1024;

/// The user of an application, or of several applications that share their keys.
pub(super) struct User {
    pub name: String,
    pub password: Ref,
    pub database: u32,
}

/// Returns the names in `cache` of all applications: each has its own keys.
pub(super) fn names<'a>(context: &Context<'a>) -> BTreeSet<&'a AppName> {
    context.fleet.apps.values().filter_map(|app| app.cache.as_ref()).collect()
}

pub(super) fn users(context: &Context<'_>) -> Vec<User> {
    let user = |name: &AppName| User {
        name: user_name(name),
        password: Ref::new(RefKind::Secret, cache_secret(name)),
        database: database(name),
    };
    names(context).into_iter().map(user).collect()
}

pub(super) fn secrets(context: &Context<'_>) -> Vec<SecretRequest> {
    let mut secrets = vec![
        SecretRequest::generated(ADMIN_SECRET, "password of `admin`, with all rights to the cache"),
        SecretRequest::generated(
            METRICS_SECRET,
            "password with which the cache's metrics are read",
        ),
    ];
    let of_app = |name| {
        SecretRequest::generated(cache_secret(name), format!("password of {name} for the cache"))
    };
    secrets.extend(names(context).into_iter().map(of_app));
    secrets
}

/// Returns `REDIS_URL` and its parts. They lead to the primary through the worker's own load balancer. `secret` reads a
/// secret from the vault.
pub(crate) fn variables(
    context: &Context<'_>,
    name: &AppName,
    secret: impl Fn(&str) -> String,
) -> [(String, String); 6] {
    let (user, password) = (user_name(name), secret(&cache_secret(name)));
    let (host, database) = (host(context), database(name));
    [
        ("REDIS_URL", format!("redis://{user}:{password}@{host}:{PORT}/{database}")),
        ("REDIS_HOST", host),
        ("REDIS_PORT", PORT.to_string()),
        ("REDIS_USERNAME", user),
        ("REDIS_PASSWORD", password),
        ("REDIS_DB", database.to_string()),
    ]
    .map(|(variable, value)| (variable.to_owned(), value))
}

/// Returns the host name of the cache for pods.
pub(crate) fn host(context: &Context<'_>) -> String {
    internal_name(context, "cache")
}

pub(crate) fn cache_secret(name: &AppName) -> String {
    format!("cache-{name}")
}

/// The prefix keeps applications from taking the name of another user, such as `admin`.
fn user_name(name: &AppName) -> String {
    format!("app-{name}")
}

/// Derives the database from the name, so that it does not change when other applications are added or removed.
pub(super) fn database(name: &AppName) -> u32 {
    let digest = sha256_hex(name.as_str().as_bytes());
    let number = digest.get(..8).and_then(|digits| u32::from_str_radix(digits, 16).ok());
    1 + number.unwrap_or_default() % (DATABASES - 1)
}
