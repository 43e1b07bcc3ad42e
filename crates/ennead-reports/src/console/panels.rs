//! Reads Grafana's dashboards, and fills their panels from Prometheus.

use camino::Utf8Path;
use ennead_components::prometheus::{self, TimeRange};
use ennead_console::board::{Board, Panel, Series};
use ennead_console::view::Tone;
use ennead_host::clock;
use ennead_platform::app_dashboards;
use ennead_platform::metrics::{self, Answer, query_ranges};
use ennead_platform::session::Session;
use ennead_spec::Spec;
use serde_json::Value;

/// Points of a chart, at most.
const POINTS: i64 = 240;
/// Lines of a chart, at most. Nobody can tell more apart.
const SERIES_MAX: usize = 100;
/// Prometheus reads its targets this often, in seconds.
const STEP_MIN: i64 = 15;
const CHANGES: &str = "max by (command, who) (ennead_change_time_seconds)";
const FAILOVERS: &str = r#"max by (instance) (ALERTS{alertname="DatabaseSwitched"})"#;

/// Returns the dashboards of the components, the overview first, then those in the source
/// directories of applications.
pub(super) fn dashboards(spec: &Spec, spec_path: &Utf8Path) -> Vec<Value> {
    let context = spec.context();
    let mut texts: Vec<_> = prometheus::dashboards(&context).into_iter().collect();
    texts.sort_by_key(|(name, _)| *name != prometheus::NAME.as_str());

    let built_in = texts.iter().filter_map(|(_, text)| serde_json::from_str(text).ok());
    let of_apps = app_dashboards::read(spec, spec_path.parent().unwrap_or(".".into()));
    built_in.chain(of_apps.into_values()).collect()
}

/// Adds a dashboard's panels to a page, with the data of the last `seconds`.
pub(super) async fn fill(session: &Session, board: &mut Board, dashboard: &Value, seconds: i64) {
    let (now, step) = (clock::now().as_second(), STEP_MIN.max(seconds / POINTS));
    let period = TimeRange { start: now - seconds, end: now, step };
    let moment = TimeRange { start: now, ..period };

    let all = items(&dashboard["panels"]);
    let panels: Vec<&Value> =
        all.filter(|panel| panel["type"] == "stat" || panel["type"] == "timeseries").collect();

    let mut questions = vec![(CHANGES, period), (FAILOVERS, period)];
    for panel in &panels {
        let times = if panel["type"] == "stat" { moment } else { period };
        questions.extend(items(&panel["targets"]).map(|it| (text(&it["expr"]), times)));
    }

    let Some(answers) = query_ranges(session, &questions).await else {
        board.error = Some("No Prometheus answers; see `ennead status`.".to_owned());
        return;
    };
    let mut answers = answers.into_iter();
    board.marks = marks(&answers.next().unwrap_or_default(), &answers.next().unwrap_or_default());

    for panel in panels {
        let mut shown = describe(panel);
        for (target, answer) in items(&panel["targets"]).zip(&mut answers) {
            shown.error = answer.error.or(shown.error);
            let line = |series: metrics::Series| Series {
                name: legend(text(&target["legendFormat"]), &series),
                points: series.points,
            };
            shown.series.extend(answer.series.into_iter().map(line));
        }
        // Replicas that have ended come last in the legend.
        let end = |series: &Series| series.points.last().map_or(0.0, |(time, _)| *time);
        shown.series.sort_by(|one, other| end(other).total_cmp(&end(one)));
        shown.series.truncate(SERIES_MAX);
        board.panels.push(shown);
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn describe(panel: &Value) -> Panel {
    let field = &panel["fieldConfig"]["defaults"];
    let threshold = |step: &Value| {
        let tone = match text(&step["color"]) {
            "red" => Tone::Bad,
            "orange" | "yellow" => Tone::Warn,
            _ => Tone::Good,
        };
        (step["value"].as_f64().unwrap_or(f64::MIN), tone)
    };
    Panel {
        title: text(&panel["title"]).to_owned(),
        description: text(&panel["description"]).to_owned(),
        error: None,
        is_figure: panel["type"] == "stat",
        shows_names: panel["options"]["textMode"] == "name",
        unit: text(&field["unit"]).to_owned(),
        decimals: field["decimals"].as_u64().and_then(|digits| usize::try_from(digits.min(9)).ok()),
        max: field["max"].as_f64(),
        thresholds: items(&field["thresholds"]["steps"]).map(threshold).collect(),
        series: Vec::new(),
    }
}

/// Replaces `{{LABEL}}` with the label's value.
fn legend(format: &str, series: &metrics::Series) -> String {
    let part = |part: &str| match part.split_once("}}") {
        Some((label, rest)) => format!("{}{rest}", series.label(label.trim())),
        None => part.to_owned(),
    };
    format.split("{{").map(part).collect()
}

/// Returns the times of changes and failovers, each with what happened.
fn marks(changes: &Answer, failovers: &Answer) -> Vec<(f64, String)> {
    let mut marks = Vec::new();
    for change in &changes.series {
        let what = legend("{{command}} by {{who}}", change);
        marks.extend(change.points.iter().map(|(_, changed_at)| (*changed_at, what.clone())));
    }
    for failover in &failovers.series {
        let what = legend("{{instance}} became the primary", failover);
        // The alert fires for two minutes.
        let firings = failover.points.chunk_by(|(time, _), (next, _)| next - time < 120.0);
        marks.extend(firings.filter_map(<[_]>::first).map(|(began, _)| (*began, what.clone())));
    }

    marks.sort_by(|one, other| one.0.total_cmp(&other.0));
    marks.dedup();
    marks
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn answer(labels: &Value, points: &[(u32, &str)]) -> Answer {
        let result = json!([{ "metric": labels, "values": points }]);
        Answer::parse(&json!({ "data": { "result": result } }).to_string()).unwrap()
    }

    #[test]
    fn each_change_and_each_failover_gets_one_mark() {
        let changes =
            answer(&json!({ "command": "up", "who": "Ann" }), &[(510, "500"), (525, "500")]);
        let failovers = answer(&json!({ "instance": "a" }), &[(100, "1"), (115, "1"), (900, "1")]);

        let failover = "a became the primary";
        let expected = [(100.0, failover), (500.0, "up by Ann"), (900.0, failover)];
        assert_eq!(
            marks(&changes, &failovers),
            expected.map(|(time, what)| (time, what.to_owned()))
        );
    }
}
