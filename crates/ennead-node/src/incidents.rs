//! `ennead node incidents`: resolves PagerDuty's incident of every critical alert that has ended.
//!
//! Alertmanager sends nothing for an alert that ends while it is silenced or inhibited (its issue
//! 2754). The incident would stay open, and the next outage would join it without paging anybody.
//! PagerDuty ignores a second resolution.

use std::collections::BTreeMap;
use std::time::Duration;

use ennead_components::prometheus::incidents::{SETTINGS_PATH, Settings};
use ennead_host::LocalHost;
use ennead_host::clock::{now, pause_for, timeout};
use ennead_model::sha256_hex;
use serde::Deserialize;
use serde_json::json;

use crate::backoff::Backoff;
use crate::condition::request;
use crate::disks::read_json;
use crate::problem::chain;

/// Rounds for which an alert must be gone. After its restart, an Alertmanager has no alerts until
/// Prometheus repeats them, which takes up to a minute.
const GONE_ROUNDS: u32 = 8;
const ANSWER_MAX: Duration = Duration::from_secs(10);
const RETRY_MAX: Duration = Duration::from_mins(15);

#[derive(Deserialize)]
struct Alert {
    labels: BTreeMap<String, String>,
}

impl Alert {
    fn has(&self, label: &str, value: &str) -> bool {
        self.labels.get(label).is_some_and(|it| it == value)
    }

    /// Returns the key under which Alertmanager opens the incident: a digest of its route and its
    /// labels. Source: `GroupKey` in its `dispatch/dispatch.go`.
    fn incident_key(&self) -> String {
        let labels = self.labels.iter().map(|(name, value)| format!("{name}={value:?}"));
        let labels = labels.collect::<Vec<_>>().join(", ");
        sha256_hex(format!(r#"{{}}/{{severity="critical"}}:{{{labels}}}"#))
    }
}

/// Runs until the process is stopped.
///
/// # Errors
/// Why it cannot start.
pub async fn run() -> Result<(), String> {
    let settings: Option<Settings> = read_json(SETTINGS_PATH).map_err(|it| it.error)?;
    let settings = settings.ok_or_else(|| format!("{SETTINGS_PATH} does not exist"))?;
    ennead_host::tls::install_provider();
    let client = reqwest::Client::builder().timeout(ANSWER_MAX).build();
    let client = client.map_err(|error| chain(&error))?;

    let interval = Duration::from_secs(settings.interval_s);
    // The rounds since each incident's alert was last seen.
    let (mut open, mut failures) = (BTreeMap::<String, u32>::new(), 0);
    let mut retry_at = now();
    loop {
        pause_for(interval).await;
        let Some(alerts) = alerts(&settings).await else { continue };

        for rounds in open.values_mut() {
            *rounds += 1;
        }
        let critical = alerts.iter().filter(|alert| alert.has("severity", "critical"));
        open.extend(critical.map(|alert| (alert.incident_key(), 0)));

        let ended = open.iter().filter(|(_, rounds)| **rounds >= GONE_ROUNDS && now() >= retry_at);
        for key in ended.map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            let event = json!({ "routing_key": settings.routing_key, "dedup_key": key, "event_action": "resolve" });
            let sent = client.post(&settings.events_url).json(&event).send().await;
            if let Err(error) = sent.and_then(reqwest::Response::error_for_status) {
                tracing::warn!("PagerDuty has not resolved an incident: {}", chain(&error));
                failures += 1;
                retry_at = now() + Backoff { first: interval, longest: RETRY_MAX }.after(failures);
                break;
            }
            open.remove(&key);
            failures = 0;
        }
    }
}

/// Returns all alerts, also those that are muted; `None` unless Prometheus reports them.
async fn alerts(Settings { alerts_url, ca, identity, .. }: &Settings) -> Option<Vec<Alert>> {
    let host = LocalHost::new("this node");
    let answer = timeout(ANSWER_MAX, request(&host, alerts_url, "GET", ca, Some(identity))).await?;
    let alerts: Vec<Alert> = serde_json::from_str(&answer.ok()?.1).ok()?;
    alerts.iter().any(|alert| alert.has("alertname", "Heartbeat")).then_some(alerts)
}
