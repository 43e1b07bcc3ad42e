//! Removes applications that run, but are no longer in the spec.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ennead_components::kubernetes::apps::migration_name;
use ennead_components::{SecretKind, valkey};
use ennead_model::{App, AppSource, Backends, Pooling, Route};

use super::cluster::Cluster;
use super::objects::{Kind, Objects};
use crate::error::CommandError;
use crate::progress::say_with_time;
use crate::session::Session;
use crate::ui;

/// Describes running applications as far as nodes know them: their port, their cache and their database.
pub(crate) async fn describe(
    cluster: &Cluster,
    names: &[String],
) -> Result<Vec<App>, CommandError> {
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let seen = cluster.get(&[Kind::Service, Kind::Secret], "app").await?;
    Ok(names.iter().filter_map(|name| app(&seen, name)).collect())
}

fn app(seen: &Objects, name: &str) -> Option<App> {
    let variable = |key: &str| {
        let mut secrets = seen.secrets.iter().filter(|it| it.metadata.app() == name);
        String::from_utf8(STANDARD.decode(secrets.find_map(|it| it.data.get(key))?).ok()?).ok()
    };
    let service = seen.services.iter().find(|it| it.metadata.app() == name);
    let route = service.and_then(|service| {
        let port = service.spec.health_check_node_port.checked_sub(1)?;
        let (hosts, path, backends) = (Vec::new(), String::new(), Backends::App(port));
        let name = name.parse().ok()?;
        Some(Route { name, hosts, path, strip_path: false, cors: false, api_key: false, backends })
    });
    Some(App {
        name: name.parse().ok()?,
        source: AppSource::Image(String::new()),
        command: None,
        args: Vec::new(),
        schedule: None,
        port: None,
        ports: Vec::new(),
        route,
        internal: false,
        health: None,
        metrics: None,
        replicas: 0,
        memory_mib: 0,
        cpu_millis: 0,
        disk_gib: 0,
        environment: BTreeMap::new(),
        secrets: Vec::new(),
        database: variable("PGDATABASE").and_then(|name| name.parse().ok()),
        cache: variable(valkey::NAME_VARIABLE).and_then(|name| name.parse().ok()),
        pooling: Pooling::None,
        volumes: BTreeMap::new(),
        ephemeral: Vec::new(),
        files: BTreeMap::new(),
        bucket: None,
        extensions: Vec::new(),
        collation: None,
        migrate: None,
        lock_timeout_s: None,
    })
}

/// Removes an application from Kubernetes, and says what stays behind.
pub(crate) async fn remove(
    session: &Session,
    cluster: &Cluster,
    app: &App,
) -> Result<(), CommandError> {
    let name = &app.name;
    say_with_time(&format!("{name}: removing it, because it is no longer in the spec"));
    cluster
        .kubectl(&["delete", "job", &migration_name(app), "--ignore-not-found", "--wait=false"])
        .await?;
    cluster.remove("deployment,cronjob,service,pdb,secret", name.as_str()).await?;
    super::one_off::end(cluster, super::one_off::APP, name.as_str()).await?;
    let others = || session.spec().fleet.apps.values();
    let is_used = |secret: &str| {
        others().any(|app| app.all_secrets().any(|it| app.secret_name(it) == secret))
    };
    let is_own =
        |kind: &SecretKind| matches!(kind, SecretKind::Variable { app, .. } if app == name);
    let own = session.vault().secrets().filter(|secret| is_own(secret.kind));
    let secrets: Vec<&str> = own.map(|secret| secret.name).filter(|it| !is_used(it)).collect();
    if !secrets.is_empty() {
        ui::say(format!(
            "{name}: its secrets stay in the vault: {}. `ennead secrets edit` lets you copy their values.",
            secrets.join(", ")
        ));
    }
    if let Some(cache) = app.cache.as_ref().filter(|_| others().all(|it| it.cache != app.cache)) {
        ui::say(format!(
            "{name}: its cache stops, but the keys stay on disk. An application with `cache = \"{cache}\"` gets them."
        ));
    }
    if let Some(database) =
        app.database.as_ref().filter(|_| others().all(|it| it.database != app.database))
    {
        ui::say(format!("{name}: its database {database} stays."));
    }
    Ok(())
}
