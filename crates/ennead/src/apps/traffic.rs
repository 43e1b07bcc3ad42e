//! Traffic of applications, as measured by the load balancers.

use std::collections::BTreeMap;

use ennead_components::prometheus;
use ennead_host::Command;
use ennead_model::{App, Node};
use serde::Serialize;
use serde_json::Value;

use crate::session::Session;

/// An application's requests in the last five minutes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize)]
pub(crate) struct Traffic {
    requests_per_minute: f64,
    /// Responses with a status of 500 or more.
    errors_per_minute: f64,
    /// Mean time until the start of the response.
    answer_ms: f64,
    /// 99th percentile of the response time, as the application itself measures it; null if it does not.
    p99_ms: Option<f64>,
}

impl Traffic {
    /// Returns the cells of a table: requests and errors per minute, the mean response time, and its 99th percentile.
    pub(crate) fn cells(&self) -> [String; 4] {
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
    let of = |what: &str, expression: &str| {
        format!(r#"label_replace({expression}, "what", "{what}", "", "")"#)
    };
    let rate = |codes: &str| {
        format!("60 * sum by (proxy) (rate(haproxy_backend_http_responses_total{codes}[5m]))")
    };
    let expressions = [
        of("requests", &rate("")),
        of("errors", &rate(r#"{code="5xx"}"#)),
        // A load balancer without requests reports 0.
        of("time", "1000 * max by (proxy) (haproxy_backend_response_time_average_seconds)"),
    ];
    let apps = session.spec().fleet.apps.values();
    let p99 = apps.filter_map(|app| Some(of("p99", &slowest(app)?)));
    let expression = expressions.into_iter().chain(p99).collect::<Vec<_>>().join(" or ");
    let answer = ask_prometheus(session, |node| prometheus::query(node, &expression)).await;
    read(&answer.unwrap_or_default())
}

/// Returns the response of the first Prometheus that answers.
pub(crate) async fn ask_prometheus(
    session: &Session,
    question: impl Fn(&Node) -> Command,
) -> Option<Value> {
    for node in session.spec().fleet.running(prometheus::NAME) {
        let Ok(output) = session.pool().run(&node.name, &question(node)).await else { continue };
        if let Ok(answer) = serde_json::from_slice(&output.stdout) {
            return Some(answer);
        }
    }
    None
}

/// Returns the responses of the first Prometheus that answers, one for each expression with its start, end and step.
pub(crate) async fn ask_many(
    session: &Session,
    questions: &[(&str, [i64; 3])],
) -> Option<Vec<Value>> {
    for node in session.spec().fleet.running(prometheus::NAME) {
        if let Some(answers) = ask_many_on(session, node, questions).await {
            return Some(answers);
        }
    }
    None
}

/// Like [`ask_many`], for one node. After a query that takes too long, all responses are errors.
pub(crate) async fn ask_many_on(
    session: &Session,
    node: &Node,
    questions: &[(&str, [i64; 3])],
) -> Option<Vec<Value>> {
    let output = session
        .pool()
        .run(&node.name, &prometheus::queries(node, questions.iter().copied()))
        .await
        .ok()?;
    // A Prometheus that is starting answers in plain text.
    let mut answers: Vec<Value> =
        output.stdout_text().lines().map_while(|line| serde_json::from_str(line).ok()).collect();
    answers.first()?;
    answers.resize(
        questions.len(),
        serde_json::json!({ "error": "Prometheus did not answer in time" }),
    );
    Some(answers)
}

/// Returns a query for the 99th percentile of the response time. Load balancers report only the mean, so the query uses
/// the histogram that HTTP frameworks usually provide. `None` for an application without metrics.
pub(crate) fn slowest(app: &App) -> Option<String> {
    let (name, health, metrics) = (&app.name, app.health(), app.metrics.as_ref()?);
    // Exclude the platform's own requests, which are frequent and fast.
    let users = format!("app={:?},handler!={health:?},handler!={metrics:?}", name.as_str());
    Some(format!(
        r#"label_replace(1000 * histogram_quantile(0.99, sum by (le) (rate(http_request_duration_seconds_bucket{{{users}}}[5m]))), "proxy", "route_{name}", "", "")"#
    ))
}

fn read(answer: &Value) -> BTreeMap<String, Traffic> {
    let mut traffic: BTreeMap<String, Traffic> = BTreeMap::new();
    for series in answer["data"]["result"].as_array().into_iter().flatten() {
        let labels = &series["metric"];
        let app = labels["proxy"].as_str().and_then(|proxy| proxy.strip_prefix("route_"));
        let number = series["value"][1].as_str().and_then(|number| number.parse().ok());
        // Without requests, the result is not a number.
        let number = number.filter(|number: &f64| number.is_finite());
        let Some((app, number)) = app.zip(number) else { continue };
        let seen = traffic.entry(app.to_owned()).or_default();
        match labels["what"].as_str() {
            Some("requests") => seen.requests_per_minute = number,
            Some("errors") => seen.errors_per_minute = number,
            Some("p99") => seen.p99_ms = Some(number),
            _ => seen.answer_ms = number,
        }
    }
    traffic
}
