//! Checks that applications get only secrets that are meant for them. All secrets in the vault
//! share one namespace.

use std::collections::BTreeMap;

use ennead_model::reference::references;
use ennead_model::{App, Finding, Fleet, RefKind};

use super::apps::database_secret;
use crate::{ALL, Context, supabase, valkey};

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let apps = &context.fleet.apps;
    let mut findings = Vec::new();
    let mut owners = if apps.is_empty() { BTreeMap::new() } else { of_platform(context) };
    let mut refuse = |app: &App, key: &str, secret: &str, owner: &str, hint: &str| {
        let message = format!("it would get the secret {secret}, which belongs to {owner}");
        let place = format!("apps.{}.{key}", app.name);
        findings.push(Finding::error("foreign-secret", place, message).hint(hint));
    };

    for app in apps.values() {
        for secret in app.all_secrets().map(|variable| app.secret_name(variable)) {
            if let Some(owner) = owners.get(&secret) {
                refuse(app, "secrets", &secret, owner, "rename the variable or the application");
            }
            owners.entry(secret).or_insert_with(|| app.name.to_string());
        }
    }

    for app in apps.values() {
        let named = app.environment.values().flat_map(|it| references(it).unwrap_or_default());
        let secrets = named.filter(|reference| reference.kind == RefKind::Secret);
        for secret in secrets.filter(|secret| !may_name(app, &secret.name)) {
            let of_supabase = secret.name.starts_with(supabase::PREFIX).then_some("Supabase");
            if let Some(owner) = owners.get(&secret.name).map(String::as_str).or(of_supabase) {
                let hint =
                    "choose another name; applications that write the same @{secret:NAME} share it";
                refuse(app, "environment", &secret.name, owner, hint);
            }
        }
    }
    findings
}

/// Returns whether a secret is the application's own, or one that applications may use.
fn may_name(app: &App, secret: &str) -> bool {
    let of_database = app.database_name().map(database_secret);
    let is_of_supabase =
        secret.starts_with(supabase::PREFIX) || secret == database_secret(supabase::DATABASE);

    app.secrets.iter().any(|variable| app.secret_name(variable) == secret)
        || of_database.as_deref() == Some(secret)
        || secret == supabase::JWT_SECRET
        || (is_of_supabase && app.name.as_str().starts_with(supabase::PREFIX))
}

/// Returns the secrets that the platform makes for its components, databases and caches, each with
/// its owner.
fn of_platform(context: &Context<'_>) -> BTreeMap<String, String> {
    let [publishable, secret] = supabase::OPAQUE_KEYS.map(|key| key.secret);
    let mut owners = BTreeMap::from(
        [supabase::JWT_SECRET, supabase::SIGNING_KEY, publishable, secret]
            .map(|name| (name.to_owned(), "Supabase".to_owned())),
    );

    let fleet = Fleet { apps: BTreeMap::new(), ..context.fleet.clone() };
    let without_apps = context.with_fleet(&fleet);
    for component in ALL {
        let Some(node) = fleet.running(component.name).next() else { continue };
        for secret in component.declare(&without_apps, node).secrets {
            owners.insert(secret.name, format!("the component {}", component.name));
        }
    }

    for bucket in context.fleet.buckets.values() {
        owners.insert(bucket.secret_name(), format!("the bucket {}", bucket.name));
    }
    for app in context.fleet.apps.values() {
        let of_database = |name| (database_secret(name), format!("the database {name}"));
        let of_cache = |name| (valkey::cache_secret(name), format!("the cache of {name}"));
        owners.extend(app.database.iter().map(of_database).chain(app.cache.iter().map(of_cache)));
    }
    owners
}
