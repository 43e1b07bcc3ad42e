//! Writes the metrics that no exporter has, from the observation that `ennead status` shows.

use camino::{Utf8Path, Utf8PathBuf};
use ennead_components::status::Metrics;
use ennead_host::{Host, files};
use ennead_model::inventory::Scope;
use ennead_model::{Health, Known};

use super::gather;
use crate::problem::Problem;
use crate::state::StateDirectory;

/// The node exporter reads this file.
const PATH: &str = "/var/lib/ennead-metrics/ennead.prom";

/// Replaces the file of metrics. `certificates` are the PEM files whose ends it reports.
pub(crate) async fn write(
    host: &dyn Host,
    state: &StateDirectory,
    certificates: &[Utf8PathBuf],
) -> Result<(), Problem> {
    let earlier = files::read_text(PATH.into())?.unwrap_or_default();
    let mut metrics = of_components(host, state, &earlier).await?;
    // A component that is being added has no certificate yet.
    for path in certificates.iter().filter(|path| path.exists()) {
        // One that cannot be read counts as expired.
        let end = end_s(path).unwrap_or(0);
        metrics.add("ennead_certificate_end_seconds", &[("file", path.as_str())], end);
    }
    Ok(files::write(PATH.into(), metrics.to_string())?)
}

/// Observes all components. `earlier` is the text of the last run.
pub(crate) async fn of_components(
    host: &dyn Host,
    state: &StateDirectory,
    earlier: &str,
) -> Result<Metrics, Problem> {
    let (facts, mut metrics) = gather(host, state, &Scope::ALL).await?;
    for component in ennead_components::ALL {
        let Some(instance) = facts.components.get(component.name) else { continue };
        let (labels, verdict) = (&[("component", component.name.as_str())], instance.verdict());
        let is_healthy = verdict == Known::Known(Health::Healthy) && instance.drift.is_empty();
        metrics.add("ennead_component_healthy", labels, u8::from(is_healthy));
        metrics.add("ennead_component_unknown", labels, u8::from(verdict.known().is_none()));
        if instance.status.known().is_none() {
            metrics.keep(earlier, component.lasting_metrics);
        }
    }
    Ok(metrics)
}

/// Returns when the first certificate in a file expires, in seconds since 1970.
fn end_s(path: &Utf8Path) -> Option<i64> {
    let (_, pem) = x509_parser::pem::parse_x509_pem(&files::read(path).ok()??).ok()?;
    Some(pem.parse_x509().ok()?.validity().not_after.timestamp())
}
