//! Reports replicas that were killed before they had finished.
//!
//! Kubernetes deletes such a pod at once, and has no event for it. So the worker's wrapper of runc
//! calls this just before it passes SIGKILL on.

use std::collections::BTreeMap;

use camino::Utf8Path;
use ennead_components::component::ComponentError;
use ennead_components::kubernetes::NAME;
use ennead_components::kubernetes::apps::{migration_name, run_prefix};
use ennead_components::status::{Metrics, parse};
use ennead_host::clock::now;
use ennead_host::{Command, FileWrite, Host};
use ennead_model::AppName;
use serde::Deserialize;

/// A container's `config.json`. containerd sets these annotations itself.
#[derive(Deserialize)]
struct Config {
    annotations: BTreeMap<String, String>,
}

/// Raises the alert for the container in runc's `bundle`, and ends its log with the reason.
pub(super) async fn report(host: &dyn Host, bundle: &Utf8Path) -> Result<bool, ComponentError> {
    let path = bundle.join("config.json");
    let config: Config = parse(NAME, path.as_str(), &host.read(&path).await?.unwrap_or_default())?;
    let keys = ["sandbox-namespace", "sandbox-name", "sandbox-uid", "container-name"];
    let values = keys.map(|key| config.annotations.get(&format!("io.kubernetes.cri.{key}")));

    // A pod's sandbox has no container's name, and always ends this way.
    let [Some(namespace), Some(pod), Some(uid), Some(app)] = values else { return Ok(false) };
    let is_replica = AppName::new(app.as_str()).is_ok_and(|app| {
        !pod.starts_with(&migration_name(&app)) && !pod.starts_with(&run_prefix(&app))
    });
    if namespace != "default" || !is_replica {
        return Ok(false);
    }
    raise_alert(host, app).await;

    let directory = format!("/var/log/pods/{namespace}_{pod}_{uid}/{app}");
    let files = host.run_ok(&Command::new("ls").arg(directory.as_str())).await?.stdout_text();
    let starts = files.lines().filter_map(|name| name.strip_suffix(".log")?.parse::<u32>().ok());
    let log = format!("{directory}/{}.log", starts.max().unwrap_or(0));
    let line = format!(
        "{} stderr F ERROR: {pod} was killed, because it did not exit in time after SIGTERM; see \
         `stop_seconds` of [apps.{app}]\n",
        now()
    );
    host.run_ok(&Command::new("tee").args(["--append", &log]).stdin(line)).await?;
    Ok(true)
}

/// Leaves the time for the node exporter. Only logs a failure: a platform may have no metrics.
pub(super) async fn raise_alert(host: &dyn Host, app: &str) {
    let mut metrics = Metrics::default();
    metrics.add("ennead_app_killed_seconds", &[("app", app)], now().as_second());
    let file = FileWrite {
        path: format!("/var/lib/ennead-metrics/killed-{app}.prom").into(),
        content: metrics.to_string().into_bytes(),
        owner: "root".to_owned(),
        group: "root".to_owned(),
        mode: 0o644,
    };
    if let Err(error) = host.write(&file).await {
        tracing::debug!(%error, app, "a killed replica raises no alert");
    }
}
