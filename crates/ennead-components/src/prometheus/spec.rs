//! Options of Prometheus and Alertmanager.

use std::collections::BTreeMap;

use ennead_model::AppName;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct Options {
    /// Disk space for metrics on each node, in GiB. When it is full, the oldest metrics are
    /// deleted. Default 10: about six weeks for nine nodes, an estimate from three nodes with 215
    /// samples a second each. Effect of a change: restart.
    pub disk_gib: u32,
    /// Whether the nodes with Prometheus run Grafana too, from its vendor's Debian repository.
    /// Default false. Effect of a change: true installs it; after false, it stays until you remove
    /// the package.
    pub grafana: bool,
    /// URLs that receive each alert as a POST request with JSON. `{secret}` in a URL stands for the
    /// secret `alerts-webhook`. Default none. Effect of a change: restart.
    pub webhooks: Vec<String>,
    /// The URL of an incoming webhook of Slack, Mattermost or another service compatible with
    /// Slack. `{secret}` in it stands for the secret `alerts-slack`. Default none. Effect of a
    /// change: restart.
    pub slack: Option<String>,
    /// The URL of a service such as Healthchecks, which notifies you when requests stop. It gets a
    /// POST request every minute while alerts work. `{secret}` in it stands for the secret
    /// `alerts-heartbeat`. Default none. Effect of a change: restart.
    pub heartbeat: Option<String>,
    /// Alerts by e-mail. Default none. Effect of a change: restart.
    pub email: Option<Email>,
    /// Whether PagerDuty gets the critical alerts. The secret `alerts-pagerduty` is the integration
    /// key of a service with its Events API v2. Default false. Effect of a change: restart.
    pub pagerduty: bool,
    /// The address of that API. For an account in Europe, it is
    /// `https://events.eu.pagerduty.com/v2/enqueue`. Default that of accounts in the US. Effect of
    /// a change: restart.
    pub pagerduty_url: Option<String>,
    /// The receivers that get only critical alerts: `webhooks`, `slack` or `email`. Default none.
    /// Effect of a change: restart.
    pub critical_only: Vec<String>,
    /// Another store that gets a copy of all metrics. Default none. Effect of a change: restart.
    pub remote_write: Option<RemoteWrite>,
    /// A group of Prometheus' rules for each application with an `alerts.yml` in its `source`.
    #[serde(skip)]
    pub app_rules: BTreeMap<AppName, serde_json::Value>,
    /// With Grafana, the `dashboard.json` of each application that has one.
    #[serde(skip)]
    pub app_dashboards: BTreeMap<AppName, serde_json::Value>,
}

/// A store that accepts Prometheus' protocol for remote writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RemoteWrite {
    /// Its URL, for example `https://metrics.example.com/api/v1/write`.
    pub url: String,
    /// The user, whose password is the secret `metrics-remote-write`.
    #[serde(default)]
    pub user: Option<String>,
    /// With `true`, that secret is sent as a bearer token, without a user.
    #[serde(default)]
    pub token: Option<bool>,
    /// The header `X-Scope-OrgID`, which names a tenant of Mimir or Cortex.
    #[serde(default)]
    pub tenant: Option<String>,
}

/// Alerts by e-mail.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Email {
    /// The recipient.
    pub to: String,
    /// The sender.
    pub from: String,
    /// The mail server with its port, for example `mail.example.com:587`. It has to support TLS.
    pub server: String,
    /// The user on the mail server, whose password is the secret `alerts-email`. Without it, mail
    /// is sent without a login.
    #[serde(default)]
    pub user: Option<String>,
}

impl Options {
    /// Returns whether anybody is notified of alerts.
    pub fn has_receiver(&self) -> bool {
        self.pagerduty || !self.webhooks.is_empty() || self.slack.is_some() || self.email.is_some()
    }

    pub(super) fn pagerduty_url(&self) -> &str {
        self.pagerduty_url.as_deref().unwrap_or("https://events.pagerduty.com/v2/enqueue")
    }

    /// Returns whether one of the receivers gets the alerts of a severity.
    pub(super) fn sends(&self, receiver: &str, severity: &str) -> bool {
        severity == "critical" || !self.critical_only.iter().any(|it| it == receiver)
    }
}

impl Email {
    /// Returns the name with which Alertmanager greets the mail server. Many refuse `localhost`.
    pub(super) fn greeting(&self) -> &str {
        self.from.rsplit('@').next().unwrap_or_default().trim_end_matches('>')
    }
}

impl Default for Options {
    fn default() -> Self {
        Self {
            disk_gib: 10,
            grafana: false,
            webhooks: Vec::new(),
            slack: None,
            heartbeat: None,
            email: None,
            pagerduty: false,
            pagerduty_url: None,
            critical_only: Vec::new(),
            remote_write: None,
            app_rules: BTreeMap::new(),
            app_dashboards: BTreeMap::new(),
        }
    }
}
