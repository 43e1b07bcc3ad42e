//! The alerts that are firing.

use std::collections::{BTreeMap, BTreeSet};

use ennead_components::prometheus;
use ennead_host::environment;
use ennead_model::Node;
use ennead_terminal::error::{CommandError, chain};
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::progress::{say_with_time, tell_while};
use crate::session::Session;

/// An alert in Alertmanager's format.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ActiveAlert {
    starts_at: Timestamp,
    labels: BTreeMap<String, String>,
    annotations: BTreeMap<String, String>,
}

/// An alert in the output of `--json`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Alert {
    /// `critical` or `warning`; sorts in this order.
    pub severity: String,
    pub since: Timestamp,
    pub name: String,
    pub summary: String,
    pub runbook: String,
    /// The affected node; empty for the whole platform.
    pub node: String,
    /// The affected application, if any.
    pub app: String,
}

impl From<ActiveAlert> for Alert {
    fn from(mut alert: ActiveAlert) -> Self {
        let mut label = |name| alert.labels.remove(name).unwrap_or_default();
        let (severity, name, node) = (label("severity"), label("alertname"), label("instance"));
        let app = label("app");
        let mut annotation = |name| alert.annotations.remove(name).unwrap_or_default();
        let (summary, runbook) = (annotation("summary"), annotation("runbook"));
        Self { severity, since: alert.starts_at, name, summary, runbook, node, app }
    }
}

impl Alert {
    pub fn is_critical(&self) -> bool {
        self.severity == "critical"
    }
}

/// Returns the firing alerts from the first Alertmanager that answers. The most severe come first,
/// then the oldest.
pub async fn firing(session: &Session) -> Result<BTreeSet<Alert>, CommandError> {
    let nodes: Vec<&Node> = session.spec().fleet.running(prometheus::NAME).collect();
    if nodes.is_empty() {
        return Err(CommandError::usage("no node runs prometheus")
            .hint("list `prometheus` in the `components` of a tier"));
    }

    firing_on(session, nodes).await.map_err(|why| {
        let message = format!("cannot find out which alerts are firing: {why}");
        CommandError::failed(message).hint("see `ennead status`")
    })
}

/// Like [`firing`], from these nodes. The error says why each has not answered.
pub async fn firing_on(session: &Session, nodes: Vec<&Node>) -> Result<BTreeSet<Alert>, String> {
    let mut failures = Vec::new();
    for node in nodes {
        let answer = session.pool().run(&node.name, &prometheus::alerts_request(node)).await;
        let why = match answer {
            Ok(output) if output.success() => match read(&output.stdout) {
                Ok(Some(alerts)) => return Ok(alerts),
                Ok(None) => "no Prometheus reports to it, as for a moment after a start".to_owned(),
                Err(error) => format!("its answer cannot be read: {error}"),
            },
            Ok(output) => output.stderr_tail(),
            Err(error) => error.to_string(),
        };
        failures.push(format!("{}: {why}", node.name));
    }

    if failures.is_empty() {
        return Err("no node with prometheus answers".to_owned());
    }
    Err(failures.join("; "))
}

/// Sends a test alert from the first node with Prometheus that answers. Returns each receiver's
/// answer, without secrets.
pub async fn send_test(session: &Session) -> Result<Vec<prometheus::Answer>, CommandError> {
    let (fleet, options) = (&session.spec().fleet, &session.spec().options.prometheus);
    if fleet.running(prometheus::NAME).next().is_none()
        || !options.has_receiver() && options.heartbeat.is_none()
    {
        return Err(CommandError::usage("the spec has no receiver of alerts")
            .hint("set `email`, `slack`, `webhooks` or `pagerduty` in [components.prometheus]"));
    }

    let mut silent = Vec::new();
    for node in fleet.running(prometheus::NAME) {
        let host = match session.pool().host(&node.name).await {
            Ok(host) => host,
            Err(error) => {
                silent.push(chain(&error));
                continue;
            }
        };

        say_with_time(&format!("sending a test alert from {}", node.name));
        let person = environment::person();
        let sending = Box::pin(prometheus::send_test_alert(&host, node, options, &person));
        let mut answers =
            tell_while("waiting for the receivers", sending).await.map_err(|error| {
                CommandError::failed(format!("cannot send the test alert: {}", chain(&error)))
                    .hint("if another test is running or was interrupted, wait two minutes")
            })?;

        // A receiver may repeat the request's path in its answer.
        for secret in session.vault().secrets().filter(|it| it.kind.is_issued()) {
            let value = session.secret(secret.name)?;
            for why in answers.iter_mut().filter_map(|it| it.error.as_mut()) {
                *why = why.replace(&value, "***");
            }
        }
        return Ok(answers);
    }
    let message = format!("no node with prometheus answers: {}", silent.join("; "));
    Err(CommandError::failed(message).hint("see `ennead status`"))
}

/// Parses Alertmanager's response. Returns `None` if there is no alert at all: one always fires, to
/// show that Prometheus reports to Alertmanager.
fn read(answer: &[u8]) -> Result<Option<BTreeSet<Alert>>, serde_json::Error> {
    let active: Vec<ActiveAlert> = serde_json::from_slice(answer)?;
    if active.is_empty() {
        return Ok(None);
    }

    // The alert that always fires has no severity.
    let has_level = |alert: &ActiveAlert| alert.labels.contains_key("severity");
    Ok(Some(active.into_iter().filter(has_level).map(Alert::from).collect()))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_worst_and_oldest_alert_comes_first() {
        let alert_since = |severity: &str, since: &str| {
            format!(
                r#"{{"startsAt": "2026-01-{since}T10:00:00.000Z", "endsAt": "2026-02-01T10:00:00.000Z",
                    "labels": {{"alertname": "A{since}", "severity": "{severity}"}},
                    "annotations": {{"summary": "s", "runbook": "r"}}, "status": {{"state": "active"}}}}"#
            )
        };
        let answer = [
            alert_since("warning", "01"),
            alert_since("critical", "03"),
            alert_since("critical", "02"),
        ];

        let alerts = super::read(format!("[{}]", answer.join(",")).as_bytes()).unwrap().unwrap();
        let names: Vec<_> = alerts.iter().map(|alert| alert.name.as_str()).collect();
        assert_eq!(names, ["A02", "A03", "A01"]);
    }
}
