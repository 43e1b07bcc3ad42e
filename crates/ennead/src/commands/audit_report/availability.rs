//! The report's section on availability.

use ennead_components::prometheus::{self, TimeRange};
use ennead_console::report::Section;
use ennead_host::clock;
use ennead_model::Node;
use ennead_platform::metrics::{Answer, Series, query_ranges_on};
use ennead_platform::session::Session;
use ennead_terminal::units::ago;
use futures::future::join_all;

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

/// The answers of one Prometheus, in pairs of a total and a part of that total.
struct Record {
    /// For each of [`PROBES`]: all samples, and those with an answer.
    probes: Vec<[Answer; 2]>,
    /// All requests to applications, and those that failed.
    requests: [Answer; 2],
}

impl Record {
    async fn of(session: &Session, node: &Node, seconds: i64) -> Option<Self> {
        let samples = |(_, series, _)| {
            ["count", "sum"].map(|total| format!("{total}_over_time({series}[{seconds}s])"))
        };
        let requests = ["", r#",code="5xx""#].map(|code| {
            format!(r#"sum by (proxy) (increase(haproxy_backend_http_responses_total{{proxy=~"route_.*"{code}}}[{seconds}s]))"#)
        });

        let (probes, now) = (PROBES.map(samples), clock::now().as_second());
        let expressions = probes.iter().flatten().chain(&requests);
        let moment = TimeRange { start: now, end: now, step: 1 };
        let queries: Vec<_> = expressions.map(|text| (text.as_str(), moment)).collect();
        let answers = query_ranges_on(session, node, &queries).await?;

        let (requests, probes) = answers.as_chunks().0.split_last()?;
        Some(Self { probes: probes.to_vec(), requests: requests.clone() })
    }

    /// Returns the number of samples of the probe that has the most.
    fn samples(&self) -> f64 {
        self.probes.iter().flat_map(|[all, _]| &all.series).map(Series::value).fold(0.0, f64::max)
    }
}

/// Covers the last `seconds`, from the Prometheus with the longest record.
pub(super) async fn section(session: &Session, seconds: i64) -> Section {
    let header = &["What", "Availability", "Goal", "Without an answer", "Recorded for"];
    let mut section = Section::new("Availability", ABOUT, header);

    let nodes = session.spec().fleet.running(prometheus::NAME);
    let records = join_all(nodes.map(|node| Record::of(session, node, seconds))).await;
    let longest =
        records.iter().flatten().max_by(|one, other| one.samples().total_cmp(&other.samples()));
    let Some(record) = longest else {
        section.gaps.push("No Prometheus answers.".to_owned());
        return section;
    };

    let recorded = record.samples() * INTERVAL_S;
    #[expect(clippy::cast_precision_loss, reason = "seconds of some years")]
    if recorded < GOAL * seconds as f64 {
        section.gaps.push(format!(
            "Only {} of the period are recorded. The table says nothing about the rest.",
            duration(recorded)
        ));
    }
    let mut answers = record.probes.iter().flatten().chain(&record.requests);
    let error = answers.find_map(|answer| answer.error.as_ref());
    section.gaps.extend(error.map(|error| format!("Some rows are missing: {error}.")));

    for ((kind, _, label), pair) in PROBES.into_iter().zip(&record.probes) {
        for (name, all, good) in joined(pair, label) {
            let times = [all - good, all].map(|samples| duration(samples * INTERVAL_S));
            section.rows.push(row(format!("{kind} {name}"), good / all, times));
        }
    }
    for (proxy, all, failed) in joined(&record.requests, "proxy") {
        let name = format!("Application {}", proxy.strip_prefix("route_").unwrap_or(proxy));
        let counts = [failed, all].map(|count| format!("{count:.0} requests"));
        section.rows.push(row(name, 1.0 - failed / all, counts));
    }
    section
}

/// Returns each value of a label with its total and its part.
fn joined<'a>([wholes, parts]: &'a [Answer; 2], label: &str) -> Vec<(&'a str, f64, f64)> {
    let join = |whole: &'a Series| {
        let part = parts.series.iter().find(|part| part.label(label) == whole.label(label))?;
        (whole.value() > 0.0).then(|| (whole.label(label), whole.value(), part.value()))
    };
    wholes.series.iter().filter_map(join).collect()
}

fn row(name: String, share: f64, [missing, recorded]: [String; 2]) -> Vec<String> {
    let percent = format!("{:.3} %", (share * 1e5).floor() / 1e3);
    vec![name, percent, if share >= GOAL { "met" } else { "missed" }.to_owned(), missing, recorded]
}

#[expect(clippy::cast_possible_truncation, reason = "seconds of some years")]
fn duration(seconds: f64) -> String {
    ago(seconds.round() as i64)
}
