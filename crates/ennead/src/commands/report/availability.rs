//! The report's section on availability.

use ennead_components::prometheus;
use ennead_console::report::Section;
use ennead_host::clock;
use ennead_terminal::units::ago;
use futures::future::join_all;
use serde_json::Value;

use crate::apps::traffic::ask_many_on;
use crate::session::Session;

/// The share of time in which the platform is meant to answer.
const GOAL: f64 = 0.9999;
/// Prometheus evaluates its rules this often, in seconds.
const INTERVAL_S: f64 = 5.0;
const ABOUT: &str = "Against a goal of 99.99 %: the share of time in which probes got an answer, and for applications the share of \
    requests without a server error.";
/// What is probed: its name, its series, and the label that tells several apart.
const PROBES: [(&str, &str, &str); 2] = [
    ("Load balancers, entry", "ennead:entry_answers", "entry"),
    ("Database, access to", r#"ennead:database_answers{access="write"}"#, "access"),
];

/// Covers the last `seconds`, from the Prometheus with the longest record.
pub(super) async fn section(session: &Session, seconds: i64) -> Section {
    let header = &["What", "Availability", "Goal", "Without an answer", "Recorded for"];
    let mut section =
        Section { title: "Availability", about: ABOUT.to_owned(), header, ..Section::default() };
    let of_probe =
        |(_, series, _)| ["count", "sum"].map(|it| format!("{it}_over_time({series}[{seconds}s])"));
    let requests = ["", r#",code="5xx""#].map(|code| {
        format!(r#"sum by (proxy) (increase(haproxy_backend_http_responses_total{{proxy=~"route_.*"{code}}}[{seconds}s]))"#)
    });
    let (expressions, now) =
        ([PROBES.map(of_probe).concat(), requests.into()].concat(), clock::now().as_second());
    let questions: Vec<_> = expressions.iter().map(|it| (it.as_str(), [now, now, 1])).collect();
    let nodes = session.spec().fleet.running(prometheus::NAME);
    let records = join_all(nodes.map(|node| ask_many_on(session, node, &questions))).await;
    let samples = |answers: &Vec<Value>| {
        answers
            .iter()
            .step_by(2)
            .take(PROBES.len())
            .flat_map(|it| values(it, ""))
            .map(|it| it.1)
            .fold(0.0, f64::max)
    };
    let Some(answers) =
        records.into_iter().flatten().max_by(|one, other| samples(one).total_cmp(&samples(other)))
    else {
        section.gaps.push("No Prometheus answers.".to_owned());
        return section;
    };
    let recorded = samples(&answers) * INTERVAL_S;
    #[expect(clippy::cast_precision_loss, reason = "seconds of some years")]
    if recorded < GOAL * seconds as f64 {
        section.gaps.push(format!(
            "Only {} of the period are recorded. The table says nothing about the rest.",
            duration(recorded)
        ));
    }
    let errors = answers.iter().filter_map(|it| it["error"].as_str());
    section.gaps.extend(errors.take(1).map(|error| format!("Some rows are missing: {error}.")));
    let mut pairs = answers.chunks_exact(2);
    for ((kind, _, label), pair) in PROBES.into_iter().zip(&mut pairs) {
        for (name, all, good) in joined(pair, label) {
            let times = [all - good, all].map(|it| duration(it * INTERVAL_S));
            section.rows.push(row(format!("{kind} {name}"), good / all, times));
        }
    }
    for (proxy, all, failed) in pairs.flat_map(|pair| joined(pair, "proxy")) {
        let name = format!("Application {}", proxy.strip_prefix("route_").unwrap_or(proxy));
        section.rows.push(row(
            name,
            1.0 - failed / all,
            [failed, all].map(|it| format!("{it:.0} requests")),
        ));
    }
    section
}

fn values<'a>(answer: &'a Value, label: &'a str) -> impl Iterator<Item = (&'a str, f64)> {
    answer["data"]["result"].as_array().into_iter().flatten().filter_map(move |it| {
        Some((
            it["metric"][label].as_str().unwrap_or_default(),
            it["values"][0][1].as_str()?.parse().ok()?,
        ))
    })
}

/// Returns for each value of a label the whole, from the first answer, and the part, from the second.
fn joined<'a>(pair: &'a [Value], label: &'a str) -> impl Iterator<Item = (&'a str, f64, f64)> {
    let wholes = values(&pair[0], label).filter(|it| it.1 > 0.0);
    wholes.filter_map(move |(name, whole)| {
        Some((name, whole, values(&pair[1], label).find(|it| it.0 == name)?.1))
    })
}

fn row(name: String, share: f64, [missing, recorded]: [String; 2]) -> Vec<String> {
    let percent = format!("{:.3} %", (share * 1e5).floor() / 1e3);
    vec![name, percent, if share >= GOAL { "met" } else { "missed" }.to_owned(), missing, recorded]
}

#[expect(clippy::cast_possible_truncation, reason = "seconds of some years")]
fn duration(seconds: f64) -> String {
    ago(seconds.round() as i64)
}
