//! Reads the `dashboard.json` of applications. Their authors are strangers.

use std::collections::BTreeMap;

use camino::Utf8Path;
use ennead_components::prometheus;
use ennead_host::{files, input};
use ennead_model::{App, AppName, AppSource};
use ennead_spec::Spec;
use serde_json::Value;

/// Returns the dashboards in the applications' source directories. Leaves out one without an ID of
/// its own, because it would replace another.
pub fn read(spec: &Spec, project: &Utf8Path) -> BTreeMap<AppName, Value> {
    let built_in = prometheus::dashboards(&spec.context());
    let built_in = built_in.values().filter_map(|text| serde_json::from_str::<Value>(text).ok());
    let mut ids: Vec<Value> = built_in.map(|mut dashboard| dashboard["uid"].take()).collect();

    let mut dashboards = BTreeMap::new();
    for app in spec.fleet.apps.values() {
        if let Some(dashboard) = of_app(app, project)
            && dashboard["uid"].is_string()
            && !ids.contains(&dashboard["uid"])
        {
            ids.push(dashboard["uid"].clone());
            dashboards.insert(app.name.clone(), dashboard);
        }
    }
    dashboards
}

fn of_app(app: &App, project: &Utf8Path) -> Option<Value> {
    let AppSource::Build(source) = &app.source else { return None };
    let path = Utf8Path::new(&source.dir).join("dashboard.json");
    // A link could lead to any of the operator's files, or to an endless one.
    if files::first_link(project, &path).is_some() {
        return None;
    }
    serde_json::from_str(&input::settings(&project.join(path)).ok()??).ok()
}
