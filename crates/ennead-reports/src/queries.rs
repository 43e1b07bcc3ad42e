//! The queries that take an instance's time, and those that run now: for `ennead database queries`
//! and the console.

use ennead_components::postgres::query_platform;
use ennead_console::audit_report::Section;
use ennead_model::NodeName;
use ennead_platform::session::Session;
use ennead_terminal::error::CommandError;
use ennead_terminal::units::ago;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

/// The answer to `queries.sql`, and the output of `--json`.
#[derive(Debug, Serialize, Deserialize)]
pub struct Report {
    /// When the instance began to count.
    pub since: Timestamp,
    /// By total time.
    pub queries: Vec<Query>,
    sessions: Vec<Running>,
}

/// All calls of a query, whatever their values.
#[derive(Debug, Serialize, Deserialize)]
pub struct Query {
    /// Not a number, because many readers of JSON would round it.
    id: Line,
    database: Line,
    total_ms: f64,
    calls: u64,
    mean_ms: f64,
    rows: u64,
    pub text: Line,
}

/// A session that is in a transaction, or makes another one wait.
#[derive(Debug, Serialize, Deserialize)]
struct Running {
    pid: u32,
    /// 0 is a prepared transaction.
    blocked_by: Vec<u32>,
    database: Line,
    user: Line,
    state: Line,
    /// The age of its transaction, or else of its state.
    seconds: i64,
    text: Line,
}

/// A text that an application has chosen, on one line. It can neither control a terminal nor
/// change the direction of writing.
#[derive(Debug, Serialize, Deserialize)]
#[serde(from = "String")]
pub struct Line(pub String);

impl From<String> for Line {
    fn from(text: String) -> Self {
        let is_control = |c: char| {
            c.is_control() || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
        };
        Self(text.split_whitespace().collect::<Vec<_>>().join(" ").replace(is_control, "?"))
    }
}

impl Line {
    /// Shortens a query. Its list of columns goes first, because that says the least about it.
    fn shortened(&self, width: usize) -> String {
        let is_long = |text: &str| text.chars().count() > width;
        let text = match self.0.split_once(" FROM ") {
            Some((start, rest)) if is_long(&self.0) && start.starts_with("SELECT ") => {
                format!("SELECT ... FROM {rest}")
            }
            _ => self.0.clone(),
        };
        if is_long(&text) { format!("{text:.width$}...") } else { text }
    }
}

impl Report {
    /// Asks a node's instance for its heaviest queries, or for the one with this ID.
    pub async fn ask(
        session: &Session,
        node: &NodeName,
        id: Option<i64>,
    ) -> Result<Self, CommandError> {
        let mut ask = query_platform(include_str!("queries.sql"));
        if let Some(id) = id {
            // A number in a setting, so the SQL stays fixed.
            ask = ask.env("PGOPTIONS", format!("-c ennead.query={id}"));
        }

        serde_json::from_str(&session.run_on(node, ask).await?).map_err(|error| {
            CommandError::failed(format!("cannot read the queries on {node}: {error}"))
        })
    }

    /// Returns both tables, with about `width` characters of each query.
    pub fn sections(&self, width: usize) -> Vec<Section> {
        let total = |it: &Query| {
            vec![
                duration(it.total_ms),
                it.calls.to_string(),
                duration(it.mean_ms),
                it.rows.to_string(),
                it.database.0.clone(),
                it.id.0.clone(),
                it.text.shortened(width),
            ]
        };
        let totals = Section {
            rows: self.queries.iter().map(total).collect(),
            if_empty: "No application has run a query.",
            ..Section::new(
                "Queries by total time",
                "On the primary. `ennead database queries --id ID` shows a whole query.",
                &["Total", "Calls", "Mean", "Rows", "Database", "ID", "Query"],
            )
        };

        let session = |it: &Running| {
            vec![
                it.pid.to_string(),
                it.blocked_by.iter().map(u32::to_string).collect::<Vec<_>>().join(", "),
                ago(it.seconds),
                it.state.0.clone(),
                it.database.0.clone(),
                it.user.0.clone(),
                it.text.shortened(width),
            ]
        };
        let sessions = Section {
            rows: self.sessions.iter().map(session).collect(),
            if_empty: "No query is running.",
            ..Section::new(
                "Running now",
                "Updated once a minute. Sessions that block others come first.",
                &["PID", "Blocked by", "For", "State", "Database", "User", "Query"],
            )
        };
        vec![totals, sessions]
    }
}

fn duration(ms: f64) -> String {
    match ms {
        ..1e3 => format!("{ms:.2} ms"),
        ..12e4 => format!("{:.1} s", ms / 1e3),
        ..72e5 => format!("{:.1} min", ms / 6e4),
        _ => format!("{:.1} h", ms / 36e5),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_controls_no_terminal_and_keeps_its_table_when_it_is_shortened() {
        let json = r#""SELECT a,\n\t b, c FROM t -- \u001b[8m\u009b\u202e""#;
        let line: Line = serde_json::from_str(json).unwrap();

        assert_eq!(line.shortened(80), "SELECT a, b, c FROM t -- ?[8m??");
        assert_eq!(line.shortened(17), "SELECT ... FROM t...");
    }
}
