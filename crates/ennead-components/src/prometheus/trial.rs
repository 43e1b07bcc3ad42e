//! Sends a test alert to each receiver, and reads their answers.
//!
//! A second Alertmanager sends it, with the same settings and as the same user. The real one logs
//! no success, would leave the alert to a peer, and would repeat a failure for hours.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use ennead_host::clock::wait_until;
use ennead_host::{Command, Host, HostError, one_line};
use ennead_model::Node;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::Options;
use super::plan::{ALERTS_CONFIG_PATH, ALERTS_WEB_PATH, curl};
use crate::monitoring::USER;

const UNIT: &str = "ennead-alerts-test";
/// No firewall opens it.
const PORT: u16 = 9095;
/// It is outside the unit's own directory, which does not exist yet when systemd opens it.
const LOG_PATH: &str = "/run/ennead-alerts-test.log";
/// Alertmanager reports some refusals only when it has given up on all other receivers, after a
/// minute.
const ANSWERS_MAX: Duration = Duration::from_secs(80);

/// What a receiver has answered.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Answer {
    /// Its key in the spec, with a number if that is a list.
    pub receiver: String,
    /// Null if it has accepted the alert. It may contain secrets.
    pub error: Option<String>,
}

/// A line of Alertmanager's log.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Logged {
    receiver: String,
    integration: String,
    err: Option<String>,
}

/// Returns each receiver's name in the spec, and in Alertmanager's log.
fn receivers(options: &Options) -> Vec<(String, String)> {
    let webhook = |index| (format!("webhooks {}", index + 1), format!("critical/webhook[{index}]"));
    let mut all: Vec<_> = (0..options.webhooks.len()).map(webhook).collect();
    for (is_set, name, logged) in [
        (options.slack.is_some(), "slack", "slack-critical/slack[0]"),
        (options.email.is_some(), "email", "critical/email[0]"),
        (options.pagerduty, "pagerduty", "pagerduty/pagerduty[0]"),
        (options.heartbeat.is_some(), "heartbeat", "heartbeat/webhook[0]"),
    ] {
        all.extend(is_set.then(|| (name.to_owned(), logged.to_owned())));
    }
    all
}

/// Sends a critical alert from a node with Alertmanager, in the name of a person. Returns an answer
/// for each receiver in `options`.
///
/// # Errors
/// The node does not answer, or another test is running there.
pub async fn send_test_alert(
    host: &dyn Host,
    node: &Node,
    options: &Options,
    person: &str,
) -> Result<Vec<Answer>, HostError> {
    host.run_ok(&start(node)).await?;
    let answers = ask(host, node, &receivers(options), person).await;

    host.run(&Command::new("systemctl").args(["stop", UNIT])).await?;
    host.remove(LOG_PATH.into()).await?;
    answers
}

fn start(node: &Node) -> Command {
    let address = format!("{}:{PORT}", node.address);
    let properties = [
        format!("RuntimeDirectory={UNIT}"),
        format!("StandardError=truncate:{LOG_PATH}"),
        "UMask=0077".to_owned(),
        "MemoryMax=256M".to_owned(),
        "TasksMax=256".to_owned(),
        // It ends by itself if the operator's machine goes away.
        format!("RuntimeMaxSec={}", ANSWERS_MAX.as_secs() + 40),
    ];
    Command::new("systemd-run")
        .args(["--quiet", "--collect", "--unit", UNIT, "--uid", USER])
        .args(properties.map(|it| format!("--property={it}")))
        .args(["prometheus-alertmanager", "--log.level=debug", "--log.format=json"])
        .args(["--config.file", ALERTS_CONFIG_PATH, "--web.config.file", ALERTS_WEB_PATH])
        .args(["--web.listen-address", &address, "--cluster.listen-address="])
        .arg(format!("--storage.path=/run/{UNIT}"))
}

async fn ask(
    host: &dyn Host,
    node: &Node,
    receivers: &[(String, String)],
    person: &str,
) -> Result<Vec<Answer>, HostError> {
    let annotations = json!({
        "summary": format!("{person} is testing the alerts"),
        "runbook": "Nothing is wrong. If this has opened an incident, resolve it",
    });
    let alerts = json!([
        { "labels": { "alertname": "Test", "severity": "critical" }, "annotations": annotations },
        { "labels": { "alertname": "Heartbeat" } },
    ]);
    let post = curl()
        .args(["--retry", "30", "--retry-delay", "1", "--retry-connrefused", "--json", "@-"])
        .arg(format!("https://{}:{PORT}/api/v2/alerts", node.address));
    host.run_ok(&post.stdin(alerts.to_string())).await?;

    let last = Mutex::new(String::new());
    let waited = wait_until(ANSWERS_MAX, Duration::from_millis(500), || async {
        let log = match host.read(LOG_PATH.into()).await {
            Ok(log) => String::from_utf8_lossy(&log.unwrap_or_default()).into_owned(),
            Err(error) => return Ok(Err(error)),
        };
        let is_complete = receivers.iter().all(|(_, name)| result(&log, name).is_some());
        *last.lock().unwrap_or_else(PoisonError::into_inner) = log;
        is_complete.then_some(Ok(())).ok_or_else(String::new)
    });
    // After the deadline, some receivers have no answer.
    waited.await.unwrap_or(Ok(()))?;

    let log = last.into_inner().unwrap_or_else(PoisonError::into_inner);
    let answer = |(receiver, name): &(String, String)| {
        let silent =
            || Err("no answer; if it is new in the spec, run `ennead up` first".to_owned());
        Answer {
            receiver: receiver.clone(),
            error: result(&log, name).unwrap_or_else(silent).err(),
        }
    };
    Ok(receivers.iter().map(answer).collect())
}

/// Returns the last result for a receiver such as `critical/email[0]`.
fn result(log: &str, name: &str) -> Option<Result<(), String>> {
    let mut found = None;
    for line in log.lines().filter_map(|line| serde_json::from_str::<Logged>(line).ok()) {
        if format!("{}/{}", line.receiver, line.integration) == name {
            found = Some(line.err.map_or(Ok(()), Err));
        } else if let Some((_, rest)) =
            line.err.unwrap_or_default().split_once(&format!("{name}: "))
        {
            // One line has all refusals that are not worth another attempt.
            found = Some(Err(rest.split("; critical/").next().unwrap_or(rest).to_owned()));
        }
    }
    found.map(|result| result.map_err(|why| one_line(&why).replace(char::is_control, " ")))
}
