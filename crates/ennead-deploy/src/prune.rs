//! Removes applications that run, but are no longer in the spec.

use ennead_components::kubernetes::apps::migration_name;
use ennead_components::{SecretKind, valkey};
use ennead_model::{Backends, Route, RunningApp};
use ennead_platform::progress::say_with_time;
use ennead_platform::session::Session;
use ennead_terminal::error::CommandError;
use ennead_terminal::ui;

use super::cluster::Cluster;
use super::objects::prelude::*;
use super::objects::{Kind, Objects};

/// Finds out the port, the cache and the database of running applications.
pub(crate) async fn describe(
    cluster: &Cluster,
    names: &[String],
) -> Result<Vec<RunningApp>, CommandError> {
    if names.is_empty() {
        return Ok(Vec::new());
    }

    let objects = cluster.get(&[Kind::Service, Kind::Secret], "app").await?;
    Ok(names.iter().filter_map(|name| running_app(&objects, name)).collect())
}

fn running_app(objects: &Objects, name: &str) -> Option<RunningApp> {
    let variable = |key: &str| {
        let mut secrets = objects.secrets.iter().filter(|it| it.app() == Some(name));
        secrets.find_map(|it| it.text(key))
    };
    let service = objects.services.iter().find(|it| it.app() == Some(name));
    let route = service.and_then(|service| {
        let port = service.node_port()?;
        Some(Route::new(name.parse().ok()?, Vec::new(), String::new(), Backends::App(port)))
    });

    Some(RunningApp {
        name: name.parse().ok()?,
        route,
        database: variable("PGDATABASE").and_then(|name| name.parse().ok()),
        cache: variable(valkey::NAME_VARIABLE).and_then(|name| name.parse().ok()),
    })
}

/// Removes an application from Kubernetes, and says what stays behind.
pub(crate) async fn remove(
    session: &Session,
    cluster: &Cluster,
    app: &RunningApp,
) -> Result<(), CommandError> {
    let name = &app.name;
    say_with_time(&format!("{name}: removing it, because it is no longer in the spec"));
    cluster.delete(Kind::Job, &migration_name(name)).await?;
    let kinds =
        [Kind::Deployment, Kind::CronJob, Kind::Service, Kind::PodDisruptionBudget, Kind::Secret];
    cluster.remove(&kinds, name.as_str()).await?;
    super::one_off::end(cluster, super::one_off::APP, name.as_str()).await?;

    let others = || session.spec().fleet.apps.values();
    let is_used = |secret: &str| {
        others().any(|app| app.all_secrets().any(|it| app.secret_name(it) == secret))
    };
    let is_of_app =
        |kind: &SecretKind| matches!(kind, SecretKind::Variable { app, .. } if app == name);
    let of_app = session.vault().secrets().filter(|secret| is_of_app(secret.kind));
    let secrets: Vec<&str> = of_app.map(|it| it.name).filter(|it| !is_used(it)).collect();
    if !secrets.is_empty() {
        ui::say(format!(
            "{name}: its secrets stay in the vault: {}. `ennead secret edit` lets you copy their values, and `ennead secret remove` deletes them.",
            secrets.join(", ")
        ));
    }

    if let Some(cache) = app.cache.as_ref().filter(|_| others().all(|it| it.cache != app.cache)) {
        ui::say(format!(
            "{name}: its cache stops, but the keys stay on disk. An application with `cache = \"{cache}\"` gets them."
        ));
    }

    let is_unused = others().all(|it| it.database != app.database);
    if let Some(database) = app.database.as_ref().filter(|_| is_unused) {
        ui::say(format!("{name}: its database {database} stays."));
    }
    Ok(())
}
