//! Data from Prometheus and Alertmanager: charts of the last hour, the load of servers, firing alerts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ennead_components::{components_of, prometheus};
use ennead_console::view::{Alert, Apps, Line, Load};
use ennead_host::clock::{self, pause_for};
use ennead_terminal::units::ago;
use serde_json::Value;

use super::servers::wait_for_visitors;
use super::trial::sentence;
use super::{Shown, change};
use crate::apps::traffic::{ask_prometheus, slowest};
use crate::platform::alerts::{Alert as Firing, firing};
use crate::session::Session;

/// Pause between two updates. Prometheus scrapes its targets every 15 seconds.
const PAUSE: Duration = Duration::from_secs(15);

/// Keeps the data up to date while a page is open. Never returns.
pub(super) async fn keep_asking(session: &Session, shown: &Shown) {
    loop {
        wait_for_visitors(shown).await;
        let (lines, load) = (lines(session).await, load(session).await);
        let alerts = firing(session).await.ok();
        let alerts = alerts.map(|alerts| grouped(session, &alerts));
        change(shown, |model| {
            let platform = &mut model.platform;
            // If no Prometheus answers, keep the old data.
            if !lines.is_empty() {
                (platform.lines, platform.load) = (lines, load);
            }
            platform.alerts = alerts;
        });
        let apps = super::apps::look(session).await;
        change(shown, |model| {
            let action = model.apps.action.take();
            model.apps = Apps { action, ..apps };
        });
        pause_for(PAUSE).await;
    }
}

/// Returns each alert once, even if it affects several servers.
fn grouped(session: &Session, firing: &BTreeSet<Firing>) -> Vec<Alert> {
    let mut alerts: Vec<Alert> = Vec::new();
    // The others are events, which charts show as marks.
    for it in firing.iter().filter(|it| it.severity != "info") {
        if let Some(same) = alerts.iter_mut().find(|alert| alert.name == it.name) {
            same.more += 1;
            continue;
        }
        alerts.push(Alert {
            name: it.name.clone(),
            summary: sentence(&it.summary),
            more: 0,
            runbook: sentence(&it.runbook),
            since: ago(clock::now().duration_since(it.since).as_secs()),
            links: links(session, it),
            is_critical: it.severity == "critical",
        });
    }
    alerts
}

/// Returns the paths of the pages with an alert's charts and log lines.
fn links(session: &Session, alert: &Firing) -> [String; 2] {
    let spec = session.spec();
    if let Some(app) = spec.fleet.apps.get(alert.app.as_str()) {
        return [format!("/apps/{}", app.name), format!("/logs/{}", app.name)];
    }
    // The dashboard of the component that declares the alert, or else the overview.
    let context = spec.context();
    let offers = spec.fleet.nodes.values().flat_map(|node| {
        components_of(&context, node).into_iter().map(move |it| it.offers(&context, node))
    });
    let rule = format!("alert: {}\n", alert.name);
    let dashboard = offers
        .filter(|it| it.alerts.contains(&rule))
        .find_map(|it| serde_json::from_str::<Value>(&it.dashboard).ok());
    let uid = dashboard.as_ref().and_then(|it| it["uid"].as_str()).unwrap_or("overview");
    [
        format!("/dashboards/{uid}"),
        format!("/logs/{}", spec.fleet.node(&alert.node).map_or("all", |it| it.name.as_str())),
    ]
}

/// Adds a label to a series, to find it in the response.
pub(super) fn named(name: &str, expression: &str) -> String {
    format!(r#"label_replace({expression}, "what", "{name}", "", "")"#)
}

async fn lines(session: &Session) -> Vec<Line> {
    let routes = |codes: &str| {
        format!(
            r#"60 * sum(rate(haproxy_backend_http_responses_total{{proxy=~"route_.*"{codes}}}[1m]))"#
        )
    };
    let apps = session.spec().fleet.apps.values();
    let times: Vec<String> = apps.filter_map(slowest).collect();
    let written = ["inserted", "updated", "deleted"]
        .map(|what| format!("sum(rate(pg_stat_database_tup_{what}[1m]))"))
        .join(" + ");
    let mut questions = vec![
        named("requests", &routes("")),
        named("errors", &routes(r#",code="5xx""#)),
        named("writes", &written),
    ];
    if !times.is_empty() {
        questions.push(named("time", &format!("max({})", times.join(" or "))));
    }
    let (question, now) = (questions.join(" or "), clock::now());
    let answer = ask_prometheus(session, |node| prometheus::query_hour(node, &question, now)).await;
    let answer = answer.unwrap_or_default();
    let line = |name: &str, title, unit: &str, is_bad| {
        let mut series = answer["data"]["result"].as_array().into_iter().flatten();
        let points = points(&series.find(|it| it["metric"]["what"] == name)?["values"]);
        let now = format!("{} {unit}", rounded(points.last()?.1));
        Some(Line { title, now, points, is_bad })
    };
    let lines = [
        line("requests", "Requests", "/ min", false),
        line("errors", "Errors", "/ min", true),
        line("time", "99 % answered in", "ms", false),
        line("writes", "Rows written", "/ s", false),
    ];
    lines.into_iter().flatten().collect()
}

/// Parses pairs of time and value, whose value is a string. Leaves out times without requests, whose value is not a
/// number.
pub(super) fn points(values: &Value) -> Vec<(f64, f64)> {
    let pair = |pair: &Value| Some((pair[0].as_f64()?, pair[1].as_str()?.parse().ok()?));
    let pairs = values.as_array().into_iter().flatten().filter_map(pair);
    pairs.filter(|(_, value): &(f64, f64)| value.is_finite()).collect()
}

fn rounded(number: f64) -> String {
    if number < 9.95 && number > 0.0 { format!("{number:.1}") } else { format!("{number:.0}") }
}

async fn load(session: &Session) -> BTreeMap<String, Load> {
    let busy = r#"100 * (1 - avg by (instance) (rate(node_cpu_seconds_total{mode="idle"}[1m])))"#;
    let full = "100 * (1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes)";
    let question = [named("processor", busy), named("memory", full)].join(" or ");
    let answer = ask_prometheus(session, |node| prometheus::query(node, &question)).await;
    let mut servers: BTreeMap<String, Load> = BTreeMap::new();
    for series in answer.unwrap_or_default()["data"]["result"].as_array().into_iter().flatten() {
        let (labels, value) = (&series["metric"], series["value"][1].as_str());
        let value = value.and_then(|value| value.parse::<f64>().ok());
        let Some((server, value)) = labels["instance"].as_str().zip(value) else { continue };
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "0 to 100")]
        let percent = value.clamp(0.0, 100.0).round() as u8;
        let load = servers.entry(server.to_owned()).or_default();
        *(if labels["what"] == "memory" { &mut load.memory } else { &mut load.processor }) =
            percent;
    }
    servers
}
