//! Writes the dashboards for a Grafana that reads the metrics from another store.

use camino::Utf8Path;
use ennead_host::files;
use ennead_model::outline::short_digest;
use ennead_platform::Global;
use ennead_platform::session::check_spec;
use ennead_terminal::error::{CommandError, OrExit as _};
use ennead_terminal::exit_code::Exit;
use ennead_terminal::ui;
use serde_json::{Value, json};

use super::panels::dashboards;

/// Stands for the data source that a viewer chooses.
const SOURCE: &str = "$ennead_source";

/// Writes a file for each dashboard. Needs no platform.
pub fn write(global: &Global, directory: &Utf8Path) -> Result<Exit, CommandError> {
    let checked = check_spec(&global.spec)?;
    let spec = checked.parsed()?;
    // An existing directory keeps its mode.
    if !directory.is_dir() {
        files::make_directory(directory).or_exit(Exit::Usage)?;
    }

    let all = dashboards(spec, &global.spec);
    for dashboard in &all {
        // An application's author chooses the ID.
        let uid = dashboard["uid"].as_str().unwrap_or_default();
        let name = uid.replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
        let text = format!("{:#}\n", for_platform(dashboard.clone(), &spec.platform));
        files::write(&directory.join(format!("{name:.60}.json")), text).or_exit(Exit::Usage)?;
    }

    ui::say(format!("Wrote {} dashboards to {directory}.", all.len()));
    Ok(Exit::Done)
}

/// Lets viewers choose the data source, and shows only one platform's metrics. So several platforms
/// can share a store and a Grafana.
fn for_platform(mut dashboard: Value, platform: &str) -> Value {
    let source = json!({ "type": "prometheus", "uid": SOURCE });
    let mut variables = dashboard["templating"]["list"].as_array().cloned().unwrap_or_default();
    variables.extend([
        json!({
            "type": "datasource", "name": "ennead_source", "label": "Data source",
            "query": "prometheus",
        }),
        json!({
            "type": "adhoc", "name": "ennead_filter", "label": "Filter", "datasource": source,
            "filters": [{ "key": "platform", "operator": "=", "value": platform }],
        }),
    ]);
    dashboard["templating"] = json!({ "list": variables });

    // Grafana allows 40 characters in an ID.
    let uid = short_digest(&format!("{platform} {}", dashboard["uid"]));
    let title = format!("{} ({platform})", dashboard["title"].as_str().unwrap_or("Dashboard"));
    dashboard["uid"] = format!("ennead-{uid}").into();
    dashboard["title"] = title.into();

    let panels = dashboard.get_mut("panels").and_then(Value::as_array_mut);
    for panel in panels.into_iter().flatten().filter_map(Value::as_object_mut) {
        panel.entry("datasource").or_insert_with(|| source.clone());
    }
    let events = dashboard.pointer_mut("/annotations/list/0/datasource");
    if let Some(events) = events.filter(|it| it["uid"] == "prometheus") {
        *events = source;
    }
    dashboard
}
