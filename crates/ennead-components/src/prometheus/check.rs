//! Checks the options of Prometheus and Alertmanager.

use ennead_model::Finding;

use super::{Options, RemoteWrite};
use crate::Context;

pub(super) fn check(context: &Context<'_>) -> Vec<Finding> {
    let options = &context.options.prometheus;
    let mut findings: Vec<Finding> = texts(options)
        .filter(|(_, text)| text.is_empty() || text.contains(is_forbidden))
        .map(|(field, text)| {
            let message = if text.is_empty() {
                "the value is empty".to_owned()
            } else {
                format!("{text:?} contains a space or a single quotation mark")
            };
            Finding::error("prometheus-receiver", format!("components.prometheus.{field}"), message)
        })
        .collect();

    for (field, url) in urls(options) {
        if !url.starts_with("https://") && !url.starts_with("http://") {
            let message = format!("{url:?} does not begin with https:// or http://");
            let place = format!("components.prometheus.{field}");
            findings.push(Finding::error("prometheus-receiver", place, message));
        }
    }

    findings.extend(check_receivers(options));
    findings.extend(options.remote_write.as_ref().and_then(check_store));

    if options.disk_gib == 0 {
        let place = "components.prometheus.disk_gib";
        findings.push(Finding::error("prometheus-disk", place, "disk_gib must be at least 1"));
    }

    if options.grafana {
        let message = "ennead has never installed Grafana in a test, so `up` may fail there";
        let finding =
            Finding::warning("grafana-untested", "components.prometheus.grafana", message);
        findings.push(finding.hint("`ennead console` shows the same dashboards without it"));
    }
    findings
}

/// Returns the receivers that can get all alerts, and whether each is set.
fn receivers(options: &Options) -> [(&'static str, bool); 3] {
    [
        ("webhooks", !options.webhooks.is_empty()),
        ("slack", options.slack.is_some()),
        ("email", options.email.is_some()),
    ]
}

fn check_receivers(options: &Options) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut refuse = |field: &str, message: String, hint: &str| {
        let place = format!("components.prometheus.{field}");
        findings.push(Finding::error("prometheus-receiver", place, message).hint(hint));
    };

    for name in &options.critical_only {
        if !receivers(options).contains(&(name, true)) {
            let hint =
                "name `webhooks`, `slack` or `email`; `pagerduty` only ever gets critical alerts";
            refuse(
                "critical_only",
                format!("{name:.40?} is not a receiver that is set here"),
                hint,
            );
        }
    }

    let Some(email) = &options.email else { return findings };
    if email.server.rsplit_once(':').is_none_or(|(_, port)| port.parse::<u16>().is_err()) {
        let hint = "add it, as in mail.example.com:587";
        refuse("email.server", format!("{:?} has no port", email.server), hint);
    }
    if !email.from.contains('@') {
        let hint = "write one such as alerts@example.com";
        refuse("email.from", format!("{:?} is not an e-mail address", email.from), hint);
    }
    findings
}

fn check_store(store: &RemoteWrite) -> Option<Finding> {
    let mut texts = [&store.url].into_iter().chain(&store.user).chain(&store.tenant);
    let message = if !store.url.starts_with("https://") && !store.url.starts_with("http://") {
        "`url` does not begin with https:// or http://"
    } else if store.url.contains('@') || texts.any(|it| it.contains('{')) {
        "a secret cannot be a part of these values, because logs and metrics show them"
    } else if store.url.contains(is_forbidden) {
        "`url` contains a space or a single quotation mark"
    } else if store.user.is_some() && store.token == Some(true) {
        "`user` cannot be combined with `token`"
    } else {
        return None;
    };

    let finding = Finding::error("prometheus-store", "components.prometheus.remote_write", message);
    Some(finding.hint("for a login, set `user` or `token`, and the secret metrics-remote-write"))
}

/// Returns the URLs of the receivers, each with the name of its option.
fn urls(options: &Options) -> impl Iterator<Item = (&'static str, &String)> {
    let webhooks = options.webhooks.iter().map(|url| ("webhooks", url));
    let slack = options.slack.iter().map(|url| ("slack", url));
    let heartbeat = options.heartbeat.iter().map(|url| ("heartbeat", url));
    let pagerduty = options.pagerduty_url.iter().map(|url| ("pagerduty_url", url));
    webhooks.chain(slack).chain(heartbeat).chain(pagerduty)
}

/// Returns the values that the configuration puts between single quotation marks.
fn texts(options: &Options) -> impl Iterator<Item = (&'static str, &String)> {
    let email = options
        .email
        .iter()
        .flat_map(|email| [&email.to, &email.from, &email.server].into_iter().chain(&email.user));
    urls(options).chain(email.map(|text| ("email", text)))
}

/// Returns whether a character could end a value in the configuration.
fn is_forbidden(c: char) -> bool {
    c == '\'' || c.is_whitespace() || c.is_control()
}
