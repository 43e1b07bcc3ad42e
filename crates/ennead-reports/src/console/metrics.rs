//! Data from Prometheus and Alertmanager: charts of the last hour, the load of servers, firing
//! alerts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ennead_components::components_of;
use ennead_components::prometheus::TimeRange;
use ennead_console::view::{Alert, Line, Load};
use ennead_console::{OpenPages, Page};
use ennead_deploy::traffic::slowest;
use ennead_host::clock;
use ennead_model::components;
use ennead_platform::alerts::{Alert as Firing, firing};
use ennead_platform::metrics::{named, query, query_ranges};
use ennead_platform::session::Session;
use ennead_platform::silences::{self, Silence};
use ennead_spec::Spec;
use ennead_terminal::units::{ago, minute};
use serde_json::Value;

use super::{Shown, change, in_words, pause_after, sentence, wait_for_visitors};

/// Pause between two updates. Prometheus scrapes its targets every 15 seconds.
const PAUSE: Duration = Duration::from_secs(15);

/// Keeps the data up to date while a page is open. Never returns.
pub(super) async fn keep_asking(session: &Session, shown: &Shown, pages: &OpenPages) {
    loop {
        wait_for_visitors(shown, pages, Page::Platform).await;

        let began = clock::now();
        let (lines, load) = (lines(session).await, load(session).await);
        let (alerts, silenced) = tokio::join!(Box::pin(firing(session)), silences::list(session));
        let is_monitored = session.spec().fleet.running(components::PROMETHEUS).next().is_some();
        let unread = alerts.as_ref().err().filter(|_| is_monitored);
        let unread = unread.map(|error| format!("The alerts cannot be read. {}", in_words(error)));
        let alerts = alerts.ok().map(|alerts| grouped(session.spec(), &alerts));
        let describe = |it: &Silence| format!("{} until {}", it.what, minute(it.until));
        change(shown, |model| {
            let platform = &mut model.platform;
            (platform.lines, platform.load) = (lines, load);
            (platform.alerts, platform.unread_alerts) = (alerts, unread);
            platform.silences = silenced.iter().flatten().map(describe).collect();
        });
        pause_after(began, PAUSE).await;
    }
}

/// Returns each alert once, even if it affects several servers.
fn grouped(spec: &Spec, firing: &BTreeSet<Firing>) -> Vec<Alert> {
    let mut alerts: Vec<Alert> = Vec::new();
    // The others are events, which charts show as marks.
    for alert in firing.iter().filter(|alert| alert.severity != "info") {
        if let Some(same) = alerts.iter_mut().find(|shown| shown.name == alert.name) {
            same.more += 1;
            continue;
        }

        let is_name = |name: &&String| !name.is_empty() && alert.summary.starts_with(*name);
        let begins_with_name = [&alert.node, &alert.app].iter().any(is_name);
        alerts.push(Alert {
            name: alert.name.clone(),
            summary: if begins_with_name {
                alert.summary.clone()
            } else {
                sentence(&alert.summary)
            },
            more: 0,
            runbook: sentence(&alert.runbook),
            since: ago(clock::now().duration_since(alert.since).as_secs()),
            links: links(spec, alert),
            is_critical: alert.is_critical(),
        });
    }
    alerts
}

/// Returns the paths of the pages with an alert's charts and log lines.
fn links(spec: &Spec, alert: &Firing) -> [String; 2] {
    if let Some(app) = spec.fleet.apps.get(alert.app.as_str()) {
        return [format!("/apps/{}", app.name), format!("/logs/{}", app.name)];
    }

    // The dashboard of the component that declares the alert, or else the overview.
    let context = &spec.context();
    let offers = spec.fleet.nodes.values().flat_map(|node| {
        components_of(context, node).into_iter().map(move |it| it.offers(context, node))
    });
    let rule = format!("alert: {}\n", alert.name);
    let dashboard = offers
        .filter(|it| it.alerts.contains(&rule))
        .find_map(|offer| serde_json::from_str::<Value>(&offer.dashboard).ok());

    let uid = dashboard.as_ref().and_then(|it| it["uid"].as_str()).unwrap_or("overview");
    [
        format!("/dashboards/{uid}"),
        format!("/logs/{}", spec.fleet.node(&alert.node).map_or("all", |it| it.name.as_str())),
    ]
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

    let (question, now) = (questions.join(" or "), clock::now().as_second());
    let last_hour = TimeRange { start: now - 3600, end: now, step: 30 };
    let answers = query_ranges(session, &[(&question, last_hour)]).await.unwrap_or_default();

    let line = |name: &str, title, unit: &str, is_bad| {
        let series = answers.first()?.find(name)?;
        let (now, points) = (format!("{} {unit}", rounded(series.value())), series.points.clone());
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

fn rounded(number: f64) -> String {
    if number < 9.95 && number > 0.0 { format!("{number:.1}") } else { format!("{number:.0}") }
}

async fn load(session: &Session) -> BTreeMap<String, Load> {
    let busy = r#"100 * (1 - avg by (instance) (rate(node_cpu_seconds_total{mode="idle"}[1m])))"#;
    let full = "100 * (1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes)";
    let question = [named("cpu", busy), named("memory", full)].join(" or ");

    let mut servers: BTreeMap<String, Load> = BTreeMap::new();
    for series in query(session, &question).await.series {
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "0 to 100")]
        let percent = series.value().clamp(0.0, 100.0).round() as u8;
        let load = servers.entry(series.label("instance").to_owned()).or_default();
        match series.name() {
            "memory" => load.memory = percent,
            _ => load.cpu = percent,
        }
    }
    servers
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::spec;

    #[test]
    fn an_alert_is_shown_once_and_links_only_to_what_the_spec_has() {
        let firing = |[severity, name, node, app]: [&str; 4]| Firing {
            severity: severity.to_owned(),
            since: jiff::Timestamp::UNIX_EPOCH,
            name: name.to_owned(),
            summary: String::new(),
            runbook: String::new(),
            node: node.to_owned(),
            app: app.to_owned(),
        };
        let all = [
            ["critical", "Down", "crm-app-ash-1", ""],
            ["critical", "Down", "crm-app-hil-1", ""],
            ["info", "Switched", "", ""],
            ["warning", "Odd", "../x", "../y"],
            ["warning", "Slow", "", "shop"],
        ];

        let alerts = grouped(&spec("[apps.shop]\nimage = \"shop\"\n"), &all.map(firing).into());
        let shown: Vec<_> =
            alerts.iter().map(|alert| (&*alert.name, alert.more, &*alert.links[1])).collect();
        let expected = [
            ("Down", 1, "/logs/crm-app-ash-1"),
            ("Odd", 0, "/logs/all"),
            ("Slow", 0, "/logs/shop"),
        ];
        assert_eq!(shown, expected);
    }
}
