//! The report's section on requests. It shows errors that an application's health path does not.

use ennead_console::audit_report::Section;
use ennead_platform::metrics::{named, query};
use ennead_platform::session::Session;

const ABOUT: &str = "Only those that reached a load balancer, and that Prometheus has counted and \
    still keeps. That may be a small part of the period.";

/// Covers the last `seconds`.
pub(super) async fn section(session: &Session, seconds: i64) -> Section {
    let counts = [("all", ""), ("failed", r#",code="5xx""#)].map(|(name, code)| {
        let series = format!(r#"haproxy_backend_http_responses_total{{proxy=~"route_.*"{code}}}"#);
        named(name, &format!("sum by (proxy) (increase({series}[{seconds}s]))"))
    });
    let answer = query(session, &counts.join(" or ")).await;

    let mut section = Section::new("Requests", ABOUT, &["Application", "All", "Server errors"]);
    for all in answer.series.iter().filter(|it| it.name() == "all") {
        let proxy = all.label("proxy");
        let failed =
            answer.series.iter().find(|it| it.name() == "failed" && it.label("proxy") == proxy);
        section.rows.push(vec![
            proxy.trim_start_matches("route_").to_owned(),
            format!("{:.0}", all.value()),
            failed.map_or("unknown".to_owned(), |it| format!("{:.0}", it.value())),
        ]);
    }
    section
        .gaps
        .extend(answer.error.map(|error| format!("Prometheus cannot count them: {error}.")));
    section
}
