//! Traffic of applications, as measured by the load balancers.

use std::collections::BTreeMap;

use ennead_model::App;
use ennead_platform::metrics::{named, query};
use ennead_platform::session::Session;
use serde::Serialize;

/// An application's requests in the last five minutes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub struct Traffic {
    requests_per_minute: f64,
    /// Responses with a status of 500 or more, and requests that visitors gave up waiting for.
    errors_per_minute: f64,
    /// Mean time until the start of the response.
    answer_ms: f64,
    /// 99th percentile of the response time, as the application itself measures it; null if it does
    /// not.
    p99_ms: Option<f64>,
}

impl Traffic {
    /// Returns the cells of a table: requests and errors per minute, the mean response time, and
    /// its 99th percentile.
    pub fn cells(&self) -> [String; 4] {
        let rate = |number: f64| match number {
            0.0 => "0".to_owned(),
            ..10.0 => format!("{number:.1}"),
            _ => format!("{number:.0}"),
        };
        let time = |ms| format!("{ms:.0} ms");
        let p99 = self.p99_ms.map_or_else(|| "-".to_owned(), time);
        [rate(self.requests_per_minute), rate(self.errors_per_minute), time(self.answer_ms), p99]
    }
}

/// Returns the traffic of each application, by name; empty if no Prometheus answers.
pub(super) async fn traffic(session: &Session) -> BTreeMap<String, Traffic> {
    let per_minute = |rates: &str| format!("60 * sum by (proxy) ({rates})");
    let errors = r#"rate(haproxy_backend_http_responses_total{code="5xx"}[5m])
        or rate(ennead_route_abandoned_total[5m])"#;
    let expressions = [
        named("requests", &per_minute("rate(haproxy_backend_http_responses_total[5m])")),
        named("errors", &per_minute(errors)),
        // A load balancer without requests reports 0.
        named("time", "1000 * max by (proxy) (haproxy_backend_response_time_average_seconds)"),
    ];
    let apps = session.spec().fleet.apps.values();
    let p99 = apps.filter_map(|app| Some(named("p99", &slowest(app)?)));
    let expression = expressions.into_iter().chain(p99).collect::<Vec<_>>().join(" or ");

    let mut traffic: BTreeMap<String, Traffic> = BTreeMap::new();
    for series in query(session, &expression).await.series {
        let Some(app) = series.label("proxy").strip_prefix("route_") else { continue };
        let of_app = traffic.entry(app.to_owned()).or_default();
        match series.name() {
            "requests" => of_app.requests_per_minute = series.value(),
            "errors" => of_app.errors_per_minute = series.value(),
            "p99" => of_app.p99_ms = Some(series.value()),
            _ => of_app.answer_ms = series.value(),
        }
    }
    traffic
}

/// Returns a query for the 99th percentile of the response time. Load balancers report only the
/// mean, so the query uses the histogram that HTTP frameworks usually provide. `None` for an
/// application without metrics, or one that answers no requests.
pub fn slowest(app: &App) -> Option<String> {
    app.port?;
    let (name, health, metrics) = (&app.name, app.health(), app.metrics.as_ref()?);
    // Exclude the platform's own requests, which are frequent and fast.
    let users = format!("app={:?},handler!={health:?},handler!={metrics:?}", name.as_str());
    Some(format!(
        r#"label_replace(1000 * histogram_quantile(0.99, sum by (le) (rate(http_request_duration_seconds_bucket{{{users}}}[5m]))), "proxy", "route_{name}", "", "")"#
    ))
}
