//! What Prometheus, the component `metrics` and the exporters of other components agree on.

use ennead_model::components;

use crate::Usage;
use crate::leaf::Purpose;

/// The system user and group of all of Prometheus' daemons; their packages create them.
pub(crate) const USER: &str = "prometheus";
/// The directory of what all exporters of a node share.
pub(crate) const DIR: &str = "/etc/ennead/metrics";
/// Their settings for TLS.
pub(crate) const WEB_PATH: &str = "/etc/ennead/metrics/web.yml";

/// Certificate that exporters present to Prometheus, and that the health check presents to
/// exporters.
pub(crate) const SERVER: Purpose<'static> = Purpose {
    name: components::METRICS.as_str(),
    common_name: components::METRICS.as_str(),
    usage: Usage::Both,
    directory: DIR,
    owner: "root",
    group: USER,
};

/// Returns the argument with which most exporters present the certificate of the component
/// `metrics`, and require one from clients.
pub(crate) fn web_argument() -> String {
    format!("--web.config.file={WEB_PATH}")
}
