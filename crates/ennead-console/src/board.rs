//! Pages that are fetched on demand: dashboards, an application, log lines.

use askama::Template;
use jiff::Timestamp;
use serde::Deserialize;

use crate::chart;
use crate::units::{round_up, shown};
use crate::view::{App, Tone};

/// The periods that people can choose, with their seconds.
pub const RANGES: [(&str, u32); 6] = [
    ("15m", 900),
    ("1h", 3600),
    ("6h", 21_600),
    ("24h", 86_400),
    ("7d", 604_800),
    ("30d", 2_592_000),
];

/// What a page shows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Subject {
    /// A dashboard by its `uid`; the first one if there is none of that name.
    Dashboard(String),
    App(String),
    /// The log lines of a node or an application; for any other name, all warnings and errors.
    Logs(String),
}

#[derive(Debug, Clone, Default)]
pub struct Board {
    pub title: String,
    /// Why something is missing.
    pub error: Option<String>,
    /// The `uid` and title of every dashboard, if this is one.
    pub tabs: Vec<(String, String)>,
    pub app: Option<App>,
    pub panels: Vec<Panel>,
    /// Deploys, failovers and other changes: seconds since 1970, and what happened.
    pub marks: Vec<(f64, String)>,
    /// Scheduled runs, newest first: when each began, and its result.
    pub runs: Vec<(String, Tone, &'static str)>,
    /// `None` if the page has no log lines.
    pub log: Option<Log>,
}

/// Which log lines somebody looks for.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct LogSearch {
    /// As for `ennead logs`, with spaces between them.
    #[serde(default)]
    pub words: String,
    pub until: Option<Timestamp>,
}

/// One page of log lines.
#[derive(Debug, Clone, Default)]
pub struct Log {
    /// The name in [`Subject::Logs`].
    pub of: String,
    pub search: LogSearch,
    /// Oldest first: time, origin, text.
    pub lines: Vec<[String; 3]>,
    /// Where the page of older lines ends, if the period has more.
    pub older: Option<Timestamp>,
}

/// A panel of a dashboard, as Grafana describes them.
#[derive(Debug, Clone, Default)]
pub struct Panel {
    pub title: String,
    pub description: String,
    /// Why its query has failed.
    pub error: Option<String>,
    /// Whether it shows single figures instead of a chart.
    pub is_figure: bool,
    /// Whether it shows the names of its series instead of their values.
    pub shows_names: bool,
    /// Grafana's ID of the unit.
    pub unit: String,
    pub decimals: Option<usize>,
    /// The top of the chart, if it is fixed.
    pub max: Option<f64>,
    /// The values at which a figure changes its tone, in ascending order.
    pub thresholds: Vec<(f64, Tone)>,
    pub series: Vec<Series>,
}

#[derive(Debug, Clone, Default)]
pub struct Series {
    pub name: String,
    /// Pairs of time, in seconds since 1970, and a finite value.
    pub points: Vec<(f64, f64)>,
}

impl Panel {
    fn why_empty(&self) -> String {
        match &self.error {
            Some(error) => format!("Not known: {error}"),
            None if self.is_figure => "Nothing was measured in the last minutes".to_owned(),
            None => "Nothing was measured in this period".to_owned(),
        }
    }

    fn text(&self, value: f64) -> String {
        shown(value, &self.unit, self.decimals)
    }

    fn last(&self, series: &Series) -> String {
        series.points.last().map_or_default(|(_, value)| self.text(*value))
    }

    fn tone(&self, series: &Series) -> &'static str {
        let Some((_, last)) = series.points.last() else { return "" };
        let reached = self.thresholds.iter().rfind(|(least, _)| last >= least);
        reached.map_or("", |(_, tone)| tone.class())
    }

    fn top(&self) -> f64 {
        let values = self.series.iter().flat_map(|it| &it.points).map(|(_, value)| *value);
        self.max.unwrap_or_else(|| round_up(values.fold(0.0, f64::max), &self.unit))
    }

    /// Returns the labels of the vertical axis, from the top.
    fn scale(&self) -> [String; 3] {
        [1.0, 0.5, 0.0].map(|part| self.text(part * self.top()))
    }

    /// Returns the times and texts of each series, for the values under the pointer.
    fn values(&self) -> String {
        let texts = |series: &Series| {
            series.points.iter().map(|(time, value)| (*time, self.text(*value))).collect::<Vec<_>>()
        };
        serde_json::json!(self.series.iter().map(texts).collect::<Vec<_>>()).to_string()
    }
}

#[derive(Template)]
#[template(path = "board.html")]
pub(crate) struct BoardPage<'a> {
    /// The path above all pages.
    root: &'a str,
    it: &'a Board,
    range: &'a str,
    /// Where the data begins and ends. All charts share it.
    span: (f64, f64),
}

impl<'a> BoardPage<'a> {
    pub(crate) fn new(root: &'a str, it: &'a Board, range: &'a str) -> Self {
        let charts = it.panels.iter().filter(|panel| !panel.is_figure);
        let times =
            charts.flat_map(|panel| &panel.series).flat_map(|it| &it.points).map(|(time, _)| *time);
        let (from, to) =
            times.fold((f64::MAX, 0.0_f64), |(from, to), time| (from.min(time), to.max(time)));
        Self { root, it, range, span: (from.min(to - 1.0), to) }
    }

    /// Returns the words that are searched for, so that another period keeps them.
    fn words(&self) -> &str {
        self.it.log.as_ref().map_or("", |log| &log.search.words)
    }

    fn marks(&self) -> Vec<&(f64, String)> {
        let (from, to) = self.span;
        self.it.marks.iter().filter(|(time, _)| (from..=to).contains(time)).collect()
    }

    fn last_marks(&self) -> Vec<&(f64, String)> {
        self.marks().into_iter().rev().take(8).rev().collect()
    }

    /// Returns the value of a series at the right edge; empty if the series ends earlier.
    fn latest(&self, panel: &Panel, series: &Series) -> String {
        let reaches_edge = series.points.last().is_some_and(|(time, _)| *time >= self.span.1);
        if reaches_edge { panel.last(series) } else { String::new() }
    }

    fn chart(&self, panel: &Panel) -> String {
        let marks: Vec<f64> = self.marks().iter().map(|(time, _)| *time).collect();
        chart::panel(&panel.series, self.span, panel.top(), &marks, &panel.title)
    }

    /// Returns a time in UTC, with its day if the charts span more than one.
    #[expect(clippy::trivially_copy_pass_by_ref, reason = "templates pass references")]
    fn time(&self, seconds: &f64) -> String {
        #[expect(clippy::cast_possible_truncation, reason = "seconds since 1970")]
        let time = Timestamp::from_second(*seconds as i64).unwrap_or_default();
        time.strftime(if self.span.1 - self.span.0 > 86_400.0 { "%b %-d %H:%M" } else { "%H:%M" })
            .to_string()
    }

    fn times(&self) -> [String; 3] {
        [self.span.0, self.span.0.midpoint(self.span.1), self.span.1].map(|it| self.time(&it))
    }
}
